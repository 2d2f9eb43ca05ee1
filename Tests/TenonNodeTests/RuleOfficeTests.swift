import TenonCore
import TenonKV
import TenonRaft
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// What clients are told of writes whose leader loses its office. Each client here asks once.
@Suite struct `A leader that loses its office` {
    private func formed(_ seed: UInt64) -> SimulatedCluster {
        let cluster = SimulatedCluster(ClusterOptions(seed: seed))
        #expect(cluster.form())
        return cluster
    }

    private func refusal(_ answer: Answer?) throws -> Refusal {
        guard case .refusal(let refusal)? = answer else {
            throw Failure(what: "\(String(describing: answer)) is no refusal")
        }
        return refusal
    }

    private struct Failure: Error { var what: String }

    @Test func `does not know what becomes of a write that it proposed`() throws {
        let cluster = formed(1)
        let leader = try #require(cluster.leader())
        cluster.isolate(leader, fromClients: false)
        let write = cluster.client.write(.put(key: "a", value: "1", condition: .none))
        let answer = try refusal(cluster.ask(leader, write, within: .seconds(3)))
        #expect(answer.isOutcomeUnknown, "\(answer)")
        #expect(cluster.leader() != leader)
    }

    @Test func `knows that a write which it has not proposed was not applied`() throws {
        let cluster = formed(2)
        #expect(cluster.put("a", "1") != nil)
        let old = try #require(cluster.leader())
        cluster.crash(old)
        var new = 0
        let isElected = cluster.run(within: .seconds(5)) {
            for node in 1...3 {
                guard let tablet = cluster.host(node).node?.tablets.peek(TabletID(2)),
                    tablet.raft.role == .leader, !tablet.servesAsLeader
                else { continue }
                new = node
            }
            return new > 0
        }
        #expect(isElected)
        cluster.isolate(new, fromClients: false)
        let write = cluster.client.write(.put(key: "a", value: "2", condition: .none))
        let answer = try refusal(cluster.ask(new, write, within: .seconds(3)))
        #expect(!answer.isOutcomeUnknown, "\(answer)")
        cluster.heal()
        cluster.start(old)
        #expect(cluster.text(of: "a", within: .seconds(10)) == "1")
    }
}

/// Rule L5: data, applied index and members of a flush are of one moment.
@Suite struct `A flush of a leader whose members change` {
    @Test func `records the members as of its own entry`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 3))
        #expect(cluster.form())
        #expect(cluster.put("a", "1") != nil)
        let leader = try #require(cluster.leader())
        let node = try #require(cluster.host(leader).node)
        let tablet = try #require(node.tablets.peek(TabletID(2)))
        cluster.isolate(leader)
        let before = tablet.raft.membership
        try tablet.raft.restateMembers(now: cluster.now)
        #expect(tablet.raft.membership.number == before.number.next)
        #expect(tablet.store.flushed?.index != tablet.machine.appliedIndex)
        tablet.storeWork.wantFlush()
        node.tablets.touch(tablet)
        let isFlushed = cluster.run(within: .milliseconds(400)) {
            tablet.store.flushed?.index == tablet.machine.appliedIndex
        }
        #expect(isFlushed && tablet.raft.role == .leader)
        // The newer configuration is not committed, and another leader may replace it.
        let flushed = try Membership(payload: tablet.machine.flushedConfiguration.array)
        #expect(flushed == before)
    }
}
