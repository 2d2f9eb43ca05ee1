import Glibc
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// Injects the fault of a round, and brings the cluster back. The load continues meanwhile.
struct DrillFault: Sendable {
    let session: DrillSession
    let plan: PlannedRound
    /// The number of the attempt among all attempts of the run, which is part of its keys.
    let round: Int
    /// The place of the round in the plan. A repetition strikes the same datacenter or city.
    let turn: Int
    /// The seed of the random choices in this round.
    let seed: UInt64

    /// The time for which all nodes are frozen before they are killed and restarted.
    private static let allSilent = Duration.seconds(1)
    /// The longest wait for a state of the cluster, in seconds.
    private static let wholeSecondsMax = 60

    var cluster: LocalCluster { session.cluster }

    /// Returns the nodes that the fault will affect.
    func targets() async throws -> [LocalCluster.Node] {
        let leader = try cluster.node(try await session.probe.awaitLeader())
        switch plan.target {
        case .leader where plan.injection == .loseMajority: return majority(with: leader)
        case .leader: return [leader]
        case .follower where plan.injection == .cut:
            return await leastLeadingFollower(beside: leader)
        case .follower: return Array(cluster.layout.nodes.filter { $0 != leader }.prefix(1))
        case .all: return cluster.layout.nodes
        case .host: return try await nodes(lostAt: .node)
        case .dc: return try await nodes(lostAt: .dc)
        case .city where plan.injection == .loseMajority: return largestCity()
        case .city: return try await nodes(lostAt: .city)
        }
    }

    /// Returns the nodes of a host, datacenter or city that leads some of the loaded tablets. Each
    /// round takes the next such place.
    private func nodes(lostAt level: FailureLevel) async throws -> [LocalCluster.Node] {
        let leaders = ClusterProbe.leaders(in: await session.probe.statuses())
        let leading = Set(session.tablets.compactMap { leaders[$0] })
        let all = cluster.layout.nodes
        let struck = all.filter { leading.contains(session.number(of: $0)) }
        let domains = Set(struck.compactMap { $0.domain(at: level) }).sorted()
        guard !domains.isEmpty else { throw ClusterError.noLeader }
        let domain = domains[turn % domains.count]
        return all.filter { $0.domain(at: level) == domain }
    }

    /// Injects the fault, and waits until all replicas have caught up.
    func inject(into nodes: [LocalCluster.Node]) async throws -> FaultObservation {
        var seen = FaultObservation()
        switch plan.injection {
        case .kill:
            try await end(nodes)
            try await watch()
            seen.backAt = DrillClock.now
            try start(nodes)
        case .silence:
            for node in nodes { try await cluster.pause(node) }
            try await watch()
            try await end(nodes)
            seen.backAt = DrillClock.now
            try start(nodes)
        case .pause:
            try await withConfinedReader(at: nodes) {
                for node in nodes { try await cluster.pause(node) }
                try await Task.sleep(for: plan.duration)
                for node in nodes { try cluster.resume(node) }
                // If the resumed node still acts as leader, its first answers show this.
                try await Task.sleep(for: .seconds(1))
            }
        case .drain:
            for node in nodes { try await drain(node) }
        case .flipLog, .flipTable:
            seen = try await flip(in: nodes)
        case .renew: seen = try await renew()
        case .destroy: seen = try await destroy(nodes[0])
        case .drainStop: seen = try await drainAndStop(nodes[0])
        case .drainCancel: seen = try await callBackDrain(of: nodes[0])
        case .clone, .rolledBack, .stranger, .doctored, .stolen:
            seen = try await intrude(as: nodes[0])
        case .rotate:
            seen = try await rotateCertificates()
        case .revoke:
            seen = try await revokeCertificate(of: nodes[0])
        case .rekey: seen = try await rotateKeys(without: nodes[0])
        case .upgrade: seen = try await upgrade()
        case .move: seen = try await moveAllNodes()
        case .abandon: seen = try await killClients()
        case .slowNames: seen = try await silenceNames(killing: nodes[0])
        case .stalledLog: seen = try await stallLogReaders()
        case .loseMajority: seen = try await loseMajority(nodes)
        default:
            seen = try await injectByOrder(into: nodes)
        }
        try await awaitWhole()
        if !session.homes.cities.isEmpty { seen.homeAt = try await awaitHome() }
        return seen
    }

