import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonSimulator
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonDirectory
@testable import TenonNode
@testable import TenonPeers
@testable import TenonReplica
@testable import TenonReplicaHost

/// Replicas go when it is proved that they are no members, and not before.
@Suite struct Departures {
    private struct Unexpected: Error {
        var text: String
    }

    private static let id = TabletID(2)

    private func formed(spares: Int, seed: UInt64) -> SimulatedCluster {
        var options = ClusterOptions(seed: seed)
        options.nodeCount = 3
        options.spareCount = spares
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        return cluster
    }

    private func comes(_ cluster: SimulatedCluster, _ condition: @escaping () -> Bool) -> Bool {
        cluster.run(within: .seconds(60), every: .milliseconds(50), until: condition)
    }

    /// A cluster whose fourth node took the place of its first.
    private func renewed(seed: UInt64) throws -> SimulatedCluster {
        let cluster = formed(spares: 1, seed: seed)
        #expect(cluster.put("a", "1") != nil)
        #expect(cluster.join(4) == nil)
        #expect(cluster.direct(.remove(node: "n1", replacement: "n4")) == nil)
        #expect(comes(cluster) { cluster.directory?.node(named: "n1") == nil })
        return cluster
    }

    /// Asks the leader for its vote, and lets a second pass for the answer.
    private func requestVote(
        as replica: ReplicaID, from sender: Int, in cluster: SimulatedCluster
    ) throws {
        let leader = try #require(cluster.leader(of: Departures.id))
        let node = try #require(cluster.host(leader).node)
        let tablet = try #require(node.tablets.prepare(Departures.id))
        let term = tablet.raft.term
        let request = RaftMessage(
            tablet: Departures.id, from: replica, to: tablet.replica, epoch: .first, term: term,
            body: .preVoteRequest(last: LogPosition(index: LogIndex(1), term: term)))
        node.visits.step(request, from: NodeID(UInt32(sender)), now: cluster.now)
        cluster.run(for: .seconds(1))
    }

    /// Seed 70000905 of the simulator's `members`: the directory had not heard of a new voter, and
    /// ordered its removal.
    @Test func `a voter stays when it is told so by who knows an older configuration`() throws {
        let cluster = try renewed(seed: 11)
        let node = try #require(cluster.host(4).node)
        let voter = try #require(node.tablets.prepare(Departures.id))
        let newest = voter.raft.membership.number
        let older = Generation(newest.rawValue - 1)
        node.router.handle(
            .removeReplica(Departures.id, voter.replica, provedBy: older), from: node.id,
            now: cluster.now)
        #expect(node.tablets.prepare(Departures.id)?.replica == voter.replica)
        #expect(node.peers.ownMessages.count == 1)
        guard
            case .askMembership(Departures.id, voter.replica, newest) = node.peers.ownMessages
                .first
        else {
            throw Unexpected(text: "\(node.peers.ownMessages)")
        }
        node.router.handle(
            .removeReplica(Departures.id, voter.replica, provedBy: newest), from: NodeID(2),
            now: cluster.now)
        #expect(node.tablets.prepare(Departures.id) == nil)
    }

    @Test func `a voter makes room for a later replica only when a newer configuration names it`()
        throws
    {
        let cluster = try renewed(seed: 12)
        let node = try #require(cluster.host(4).node)
        let voter = try #require(node.tablets.prepare(Departures.id))
        let newest = voter.raft.membership.number
        var record = voter.record
        record.replica = ReplicaID(9)
        for older in [Generation.none, Generation(newest.rawValue - 1)] {
            node.host.replicas.create(record, provedBy: older, now: cluster.now)
            #expect(node.tablets.prepare(Departures.id)?.replica == voter.replica)
        }
        node.host.replicas.create(record, provedBy: newest.next, now: cluster.now)
        #expect(node.tablets.prepare(Departures.id) == nil)
    }

    /// Seed 6 of the simulator's `wide`: the node removed the voter that it had.
    @Test func `a vote request with a number that was never given costs no voter its replica`()
        throws
    {
        let cluster = formed(spares: 0, seed: 14)
        #expect(cluster.put("a", "1") != nil)
        let other = try #require(cluster.leader(of: Departures.id)) % 3 + 1
        try requestVote(as: ReplicaID(9), from: other, in: cluster)
        #expect(cluster.host(other).node?.tablets.prepare(Departures.id) != nil)
    }

    /// Seed 61002176 of the simulator's `learners`: the leader answered with a removal, whose
    /// tombstone forbade all lower numbers on the node.
    @Test func `a node gets a replica after a vote request with a number that was never given`()
        throws
    {
        let cluster = formed(spares: 1, seed: 14)
        #expect(cluster.put("a", "1") != nil)
        #expect(cluster.join(4) == nil)
        // The moves for balance end in this time.
        cluster.run(for: .seconds(5))
        let hasReplica = { cluster.host($0).node?.tablets.prepare(Departures.id) != nil }
        let spare = try #require((1...4).first { !hasReplica($0) })
        try requestVote(as: ReplicaID(1_000_000), from: spare, in: cluster)
        #expect(cluster.direct(.remove(node: "n\(spare % 4 + 1)", replacement: "n\(spare)")) == nil)
        #expect(comes(cluster) { hasReplica(spare) })
    }

