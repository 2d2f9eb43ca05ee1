import TenonCore
import TenonSimulator
import TenonTestTraits
@testable import TenonWaiting
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonRequestGate

/// The figures with which a node observes itself.
@Suite(.needs(.optimisedEngine)) struct MonitorTests {
    private let cluster: SimulatedCluster
    private let leader: Int

    init() throws {
        cluster = SimulatedCluster(ClusterOptions(seed: 4))
        try #require(cluster.form() && cluster.put("warm", "1") != nil)
        cluster.run(for: .seconds(5))
        leader = try #require(cluster.leader())
    }

    private func reading(_ node: Int) throws -> NodeReading {
        try #require(cluster.host(node).node).reading(now: cluster.now)
    }

    private func keyspace(on node: Int) throws -> KeyspaceMetrics {
        try #require(try reading(node).metrics.keyspaces.first { $0.name == "default" })
    }

    /// Writes for a time. The disks of `slow` need 200 ms for each sync.
    private func write(for span: TimeSpan, slow: [Int] = []) {
        for node in 1...3 {
            cluster.host(node).logSlowness = slow.contains(node) ? .milliseconds(200) : .zero
        }
        let end = cluster.now + span
        while cluster.now < end {
            #expect(cluster.put("a", "1") != nil)
            cluster.run(for: .milliseconds(slow.isEmpty ? 10 : 200))
        }
    }

    @Test func `a request is counted once, by its keyspace and operation`() throws {
        let before = try keyspace(on: leader)
        for _ in 0..<7 {
            #expect(cluster.put("a", Bytes([UInt8](repeating: 1, count: 1_000))) != nil)
        }
        for _ in 0..<3 { #expect(cluster.text(of: "a") != nil) }
        let after = try keyspace(on: leader)
        #expect(after[.put].duration.since(before[.put].duration).count == 7)
        #expect(after.commits.since(before.commits).count == 7)
        #expect(after[.get].duration.count == 3 && after.readConfirmations.count == 3)
        #expect((7_000..<9_000).contains(after[.put].requestBytes - before[.put].requestBytes))
        #expect((3_000..<4_000).contains(after[.get].responseBytes))
        #expect(try reading(leader).metrics.requestsWaiting == 0)
    }

    @Test func `a refusal is counted by its reason, and not as a served request`() throws {
        let follower = leader % 3 + 1
        let before = try keyspace(on: follower)[.notLeader]
        _ = cluster.ask(follower, .get(key: "a", at: nil))
        #expect(try keyspace(on: follower)[.notLeader] == before + 1)
        #expect(try keyspace(on: follower)[.get].duration.count == 0)
    }

    @Test func `the census agrees with a walk of all tablets after each kind of change`() throws {
        let changes: [() -> Void] = [
            { #expect(cluster.direct(.splitTablet(TabletID(2), at: "m")) == nil) },
            { #expect(cluster.direct(.createKeyspace(name: "k", KeyspaceSettings())) == nil) },
            { cluster.crash(leader) }, { #expect(cluster.start(leader)) },
            { #expect(cluster.direct(.dropKeyspace(name: "k")) == nil) },
        ]
        for change in changes {
            change()
            #expect(cluster.put("a", "1") != nil)
            cluster.run(for: .seconds(8))
            for node in cluster.hosts.compactMap(\.node) {
                let counted = node.reading(now: cluster.now).status
                let walked = node.status(now: cluster.now)
                #expect(counted.tablets.map(\.essence) == walked.tablets.map(\.essence))
            }
        }
        #expect(try !reading(leader).metrics.keyspaces.contains { $0.name == "k" })
    }

    @Test func `a silent follower has a lag that grows with time`() throws {
        let follower = leader % 3 + 1
        cluster.isolate(follower)
        let start = cluster.wallTime.milliseconds
        for _ in 0..<5 { #expect(cluster.put("a", "1") != nil) }
        cluster.run(for: .seconds(10))
        let own = try #require(
            try reading(leader).replicas.first { $0.status.tablet == TabletID(2) })
        let lag = try #require(own.lags.first)
        #expect(own.lags.count == 1 && lag.node == NodeID(UInt32(follower)) && lag.entries >= 5)
        #expect(lag.since.milliseconds < start + 1_000)
    }

    @Test func `keyspaces beyond the first hundred share a row`() {
        let meter = RequestMeter(slowBound: .seconds(1))
        let all = (2..<300).map {
            Directory.Keyspace(id: KeyspaceID($0), name: "k\($0)", replicas: 3)
        }
        meter.adopt(all)
        #expect(meter.keyspaces.count { $0.id?.isSystem == false } == RequestMeter.keyspacesMax)
        meter.adopt(Array(all.dropFirst()))
        #expect(meter.keyspaces.count == RequestMeter.keyspacesMax + 3)
        #expect(meter.keyspaces.contains { $0.name == "k102" })
    }

    @Test func `a slow write names its phase, and hides its key`() throws {
        for key in ["a", "b", "a"] {
            for host in cluster.hosts { host.diskStallsUntil = cluster.now + .milliseconds(300) }
            #expect(cluster.put(Bytes(key), "1") != nil)
        }
        #expect(cluster.put("fast", "1") != nil)
        cluster.run(for: .seconds(1))
        let slow = cluster.host(leader).slowOperations.filter { $0.keyspace == "default" }.suffix(3)
        try #require(slow.map(\.kind) == [.put, .put, .put])
        #expect(slow.allSatisfy { $0.phases.syncing > .milliseconds(250) })
        #expect(slow.allSatisfy { $0.phases.waiting < .milliseconds(50) })
        let digests = slow.map(\.keyDigest)
        #expect(digests[0] == digests[2] && digests[0] != digests[1])
    }

    @Test(arguments: [false, true])
    func `nodes hide a key behind the same digest only if they share a secret`(isSecured: Bool)
        throws
    {
        let cluster = isSecured ? try SimulatedCluster.secured() : self.cluster
        cluster.run(for: .seconds(1))
        let digests = try (1...2).map { node in
            _ = cluster.call(.transferLeadership(to: cluster.host(node).nodeID))
            cluster.run(for: .milliseconds(100))
            for host in cluster.hosts { host.diskStallsUntil = cluster.now + .milliseconds(300) }
            _ = cluster.put("a", "1")
            cluster.run(for: .milliseconds(500))
            let slow = cluster.host(node).slowOperations.last { $0.kind == .put }
            return try #require(slow).keyDigest
        }
        #expect((digests[0] == digests[1]) == isSecured)
    }

    @Test func `a leader whose disk becomes slow predicts its failure and hands over`() throws {
        write(for: .seconds(2))
        write(for: .seconds(8), slow: [leader])
        #expect(cluster.leader() == leader)
        write(for: .seconds(5), slow: [leader])
        #expect(cluster.host(leader).noticed("predicted failure"))
        #expect(cluster.leader() != leader)
        #expect(try reading(leader).metrics.transfers[.predictedFailure] ?? 0 > 0)
        write(for: .seconds(5), slow: [leader])
        #expect(cluster.leader() != leader, "the directory must not move the leader back")
        write(for: .seconds(1))
        #expect(cluster.host(leader).noticed("as usual again"))
    }

    @Test func `leaders do not move in circles if all disks become slow`() throws {
        write(for: .seconds(2))
        let term = try #require(cluster.status(leader)?.term)
        write(for: .seconds(25), slow: [1, 2, 3])
        #expect(cluster.hosts.allSatisfy { $0.noticed("predicted failure") })
        #expect(try #require(cluster.status(leader)?.term) <= term + 2)
    }

    @Test func `the directory keeps the last run of a drill, and its last success`() throws {
        for hasPassed in [true, false] {
            let record = DrillRecord(
                name: "city-loss", level: .city, hasPassed: hasPassed, gap: .seconds(1), lost: 0)
            #expect(cluster.direct(.recordDrill(record)) == nil)
            cluster.run(for: .seconds(2))
        }
        for node in 1...3 {
            let drills = try reading(node).directory.drills
            try #require(drills.map(\.hasPassed) == [false])
            #expect(drills[0].passedAt.milliseconds > 0 && drills[0].passedAt < drills[0].ranAt)
        }
    }

    @Test func `a failed drill of a city inherits no success of a smaller loss`() throws {
        for level in [FailureLevel.node, .city] {
            let record = DrillRecord(
                name: "d", level: level, hasPassed: level == .node, gap: .zero, lost: 0)
            #expect(cluster.direct(.recordDrill(record)) == nil)
            cluster.run(for: .seconds(2))
        }
        #expect(try reading(leader).directory.drills.map(\.passedAt.milliseconds) == [0])
    }
}

extension NodeStatus.Tablet {
    /// The figures that do not change while a tablet is idle.
    fileprivate var essence: String {
        "\(tablet) \(role) \(leader) \(term) \(health) \(bytesOnDisk) \(requestsPerSecond)"
    }
}
