import TenonCore
import TenonPlacement
import TenonWire

@testable import TenonDirectory

/// A cluster of which only the directory's controller is real. Nodes carry out its steps after a
/// second, if they can.
struct ModelCluster {
    enum Condition { case well, slow, stalled, down }

    struct Host {
        var condition = Condition.well
        var since = Instant.zero
        /// The size of the disk, with its reserve.
        var capacity = 1 << 50
    }

    /// A change of voters that a tablet has carried out.
    struct Change {
        var before: TabletDescriptor
        var voters: [Member]
    }

    static let reserve = 1 << 20

    private(set) var state: DirectoryState
    var hosts: [NodeID: Host] = [:]
    /// The size of each tablet of a keyspace.
    var sizes: [KeyspaceID: Int] = [:]
    /// The pairs of nodes between which no copy passes.
    var cuts: Set<Set<NodeID>> = []
    /// The nodes that a recovery has given up.
    var lost: [NodeID] = []
    /// The changes of voters that the test has not looked at yet.
    var changes: [Change] = []
    private(set) var leaders: [TabletID: NodeID] = [:]
    private(set) var now = Instant.zero
    private var records: DirectoryRecords
    private var controller = DirectoryController()
    private var index = LogIndex.zero
    /// The time at which each tablet's record has last changed.
    private var changedAt: [TabletID: Instant] = [:]

    /// Founds a cluster of the first nodes, and adds the others. Each place has the form `city/dc`.
    init(_ places: [String], founders: Int = 3) throws {
        let nodes = places.enumerated().map { Self.node($0 + 1, at: $1) }
        records = DirectoryRecords(nodes, founders: founders, logic: .newest)
        state = try records.state
        for node in nodes { hosts[node.id] = Host() }
        controller.lead(in: Term(1))
        controller.read(state, through: index)
    }

    private static func node(_ number: Int, at place: String) -> Directory.Node {
        let parts = place.split(separator: "/")
        return Directory.Node(
            id: NodeID(UInt32(number)), name: "n\(number)", address: "10.0.0.\(number):7501",
            locality: parts.count < 2
                ? ""
                : zip(["city", "dc", "host"], parts).map { "\($0)=\($1)" }.joined(separator: ","))
    }

    var directory: Directory { state.directory }

    func tablet(of keyspace: String) -> TabletDescriptor? {
        directory.tablets.first { $0.keyspace == directory.keyspace(named: keyspace)?.id }
    }

    /// Returns the numbers of the nodes with a voter of the keyspace's first tablet.
    func voters(of keyspace: String) -> [UInt32] {
        tablet(of: keyspace)?.voters.map(\.node.rawValue).sorted() ?? []
    }

    func answers(_ node: NodeID) -> Bool { hosts[node]?.condition != .down }
    func writes(_ node: NodeID) -> Bool { [.well, .slow].contains(hosts[node]?.condition) }

    func used(_ node: NodeID) -> Int {
        directory.tablets.filter {
            ($0.voters.isEmpty ? $0.target : $0.voters + $0.learners).contains { $0.node == node }
        }
        .reduce(0) { $0 + sizes[$1.keyspace, default: 0] }
    }

    /// Whether the move of a tablet is younger than the planner's patience.
    func hasJustBegun(_ tablet: TabletDescriptor) -> Bool {
        !tablet.target.isEmpty && now < changedAt[tablet.id, default: .zero] + .seconds(15)
    }

    // MARK: Events

    mutating func set(_ condition: Condition, _ numbers: UInt32...) {
        for node in numbers.map({ NodeID($0) }) {
            (hosts[node, default: Host()].condition, hosts[node, default: Host()].since) = (
                condition, now
            )
        }
    }

    mutating func join(at place: String) throws {
        let node = Self.node(Int(state.numbers?.node.rawValue ?? 0), at: place)
        hosts[node.id] = Host()
        try give(
            .join(
                name: node.name, address: node.address, locality: node.locality,
                folder: FolderID(high: 0, low: UInt64(node.id.rawValue))))
    }

    /// Gives an order, and returns the refusal; nil if the directory accepts the order.
    @discardableResult
    mutating func give(_ order: DirectoryOrder) throws -> Refusal? {
        let change: DirectoryChange
        do {
            change = try state.change(for: order, isAlive: answers, facts: controller.facts)
        } catch {
            return error
        }
        try commit(change)
        return nil
    }

    /// Gives the directory a new leader, which knows only the records.
    mutating func changeLeader() { controller.forget() }

    private mutating func commit(_ change: DirectoryChange) throws {
        records.take(change)
        let before = state
        (state, index) = (try records.state, index.next)
        for tablet in directory.tablets where before.tablet(tablet.id) != tablet {
            changedAt[tablet.id] = now
        }
        controller.read(state, through: index)
    }

    // MARK: Time