    @Test func `a removal leaves a tombstone only for a number that the directory has given`()
        throws
    {
        let cluster = formed(spares: 1, seed: 14)
        #expect(cluster.join(4) == nil)
        let node = try #require(cluster.host(4).node)
        #expect(comes(cluster) { node.cluster.directory.nodes.count == 4 })
        try #require(node.tablets.prepare(Departures.id) == nil)
        var record = try #require(cluster.host(1).node?.tablets.prepare(Departures.id)).record
        func leavesTombstone(_ number: UInt64, provedBy configuration: Generation) -> Bool {
            record.replica = ReplicaID(number)
            node.router.handle(
                .removeReplica(Departures.id, record.replica, provedBy: configuration),
                from: NodeID(1), now: cluster.now)
            return node.host.replicas.inventory.isUsedUp(record)
        }
        #expect(leavesTombstone(3, provedBy: .first))
        #expect(!leavesTombstone(4, provedBy: .first))
        #expect(leavesTombstone(4, provedBy: .last), "a deleted tablet needs no more numbers")
    }

    /// The other founders may have been replaced. Then no node can report that the cluster has
    /// formed.
    @Test func `a founder that lost all its replicas belongs to the cluster after a restart`()
        throws
    {
        let cluster = formed(spares: 0, seed: 16)
        let node = try #require(cluster.host(3).node)
        for other in 1...2 { cluster.crash(other) }
        let tablets = node.tablets.all.map(\.id)
        for id in tablets {
            let replica = try #require(node.tablets.prepare(id)).replica
            node.host.replicas.remove(id, replica, provedBy: .last, now: cluster.now)
        }
        #expect(
            comes(cluster) { !tablets.contains { node.host.replicas.inventory.isRemoving($0) } })
        cluster.crash(3)
        #expect(cluster.start(3))
        #expect(cluster.host(3).node?.isFormed == true)
    }

    @Test func `a damaged store that was set aside goes with its replica`() throws {
        let cluster = formed(spares: 0, seed: 17)
        let node = try #require(cluster.host(3).node)
        let replica = try #require(node.tablets.prepare(Departures.id)).replica
        let disk = cluster.host(3).disk
        let aside = "\(SimulatedHost.directory)/cell-0/tablets/\(Departures.id)-\(replica).damaged"
        try disk.createDirectory(aside)
        for other in 1...2 { cluster.crash(other) }
        node.host.replicas.remove(Departures.id, replica, provedBy: .last, now: cluster.now)
        #expect(comes(cluster) { (try? disk.exists(aside)) == false })
        // A crash can come before the deletion.
        cluster.crash(3)
        try disk.createDirectory(aside)
        #expect(cluster.start(3))
        let remains = try disk.exists(aside)
        #expect(!remains)
    }

    @Test func `the directory says nothing to who knows a newer configuration`() throws {
        let cluster = try renewed(seed: 13)
        let leader = try #require(cluster.leader(of: .directory))
        let node = try #require(cluster.host(leader).node)
        let known = try #require(node.control.replica.controller.state.tablet(Departures.id))
            .configuration
        /// What the node says to itself: replica 1 was a member once.
        func answers(to newest: Generation) -> Bool {
            node.router.handle(
                .askMembership(Departures.id, ReplicaID(1), newest: newest), from: node.id,
                now: cluster.now)
            let isTold = node.peers.ownMessages.contains { message in
                if case .removeReplica = message { true } else { false }
            }
            node.peers.ownMessages = []
            return isTold
        }
        #expect(answers(to: known))
        #expect(!answers(to: known.next))
    }

    @Test func `only the leader of the directory remembers removed replicas`() throws {
        let cluster = formed(spares: 0, seed: 15)
        #expect(cluster.put("a", "1") != nil)
        let leader = try #require(cluster.leader(of: .directory))
        for number in 1...3 {
            let node = try #require(cluster.host(number).node)
            node.router.handle(
                .replicaRemoved(Departures.id, ReplicaID(9)), from: NodeID(2), now: cluster.now)
            #expect(node.control.replica.controller.removed.isEmpty == (number != leader))
        }
    }

    /// Its newest configuration was proposed by a leader that fell: nobody else ever hears of it, and
    /// the tablet's own number stays below it.
    @Test func `a replica of a configuration that was given up goes`() throws {
        let cluster = formed(spares: 1, seed: 14)
        #expect(cluster.put("a", "1") != nil)
        #expect(cluster.join(4) == nil)
        let leader = try #require(cluster.leader())
        let led = try #require(cluster.host(leader).node?.tablets.prepare(Departures.id))
        let before = led.raft.membership
        let node = try #require(cluster.host(4).node)
        var record = led.record
        record.replica = ReplicaID(9)
        record.membership = before
        node.host.replicas.create(record, provedBy: .none, now: cluster.now)
        #expect(comes(cluster) { node.tablets.prepare(Departures.id) != nil })
        let givenUp = try Membership(
            incoming: before.incoming, learners: [Member(replica: ReplicaID(9), node: NodeID(4))],
            number: before.number.next)
        let entry = Entry(
            index: LogIndex(1), term: led.raft.term, kind: .configuration,
            payload: givenUp.encoded())
        node.visits.step(
            RaftMessage(
                tablet: Departures.id, from: led.replica, to: ReplicaID(9), epoch: .first,
                term: led.raft.term,
                body: .append(
                    RaftMessage.Append(previous: .zero, commit: .zero, entries: [entry]))),
            from: NodeID(UInt32(leader)), now: cluster.now)
        #expect(node.tablets.prepare(Departures.id)?.raft.membership == givenUp)
        #expect(comes(cluster) { node.tablets.prepare(Departures.id) == nil })
        let after = led.raft.membership
        #expect(after.incoming == before.incoming)
        #expect(after.number == before.number.next, "stated again, and once only")
    }
}
