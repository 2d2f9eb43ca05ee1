import TenonCore
import TenonKV
import TenonLog
import TenonNodeLoop
import TenonPeers
import TenonRaft
import TenonSimulator
import TenonTestTraits
import Testing

@testable import TenonControl
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

// Clusters stay out of expectations that may fail: the report would print them whole.

/// Groups that rest, in clusters of whole nodes (Rule C9).
@Suite(.needs(.optimisedEngine)) struct `Quiet groups` {
    private func formed(_ seed: UInt64, tablets: Int = 4) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.tabletCount = tablets
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        return cluster
    }

    private func tablets(_ cluster: SimulatedCluster, _ node: Int) -> [Tablet] {
        cluster.host(node).node?.tablets.all.filter { $0.id != .directory } ?? []
    }

    private func resting(_ cluster: SimulatedCluster, _ nodes: [Int] = [1, 2, 3]) -> [Int] {
        nodes.map { node in tablets(cluster, node).filter({ $0.raft.isResting }).count }
    }

    private func terms(_ cluster: SimulatedCluster, _ node: Int = 1) -> [Term] {
        tablets(cluster, node).map({ $0.raft.term })
    }

    private func awaitRest(_ cluster: SimulatedCluster, _ nodes: [Int] = [1, 2, 3]) -> Bool {
        let all = tablets(cluster, nodes[0]).count
        return cluster.run(within: .seconds(20), every: .milliseconds(50)) {
            resting(cluster, nodes) == nodes.map { _ in all }
        }
    }

    /// Tablet 2 holds keys from the beginning.
    private let key = Bytes("0")

    @Test func `many groups whose voters seem absent stand only a few at a time`() {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 4 * Elections.countMax
        let cluster = SimulatedCluster(options)
        cluster.startAll()
        let isFormed = cluster.run(within: .seconds(1)) { cluster.host(1).node?.isFormed == true }
        cluster.isolate(1)
        cluster.run(for: .seconds(2))
        let candidates = tablets(cluster, 1).count { $0.raft.role == .preCandidate }
        #expect(isFormed && (Elections.countMax..<4 * Elections.countMax).contains(candidates))
    }

    @Test func `a replica that waits for its election has no timer, and is elected in the end`() {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 3 * Elections.countMax
        // The first entry of the directory has a record for each tablet.
        (options.log.segmentBytes, options.log.batchBytesMax) = (1 << 20, 256 << 10)
        let cluster = SimulatedCluster(options)
        cluster.startAll()
        let isFormed = cluster.run(within: .seconds(1)) { cluster.host(1).node?.isFormed == true }
        cluster.run(for: .milliseconds(200))
        // No other vote becomes durable, so no election of the first node ends.
        for node in [2, 3] { cluster.host(node).diskStallsUntil = cluster.now + .seconds(2) }
        let isQueued = cluster.run(within: .seconds(2), every: .milliseconds(20)) {
            tablets(cluster, 1).contains(where: \.awaitsElection)
        }
        let timers = tablets(cluster, 1).filter(\.awaitsElection).map(\.nextDeadline)
        #expect(isFormed && isQueued && timers.allSatisfy { $0 > cluster.now + .seconds(1) })
        let isOver = cluster.run(within: .seconds(10), every: .milliseconds(50)) {
            tablets(cluster, 1).count { $0.raft.leader != nil && !$0.quiet.isQueued }
                == options.tabletCount
        }
        #expect(isOver)
    }

    @Test func `the election of the audit log does not wait for other elections`() throws {
        let cluster = try SimulatedCluster.secured()
        let node = try #require(cluster.host(1).node)
        node.host.elections.add(Elections.countMax)
        let admitted = [SimulatedCluster.auditTablet, TabletID(2)].map { id in
            node.tablets.peek(id).map { tablet in
                node.host.elections.admit(tablet, now: cluster.now) {
                    node.host.idle.isThere($0, now: cluster.now)
                }
            }
        }
        #expect(admitted == [true, false])
    }

    @Test func `a late heartbeat changes the route, but the node visits no idle group`() throws {
        let cluster = formed(15, tablets: 12)
        // The directory balances the leaders of a new cluster first.
        cluster.run(for: .seconds(10))
        try #require(awaitRest(cluster))
        let node = try #require(cluster.host(1).node)
        let led = tablets(cluster, 1).filter { $0.raft.role == .leader }
        let visits = led.map(\.times.lastTurn)
        cluster.cut(from: 2, to: 1)
        let isRelayed = cluster.run(within: .milliseconds(400)) { node.peers.relaysAny }
        cluster.run(for: .milliseconds(20))
        #expect(isRelayed && !led.isEmpty)
        #expect(led.map(\.times.lastTurn) == visits)
    }

    @Test func `groups with nothing to do rest on all nodes, and keep their leaders`() {
        let cluster = formed(1)
        let isQuiet = awaitRest(cluster)
        #expect(isQuiet)
        let terms = terms(cluster)
        let events = cluster.eventCount
        cluster.run(for: .seconds(30))
        #expect(resting(cluster) == [4, 4, 4])
        #expect(self.terms(cluster) == terms)
        // Two heartbeats and two answers a node in 50 ms, some turns for them, and no more.
        let perSecond = (cluster.eventCount - events) / 30
        #expect(perSecond < 1_200, "\(perSecond) events a second")
    }

    @Test func `a write wakes its group and no other, and the group rests again`() {
        let cluster = formed(2)
        // The directory balances the leaders of a new cluster first.
        cluster.run(for: .seconds(10))
        _ = awaitRest(cluster)
        let terms = terms(cluster)
        #expect(cluster.put(key, "1") != nil)
        #expect(cluster.text(of: key) == "1")
        let isQuiet = awaitRest(cluster)
        #expect(isQuiet)
        #expect(self.terms(cluster) == terms)
        let areEqual = cluster.awaitEqualReplicas()
        #expect(areEqual)
    }

    @Test func `groups that nobody uses rest as soon as they are elected`() {
        let cluster = formed(12, tablets: 24)
        let isQuiet = cluster.run(within: .seconds(5), every: .milliseconds(5)) {
            resting(cluster) == [24, 24, 24]
        }
        #expect(isQuiet)
        // Their leaders' first entries count for nothing: no heartbeats while others are elected.
        let led = (1...3).flatMap { tablets(cluster, $0) }.filter { $0.raft.role == .leader }
        #expect(led.count == 24 && led.allSatisfy { $0.raft.idleSince == .zero })
        #expect((1...3).allSatisfy { cluster.host($0).node?.host.elections.count == 0 })
    }

    @Test func `groups without a quorum keep nobody else from electing`() {
        let cluster = formed(14)
        _ = awaitRest(cluster)
        cluster.crash(2)
        cluster.crash(3)
        let areStanding = cluster.run(within: .seconds(10)) {
            tablets(cluster, 1).allSatisfy { $0.raft.role == .preCandidate }
        }
        #expect(areStanding)
        cluster.run(for: .seconds(2))
        #expect(cluster.host(1).node?.host.elections.count == 0)
        cluster.start(2)
        let isQuiet = awaitRest(cluster, [1, 2])
        #expect(isQuiet)
    }

    @Test func `a tablet that was written to once writes little before it is quiet for good`() {
        let cluster = formed(13)
        _ = awaitRest(cluster)
        #expect(cluster.put(key, "1") != nil)
        let first = tablets(cluster, 1)[0].raft.lastPosition.index
        cluster.run(for: .seconds(90))
        let isQuiet = awaitRest(cluster)
        #expect(isQuiet)
        let tablet = tablets(cluster, 1)[0]
        // The retention is a minute: an eighth of it at a time, and the last step.
        #expect(tablet.raft.lastPosition.index.rawValue - first.rawValue <= 10)
        #expect(!tablet.history.isBehind(tablet.machine.historyFloor, last: .newest))
        let isRead = (1...3).allSatisfy { place in
            guard let node = cluster.host(place).node,
                let directory = node.tablets.peek(.directory)
            else { return false }
            return node.control.replica.isRead(directory)
        }
        #expect(isRead)
    }

    @Test func `a read is served while the group rests`() {
        let cluster = formed(3)
        #expect(cluster.put(key, "1") != nil)
        _ = awaitRest(cluster)
        let last = tablets(cluster, 1).map({ $0.raft.lastPosition })
        #expect(cluster.text(of: key) == "1")
        #expect(resting(cluster) == [4, 4, 4])
        #expect(tablets(cluster, 1).map({ $0.raft.lastPosition }) == last)
    }

    @Test func `the groups of a node that is gone get other leaders, and rest without it`() {
        let cluster = formed(4, tablets: 12)
        _ = awaitRest(cluster)
        cluster.crash(2)
        let isLed = cluster.run(within: .seconds(5), every: .milliseconds(50)) {
            tablets(cluster, 1).allSatisfy {
                $0.leaderNode != NodeID(2) && $0.leaderNode != NodeID(0)
            }
        }
        #expect(isLed)
        let isQuiet = awaitRest(cluster, [1, 3])
        #expect(isQuiet)
        cluster.start(2)
        let isWhole = awaitRest(cluster)
        #expect(isWhole)
        #expect(cluster.put(key, "2") != nil)
        let areEqual = cluster.awaitEqualReplicas()
        #expect(areEqual)
    }

    @Test func `a node that falls silent loses its groups within two election timeouts`() {
        let cluster = formed(5, tablets: 12)
        _ = awaitRest(cluster)
        cluster.isolate(2)
        let isLed = cluster.run(within: .seconds(4), every: .milliseconds(50)) {
            tablets(cluster, 1).allSatisfy {
                $0.leaderNode != NodeID(2) && $0.leaderNode != NodeID(0)
            }
                && tablets(cluster, 2).allSatisfy { $0.raft.role != .leader }
        }
        #expect(isLed)
        cluster.heal()
        let isWhole = awaitRest(cluster)
        #expect(isWhole)
    }

    @Test func `a node that stops hands over what rests`() {
        let cluster = formed(6, tablets: 12)
        _ = awaitRest(cluster)
        cluster.host(1).node?.prepareToStop(now: cluster.now)
        let isFree = cluster.run(within: .seconds(1), every: .milliseconds(5)) {
            cluster.host(1).node?.leadsNothing == true
        }
        #expect(isFree)
    }

    @Test func `a disk that stalls costs a node its resting groups too`() {
        let cluster = formed(7, tablets: 12)
        _ = awaitRest(cluster)
        let led = tablets(cluster, 1).filter { $0.raft.role == .leader }
        #expect(!led.isEmpty)
        cluster.host(1).diskStallsUntil = cluster.now + .seconds(4)
        // Something is to be written, for whichever group.
        cluster.host(1).node?.loop.log.append([.metadata(key: 99, value: Bytes("x"))])
        let isFree = cluster.run(within: .seconds(2), every: .milliseconds(20)) {
            cluster.host(1).node?.leadsNothing == true
        }
        #expect(isFree)
    }

    @Test func `a lost change of the set costs no group its leader`() {
        let cluster = formed(8)
        _ = awaitRest(cluster)
        for _ in 0..<10 {
            #expect(cluster.put(key, "1") != nil)
            cluster.run(for: .milliseconds(400))
        }
        let terms = terms(cluster)
        let isQuiet = awaitRest(cluster)
        #expect(isQuiet)
        #expect(self.terms(cluster) == terms)
    }
}
