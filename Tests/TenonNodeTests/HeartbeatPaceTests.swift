import TenonCore
import TenonRaft
import TenonSimulator
import Testing

@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica

/// The heartbeats of idle and of busy nodes (Rule C9).
@Suite struct HeartbeatPaceTests {
    private func idleCluster(nodes: Int = 3) -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        options.nodeCount = nodes
        let cluster = SimulatedCluster(options)
        let isFormed = cluster.form()
        #expect(isFormed)
        cluster.run(for: .seconds(10))
        return cluster
    }

    /// Counts the heartbeats of a node in 2 s, and calls `step` every 10 ms.
    private func heartbeats(of node: Int, _ cluster: SimulatedCluster, step: () -> Void = {}) -> Int
    {
        let end = cluster.now + .seconds(2)
        var times: Set<Instant?> = []
        while cluster.now < end {
            step()
            cluster.run(for: .milliseconds(10))
            times.insert(cluster.host(node).node?.peers.heartbeats.pace.last)
        }
        return times.count - 1
    }

    @Test func `only an idle node whose peers answer sends fewer heartbeats`() throws {
        let cluster = idleCluster()
        let leader = try #require(cluster.leader())
        let idle = heartbeats(of: leader, cluster)
        let reading = heartbeats(of: leader, cluster) { _ = cluster.text(of: "k") }
        let writing = heartbeats(of: leader, cluster) { _ = cluster.put("k", "v") }
        cluster.isolate(leader % 3 + 1)
        cluster.run(for: .seconds(3))
        let doubting = heartbeats(of: leader, cluster)
        #expect((9...11).contains(idle))
        #expect(reading >= 35 && writing >= 35 && doubting >= 35)
    }

    @Test(arguments: [(3, 35...41), (5, 19...21)])
    func `a full node sends half of the heartbeats only if it has many peers`(
        nodes: Int, expected: ClosedRange<Int>
    ) throws {
        let cluster = idleCluster(nodes: nodes)
        let leader = try #require(cluster.leader())
        cluster.host(leader).node?.observe(busyPercent: 100)
        _ = heartbeats(of: leader, cluster) { _ = cluster.put("k", "v") }
        let writing = heartbeats(of: leader, cluster) { _ = cluster.put("k", "v") }
        #expect(expected.contains(writing))
    }

    @Test(arguments: [0, 50, 100, 150])
    func `idle followers notice a silent leader within an election timeout`(phase: Int) throws {
        let cluster = idleCluster()
        cluster.run(for: .milliseconds(phase))
        let leader = try #require(cluster.leader())
        let tablet = try #require(cluster.host(leader % 3 + 1).node?.tablets.peek(TabletID(2)))
        cluster.isolate(leader)
        cluster.run(for: .milliseconds(290))
        let wasResting = tablet.raft.isResting
        // Under its next leader, the group soon rests again.
        let hasWoken = cluster.run(within: .milliseconds(220)) { !tablet.raft.isResting }
        #expect(wasResting && hasWoken)
    }

    @Test func `idle nodes send together, and no wall clock lengthens a pause`() {
        var pace = HeartbeatPace(NodeConfiguration.Timers())
        let pauses = [1_000, 1_030, 1_199, UInt64.max].map { wall in
            pace.sent(now: pace.next, wallTime: WallTime(milliseconds: wall))
            return pace.next.since(pace.last).wholeMilliseconds
        }
        #expect(pauses == [200, 170, 50, 185])
    }

    @Test func `a node wakes for the heartbeat that it leaves out`() {
        var pace = HeartbeatPace(NodeConfiguration.Timers())
        pace.sent(now: .zero, wallTime: WallTime(milliseconds: 1_000), isHalved: true)
        pace.hurry()
        let turns = [0, 49, 50].map { pace.nextTurn(now: .zero + .milliseconds($0)).since(.zero) }
        #expect(turns.map(\.wholeMilliseconds) == [50, 50, 100])
    }

    @Test func `a long pause alone makes no node look for a relay`() {
        var pace = HeartbeatPace(NodeConfiguration.Timers())
        for _ in 0..<2 { pace.sent(now: pace.next, wallTime: WallTime(milliseconds: 0)) }
        #expect(pace.relayAfter(now: pace.last + .milliseconds(149)) == .milliseconds(350))
        #expect(pace.relayAfter(now: pace.last + .milliseconds(150)) == .milliseconds(250))
    }
}