    /// Runs until nothing has changed for some seconds, or for `seconds` at most.
    mutating func settle(seconds: Int = 200, each look: (inout Self) -> Void = { _ in }) throws {
        var calm = 0
        for _ in 0..<seconds where calm < 8 {
            calm = try tick() ? 0 : calm + 1
            look(&self)
        }
    }

    /// Lets a second pass, and returns whether the controller has taken a step.
    private mutating func tick() throws -> Bool {
        let end = now + .seconds(1)
        defer { now = end }
        var isBusy = false
        for _ in 0..<5 {
            now = now + .milliseconds(100)
            report()
            let hosts = hosts
            let steps = controller.nextSteps(
                applied: index, isAlive: { hosts[$0]?.condition != .down }, lost: lost,
                founding: directory, areElectionsWaiting: false, now: now)
            for step in steps { try carryOut(step) }
            isBusy = isBusy || !steps.isEmpty
            guard case .write? = steps.first, steps.count == 1 else { break }
        }
        return isBusy
    }

    private func hasQuorum(_ voters: [Member]) -> Bool {
        voters.count { writes($0.node) } * 2 > voters.count
    }

    /// Tells the controller the state of all nodes and tablets.
    mutating func report() {
        var findings: [NodeID: FailureDetector.Finding] = [:]
        var copies: [NodeID: CopyReport] = [:]
        for var tablet in directory.tablets where hasQuorum(tablet.voters) {
            let able = tablet.voters.map(\.node).filter(writes)
            tablet.leader = able.first { $0 == leaders[tablet.id] } ?? able[0]
            leaders[tablet.id] = tablet.leader
            (tablet.target, tablet.targetAcknowledgement) = ([], .majority)
            controller.take(tablet, knowing: directory.version)
            copies[tablet.leader, default: CopyReport()].sizes.append(
                CopyReport.Size(tablet: tablet.id, bytes: sizes[tablet.keyspace, default: 0]))
            if state.tablet(tablet.id).map(isCut) == true {
                copies[tablet.leader, default: CopyReport()].unreached.append(tablet.id)
            }
        }
        for node in directory.nodes {
            guard let host = hosts[node.id] else { continue }
            let spare = max(0, host.capacity - used(node.id) - Self.reserve)
            findings[node.id] = finding(of: host, spare: spare)
            guard answers(node.id) else { continue }
            var report = copies[node.id] ?? CopyReport()
            report.spaceBytes = max(0, spare - Self.reserve)
            controller.take(report, from: node.id, now: now)
            if node.state == .leaving, !directory.tablets.contains(where: { $0.isOn(node.id) }) {
                controller.note(vacated: node.id, knowing: directory.version)
            }
        }
        controller.take(findings, at: nil)
    }

    private func finding(of host: Host, spare: Int) -> FailureDetector.Finding {
        var finding = FailureDetector.Finding()
        switch host.condition {
        case .well: break
        case .slow: finding.troubles = .slow
        case .stalled: finding.troubles = .stalled
        case .down:
            finding.isHeard = false
            finding.troubles = now >= host.since + .seconds(4) ? [.absent, .dead] : .absent
        }
        if finding.isHeard, spare < DiskReport.ampleBytes {
            finding.disk = DiskReport(
                spareBytes: spare, reserveBytes: Self.reserve,
                largestReplicaBytes: sizes.values.max() ?? 0, isFull: spare == 0)
            if spare == 0 { finding.troubles.insert(.full) }
        }
        return finding
    }

    private func isCut(_ tablet: TabletDescriptor) -> Bool {
        tablet.target.contains {
            !tablet.voters.contains($0) && cuts.contains([$0.node, leaders[tablet.id] ?? $0.node])
        }
    }

    private mutating func carryOut(_ step: DirectoryController.Step) throws {
        switch step {
        case .write(let change): try commit(change)
        case .createReplicas(let tablet) where hasQuorum(tablet.target): reach(tablet)
        case .changeMembers(let tablet, _):
            let coming = tablet.target.filter { !tablet.voters.contains($0) }
            guard hasQuorum(tablet.voters), !isCut(tablet), coming.allSatisfy({ writes($0.node) })
            else { return }
            reach(tablet)
        case .removeReplica(let member, let id) where answers(member.node):
            controller.note(removed: member.replica, of: id, on: member.node)
        case .transferLeadership(let id, let node, _) where writes(node): leaders[id] = node
        default: break
        }
    }

    /// Reports that a tablet has reached its target.
    private mutating func reach(_ tablet: TabletDescriptor) {
        if tablet.target != tablet.voters {
            changes.append(Change(before: tablet, voters: tablet.target))
        }
        var report = tablet
        (report.voters, report.learners) = (tablet.target, tablet.targetLearners)
        (report.acknowledgement, report.configuration) = (
            tablet.targetAcknowledgement, tablet.configuration.next
        )
        report.leader = tablet.target.map(\.node).first(where: writes) ?? NodeID(0)
        controller.take(report, knowing: directory.version)
    }
}
