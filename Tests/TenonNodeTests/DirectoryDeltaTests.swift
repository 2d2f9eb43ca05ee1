import TenonCore
import TenonDirectory
import TenonLog
import TenonPeerWire
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonNodeLoop
@testable import TenonNodeSettings
@testable import TenonNode
@testable import TenonReplica
@testable import TenonSimulator

/// The work of nodes for changes of the directory (Rule D4), and orders that come at the same time.
@Suite(.needs(.optimisedEngine)) struct DirectoryDeltaTests {
    /// Returns a cluster whose directory has no more changes to make.
    private func settled(tablets: Int = 1) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: 1)
        (options.tabletCount, options.log) = (tablets, LogConfiguration())
        let cluster = SimulatedCluster(options)
        try #require(cluster.form())
        cluster.run(for: .seconds(2))
        return cluster
    }

    private func view(_ cluster: SimulatedCluster, _ node: Int) throws -> ClusterView {
        try #require(cluster.host(node).node).cluster
    }

    private func retain(hours: Int) -> DirectoryOrder {
        .alterKeyspace(name: "default", KeyspaceSettings(retention: .seconds(3_600 * hours)))
    }

    /// Gives all orders at once, each from a client of its own, and returns their results.
    private func give(
        _ orders: [(DirectoryOrder, SimulatedClient)], to cluster: SimulatedCluster,
        spacing: TimeSpan = .zero
    ) -> [CallResult?] {
        var results = [CallResult?](repeating: nil, count: orders.count)
        for (place, (order, client)) in orders.enumerated() {
            client.start(.direct(order), tablet: .directory, within: .seconds(5)) {
                results[place] = $0
            }
            if spacing > .zero { cluster.run(for: spacing) }
        }
        _ = cluster.run(within: .seconds(6)) { results.allSatisfy { $0 != nil } }
        return results
    }

    private func isCommitted(_ result: CallResult?) -> Bool {
        if case .answer(.outcome(.transaction(_, true, _), _))? = result { true } else { false }
    }

    @Test func `a change needs no scan, and equally many bytes beside 2 and 40 tablets`() throws {
        let sizes = try [2, 40].map { tablets in
            let cluster = try settled(tablets: tablets)
            func scanSteps() -> [Int?] {
                cluster.hosts.map { $0.node?.probeStore(0).status.counters.scanSteps }
            }
            let (steps, version) = (scanSteps(), try view(cluster, 1).directory.version)
            #expect(cluster.direct(retain(hours: 1)) == nil)
            cluster.run(for: .seconds(1))
            #expect(scanSteps() == steps)
            for node in 1...3 {
                let keyspace = try view(cluster, node).directory.keyspace(.default)
                #expect(keyspace?.retention == .seconds(3_600))
            }
            let answer = try view(cluster, 1).changes(after: version, now: cluster.now)
            guard case .directoryDelta(let delta) = answer else { throw Refusal(.invalid, "whole") }
            #expect(delta.keyspaces == [.default] && delta.tablets.isEmpty)
            return delta.encoded().count
        }
        #expect(sizes[0] == sizes[1])
    }

    @Test func `a node whose copy has another history refuses a delta, and gets a whole copy`()
        throws
    {
        let cluster = try settled(tablets: 4)
        let other = try #require(cluster.leader(of: .directory)) % 3 + 1
        var forged = try view(cluster, other).directory
        forged.tablets.removeLast()
        forged.version = forged.version.next
        cluster.host(other).node?.control.directory.adopt(IndexedDirectory(forged))
        #expect(try view(cluster, other).directory.tablets.count == 4)
        cluster.run(for: .milliseconds(50))
        #expect(cluster.direct(retain(hours: 1)) == nil)
        cluster.run(for: .seconds(1))
        let leader = try #require(cluster.leader(of: .directory))
        #expect(
            try view(cluster, other).directory.tablets == view(cluster, leader).directory.tablets)
    }

    @Test func `the journal forgets old changes, and then asks for a whole copy`() {
        var journal = DirectoryJournal(at: Timestamp(1))
        var delta = DirectoryDelta(besides: Directory(nodes: [], keyspaces: [], tablets: []))
        let last = UInt64(DirectoryJournal.sizeMax)
        for number in 2...last {
            (delta.changed.version, delta.removedTablets) = (Timestamp(number), [TabletID(number)])
            journal.append(delta)
        }
        #expect(journal.touched(after: Timestamp(1)) == nil)
        #expect(
            journal.touched(after: Timestamp(last - 2))?.tablets
                == [TabletID(last - 1), TabletID(last)])
    }

    @Test func `sixty simultaneous orders commit at once, and move no older leader`() throws {
        let cluster = try settled()
        func terms() -> [UInt64?] { [1, 2].map { cluster.status(1, TabletID($0))?.term } }
        let before = terms()
        let orders = (1...60).map {
            (
                DirectoryOrder.createKeyspace(name: "k\($0)", KeyspaceSettings()),
                cluster.makePatientClient()
            )
        }
        #expect(give(orders, to: cluster).allSatisfy(isCommitted))
        #expect(
            cluster.run(within: .seconds(10), every: .milliseconds(50)) {
                let tablets = cluster.host(1).node?.cluster.directory.tablets ?? []
                return tablets.count { !$0.voters.isEmpty } == 62
            })
        cluster.run(for: .seconds(3))
        #expect(terms() == before)
    }

    @Test func `an order that has waited behind the revocation of its right is denied`() throws {
        let cluster = try SimulatedCluster.secured()
        try cluster.change(.grant(Grant(principal: "olga", role: "operator", until: .never)))
        let (admin, olga) = (cluster.makePatientClient(), cluster.client(.client("olga")))
        #expect(
            give([(retain(hours: 1), admin), (retain(hours: 2), olga)], to: cluster).allSatisfy(
                isCommitted))
        let revocation = DirectoryOrder.access(.revoke(principal: "olga", role: nil))
        // The revocation has arrived after this time, but is not committed.
        let results = give(
            [(revocation, admin), (retain(hours: 3), olga)], to: cluster,
            spacing: .microseconds(900))
        #expect(isCommitted(results[0]) && results[1]?.isDenied == true)
    }

    @Test func `the leader announces the directory twice a second, and a change at once`() {
        var directory = Directory(nodes: [], keyspaces: [], tablets: [])
        let view = ClusterView(
            directory, of: NodeID(1), NodeConfiguration(name: "n1", members: []),
            abandonedTablets: [])
        func isDue(at milliseconds: Int) -> Bool {
            view.isAnnouncementDue(now: .zero + .milliseconds(milliseconds))
        }
        #expect([0, 499, 500, 501].map(isDue) == [true, false, true, false])
        directory.version = Timestamp(1)
        let isNewer = view.update(IndexedDirectory(directory)) != nil
        #expect(isNewer && [502, 503].map(isDue) == [true, false])
    }

    @Test func `a scan ends with its replica, so that the node reads a later replica`() throws {
        var options = ClusterOptions(seed: 1)
        options.spareCount = 1
        let cluster = SimulatedCluster(options)
        try #require(cluster.form() && cluster.join(4) == nil)
        cluster.run(for: .seconds(2))
        let spare = try #require((1...4).first { cluster.status($0, .directory) == nil })
        let own = try #require((1...4).last { $0 != spare && $0 != cluster.leader(of: .directory) })
        cluster.host(own).node?.tablets.prepare(.directory)?.wantFlush()
        cluster.run(for: .seconds(1))
        cluster.crash(own)
        cluster.host(own).disk.hasWarmPages = false
        cluster.start(own)
        // The scan gets its first block only after its replica has left the node.
        let loadedAt = cluster.now + .seconds(5)
        cluster.host(own).process?.laneFree[.read] = loadedAt
        let node = try #require(cluster.host(own).node)
        try #require(
            cluster.direct(.moveReplica(.directory, from: "n\(own)", to: "n\(spare)")) == nil)
        cluster.run(for: loadedAt.since(cluster.now))
        let hasLeft = node.tablets.peek(.directory) == nil
        try #require(hasLeft)

        try #require(
            cluster.direct(.moveReplica(.directory, from: "n\(spare)", to: "n\(own)")) == nil)
        let isRead = cluster.run(within: .seconds(10), every: .milliseconds(50)) {
            guard let replica = node.tablets.peek(.directory) else { return false }
            return replica.status.lastWrite > .zero && node.control.replica.isRead(replica)
        }
        #expect(isRead)
    }
}
