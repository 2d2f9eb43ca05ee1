import TenonCore
import TenonLog
import TenonRaft
import TenonSimulator
import Testing

@testable import TenonNodeLoop
@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica

/// A turn does only the work that is due.
@Suite struct DueWorkTests {
    @Test func `the rounds pause, but not beyond news, a requested turn or an upkeep`() {
        var schedule = TurnSchedule(started: .zero)
        _ = schedule.beginUpkeepIfDue(now: .zero)
        func rounds(_ times: Int...) -> [Int] {
            times.filter { schedule.beginTurn(now: .zero + .milliseconds($0)) }
        }
        #expect(rounds(0, 1, 9, 10, 11) == [0, 10])
        schedule.wantRounds()
        #expect(rounds(12, 13) == [12])
        schedule.wantsTurn = true
        #expect(rounds(14, 15, 98, 99, 100) == [14, 98, 100])
    }

    @Test func `an acknowledgement that commits nothing costs no visit`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        try #require(cluster.form())
        _ = cluster.put("k", "v")
        cluster.run(for: .milliseconds(20))
        let leader = try #require(cluster.leader())
        let node = try #require(cluster.host(leader).node)
        let tablet = try #require(node.tablets.peek(TabletID(2)))
        let follower = tablet.raft.followers[0].member
        func isVisited(afterTerm term: Term) -> Bool {
            let message = RaftMessage(
                tablet: tablet.id, from: follower.replica, to: tablet.replica, epoch: .first,
                term: term, body: .appendAccepted(match: tablet.raft.commit))
            node.visits.step(message, from: follower.node, now: tablet.times.lastTurn)
            return tablet.agenda.isTouched
        }
        let term = tablet.raft.term
        #expect(!isVisited(afterTerm: term))
        #expect(isVisited(afterTerm: term.next))
    }

    @Test func `a spare follower syncs rarely, and the leader's loss loses no write`() throws {
        var options = ClusterOptions(seed: 1)
        options.networkDelay = .microseconds(100) ... .microseconds(150)
        options.logDelay = .microseconds(200) ... .microseconds(300)
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(2))
        func syncs() -> [Int] { cluster.hosts.map { $0.node?.loop.log.status.syncs ?? 0 } }
        let before = syncs()
        for number in 1...200 { _ = cluster.put("k", .init("\(number)")) }
        // Without thrift, each of the three nodes syncs each write.
        let counts = zip(syncs(), before).map { $0 - $1 }.sorted()
        #expect(counts[0] + counts[1] < counts[2] * 3 / 2)
        cluster.isolate(try #require(cluster.leader()))
        cluster.run(for: .seconds(2))
        #expect(cluster.text(of: "k") == "200")
    }

    @Test func `an idle node sleeps until its next heartbeat, unless an answer is missing`() throws
    {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        try #require(cluster.form())
        cluster.run(for: .seconds(25))
        let node = try #require(cluster.host(1).node)
        func sleepsThroughNextPause() -> Bool {
            let last = node.peers.heartbeats.pace.last
            _ = cluster.run(within: .seconds(1)) { node.peers.heartbeats.pace.last > last }
            cluster.run(for: .milliseconds(20))
            return node.nextDeadline == node.peers.heartbeats.pace.next
        }
        #expect(sleepsThroughNextPause())
        cluster.isolate(2)
        #expect(!sleepsThroughNextPause())
    }
}
