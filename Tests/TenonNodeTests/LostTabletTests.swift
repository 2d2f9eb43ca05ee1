import TenonCore
import TenonKV
import TenonNodeSettings
import TenonRecovery
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// Tablets that a recovery cannot continue, or continues from an old copy (Rule C10).
struct LostTabletTests {
    /// Returns a cluster in which tablet 2 was split at these keys. The replica of n3 has missed the
    /// splits and the value `new`, but its directory has not.
    private func splitWithoutThird(at borders: [Bytes]) throws -> SimulatedCluster {
        let cluster = SimulatedCluster(ClusterOptions(seed: 6))
        cluster.host(3).adjust = { $0.retainedLogBytes = 0 }
        try #require(cluster.form() && cluster.direct(.drain(node: "n3")) == nil)
        for key in ["a", "z"] as [Bytes] { try #require(cluster.put(key, "old") != nil) }
        cluster.run(for: .seconds(2))
        // A quarantined replica without space for entries ignores its leader.
        _ = cluster.host(3).node?.tablets.peek(TabletID(2))?.health.quarantine("a test")
        for value in ["old", "new"] as [Bytes] { try #require(cluster.put("z", value) != nil) }
        for key in borders {
            try #require(cluster.direct(.splitTablet(TabletID(2), at: key)) == nil)
            cluster.run(for: .seconds(5))
        }
        return cluster
    }

    /// Reads a key at n3 with the route in the directory, as a new client does.
    private func read(_ key: Bytes, _ cluster: SimulatedCluster) throws -> Bytes? {
        let tablet = try #require(cluster.directory?.tablet(of: .default, holding: key))
        let header = RequestHeader(
            epoch: cluster.epoch, timeoutMilliseconds: 1_000, tablet: tablet.id,
            generation: tablet.generation)
        let answer = cluster.ask(3, Request(header: header, body: .get(key: key, at: nil)))
        guard case .value(let value, _)? = answer else { return "no answer" }
        return value?.bytes
    }

    /// Deletes the replica of n3, so that n3 survives without a copy.
    private func lose(_ id: TabletID, _ cluster: SimulatedCluster) throws {
        let node = try #require(cluster.host(3).node)
        let replica = try #require(node.tablets.peek(id)).replica
        node.host.replicas.remove(id, replica, provedBy: .last, now: cluster.now)
        cluster.run(for: .seconds(1))
    }

    @discardableResult
    private func recover(_ cluster: SimulatedCluster) throws -> RecoveryPlan {
        try #require(cluster.direct(.undrain(node: "n3")) == nil)
        cluster.run(for: .milliseconds(50))
        let plan = try cluster.recover(from: 3)
        try #require(cluster.start(3))
        cluster.run(for: .seconds(5))
        return plan
    }

    @Test(arguments: [["m"], ["s", "m"]] as [[Bytes]])
    func `a copy from before its splits serves beside the new tablets`(borders: [Bytes]) throws {
        let cluster = try splitWithoutThird(at: borders)
        #expect(try recover(cluster).abandoned == [])
        #expect(try read("a", cluster) == "old")
        #expect(try read("z", cluster) == "new")
        #expect(cluster.directoryComes { $0.nodes.count == 1 })
    }

    @Test func `a copy from before a split takes back the keys of a lost tablet`() throws {
        let cluster = try splitWithoutThird(at: ["m"])
        try lose(TabletID(3), cluster)
        #expect(try recover(cluster).abandoned == [TabletID(3)])
        #expect(cluster.direct(.abandonTablet(TabletID(2)))?.contains("no recovery") == true)
        #expect(cluster.direct(.abandonTablet(TabletID(3))) == nil)
        #expect(cluster.directoryComes { $0.nodes.count == 1 })
        #expect(try read("a", cluster) == "old")
        #expect(try read("z", cluster) == "old")
    }

    @Test func `a lost audit log and a lost tablet begin again empty`() throws {
        let cluster = try SimulatedCluster.secured()
        try #require(cluster.put("a", "1") != nil)
        try cluster.change(.trimAudit(before: 9))
        let lost = [TabletID(2), SimulatedCluster.auditTablet]
        #expect(cluster.direct(.abandonTablet(lost[1]))?.contains("no recovery") == true)
        for id in lost { try lose(id, cluster) }
        #expect(try recover(cluster).abandoned == lost)
        for id in lost { #expect(cluster.direct(.abandonTablet(id)) == nil) }
        #expect(cluster.directoryComes { $0.nodes.count == 1 && $0.tablets.count == 3 })
        #expect(try read("a", cluster) == nil)
        let audit = try #require(cluster.directory?.tablets.first { $0.keyspace == .audit }).id
        cluster.keyspaces[audit] = .audit
        let node = cluster.client(.node(NodeID(3)))
        let append = node.write(.transaction(AuditKeys.append("record", as: 1)))
        #expect(cluster.call(append, as: node, tablet: audit).isAnswered)
    }
}
