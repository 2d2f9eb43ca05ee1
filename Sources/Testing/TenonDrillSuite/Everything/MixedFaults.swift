import TenonClient
import TenonCore
import TenonLocalCluster
import TenonOperations
import TenonWire

/// The faults of the drill `everything`. Each fault of a node meets a split or a merge.
struct MixedFaults {
    private let stage: MixedStage
    private var random: SeededGenerator
    /// The keys at which tablets begin, or will begin after the change under way.
    private var borders: Set<Bytes> = []

    init(on stage: MixedStage, seed: UInt64) {
        self.stage = stage
        random = SeededGenerator(seed: seed)
    }

    /// Turns encryption on, and splits each group of keys once.
    mutating func prepare() async throws {
        try await changeKeys(.enable(.aes256GCM))
        for group in MixedKeys.allCases {
            let border = group.borders[Int(random.below(2))]
            borders.insert(border)
            try await stage.wait(for: "the first splits") { try await advance(border) }
        }
    }

    /// Splits or merges at each possible border in a drawn order, with all faults among them.
    ///
    /// - Parameter begin: receives the name of each step.
    mutating func run(_ begin: (String) -> Void) async throws {
        let places = MixedKeys.allCases.flatMap { group in group.borders.map { (group, $0) } }
        let faults: [MixedActivity?] = [.kill, .kill, .pause, .keyRotation, .replacement, nil]
        let steps = zip(places.shuffled(using: &random), faults.shuffled(using: &random))
        for ((group, border), fault) in steps {
            borders.formSymmetricDifference([border])
            let change = borders.contains(border) ? MixedActivity.split : .merge
            begin("\(change) at \(border)" + (fault.map { " with \($0)" } ?? ""))
            let cursors = try await pauseScans(of: group)
            let victim = try await drawVictim(at: border)
            _ = try await stage.obtain("the order to \(change)") { try await advance(border) }
            if let fault { try await strike(fault, victim) }
            try await stage.wait(for: "the \(change) at \(border)") { try await advance(border) }
            stage.journal.count(change)
            for cursor in cursors {
                _ = try await stage.obtain("a paused scan") { try await stage.calls.finish(cursor) }
                stage.journal.count(.pausedScan)
            }
            try await stage.awaitLoad()
        }
    }

    /// Returns scans in both directions that stand at each border, and inside the tablets.
    private mutating func pauseScans(of group: MixedKeys) async throws -> [MixedCalls.Cursor] {
        var cursors: [MixedCalls.Cursor] = []
        for (limit, isReversed) in [(5, false), (5, true), (100, false), (100, true)] {
            let atOneVersion = Bool.random(using: &random)
            cursors += try await stage.obtain("a scan") {
                try await stage.calls.scan(
                    group.range, limit: limit, isReversed: isReversed, atOneVersion: atOneVersion)
            }
        }
        return cursors
    }

    /// Orders the split or merge that `border` still needs. Returns whether none is needed.
    private func advance(_ border: Bytes) async throws -> Bool {
        guard let tablet = try await holder(of: border) else { return false }
        let isBorder = tablet.lower == border
        guard isBorder != borders.contains(border) else { return true }
        do throws(TenonError) {
            try await stage.client.direct(
                isBorder ? .mergeTablet(tablet.id) : .splitTablet(tablet.id, at: border))
        } catch {
            // An earlier order can have ended since the read of the directory.
            guard error.kind == .invalid else { throw error }
            throw TenonError(.unavailable, .notApplied, error.message)
        }
        return false
    }

    private func holder(of key: Bytes) async throws -> TabletDescriptor? {
        try await stage.client.describeAtLeader().tablet(of: .default, holding: key)
    }

    /// Returns the leader of the tablet at `border`, or in one of three cases any node.
    private mutating func drawVictim(at border: Bytes) async throws -> LocalCluster.Node {
        let nodes = stage.cluster.layout.nodes
        let drawn = nodes[Int.random(in: nodes.indices, using: &random)]
        guard random.below(3) > 0 else { return drawn }
        let tablet = try await stage.obtain("the directory") { try await holder(of: border) }
        return (try? stage.cluster.node(tablet.leader)) ?? drawn
    }

    private mutating func strike(_ fault: MixedActivity, _ node: LocalCluster.Node) async throws {
        // The delay decides which step of the split or merge the fault meets.
        try await Task.sleep(for: .milliseconds(random.below(300)))
        switch fault {
        case .kill:
            try await kill(node)
            try await stage.awaitLoad()
            try await restart(node)
        case .pause:
            try await stage.cluster.pause(node)
            try await stage.awaitLoad()
            try stage.cluster.resume(node)
        case .replacement: try await replace(node)
        default: try await changeKeys(.rotate(keyspace: nil))
        }
        stage.journal.count(fault)
    }

    private func kill(_ node: LocalCluster.Node) async throws {
        stage.killed = node
        try await stage.cluster.kill(node)
    }

    private func restart(_ node: LocalCluster.Node) async throws {
        try stage.cluster.launch(node)
        stage.killed = nil
        let number = stage.cluster.layout.number(of: node) ?? NodeID(0)
        _ = try await stage.obtain("the start of \(node.name)") {
            try await stage.client.status(of: number)
        }
    }

    private func replace(_ node: LocalCluster.Node) async throws {
        try await kill(node)
        try await stage.awaitLoad()
        let (grown, successor) = try await stage.obtain("a new node") {
            try await stage.cluster.addNode(using: stage.client)
        }
        stage.cluster = grown
        stage.cluster = try await stage.obtain("the removal of \(node.name)") {
            try await grown.removeNode(node, replacement: successor, using: stage.client)
        }
    }

    /// Gives an order, and waits until all nodes have rewritten their files.
    private func changeKeys(_ order: KeyOrder) async throws {
        let client = stage.client
        let version = try await stage.obtain("new keys") { try await client.direct(.key(order)) }
        try await stage.wait(for: "new keys on all nodes") {
            let directory = try await client.describeAtLeader()
            guard directory.version >= version, let plan = directory.encryption else {
                return false
            }
            let status = try await StatusReport(asking: client)
            return EncryptionReport(plan, status.nodes).unfinished.isEmpty
        }
    }
}
