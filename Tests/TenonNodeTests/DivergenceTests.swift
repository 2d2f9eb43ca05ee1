import TenonCore
import TenonLog
import TenonNodeLoop
import TenonSimulator
import TenonStore
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Replicas that differ from the others of their tablet (Rule S5).
@Suite struct `Replicas that differ` {
    private static let tablet = TabletID(2)

    private func formed(_ seed: UInt64) -> SimulatedCluster {
        let cluster = SimulatedCluster(ClusterOptions(seed: seed))
        #expect(cluster.form())
        for number in 0..<20 { #expect(cluster.put(Bytes("k\(number)"), "v") != nil) }
        #expect(cluster.awaitEqualReplicas())
        return cluster
    }

    private func isWhole(_ node: Int, _ cluster: SimulatedCluster) -> Bool {
        cluster.run(within: .seconds(30), every: .milliseconds(10)) {
            cluster.status(node)?.health == "whole"
        }
    }

    private func rebuilds(_ node: Int, _ cluster: SimulatedCluster) -> UInt64? {
        cluster.host(node).node?.status(now: cluster.now).counters.storesRebuilt
    }

    @Test func `wrong content is found and replaced by the leader's`() throws {
        let cluster = formed(1)
        let leader = try #require(cluster.leader())
        let victim = leader % 3 + 1
        let own = try #require(cluster.host(victim).node?.tablets.prepare(Self.tablet))
        own.store.put(.user("k7"), "wrong", at: own.machine.lastVersion)
        #expect(cluster.put("later", "v") != nil)
        #expect(cluster.ask(leader, .contentDigest) == .done)
        #expect(
            cluster.run(within: .seconds(10), every: .milliseconds(5)) {
                cluster.host(victim).noticed("it differs from the majority")
            })
        #expect(isWhole(victim, cluster))
        #expect(rebuilds(victim, cluster) == 1)
        let mended = try #require(cluster.host(victim).node?.tablets.prepare(Self.tablet))
        let read = mended.machine.get("k7", at: nil, blocks: PinnedBlocks())
        guard case .ready(.success(let answer)) = read else {
            Issue.record("\(read)")
            return
        }
        #expect(answer.value?.bytes == "v")
    }

    @Test func `a restart does not take a replica that differs for whole`() throws {
        let cluster = formed(2)
        let victim = try #require(cluster.leader()) % 3 + 1
        let node = try #require(cluster.host(victim).node)
        let own = try #require(node.tablets.prepare(Self.tablet))
        cluster.isolate(victim)
        node.host.comparisons.diverged(own, at: own.machine.appliedIndex, .rebuild)
        cluster.run(for: .milliseconds(100))
        cluster.crash(victim)
        cluster.start(victim)
        #expect(cluster.status(victim)?.health.contains("differs from the majority") == true)
        cluster.heal()
        #expect(isWhole(victim, cluster))
        #expect(rebuilds(victim, cluster) == 1)
        // The log says so a moment later.
        cluster.run(for: .milliseconds(100))
        cluster.crash(victim)
        cluster.start(victim)
        #expect(cluster.status(victim)?.health == "whole")
    }

    @Test func `without a majority no leader writes, also after a restart of all`() throws {
        let cluster = formed(3)
        for number in 1...3 {
            let node = try #require(cluster.host(number).node)
            let own = try #require(node.tablets.prepare(Self.tablet))
            node.host.comparisons.diverged(own, at: own.machine.appliedIndex, .operatorDecides)
        }
        cluster.run(for: .milliseconds(100))
        for node in 1...3 { cluster.crash(node) }
        cluster.startAll()
        cluster.run(for: .seconds(3))
        #expect(cluster.put("later", "v", within: .seconds(2)) == nil)
        #expect(cluster.status(1)?.health.contains("choose a copy") == true)
    }

    @Test func `a replica that missed that no majority agrees hears it again`() throws {
        let cluster = formed(4)
        let victim = try #require(cluster.leader()) % 3 + 1
        let node = try #require(cluster.host(victim).node)
        let own = try #require(node.tablets.prepare(Self.tablet))
        node.host.comparisons.diverged(own, at: own.machine.appliedIndex, .operatorDecides)
        cluster.run(for: .milliseconds(100))
        #expect(cluster.put("later", "v") != nil)
        for other in 1...3 where other != victim {
            cluster.crash(other)
            cluster.start(other)
        }
        #expect(
            cluster.run(within: .seconds(5), every: .milliseconds(10)) {
                (1...3).allSatisfy {
                    cluster.status($0)?.health.contains("choose a copy") == true
                }
            })
    }

    @Test func `a replica whose note cannot be read is rebuilt`() throws {
        let cluster = formed(5)
        let victim = try #require(cluster.leader()) % 3 + 1
        let node = try #require(cluster.host(victim).node)
        node.loop.log.append([
            .metadata(key: DivergenceNote.key(of: Self.tablet), value: "unreadable")
        ])
        node.loop.wantTurn()
        cluster.run(for: .milliseconds(500))
        cluster.crash(victim)
        cluster.start(victim)
        #expect(cluster.status(victim)?.health.contains("lost whether it differs") == true)
        #expect(isWhole(victim, cluster))
    }

    @Test func `a learner that differs is told, and counts for no majority`() {
        var round = DigestRound(index: LogIndex(9), digest: 1, voters: 3)
        round.answer(2, fromLearner: NodeID(4))
        #expect(round.verdict == .undecided)
        round.answer(1, from: NodeID(2))
        #expect(round.verdict == .minority([NodeID(4)]))
    }
}
