import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonWire

/// Faults that nodes inject into themselves, on a ``FaultOrder`` from the drill.
extension DrillFault {
    /// The additional time after which a fault ends by itself, in seconds, if the drill cannot end
    /// it.
    private static let graceSeconds = 60
    /// The time for which a flapping link stays cut, and then whole, in seconds.
    private static let flapSeconds = 2
    /// The time in which a follower misses the leader's entries. Afterwards, only this follower
    /// reaches a majority.
    private static let headStart = Duration.seconds(1)
    /// A large value that does not compress.
    private static let filler = Bytes.random(count: 512 << 10)
    private static let hour: Int64 = 3_600_000
    private static let decade: Int64 = 3_652 * 24 * hour

    func injectByOrder(into nodes: [LocalCluster.Node]) async throws -> FaultObservation {
        var seen = FaultObservation()
        do {
            switch plan.injection {
            case .fill: seen.found = try await fill(nodes)
            case .stall100:
                try await lasting(.disk(DiskDisorder(.stall(milliseconds: 100))), on: nodes)
            case .stall2s:
                try await lasting(.disk(DiskDisorder(.stall(milliseconds: 2_000))), on: nodes)
            case .hang: try await lasting(.disk(DiskDisorder(.hang)), on: nodes)
            case .cut, .flap: try await partition(nodes)
            case .deaf: try await lasting(cuts(into: nodes[0]))
            case .mute: try await lasting([Cut(from: nodes[0], to: nil)])
            case .single, .chain, .hub, .constrained: try await shape(around: nodes[0])
            case .delay, .lossy, .capped: seen.found = try await slowLink(of: nodes[0])
            case .clockAhead: try await clock(DrillFault.hour, nodes)
            case .clockBehind: try await clock(-DrillFault.hour, nodes)
            case .clockDecade: try await clock(DrillFault.decade, nodes)
            case .clockDrift: try await clock(0, drift: 500, nodes)
            default: preconditionFailure("\(plan.injection) is no order")
            }
        } catch {
            try await session.clearFaults()
            throw error
        }
        // Recovery begins when the first node works again, so the end is recorded before the faults
        // are cleared.
        seen.endedAt = DrillClock.now
        try await session.clearFaults()
        for node in cluster.layout.nodes where cluster.process(of: node) == nil {
            seen.problems.append("\(node.name) ended: \(cluster.lastWords(of: node))")
            try cluster.launch(node)
        }
        return seen
    }

    // MARK: Links

    /// Messages that a node no longer sends. If `to` is nil, the node sends nothing to any node.
    struct Cut {
        var from: LocalCluster.Node
        var to: LocalCluster.Node?
    }

    private func cuts(into node: LocalCluster.Node) -> [Cut] {
        cluster.layout.nodes.filter { $0 != node }.map { Cut(from: $0, to: node) }
    }

    /// Returns the cuts between a node and all others, in both directions.
    private func isolation(of node: LocalCluster.Node) -> [Cut] {
        [Cut(from: node, to: nil)] + cuts(into: node)
    }

    /// Orders the senders to make these cuts, all at the same time.
    func order(_ cuts: [Cut]) async throws {
        let session = session
        let milliseconds = orderMilliseconds
        try await withThrowingTaskGroup(of: Void.self) { group in
            for cut in cuts {
                group.addTask {
                    let peer = cut.to.map(session.number) ?? NodeID(0)
                    try await session.order(
                        FaultOrder(.link(.cut(to: peer)), milliseconds: milliseconds),
                        to: cut.from)
                }
            }
            try await group.waitForAll()
        }
    }

    private var orderMilliseconds: UInt32 {
        let seconds = Int(plan.duration.components.seconds) + DrillFault.graceSeconds
        return UInt32(seconds * 1_000)
    }

    private func lasting(_ cuts: [Cut]) async throws {
        try await order(cuts)
        try await Task.sleep(for: plan.duration)
    }

