import TenonCore
import TenonDirectory
import TenonLog
import TenonRaft
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonPeerWire
@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost
@testable import TenonSimulator

/// The heartbeats of nodes with many tablets also speak for groups with work (Rules C15, C16).
@Suite(.needs(.optimisedEngine)) struct SharedHeartbeatTests {
    private let key = Bytes("0")
    private let first = InitialDirectory.firstTablet

    /// Returns a cluster whose leaders are balanced, and whose groups rest.
    private func calm(
        tablets: Int = 9, seed: UInt64 = 1, adjust: ((inout NodeConfiguration) -> Void)? = nil
    )
        -> SimulatedCluster
    {
        var options = ClusterOptions(seed: seed)
        options.tabletCount = tablets
        (options.log.segmentBytes, options.log.batchBytesMax) = (1 << 20, 256 << 10)
        let cluster = SimulatedCluster(options)
        for host in cluster.hosts { host.adjust = adjust }
        precondition(cluster.form())
        cluster.run(for: .seconds(12))
        return cluster
    }

    private func replica(_ cluster: SimulatedCluster, _ node: Int) throws -> Tablet {
        try #require(cluster.host(node).node?.tablets.peek(first))
    }

    /// Returns the node of the first tablet's leader, and the two others.
    private func roles(_ cluster: SimulatedCluster) throws -> (Int, Int, Int) {
        let leader = try #require(cluster.leader())
        return (leader, leader % 3 + 1, (leader + 1) % 3 + 1)
    }

    /// Writes for a second, and returns whether a follower was idle after each write.
    private func followerStaysIdle(in cluster: SimulatedCluster) throws -> Bool {
        let follower = try replica(cluster, try roles(cluster).1)
        return (0..<50).allSatisfy { _ in
            cluster.run(for: .milliseconds(20))
            return cluster.put(key, "1") != nil && follower.isResting
        }
    }

    @Test func `followers stay idle during writes, and apply the last write soon`() throws {
        let cluster = calm()
        let staysIdle = try followerStaysIdle(in: cluster)
        // The spare follower gets the entry at the next tick, and the commit follows a tick later.
        cluster.run(for: .milliseconds(430))
        let replicas = try (1...3).map { try replica(cluster, $0) }
        let (applied, resting) = (Set(replicas.map(\.appliedIndex)), replicas.map(\.isResting))
        #expect(staysIdle && applied.count == 1 && resting == [true, true, true])
    }

    @Test func `a node with few tablets shares its heartbeats only while it is full`() throws {
        let cluster = calm(tablets: 1)
        let leader = try #require(cluster.host(try roles(cluster).0).node)
        let verdicts = try [0, 100, 0].map { percent in
            leader.observe(busyPercent: percent)
            // The leader changes its way at its next tick.
            for _ in 0..<30 {
                try #require(cluster.put(key, "1") != nil)
                cluster.run(for: .milliseconds(20))
            }
            return try followerStaysIdle(in: cluster)
        }
        #expect(verdicts == [false, true, false])
    }

    @Test func `an idle follower applies small entries together, and a large entry at once`() throws
    {
        let cluster = calm(seed: 3)
        let (leader, follower, _) = try roles(cluster)
        let (ahead, behind) = (try replica(cluster, leader), try replica(cluster, follower))
        let lags = (0..<40).map { _ in
            _ = cluster.put(key, "1")
            cluster.run(for: .milliseconds(10))
            return behind.appliedIndex.distance(to: ahead.appliedIndex)
        }
        #expect(lags.max() == 16)
        _ = cluster.put(key, Bytes([UInt8](repeating: 1, count: 5_000)))
        let large = ahead.appliedIndex
        _ = cluster.put(key, "1")
        cluster.run(for: .milliseconds(10))
        #expect(behind.appliedIndex >= large)
    }

    @Test func `few tablets keep the heartbeats of the groups`() throws {
        #expect(try !followerStaysIdle(in: calm(tablets: 2)))
    }

    @Test func `a group that never rests begins to share heartbeats`() throws {
        let cluster = calm(seed: 14)
        let (leader, follower, _) = try roles(cluster)
        cluster.crash(follower)
        cluster.start(follower)
        for _ in 0..<150 {
            _ = cluster.put(key, "1")
            cluster.run(for: .milliseconds(20))
        }
        let state = (
            try replica(cluster, leader).sharesHeartbeats, try replica(cluster, follower).isResting
        )
        #expect(state == (true, true))
    }

    @Test func `a change of leases gives a busy group a turn`() throws {
        let cluster = calm()
        let tablet = try replica(cluster, try roles(cluster).0)
        _ = try followerStaysIdle(in: cluster)
        tablet.raft.usesLeases = true
        let node = try #require(cluster.host(try roles(cluster).0).node)
        #expect(tablet.follow(node.cluster, on: node.id))
    }

    @Test func `a read visits no follower`() throws {
        let cluster = calm()
        let (_, one, other) = try roles(cluster)
        _ = cluster.put(key, "1")
        cluster.run(for: .milliseconds(300))
        let followers = try [one, other].map { try replica(cluster, $0) }
        let (visits, start) = (followers.map(\.times.lastTurn), cluster.now)
        let text = cluster.text(of: key)
        let (later, span) = (followers.map(\.times.lastTurn), cluster.now.since(start))
        #expect(text == "1" && later == visits && span < .milliseconds(10))
    }

    @Test(arguments: [1, 2])
    func `a read soon asks the spare follower if the other one is silent`(step: Int) throws {
        let cluster = calm()
        let leader = try roles(cluster).0
        _ = cluster.put(key, "1")
        cluster.run(for: .milliseconds(300))
        cluster.pause((leader + step - 1) % 3 + 1)
        let spans = (0..<2).map { _ in
            let start = cluster.now
            _ = cluster.ask(leader, .get(key: key, at: nil))
            return cluster.now.since(start)
        }
        #expect(spans[0] < .milliseconds(15) && spans[1] < .milliseconds(5))
    }

    /// Elects a successor behind the back of a leader. Returns whether that leader still reads.
    private func deposedLeaderReads() throws -> Bool {
        let cluster = calm()
        let (leader, successor, _) = try roles(cluster)
        _ = cluster.put(key, "old")
        cluster.run(for: .milliseconds(300))
        let (old, new) = (try replica(cluster, leader), try replica(cluster, successor))
        cluster.cut(from: successor, to: leader)
        let order = RaftMessage(
            tablet: first, from: old.replica, to: new.replica, epoch: .first, term: old.term,
            body: .timeoutNow)
        cluster.host(successor).node?.visits.step(
            order, from: NodeID(UInt32(leader)), now: cluster.now)
        let isElected = cluster.run(within: .milliseconds(300)) { new.servesAsLeader }
        let isUnaware = old.sharesHeartbeats
        try #require(isElected && isUnaware)
        guard case .value? = cluster.ask(leader, .get(key: key, at: nil)) else { return false }
        return true
    }

    /// Lets a leader step down within its term. Returns whether another voter soon leads.
    private func followersNoticeResignation() throws -> Bool {
        let cluster = calm()
        let (leader, _, _) = try roles(cluster)
        _ = cluster.put(key, "1")
        let tablet = try replica(cluster, leader)
        tablet.raft.stepDown(now: cluster.now)
        cluster.host(leader).node?.tablets.touch(tablet)
        return cluster.run(within: .milliseconds(1_500)) { cluster.leader() != nil }
    }

    /// Writes while a follower hears its leader, but cannot answer, and loses the append. Returns
    /// whether it has the write soon after its return.
    private func absentFollowerCatchesUp() throws -> Bool {
        let cluster = calm()
        let (leader, follower, other) = try roles(cluster)
        let (ahead, behind) = (try replica(cluster, leader), try replica(cluster, follower))
        for node in [leader, other] { cluster.cut(from: follower, to: node) }
        cluster.run(for: .seconds(2))
        // Meanwhile, the node drops the messages of the group, but takes the heartbeats.
        let node = try #require(cluster.host(follower).node)
        node.tablets.remove(first)
        node.host.space.forget(behind)
        behind.logShare.memoryBytes = 0
        _ = cluster.put(key, "1")
        cluster.run(for: .seconds(1))
        node.tablets.insert(behind)
        cluster.heal()
        return cluster.run(within: .seconds(3)) { behind.appliedIndex == ahead.appliedIndex }
    }

    /// Freezes the nodes in turns, for longer and longer. Returns the number of new terms.
    private func electionsUnderStarvation() -> Int {
        let cluster = calm(tablets: 300)
        func terms() -> Int {
            cluster.host(1).node?.tablets.all.reduce(0) { $0 + Int($1.term.rawValue) } ?? 0
        }
        let before = terms()
        for milliseconds in [250, 400, 750, 750] {
            for node in 1...3 {
                cluster.pause(node)
                cluster.run(for: .milliseconds(milliseconds))
                cluster.resume(node)
                cluster.run(for: .milliseconds(20))
            }
        }
        return terms() - before
    }

    @Test func `a deposed leader confirms no read by a shared round`() throws {
        #expect(try !deposedLeaderReads())
    }

    @Test(arguments: [false, true])
    func `a follower that ignores its leader neither confirms reads nor rests`(isQuarantined: Bool)
        throws
    {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        for host in cluster.hosts { host.adjust = { $0.retainedLogBytes = 0 } }
        try #require(cluster.form() && cluster.put(key, "1") != nil && cluster.awaitEqualReplicas())
        let (leader, other, _) = try roles(cluster)
        let follower = try replica(cluster, other)
        let point = try #require(try replica(cluster, leader).status.restPoint { _ in true })
        var output = TabletOutput()
        if isQuarantined { follower.quarantine("its disk has failed", into: &output) }
        let confirms = follower.confirm(
            ReadRound.Group(tablet: first, receiver: follower.replica, term: point.term),
            now: cluster.now)
        let refused = follower.rest(
            as: QuietGroup(tablet: first, receiver: follower.replica, point: point),
            under: cluster.host(leader).nodeID, now: cluster.now)
        #expect(confirms == !isQuarantined && (refused != nil) == isQuarantined)
    }

    @Test func `idle followers notice a leader that steps down`() throws {
        #expect(try followersNoticeResignation())
    }

    @Test func `a follower that was away gets the entries of a group that rests again`() throws {
        #expect(try absentFollowerCatchesUp())
    }

    @Test func `nodes that all answer late keep their leaders`() {
        #expect(electionsUnderStarvation() == 0)
    }

    #if PLANTED_FAULTS
        @Test func `the planted round without a term lets a deposed leader read`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .sharedRoundIgnoresTerm
                let isFound = try SharedHeartbeatTests().deposedLeaderReads()
                #expect(isFound)
            }
        }

        @Test func `the planted silent resignation leaves a group without a leader`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .formerLeaderStaysShared
                let isFound = try !SharedHeartbeatTests().followersNoticeResignation()
                #expect(isFound)
            }
        }

        @Test func `the planted announcement to an absent follower leaves it behind`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .absentFollowerStaysShared
                let isFound = try !SharedHeartbeatTests().absentFollowerCatchesUp()
                #expect(isFound)
            }
        }

        @Test func `the planted fixed timers start elections`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .timersIgnoreLoad
                let isFound = SharedHeartbeatTests().electionsUnderStarvation() > 0
                #expect(isFound)
            }
        }
    #endif
}
