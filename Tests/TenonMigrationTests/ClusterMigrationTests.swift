import TenonCore
import TenonDataDirectory
import TenonNode
import TenonNodeLoop
import TenonNodeSettings
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

/// A cluster below the oldest live version migrates only with the flag, and only with all its
/// members (Rule U3). The old program is today's code with other bounds for its versions.
@Suite struct ClusterMigrationTests {
    private static let old = ClusterVersion.rangeTransactions

    /// Returns a cluster of the old version with one value. Its nodes still run.
    private func oldCluster(nodes: Int = 3, spares: Int = 0) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = nodes
        options.spareCount = spares
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = { $0.clusterVersions = Self.old...Self.old } }
        try #require(cluster.form())
        try #require(cluster.put("a", "old") != nil)
        cluster.run(for: .seconds(2))
        return cluster
    }

    /// Starts stopped nodes with today's program and `--migrate`.
    private func migrate(
        _ nodes: ClosedRange<Int>, without lost: [String] = [], in cluster: SimulatedCluster
    ) throws {
        for node in nodes {
            cluster.host(node).adjust = {
                $0.mayMigrate = true
                $0.migratesWithout = lost
            }
            try #require(cluster.start(node))
        }
    }

    private func stopAll(_ cluster: SimulatedCluster) {
        for node in 1...cluster.hosts.count where cluster.host(node).isRunning {
            cluster.crash(node)
        }
    }

    /// Whether the running nodes reach the oldest live version, keep the value, and take writes.
    private func becomesLive(_ cluster: SimulatedCluster) -> Bool {
        let isLive = cluster.run(within: .seconds(20)) {
            cluster.hosts.compactMap(\.node).allSatisfy {
                $0.identity.clusterVersion == .oldestLive
                    && $0.cluster.directory.logic == ClusterLogic(.oldestLive)
            }
        }
        return isLive && cluster.text(of: "a") == "old" && cluster.put("b", "new") != nil
    }

    /// Whether none of `nodes` serves or saves a version within ten seconds.
    private func keepWaiting(_ nodes: ClosedRange<Int>, in cluster: SimulatedCluster) -> Bool {
        cluster.run(for: .seconds(10))
        return nodes.allSatisfy {
            let node = cluster.host($0).node
            return node?.isFormed == false && node?.identity.clusterVersion == Self.old
        }
    }

    private func reasons(of node: Int, in cluster: SimulatedCluster) -> String {
        cluster.host(node).node?.status(now: cluster.now).unreadyReasons.joined() ?? ""
    }

    @Test func `without the flag, a node names both remedies and writes nothing`() throws {
        let cluster = try oldCluster()
        cluster.crash(1)
        let host = cluster.host(1)
        host.adjust = nil
        let written = host.disk.counters.bytesWritten
        #expect(!cluster.start(1))
        #expect(host.endReason?.contains("`tenon upgrade finish`") == true)
        #expect(host.endReason?.contains("--migrate") == true)
        #expect(host.disk.counters.bytesWritten == written)
    }

    @Test func `after the migration, the flag is needless and harmless`() throws {
        let cluster = try oldCluster()
        stopAll(cluster)
        try migrate(1...3, in: cluster)
        #expect(becomesLive(cluster))

        // n3 stays down, and nobody waits for it.
        stopAll(cluster)
        cluster.host(1).adjust = nil
        #expect(cluster.start(1) && cluster.start(2))
        #expect(becomesLive(cluster))

        cluster.host(3).adjust = { $0.clusterVersions = Self.old...Self.old }
        #expect(!cluster.start(3), "the old program must refuse migrated data")
    }

    /// Returns five nodes, of which n4 and n5 still run a program that knows up to `program`.
    private func clusterWithTwoOldNodes(_ program: ClusterVersion) throws -> SimulatedCluster {
        let cluster = try oldCluster(nodes: 5)
        stopAll(cluster)
        for node in 4...5 {
            cluster.host(node).adjust = { $0.clusterVersions = Self.old...program }
            try #require(cluster.start(node))
        }
        try migrate(1...3, in: cluster)
        return cluster
    }

    @Test(arguments: [ClusterVersion.rangeTransactions, .oldestLive])
    func `three new nodes of five wait for two old ones`(program: ClusterVersion) throws {
        let cluster = try clusterWithTwoOldNodes(program)
        #expect(keepWaiting(1...3, in: cluster))
        #expect(reasons(of: 1, in: cluster).contains("waits for n4, n5"))
        #expect(cluster.host(1).noticed("waits for n4, n5"))
        let peers = try #require(cluster.host(1).node).status(now: cluster.now).peers
        let refused = peers.filter { $0.problem.contains("start it with --migrate") }
        #expect(refused.count == (program < .oldestLive ? 2 : 0))

        for node in 4...5 { cluster.crash(node) }
        try migrate(4...5, in: cluster)
        #expect(becomesLive(cluster))
    }

    /// Returns five nodes, of which n1 to n3 run with the flag. n3 has missed the last two joins.
    private func clusterWithOutdatedNode() throws -> SimulatedCluster {
        let cluster = try oldCluster(spares: 2)
        cluster.crash(3)
        cluster.run(for: .seconds(2))
        try #require(cluster.join(4) == nil && cluster.join(5) == nil)
        cluster.run(for: .seconds(3))
        stopAll(cluster)
        try migrate(1...3, in: cluster)
        return cluster
    }

    @Test func `a node that has missed two joins waits for these members, too`() throws {
        let cluster = try clusterWithOutdatedNode()
        #expect(keepWaiting(1...3, in: cluster))
        #expect(reasons(of: 3, in: cluster).contains("newer list of members"))
        try migrate(4...5, in: cluster)
        #expect(becomesLive(cluster))
    }

    #if PLANTED_FAULTS
        @Test func `two old nodes of five find a migration that awaits only a majority`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .migrationAwaitsMajority
                let tests = ClusterMigrationTests()
                let waits = try tests.keepWaiting(
                    1...3, in: tests.clusterWithTwoOldNodes(.rangeTransactions))
                precondition(!waits, "the planted fault is not found")
            }
        }

        @Test func `two missed joins find a migration that trusts its old list`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .migrationTrustsOldMembers
                let tests = ClusterMigrationTests()
                let waits = try tests.keepWaiting(1...3, in: tests.clusterWithOutdatedNode())
                precondition(!waits, "the planted fault is not found")
            }
        }
    #endif

    /// n1 loses power at an operation of its write. n2 has saved the version, and n3 has not.
    @Test(arguments: 0...5)
    func `a migration survives a power cut of all nodes while they save`(operations: Int) throws {
        let cluster = try oldCluster()
        stopAll(cluster)
        try migrate(1...3, in: cluster)
        for node in [1, 3] { cluster.holdWritingJobs(of: node) }
        try #require(
            cluster.run(within: .seconds(10)) {
                cluster.host(2).node?.isFormed == true
                    && [1, 3].allSatisfy { reasons(of: $0, in: cluster).contains("saves") }
            })
        cluster.host(1).disk.crashAfter(operations: operations)
        cluster.host(1).survivalInWrite = .random
        cluster.releaseWritingJobs(of: 1)
        cluster.run(for: .milliseconds(5))
        for node in 1...3 where cluster.host(node).isRunning { cluster.cutPower(node) }
        try migrate(1...3, in: cluster)
        #expect(becomesLive(cluster))
    }

    /// The cuts follow each other, from the first hello until tablet 1 has committed the version.
    @Test func `a migration survives a power cut of all nodes every 50 ms later`() throws {
        let cluster = try oldCluster()
        stopAll(cluster)
        var milliseconds = 0
        var isCommitted = false
        while !isCommitted {
            try #require(milliseconds < 10_000, "the migration does not end")
            try migrate(1...3, in: cluster)
            cluster.run(for: .milliseconds(milliseconds))
            isCommitted = cluster.hosts.contains {
                $0.node?.cluster.directory.logic.inForce == .oldestLive
            }
            for node in 1...3 { cluster.cutPower(node) }
            milliseconds += 50
        }
        try migrate(1...3, in: cluster)
        #expect(becomesLive(cluster))
    }

    @Test func `the others migrate without a lost member, which can still follow`() throws {
        let cluster = try oldCluster()
        stopAll(cluster)
        try migrate(1...2, in: cluster)
        #expect(keepWaiting(1...2, in: cluster))
        stopAll(cluster)
        try migrate(1...2, without: ["n3"], in: cluster)
        #expect(becomesLive(cluster))

        // n3 hears only n1, whose heartbeats prove that the wait has ended.
        cluster.cut(from: 2, to: 3)
        cluster.cut(from: 3, to: 2)
        try migrate(3...3, in: cluster)
        #expect(becomesLive(cluster))
    }

    @Test func `a minority does not migrate without a recovery`() throws {
        let cluster = try oldCluster()
        stopAll(cluster)
        try migrate(1...1, without: ["n2", "n3"], in: cluster)
        #expect(keepWaiting(1...1, in: cluster))
        #expect(reasons(of: 1, in: cluster).contains("`tenon recover`"))
    }

    @Test func `a survivor does not wait for the members that a recovery has declared lost`() throws
    {
        let cluster = try oldCluster()
        stopAll(cluster)
        let disk = cluster.host(1).disk
        let log = cluster.options.log
        let report = try SurvivorReport.read(SimulatedHost.directory, fileSystem: disk, log: log)
        var generator = SeededGenerator(seed: 1)
        let plan = try RecoveryPlan.make(
            from: [report], lost: ["n2", "n3"], lostAt: cluster.wallTime, using: &generator)
        _ = try FolderRecovery.apply(plan, to: SimulatedHost.directory, fileSystem: disk, log: log)
        try migrate(1...1, in: cluster)
        #expect(becomesLive(cluster))
    }
}