    /// Cuts the nodes off. Meanwhile, a client that reaches only the first of them must not read
    /// old values.
    private func partition(_ nodes: [LocalCluster.Node]) async throws {
        let cuts = nodes.flatMap(isolation)
        try await withConfinedReader(at: nodes) {
            if plan.injection == .cut, plan.target == .follower, let follower = nodes.first {
                return try await disconnect(follower: follower, by: cuts)
            }
            guard plan.injection == .flap else { return try await lasting(cuts) }
            let turns = Int(plan.duration.components.seconds) / (2 * DrillFault.flapSeconds)
            for _ in 0..<max(1, turns) {
                try await order(cuts)
                try await Task.sleep(for: .seconds(DrillFault.flapSeconds))
                try await session.clearFaults()
                try await Task.sleep(for: .seconds(DrillFault.flapSeconds))
            }
        }
    }

    /// Makes a partial partition, in which only some pairs of nodes are connected.
    ///
    /// Source: Ng, Haridi, Carbone, "Omni-Paxos", 2023, section 2.
    private func shape(around leader: LocalCluster.Node) async throws {
        let others = cluster.layout.nodes.filter { $0 != leader }
        guard others.count >= 2 else {
            throw ClusterError.badSetting("a partial partition needs three nodes")
        }
        let hub = others[0]
        switch plan.injection {
        case .single: try await lasting(severing { !($0 == leader && $1 == others[1]) })
        case .chain:
            let line = [leader] + others
            let rank = Dictionary(uniqueKeysWithValues: line.enumerated().map { ($1.name, $0) })
            try await lasting(severing { abs((rank[$0.name] ?? 0) - (rank[$1.name] ?? 0)) == 1 })
        case .hub: try await lasting(severing { $0 == hub || $1 == hub })
        default:
            // First, the hub misses entries. Then the hub is the only node that reaches a majority.
            try await order([Cut(from: leader, to: hub)])
            try await Task.sleep(for: DrillFault.headStart)
            try await lasting(
                severing { ($0 == hub || $1 == hub) && $0 != leader && $1 != leader })
        }
    }

    /// Returns the cuts between all pairs of nodes that are not connected, in both directions. A
    /// pair is connected if `sees` is true for both orders of its nodes.
    private func severing(
        _ sees: (LocalCluster.Node, LocalCluster.Node) -> Bool
    ) -> [Cut] {
        let nodes = cluster.layout.nodes
        var cuts: [Cut] = []
        for (place, one) in nodes.enumerated() {
            for other in nodes[(place + 1)...] where !sees(one, other) || !sees(other, one) {
                cuts += [Cut(from: one, to: other), Cut(from: other, to: one)]
            }
        }
        return cuts
    }

    private func slowLink(of leader: LocalCluster.Node) async throws -> String {
        guard let follower = cluster.layout.nodes.first(where: { $0 != leader }) else {
            throw ClusterError.badSetting("a slow link needs two nodes")
        }
        for (from, to) in [(leader, follower), (follower, leader)] {
            var fault = LinkDisorder(peer: session.number(of: to))
            switch plan.injection {
            case .capped: fault.bytesPerSecond = 125_000
            default: fault.delayMilliseconds = 200
            }
            if plan.injection == .lossy {
                fault.jitterMilliseconds = 500
                fault.lossPerMille = 50
            }
            try await session.order(
                FaultOrder(.link(fault), milliseconds: orderMilliseconds), to: from)
        }
        try await Task.sleep(for: plan.duration)
        let status = try await session.probe.client.status(of: session.number(of: leader))
        let mebibytes = status.counters.memoryResidentBytes >> 20
        return "\(leader.name)-\(follower.name) is slow; "
            + "\(leader.name) holds \(mebibytes) MiB at the end"
    }

    // MARK: Disk and clock

    private func clock(
        _ shift: Int64, drift: Int32 = 0, _ nodes: [LocalCluster.Node]
    ) async throws {
        let fault = ClockDisorder(shiftMilliseconds: shift, driftPartsPerMillion: drift)
        try await lasting(.clock(fault), on: nodes)
    }

    private func lasting(_ fault: FaultOrder.Fault, on nodes: [LocalCluster.Node]) async throws {
        let order = FaultOrder(fault, milliseconds: orderMilliseconds)
        for node in nodes { try await session.order(order, to: node) }
        try await Task.sleep(for: plan.duration)
    }

