import TenonCore
import TenonDirectory
import TenonPeerWire
import TenonRaft
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonNodeSettings
@testable import TenonReplica
@testable import TenonSimulator

/// The rounds between nodes carry the promises of leases (Rules C3, C15).
@Suite struct LeaseRoundTests {
    private let first = InitialDirectory.firstTablet

    /// Returns a resting cluster with leases, whose nodes share their heartbeats.
    private func leased(at version: ClusterVersion = .newest) throws -> SimulatedCluster {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        for host in cluster.hosts {
            host.adjust = {
                $0.sharedHeartbeatsFrom = 1
                $0.clusterVersions = version...version
            }
        }
        try #require(cluster.form() && cluster.put("k", "old") != nil)
        let settings = KeyspaceSettings(reads: .lease)
        try #require(cluster.direct(.alterKeyspace(name: "default", settings)) == nil)
        cluster.run(for: .seconds(3))
        return cluster
    }

    private func replica(_ cluster: SimulatedCluster, _ node: Int) throws -> Tablet {
        try #require(cluster.host(node).node?.tablets.peek(first))
    }

    /// Repeats a request for a second. Returns whether the leader had a lease after each one.
    private func keepsLease(_ cluster: SimulatedCluster, _ request: () -> Bool) throws -> Bool {
        let leader = try replica(cluster, try #require(cluster.leader()))
        return (0..<25).allSatisfy { step in
            let isAnswered = request()
            cluster.run(for: .milliseconds(40))
            return isAnswered && (step < 2 || leader.raft.holdsLease(at: cluster.now))
        }
    }

    @Test func `reads keep a lease without a visit to a follower`() throws {
        let cluster = try leased()
        let follower = try replica(cluster, try #require(cluster.leader()) % 3 + 1)
        let visit = follower.times.lastTurn
        #expect(try keepsLease(cluster) { cluster.text(of: "k") == "old" })
        #expect(follower.times.lastTurn == visit)
    }

    @Test(arguments: [ClusterVersion.oldestLive, .safeDefaults])
    func `writes keep a lease, which shares heartbeats from cluster version 7 on`(
        version: ClusterVersion
    ) throws {
        let cluster = try leased(at: version)
        #expect(try keepsLease(cluster) { cluster.put("k", "new") != nil })
        let isShared = try replica(cluster, try #require(cluster.leader())).sharesHeartbeats
        #expect(isShared == (version == .safeDefaults))
    }

    @Test func `after reset connections, no successor leads before the lease has ended`() throws {
        let cluster = try leased()
        let node = try #require(cluster.leader())
        let leader = try replica(cluster, node)
        let others = try (1...3).filter { $0 != node }.map { try replica(cluster, $0) }
        try #require(try keepsLease(cluster) { cluster.text(of: "k") == "old" })
        cluster.isolate(node, fromClients: false, isBreaking: true)
        try #require(cluster.run(within: .seconds(2)) { others.contains(where: \.isLeader) })
        let isLeased = leader.raft.holdsLease(at: cluster.now)
        #expect(!isLeased)
    }

    @Test func `only a round with a lease has the new kind, and a flag for each group`() throws {
        func encoded(_ promises: [Bool]) throws -> [UInt8] {
            let groups = promises.map {
                ReadRound.Group(
                    tablet: TabletID(4), receiver: ReplicaID(5), term: Term(6), wantsPromise: $0)
            }
            let round = ReadRound(boot: BootNumber(1), epoch: Epoch(2), number: 3, groups: groups)
            var writer = ByteWriter()
            NodeMessage.readRound(round).encode(to: &writer)
            var reader = ByteReader(writer.bytes)
            guard case .readRound(round) = try NodeMessage(from: &reader) else { return [] }
            return writer.bytes
        }
        func words(_ values: UInt8...) -> [UInt8] { values.flatMap { [$0, 0, 0, 0, 0, 0, 0, 0] } }
        let head = words(1, 2, 3) + [2, 0, 0, 0]
        let group = words(4, 5, 6)
        #expect(try encoded([false, false]) == Array([[50], head, group, group].joined()))
        #expect(
            try encoded([false, true]) == Array([[52], head, group, [0], group, [1]].joined()))
    }
}