    /// Waits until every loaded tablet is led from its home again. Returns nil after a minute.
    private func awaitHome() async throws -> Instant? {
        let places = session.cities
        let isHome = try await comes { statuses in
            let leaders = ClusterProbe.leaders(in: statuses)
            return session.homes.cities.allSatisfy { tablet, city in
                leaders[tablet].flatMap { places[$0] } == city
            }
        }
        return isHome ? DrillClock.now : nil
    }

    /// Kills the nodes within milliseconds, and then waits until their processes have ended.
    func end(_ nodes: [LocalCluster.Node]) async throws {
        for node in nodes { cluster.process(of: node)?.signal(SIGKILL) }
        for node in nodes where cluster.process(of: node) != nil {
            // The process can end after the check. The error is then harmless.
            try? await cluster.kill(node)
        }
    }

    func start(_ nodes: [LocalCluster.Node]) throws {
        for node in nodes { try cluster.launch(node) }
    }

    /// Waits for the duration of the fault. If all nodes are the target, the wait is a second for
    /// frozen nodes, and zero for killed nodes.
    private func watch() async throws {
        guard plan.target == .all else { return try await Task.sleep(for: plan.duration) }
        if plan.injection == .silence { try await Task.sleep(for: DrillFault.allSilent) }
    }

    /// Transfers the leadership of all tablets of `node` to the other nodes in turn.
    private func drain(_ node: LocalCluster.Node) async throws {
        let others = cluster.layout.nodes.filter { $0 != node }.map(session.number)
        guard !others.isEmpty else { throw ClusterError.badSetting("one node cannot be drained") }
        let drained = session.number(of: node)
        let leaders = ClusterProbe.leaders(in: await session.probe.statuses())
        var left = leaders.filter { $0.value == drained }.keys.sorted()
        for (turn, tablet) in left.enumerated() {
            try await session.probe.client.transferLeadership(
                of: tablet, to: others[turn % others.count])
        }
        // The directory soon gives the node another tablet, to restore the balance.
        try await until("the tablets of the drained node have other leaders") { statuses in
            let leaders = ClusterProbe.leaders(in: statuses)
            left.removeAll { leaders[$0].map { $0 != drained } ?? false }
            return left.isEmpty
        }
        try await Task.sleep(for: plan.duration)
    }

    /// Waits until every replica has applied the entries that were committed at the start of the
    /// wait.
    func awaitWhole() async throws {
        try await cluster.awaitServing()
        let floor = await session.probe.statuses().compactMap(\.self).commits
        try await until("all replicas have caught up") { statuses in
            statuses.allSatisfy { status in
                guard let status else { return false }
                return status.tablets.allSatisfy { $0.applied >= floor[$0.tablet] ?? 0 }
            }
        }
    }

    /// Waits until the statuses of the nodes fulfil a condition. Throws after a minute.
    func until(
        _ what: String, _ isReached: ([NodeStatus?]) -> Bool
    ) async throws {
        if try await comes(isReached) { return }
        throw ClusterError.notServing(
            seconds: DrillFault.wholeSecondsMax, reason: "waited in vain until \(what)")
    }

    /// Whether the statuses of the nodes fulfil the condition within a minute.
    private func comes(_ isReached: ([NodeStatus?]) -> Bool) async throws -> Bool {
        try await Polling.holds(within: .seconds(Self.wholeSecondsMax), every: .milliseconds(20)) {
            isReached(await session.probe.statuses())
        }
    }
}

/// Observations of a fault that the history does not contain.
struct FaultObservation: Sendable {
    /// The end of the fault. The time after it counts as recovery.
    var endedAt: Instant?
    /// The time at which the lost nodes were started again.
    var backAt: Instant?
    /// The time at which all tablets with a home were led from there again; nil if this did not
    /// happen.
    var homeAt: Instant?
    /// The time at which an operator gave the recovery command.
    var commandAt: Instant?
    /// The result of the recovery.
    var majorityLoss: MajorityLoss?
    /// The periods in which a client waited for the lock of a dead client.
    var lockWaits: [Range<Instant>] = []
    /// The cluster's reaction to the fault, as text for the report.
    var found: String?
    /// Violations, which fail the drill.
    var problems: [String] = []
}
