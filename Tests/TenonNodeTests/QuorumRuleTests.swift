import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Scenarios in which the time, the copies or the members depend on a few nodes (Rules S2, C7,
/// C10). Each scenario also finds the planted fault of its rule.
struct QuorumRuleTests {
    private let tablet = TabletID(2)
    private let hour: Int64 = 3_600_000

    private func check(_ holds: Bool, _ promise: String) throws {
        guard holds else { throw BrokenPromise(promise: promise) }
    }

    private func wait(_ cluster: SimulatedCluster, _ promise: String, until holds: () -> Bool)
        throws
    {
        try check(
            cluster.run(within: .seconds(60), every: .milliseconds(100), until: holds), promise)
    }

    private func voters(_ cluster: SimulatedCluster) -> [Int] {
        guard let leader = cluster.leader(),
            let members = cluster.host(leader).node?.tablets.peek(tablet)?.raft.membership,
            !members.isJoint
        else { return [] }
        return members.incoming.map { Int($0.node.rawValue) }.sorted()
    }

    private func alter(_ cluster: SimulatedCluster, _ settings: KeyspaceSettings) throws {
        try wait(cluster, "the keyspace changes") {
            cluster.direct(.alterKeyspace(name: "default", settings)) == nil
        }
    }

    private func formed(nodes: Int = 3, replicas: Int = 3) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.retention) = (nodes, .seconds(2))
        let cluster = SimulatedCluster(options)
        try check(cluster.form(), "the cluster forms")
        if replicas != nodes { try alter(cluster, KeyspaceSettings(replicas: replicas)) }
        try wait(cluster, "the voters are placed") { voters(cluster).count == replicas }
        cluster.run(for: .seconds(3))
        return cluster
    }

    /// Kills all nodes, and starts `nodes`.
    private func restart(_ cluster: SimulatedCluster, _ nodes: [Int]) {
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
        for node in nodes { cluster.start(node) }
    }

    private func clocks(_ cluster: SimulatedCluster) -> [NodeStatus.Clock] {
        cluster.hosts.compactMap { $0.node?.status(now: cluster.now).clock }
    }

    /// Writes twice, because the first answer may only tell the client a new time.
    private func write(_ cluster: SimulatedCluster) throws -> Timestamp {
        guard let version = cluster.put("a", "1") ?? cluster.put("a", "1") else {
            throw BrokenPromise(promise: "a quorum serves")
        }
        return version
    }

    /// Checks that a lifetime of 3 s lasts that long, and that old versions go.
    private func checkPace(_ cluster: SimulatedCluster, during event: () -> Void = {}) throws {
        let version = try write(cluster)
        let put = Operation.putExpiring(key: "lease", value: "1", lifetime: .seconds(3))
        _ = cluster.write(.transaction(Transaction(conditions: [], then: [put])), tablet: tablet)
        try check(cluster.text(of: "lease") == "1", "the lease is written")
        event()
        cluster.run(for: .milliseconds(2_800))
        try check(cluster.text(of: "lease") == "1", "nothing expires early")
        cluster.run(for: .milliseconds(500))
        guard case .answer(.value(nil, _)) = cluster.get("lease") else {
            throw BrokenPromise(promise: "lifetimes end")
        }
        try wait(cluster, "history expires") {
            cluster.leader().flatMap { cluster.status($0)?.historyFloor } ?? .zero >= version
        }
    }

    // MARK: Few clocks

    @Test func `two voters of five nodes serve by the slower of their clocks`() throws {
        let cluster = try formed(nodes: 5)
        let survivors = Array(voters(cluster).prefix(2))
        cluster.host(survivors[0]).clock.jump(byMilliseconds: hour)
        restart(cluster, survivors)
        let version = try write(cluster)
        try check(
            version.wallTime < cluster.wallTime.later(by: .seconds(1)), "one clock moves nothing")
        try checkPace(cluster) {
            for node in 1...5 where !survivors.contains(node) { cluster.start(node) }
        }
        #expect(clocks(cluster).count { $0.state == "agreed" } == 4)
    }

    @Test func `a single clock needs a quorum and an operator`() throws {
        let cluster = try formed(replicas: 1)
        let voter = voters(cluster)[0]
        for node in [voter % 3 + 1, voter] {
            restart(cluster, [node])
            cluster.run(for: .seconds(6))
            #expect(clocks(cluster).map(\.isRunning) == [false])
            #expect((cluster.ask(node, .acceptClock) == .done) == (node == voter))
            #expect(clocks(cluster).map(\.isRunning) == [node == voter])
        }
        try checkPace(cluster)
    }

    // MARK: A time that is ahead

    /// Starts `nodes` with clocks that are 8 hours ahead, writes, and corrects the clocks.
    private func bootAhead(_ cluster: SimulatedCluster, _ nodes: [Int]) throws {
        for host in cluster.hosts { host.clock.jump(byMilliseconds: 8 * hour) }
        restart(cluster, nodes)
        _ = try write(cluster)
        for host in cluster.hosts { host.clock.jump(byMilliseconds: -8 * hour) }
        cluster.run(for: .seconds(2))
        try check(cluster.ask(1, .acceptClock) == .done, "the clocks are accepted")
        cluster.run(for: .seconds(2))
    }

    @Test(arguments: [1, 3])
    func `lifetimes keep their pace after a correction, and after restarts`(nodes: Int) throws {
        let cluster = try formed(nodes: nodes, replicas: nodes)
        try bootAhead(cluster, Array(1...nodes))
        try checkPace(cluster)
        restart(cluster, Array(1...nodes))
        try checkPace(cluster)
        for clock in clocks(cluster) {
            #expect(clock.state.hasPrefix("ahead") && clock.isRunning)
            #expect(abs(Int64(clock.aheadMilliseconds) - 8 * hour) < 30_000)
        }
        #expect(cluster.host(1).noticed("ahead of the clocks"))
    }

    @Test func `a node that was away learns the time from committed versions`() throws {
        let cluster = try formed()
        try bootAhead(cluster, [1, 2])
        restart(cluster, [2, 3])
        cluster.run(for: .seconds(5))
        try checkPace(cluster)
    }

    @Test func `one fast clock expires nothing while the time is ahead`() throws {
        let cluster = try formed()
        try bootAhead(cluster, [1, 2, 3])
        let leader = try #require(cluster.leader())
        try checkPace(cluster) { cluster.host(leader).clock.jump(byMilliseconds: 24 * hour) }
    }

    // MARK: Copies and members

    @Test func `the only current copy of a city stays until the other has caught up`() throws {
        var options = ClusterOptions(seed: 1)
        (options.nodeCount, options.spareCount) = (4, 1)
        let cluster = SimulatedCluster(options)
        for (host, city) in zip(cluster.hosts, ["a", "a", "b", "b", "c"]) {
            host.adjust = { [name = host.name] in $0.locality = "city=\(city),dc=\(name)" }
        }
        cluster.host(5).isWitness = true
        try check(cluster.form() && cluster.join(5) == nil, "the cluster forms")
        try alter(cluster, KeyspaceSettings(replicas: 5, survive: .city))
        try wait(cluster, "the voters are placed") { voters(cluster).count == 5 }
        cluster.crash(4)
        _ = try write(cluster)
        // The group becomes idle, so its leader hears no answers.
        cluster.run(for: .seconds(8))
        func removesThird() -> Bool {
            guard let node = cluster.leader().flatMap({ cluster.host($0).node }),
                let members = node.tablets.peek(tablet)?.raft.membership
            else { return false }
            let staying = members.incoming.filter { $0.node != NodeID(3) }
            let target = MemberTarget(
                voters: staying, learners: [], acknowledgement: .majority)
            node.host.members.setTarget(target, of: tablet)
            return staying == members.incoming
        }
        let isRemoved = cluster.run(
            within: .seconds(5), every: .milliseconds(20), until: removesThird)
        try check(!isRemoved, "two cities keep each entry")
        cluster.start(4)
        try wait(cluster, "the voter leaves", until: removesThird)
    }

    @Test func `a recovery knows the members from the cluster's first moment`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        cluster.startAll()
        let isFormed = cluster.run(within: .seconds(10)) { cluster.host(3).node?.isFormed == true }
        try check(isFormed, "the cluster forms")
        let plan = try? cluster.recover(from: 3)
        try check(plan?.lost.map(\.name) == ["n1", "n2"], "a recovery knows the members")
        cluster.start(3)
        try wait(cluster, "the survivor leads") { cluster.leader() == 3 }
        try wait(cluster, "the lost nodes leave") {
            cluster.host(3).node?.cluster.directory.nodes.map(\.name) == ["n3"]
        }
    }

    #if PLANTED_FAULTS
        private func findAll() {
            func find(_ fault: PlantedFault, breaking promise: String, by run: () throws -> Void) {
                unsafe plantedFault = fault
                guard case .failure(let error) = Result(catching: run) else {
                    preconditionFailure("\(fault) is not found")
                }
                precondition((error as? BrokenPromise)?.promise == promise, "\(fault): \(error)")
            }
            find(.timeNeedsMostClocks, breaking: "a quorum serves") {
                try `two voters of five nodes serve by the slower of their clocks`()
            }
            find(.oneNodeMovesTime, breaking: "one clock moves nothing") {
                try `two voters of five nodes serve by the slower of their clocks`()
            }
            find(.timeWaitsForClocks, breaking: "lifetimes end") {
                try `lifetimes keep their pace after a correction, and after restarts`(nodes: 3)
            }
            find(.copyRemovedEarly, breaking: "two cities keep each entry") {
                try `the only current copy of a city stays until the other has caught up`()
            }
            find(.foundersNotSaved, breaking: "a recovery knows the members") {
                try `a recovery knows the members from the cluster's first moment`()
            }
        }

        @Test func `the scenarios find their planted faults`() async {
            let end = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
            {
                QuorumRuleTests().findAll()
            }
            let errors = String(
                decoding: end?.standardErrorContent.prefix(300) ?? [], as: UTF8.self)
            #expect(errors == "")
        }
    #endif
}
