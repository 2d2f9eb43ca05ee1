import TenonCore
import TenonDirectory
import TenonLog
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonSimulator
import TenonStore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonKV
@testable import TenonNode
@testable import TenonReplica
@testable import TenonReplicaHost

/// A tablet becomes two, whatever crashes in between.
@Suite(.needs(.optimisedEngine)) struct Splits {
    private static let whole = TabletID(2)
    private static let newTablet = TabletID(3)

    private func formed(_ seed: UInt64, spares: Int = 0) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.spareCount = spares
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        return cluster
    }

    private func comes(
        _ cluster: SimulatedCluster, within span: TimeSpan = .seconds(30),
        _ condition: @escaping () -> Bool
    ) -> Bool {
        cluster.run(within: span, every: .milliseconds(10), until: condition)
    }

    private func fill(_ cluster: SimulatedCluster, _ value: String = "v") {
        for letter in "abcmnoxyz" { #expect(cluster.put(Bytes("\(letter)"), Bytes(value)) != nil) }
    }

    private func expectAll(_ cluster: SimulatedCluster, _ value: String = "v") {
        for letter in "abcmnoxyz" {
            let found = cluster.get(Bytes("\(letter)"))
            #expect(cluster.text(of: Bytes("\(letter)")) == value, "\(letter) \(found)")
        }
    }

    /// Gives the order and waits until the directory's part in it is over too.
    private func split(
        _ cluster: SimulatedCluster, _ tablet: TabletID = Splits.whole, at key: Bytes
    ) {
        #expect(cluster.direct(.splitTablet(tablet, at: key)) == nil)
        #expect(comes(cluster) { isSplit(cluster, at: key) })
    }

    private func isSplit(_ cluster: SimulatedCluster, at key: Bytes) -> Bool {
        guard let directory = cluster.directory,
            let newTablet = directory.tablets.first(where: { $0.lower == key }),
            cluster.leader(of: newTablet.id) != nil
        else { return false }
        return cluster.hosts.allSatisfy { $0.node?.probeSplits.isEmpty ?? true }
    }

    private func replica(
        _ node: Int, _ tablet: TabletID, _ cluster: SimulatedCluster
    ) -> Tablet? {
        cluster.host(node).node?.tablets.prepare(tablet)
    }

    @Test func `a tablet becomes two, and every key is where it belongs`() throws {
        let cluster = formed(1)
        fill(cluster)
        split(cluster, at: "m")
        let directory = try #require(cluster.directory)
        let parts = directory.tablets.filter { $0.keyspace == .default }
        #expect(parts.map(\.id) == [Splits.whole, Splits.newTablet])
        #expect(parts.map(\.lower) == [Bytes(), "m"])
        #expect(parts.map(\.upper) == ["m", nil])
        #expect(parts.map(\.generation) == [Generation(2), Generation(2)])
        expectAll(cluster)
        fill(cluster, "w")
        expectAll(cluster, "w")
        #expect(
            comes(cluster) { (1...3).allSatisfy { replica($0, Splits.newTablet, cluster) != nil } })
        for node in 1...3 {
            let own = try #require(replica(node, Splits.newTablet, cluster))
            #expect(own.machine.bounds.lower == "m" && own.machine.bounds.upper == nil)
            #expect(own.record.birth > .zero)
            #expect(own.record.parent == Splits.whole)
        }
    }

    @Test func `what is in memory is flushed ahead of a split, by every replica`() throws {
        var options = ClusterOptions(seed: 3)
        options.log.segmentBytes = 4 << 20
        options.log.batchBytesMax = 1 << 20
        options.store.memtableBytesMax = 32 << 20
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        let value = Bytes([UInt8](repeating: 1, count: 100_000))
        for number in 10..<40 { #expect(cluster.put(Bytes("k\(number)"), value) != nil) }
        let writer = cluster.makeClient()
        func writeOn() {
            writer.start(
                writer.write(.put(key: "a", value: "v", condition: .none)), tablet: Splits.whole,
                within: .seconds(5)
            ) { if case .answer = $0 { writeOn() } }
        }
        writeOn()
        split(cluster, at: "k20")
        for node in 1...3 {
            let tablet = try #require(replica(node, Splits.whole, cluster))
            #expect(tablet.store.status.counters.flushes >= 2, "one ahead, and one for the split")
        }
    }

    @Test func `a tablet without further writes drops the tables of its upper keys`() throws {
        var options = ClusterOptions(seed: 4)
        options.store.memtableBytesMax = 16 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        var generator = SeededGenerator(seed: 1)
        for number in 100..<200 {
            let value = Bytes((0..<1_000).map { _ in UInt8(generator.below(256)) })
            #expect(cluster.put(Bytes("k\(number)"), value) != nil)
        }
        split(cluster, at: "k110")
        for node in 1...3 {
            let store = try #require(replica(node, Splits.whole, cluster)).store
            #expect(comes(cluster, within: .seconds(2)) { store.status.diskBytes < 40_000 })
        }
    }

    @Test func `both parts can be split again, and a restart of all finds all of them`() throws {
        let cluster = formed(2)
        fill(cluster)
        split(cluster, at: "m")
        split(cluster, Splits.newTablet, at: "x")
        split(cluster, at: "b")
        expectAll(cluster)
        for node in 1...3 { cluster.cutPower(node) }
        cluster.startAll()
        let tablets = (1...5).map { TabletID($0) }
        #expect(comes(cluster) { tablets.allSatisfy { cluster.leader(of: $0) != nil } })
        expectAll(cluster)
        fill(cluster, "w")
        expectAll(cluster, "w")
    }

    @Test
    func `a write that ran before the split is answered by the new tablet, and not run again`()
        throws
    {
        let cluster = formed(3)
        fill(cluster)
        // An increment by condition: run twice it would fail the second time.
        let body = cluster.client.write(.put(key: "x", value: "once", condition: .value("v")))
        guard case .answer(.outcome(.written(let version), _)) = cluster.call(body) else {
            Issue.record("the write was refused")
            return
        }
        split(cluster, at: "m")
        // The same bytes once more: as a client does that missed the answer.
        guard case .answer(.outcome(let outcome, _)) = cluster.call(body, tablet: Splits.newTablet)
        else {
            Issue.record("the half does not answer")
            return
        }
        #expect(outcome == .written(version: version))
    }

    @Test func `a split is refused with what to do instead`() throws {
        let cluster = formed(4, spares: 1)
        #expect(comes(cluster) { cluster.directory?.version ?? .zero > .zero })
        fill(cluster)
        split(cluster, at: "m")
        let refusals: [(DirectoryOrder, String)] = [
            (.splitTablet(TabletID(9), at: "m"), "there is no tablet 9"),
            (.splitTablet(.directory, at: "m"), "cannot be split"),
            (.splitTablet(Splits.whole, at: "m"), "begins or ends at this key already"),
            (.splitTablet(Splits.newTablet, at: "m"), "begins or ends at this key already"),
            (.splitTablet(Splits.whole, at: "x"), "not one of tablet 2"),
            (.splitTablet(Splits.newTablet, at: "a"), "not one of tablet 3"),
        ]
        for (order, part) in refusals {
            let answer = cluster.direct(order)
            #expect(answer?.contains(part) == true, "\(order): \(answer ?? "done")")
        }
    }

    @Test(arguments: 1...12)
    func `a crash at any step is made good: nothing is lost, nothing stays new tablet done`(
        seed: UInt64
    ) throws {
        let cluster = formed(seed)
        fill(cluster)
        #expect(cluster.direct(.splitTablet(Splits.whole, at: "m")) == nil)
        var draws = SeededGenerator(seed: seed)
        for _ in 0..<4 {
            cluster.run(for: .microseconds(Int(draws.below(60_000))))
            let all = draws.below(3) == 0
            let nodes = all ? [1, 2, 3] : [1 + Int(draws.below(3))]
            for node in nodes { cluster.cutPower(node) }
            cluster.run(for: .milliseconds(Int(draws.below(400))))
            for node in nodes { cluster.start(node) }
        }
        #expect(comes(cluster, within: .seconds(60)) { isSplit(cluster, at: "m") })
        expectAll(cluster)
        fill(cluster, "w")
        expectAll(cluster, "w")
        #expect(
            comes(cluster) { (1...3).allSatisfy { replica($0, Splits.newTablet, cluster) != nil } })
    }

    @Test func `a new tablet whose record is on its way is opened once, though the tablet goes`()
        throws
    {
        let cluster = formed(15)
        fill(cluster)
        #expect(cluster.direct(.splitTablet(Splits.whole, at: "m")) == nil)
        let isRecording = cluster.run(within: .seconds(10), every: .microseconds(20)) {
            cluster.host(3).node?.host.replicas.recording[Splits.whole] != nil
        }
        #expect(isRecording)
        let node = try #require(cluster.host(3).node)
        let record = try #require(node.host.replicas.recording[Splits.whole])
        let parent = try #require(replica(3, Splits.whole, cluster)).replica
        node.host.replicas.remove(Splits.whole, parent, provedBy: .last, now: cluster.now)
        // The half's leader does not know that there is one under way.
        node.host.replicas.create(record, provedBy: .none, now: cluster.now)
        let isOpen = comes(cluster) { self.replica(3, Splits.newTablet, cluster) != nil }
        #expect(isOpen && cluster.host(3).isRunning)
        let newTablet = replica(3, Splits.newTablet, cluster)
        #expect(newTablet?.raft.lastPosition.index != .zero, "not a blank one")
    }

    @Test func `a node that was away makes its own new tablet of the log`() throws {
        let cluster = formed(6)
        fill(cluster)
        let away = try #require(cluster.leader()) % 3 + 1
        cluster.crash(away)
        split(cluster, at: "m")
        fill(cluster, "w")
        cluster.start(away)
        #expect(
            comes(cluster) {
                guard let newTablet = replica(away, Splits.newTablet, cluster) else { return false }
                return newTablet.machine.appliedIndex > newTablet.record.birth.index
            })
        expectAll(cluster, "w")
    }

    @Test func `a node that gets the tablet by a snapshot gets the new tablet by one too`() throws {
        var options = ClusterOptions(seed: 7)
        options.retainedLogBytes = 0
        options.store.memtableBytesMax = 4 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        fill(cluster)
        let away = try #require(cluster.leader()) % 3 + 1
        cluster.crash(away)
        split(cluster, at: "m")
        for number in 0..<200 {
            let value = Bytes(String(repeating: "v", count: 200))
            #expect(cluster.put(Bytes("a\(number)"), value) != nil)
            #expect(cluster.put(Bytes("n\(number)"), value) != nil)
        }
        cluster.start(away)
        #expect(
            comes(cluster) {
                guard let newTablet = replica(away, Splits.newTablet, cluster) else { return false }
                return newTablet.machine.appliedIndex > newTablet.record.birth.index
                    && newTablet.raft.leader != nil
            })
        let newTablet = try #require(replica(away, Splits.newTablet, cluster))
        #expect(newTablet.machine.bounds.lower == "m")
        #expect(cluster.awaitEqualReplicas())
        // It counts: the two that it is a majority with serve both parts.
        let other = away % 3 + 1
        cluster.crash(other)
        #expect(cluster.put("n1", "w") != nil)
        #expect(cluster.put("a1", "w") != nil)
    }

    @Test func `a voter that holds the split makes its own new tablet before a snapshot skips it`()
        throws
    {
        var options = ClusterOptions(seed: 9)
        options.retainedLogBytes = 0
        options.store.memtableBytesMax = 4 << 10
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        fill(cluster)
        #expect(comes(cluster) { cluster.directory?.version ?? .zero > .zero })
        let leader = try #require(cluster.leader())
        let away = leader % 3 + 1
        var isHeld = false
        cluster.client.start(
            .direct(.splitTablet(Splits.whole, at: "m")), tablet: .directory, within: .seconds(5)
        ) { _ in }
        // Cut off in the moment in which it has the entry and knows nothing of its commit.
        isHeld = cluster.run(within: .seconds(5)) {
            guard let tablet = replica(away, Splits.whole, cluster),
                let entry = tablet.raft.entry(at: tablet.raft.lastPosition.index)
            else { return false }
            return entry.kind == .split && tablet.raft.durableIndex == entry.index
                && tablet.raft.commit < entry.index
        }
        #expect(isHeld)
        cluster.cutPower(away)
        #expect(comes(cluster) { isSplit(cluster, at: "m") })
        for number in 0..<100 {
            let value = Bytes(String(repeating: "v", count: 200))
            #expect(cluster.put(Bytes("a\(number)"), value) != nil)
        }
        let split = try #require(replica(leader, Splits.whole, cluster)?.machine.lastSplit)
        #expect(
            comes(cluster) {
                (1...3).filter { $0 != away }.allSatisfy {
                    replica($0, Splits.whole, cluster).map {
                        $0.raft.basePosition.index > split.index.next
                    } ?? false
                }
            })
        cluster.start(away)
        #expect(replica(away, Splits.newTablet, cluster) == nil)
        #expect(comes(cluster) { replica(away, Splits.newTablet, cluster) != nil })
        let newTablet = try #require(replica(away, Splits.newTablet, cluster))
        #expect(newTablet.machine.appliedIndex == split.index, "a blank one has nothing applied")
        #expect(cluster.awaitEqualReplicas())
        let counters = try #require(cluster.host(away).node).counters
        #expect(counters.snapshotsInstalled > 0)
    }

    @Test func `a snapshot that waits for a split starts no further turn`() throws {
        let cluster = formed(16)
        fill(cluster)
        #expect(comes(cluster) { cluster.directory?.version ?? .zero > .zero })
        let follower = try #require(cluster.leader()) % 3 + 1
        let node = try #require(cluster.host(follower).node)
        let tablet = try #require(node.tablets.prepare(Splits.whole))
        cluster.client.start(
            .direct(.splitTablet(Splits.whole, at: "m")), tablet: .directory, within: .seconds(5)
        ) { _ in }
        let isHeld = cluster.run(within: .seconds(5)) {
            let last = tablet.raft.lastPosition.index
            return tablet.raft.entry(at: last)?.kind == .split && tablet.raft.commit < last
                && !node.wantsAnotherTurn
        }
        #expect(isHeld)
        let last = tablet.raft.entry(at: tablet.raft.lastPosition.index)
        let entry = try #require(last)
        let split = try TabletSplit(payload: entry.payload)
        // The flush record of a replica that has applied the split.
        tablet.machine.lastSplit = CommittedSplit(split, at: entry.index, entry.term, upper: nil)
        let record = try tablet.machine.prepareFlush(configuration: Bytes())
        // The sender does not lead, so its snapshot does not show that the split is committed.
        let isWaiting = tablet.mustApplySplit(
            before: record, from: node.id, on: node.id, now: cluster.now,
            wantTurn: node.loop.wantTurn)
        #expect(isWaiting && !node.wantsAnotherTurn)
    }

    /// A cluster that is told to split its tablet while all disks are full.
    private func splittingOnFullDisks(_ seed: UInt64) throws -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.isLogReserved = true
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        fill(cluster)
        for host in cluster.hosts { host.disk.capacityBytes = 0 }
        #expect(cluster.direct(.splitTablet(Splits.whole, at: "m")) == nil)
        let leader = try #require(cluster.leader())
        let isFailing = comes(cluster) {
            replica(leader, Splits.whole, cluster)?.storeWork.isFailing ?? false
        }
        #expect(isFailing)
        return cluster
    }

    @Test func `on full disks a split waits, and reads and deletes continue`() throws {
        let cluster = try splittingOnFullDisks(17)
        expectAll(cluster)
        let deleted = cluster.write(.delete(key: "a", condition: .none), tablet: Splits.whole)
        guard case .answer(.outcome(.deleted, _)) = deleted else {
            Issue.record("\(deleted)")
            return
        }
        for host in cluster.hosts { host.disk.capacityBytes = nil }
        #expect(comes(cluster) { isSplit(cluster, at: "m") })
    }

    @Test func `on full disks a keyspace can be dropped during a split`() throws {
        let cluster = try splittingOnFullDisks(18)
        expectDropped(cluster)
    }

    @Test(arguments: 0..<12)
    func `a keyspace that is dropped at any step of a split leaves no replica`(step: Int) {
        let cluster = formed(19)
        fill(cluster)
        #expect(cluster.direct(.splitTablet(Splits.whole, at: "m")) == nil)
        cluster.run(for: .milliseconds(3 * step))
        expectDropped(cluster)
    }

    /// Drops the keyspace, and checks that its records and replicas disappear for good.
    private func expectDropped(_ cluster: SimulatedCluster) {
        #expect(cluster.direct(.dropKeyspace(name: "default")) == nil)
        let isDropped = comes(cluster) {
            cluster.directory?.tablets.map(\.id) == [.directory]
                && cluster.hosts.allSatisfy { $0.node?.probeSplits.isEmpty ?? false }
        }
        #expect(isDropped)
        cluster.run(for: .seconds(5))
        for node in 1...3 {
            #expect(replica(node, Splits.whole, cluster) == nil)
            #expect(replica(node, Splits.newTablet, cluster) == nil)
        }
    }

    @Test func `the new tablet moves like any tablet, once it has reported`() throws {
        let cluster = formed(8, spares: 1)
        fill(cluster)
        #expect(cluster.join(4) == nil)
        // A node that the directory does not hear gets nothing.
        cluster.run(for: .seconds(2))
        split(cluster, at: "m")
        #expect(
            comes(cluster) {
                cluster.direct(.moveReplica(Splits.newTablet, from: "n1", to: "n4")) == nil
                    || voters(of: Splits.newTablet, cluster).contains(NodeID(4))
            })
        #expect(comes(cluster) { voters(of: Splits.newTablet, cluster).contains(NodeID(4)) })
        expectAll(cluster)
        // A node that has no part in the first split may lead when the next one comes.
        #expect(
            comes(cluster) {
                cluster.direct(.moveReplica(Splits.whole, from: "n1", to: "n4")) == nil
                    || voters(of: Splits.whole, cluster).contains(NodeID(4))
            })
        #expect(comes(cluster) { voters(of: Splits.whole, cluster).contains(NodeID(4)) })
        let leader = try #require(cluster.leader())
        if leader != 4 {
            guard case .answer(.done) = cluster.call(.transferLeadership(to: NodeID(4))) else {
                Issue.record("the leadership is not handed over")
                return
            }
            #expect(comes(cluster) { cluster.leader() == 4 })
        }
        split(cluster, at: "c")
        for node in 1...4 { cluster.cutPower(node) }
        cluster.startAll()
        #expect(comes(cluster) { (1...4).allSatisfy { cluster.leader(of: TabletID($0)) != nil } })
        expectAll(cluster)
    }

    private func voters(of tablet: TabletID, _ cluster: SimulatedCluster) -> [NodeID] {
        guard let leader = cluster.leader(of: tablet),
            let membership = replica(leader, tablet, cluster)?.raft.membership,
            !membership.isJoint, membership.learners.isEmpty
        else { return [] }
        return membership.incoming.map(\.node)
    }
}