    /// Fills the disks, and waits for at most 30 s until the nodes lack space. The disks then stay
    /// full for the duration of the fault. If the target is all nodes, they are killed and
    /// restarted.
    private func fill(_ nodes: [LocalCluster.Node]) async throws -> String {
        let begin = DrillClock.now
        let order = FaultOrder(.disk(DiskDisorder(.fill)), milliseconds: orderMilliseconds)
        let log = NodeLog(paths: nodes.map(cluster.logPath))
        for node in nodes { try await session.order(order, to: node) }
        let numbers = Set(nodes.map(session.number))
        let isFull = try await Polling.holds(within: .seconds(DrillFault.graceSeconds / 2)) {
            // The first full log is enough. As soon as a quorum has no space, all writes stop.
            if log.hasSaid("log is nearly full") { return true }
            if plan.target == .all { return await isLargeWriteRefused() }
            guard plan.target == .leader else { return false }
            let leaders = ClusterProbe.leaders(in: await session.probe.statuses())
            return !leaders.isEmpty && numbers.isDisjoint(with: leaders.values)
        }
        let after = DrillClock.now.since(begin).seconds
        try await Task.sleep(for: plan.duration)
        if plan.target == .all {
            try await end(nodes)
            try start(nodes)
        }
        return isFull ? "full after \(after) s" : "not full within \(after) s"
    }

    /// Whether the cluster refuses a write for lack of space, which it does before its logs fill.
    /// Otherwise, the value helps to fill them: the load of a slow machine is too small for that.
    private func isLargeWriteRefused() async -> Bool {
        do {
            try await session.keyspace.put(
                "drill-filler-\(seed)", DrillFault.filler, expiresIn: .seconds(60),
                timeout: .seconds(2))
            return false
        } catch {
            return await session.probe.statuses().allSatisfy { $0?.counters.diskShort == 1 }
        }
    }
}

/// The lines that processes have written to their logs since the creation of this value.
struct NodeLog: Sendable {
    private let files: [(path: String, begin: Int)]

    /// - Parameter more: the log files of processes that are not nodes of the cluster.
    init(ofAllIn cluster: LocalCluster, and more: [String] = []) {
        self.init(paths: cluster.layout.nodes.map(cluster.logPath) + more)
    }

    /// Starts at the current end of each file. A missing file counts as empty.
    init(paths: [String]) {
        files = paths.map { ($0, ((try? LocalFile.read($0)) ?? "").utf8.count) }
    }

    /// Whether a new line contains `text`. The line that announces a planted fault does not count,
    /// because it can contain `text` as part of the fault's name.
    func hasSaid(_ text: String) -> Bool {
        files.contains { path, begin in
            let new = ((try? LocalFile.read(path)) ?? "").utf8.dropFirst(begin)
            return String(decoding: new, as: UTF8.self).split(separator: "\n").contains {
                !$0.contains(NegativeControl.announcement) && $0.contains(text)
            }
        }
    }
}

extension LocalCluster {
    /// Returns the last line of a node's log, which usually tells why the process ended.
    func lastWords(of node: Node) -> String { LocalFile.tail(logPath(of: node), lines: 1) }
}

extension DrillSession {
    /// The longest time for which the drill repeats an order to a node that does not answer.
    private static let orderPatience = Duration.seconds(10)

    /// Returns the number of a node; 0, which is no valid number, if the node is not a member.
    func number(of node: LocalCluster.Node) -> NodeID {
        cluster.layout.number(of: node) ?? NodeID(0)
    }

    /// Injects a fault into a node.
    func order(_ order: FaultOrder, to node: LocalCluster.Node) async throws {
        try await insisting {
            try await probe.client.injectFault(order, on: number(of: node), timeout: .seconds(1))
        }
    }

    /// Ends all injected faults on the running nodes.
    func clearFaults() async throws {
        for node in cluster.layout.nodes where cluster.process(of: node) != nil {
            try await insisting {
                try await probe.client.clearFaults(on: number(of: node), timeout: .seconds(1))
            }
        }
    }

    /// Repeats a call that fails as `unavailable`, because a connection can be broken. Throws other
    /// errors at once.
    private func insisting(_ call: () async throws -> Void) async throws {
        try await Polling.retrying(
            within: DrillSession.orderPatience, every: .milliseconds(20),
            after: { ($0 as? TenonError)?.kind == .unavailable }, call)
    }
}
