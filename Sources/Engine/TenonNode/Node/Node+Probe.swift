package import TenonCore
package import TenonDirectory
package import TenonKV
import TenonLog
package import TenonRaft
package import TenonStore
import TenonWire

/// The state of one tablet on a node, as the simulator's checks read it between two steps.
package struct TabletProbe: Hashable, Sendable {
    package var tablet: TabletID
    package var replica: ReplicaID
    package var role: Role
    package var term: Term
    package var commit: LogIndex
    package var applied: LogIndex
    /// The last entry that the replica has dropped from its log.
    package var trimmed: LogIndex
    package var last: LogIndex
    /// The last entry that the replica itself counts as durable (Rule L4).
    package var durable: LogIndex
    /// The last entry that the store's files include (Rule L5).
    package var flushed: LogIndex
    /// The last entry of the snapshot that the store is installing; nil without an installation.
    package var installing: LogIndex?
    /// The digest of all applied entries (Rule S5).
    package var logDigest: UInt64
    /// The version of the last applied command.
    package var lastVersion: Timestamp
    /// The replica has every write that was acknowledged before this time on its host's clock
    /// (Rule S8). Nil if no such time is known.
    package var closedSince: Instant?
    package var isQuarantined: Bool
    /// Whether the store is lost, and is being rebuilt from the leader's snapshot (Rule L7).
    package var isRebuilding: Bool
    /// Whether the replica is a witness, which stores no data (Rule C7).
    package var isWitness: Bool
    /// Whether the node's log is short of space. A witness then drops entries that it should keep.
    package var isLogShort: Bool
    /// Bytes of the memtable that takes writes, and of the memtable that is being flushed.
    package var memtableBytes: Int
    /// Bytes of the memtable that is being flushed.
    package var frozenBytes: Int
    /// Whether the last flush or compaction failed.
    package var isStoreFailing: Bool
    /// The newest configuration in the replica's log. It is in force even before it is committed
    /// (Rule C4).
    package var membership: Membership
    /// The position at which the tablet's log began; zero unless a split created the tablet.
    package var birth: LogPosition
    /// The tablet from which a split created this tablet; 0 if there was none.
    package var parent: TabletID

    /// The state in one line, for messages.
    package var summary: String {
        "tablet \(tablet) replica \(replica) \(role) in \(term): commit \(commit) applied "
            + "\(applied)"
            + " last \(last) durable \(durable) flushed \(flushed)"
            + (isRebuilding ? " rebuilding" : isQuarantined ? " quarantined" : "")
    }
}

/// The idle groups that one node leads and another node follows, as one of the two nodes sees them
/// (Rule C9).
package struct QuietProbe: Hashable, Sendable {
    /// The boot of the node that leads the groups, and the boot of the node that follows them.
    package var leads: BootNumber
    package var follows: BootNumber
    package var number: UInt64
    /// The tablets of these groups, in rising order.
    package var tablets: [TabletID]
}

/// The state of a node's access rules (Rule P1).
package struct RulesProbe: Sendable {
    /// The version of the rules on the node's disk.
    package var saved: Timestamp
    /// Whether the node has a replica of tablet 1.
    package var hasDirectory: Bool
    /// The floors that leaders on this node have proposed, and not applied yet.
    package var proposedFloors: [(tablet: TabletID, floor: Timestamp, membership: Membership)]
}

/// Access to the node's state for the checks of the simulator.
extension Node {
    /// The free space of the log in one line, for messages.
    package var logSummary: String {
        "log free \(log.status.freeBytes) of \(log.status.capacityBytes), oldest held by "
            + "\(log.status.oldestSegmentTablets)" + (log.isFull ? ", full" : "")
    }

    /// Returns a description of the followers of a tablet that this node leads, for messages; empty
    /// if this node does not lead the tablet.
    package func followerSummary(of tablet: TabletID) -> String {
        guard let tablet = tablets.peek(tablet), tablet.raft.role == .leader else { return "" }
        return " (\(tablet.raft.followerSummary))"
    }

    /// Returns the idle groups that `node` leads and this node follows, as this node sees them.
    package func probeQuietFollowed(of node: NodeID) -> QuietProbe? {
        guard let peer = heartbeats[node] else { return nil }
        let following = peer.following
        return QuietProbe(
            leads: following.boot, follows: identity.boot, number: following.number,
            tablets: following.tablets)
    }

    /// Returns the idle groups that this node leads and `node` follows, as this node sees them.
    package func probeQuietLed(to node: NodeID) -> QuietProbe? {
        guard let peer = heartbeats[node] else { return nil }
        let leading = peer.leading
        return QuietProbe(
            leads: identity.boot, follows: leading.peerBoot, number: leading.number,
            tablets: leading.tablets)
    }

    /// The number of open tablets. A tablet that was damaged at the node's start is not open.
    package var probeCount: Int { tablets.count }

    package func probeID(_ place: Int) -> TabletID { tablets.all[place].id }

    /// Returns the store of the tablet at `place`, which the caller may only read.
    package func probeStore(_ place: Int) -> Store { tablets.all[place].store }

    /// Returns the state of the tablet at `place`. - Complexity: O(1).
    package func probe(_ place: Int) -> TabletProbe {
        let tablet = tablets.all[place]
        let snapshot = snapshots.incoming.first {
            $0.key.tablet == tablet.id && $0.isInstallStarted
        }
        return TabletProbe(
            tablet: tablet.id, replica: tablet.replica, role: tablet.raft.role,
            term: tablet.raft.term, commit: tablet.raft.commit,
            applied: tablet.machine.appliedIndex, trimmed: tablet.raft.basePosition.index,
            last: tablet.raft.lastPosition.index, durable: tablet.raft.durableIndex,
            flushed: tablet.store.flushed?.index ?? .zero,
            installing: snapshot?.manifest.flush.index,
            logDigest: tablet.machine.logDigest.value,
            lastVersion: tablet.machine.lastVersion,
            closedSince: tablet.raft.closedSince(applied: tablet.machine.appliedIndex),
            isQuarantined: tablet.problem != nil, isRebuilding: tablet.health.isRebuilding,
            isWitness: tablet.isWitness, isLogShort: tablet.logShare.isShort,
            memtableBytes: tablet.store.memtableBytes, frozenBytes: tablet.store.frozenBytes,
            isStoreFailing: tablet.storeWork.isFailing,
            membership: tablet.raft.membershipInLog, birth: tablet.record.birth,
            parent: tablet.record.parent)
    }

    /// Returns the newest configuration that the replica at `place` knows to be committed.
    package func probeCommittedMembership(_ place: Int) -> Membership {
        let tablet = tablets.all[place]
        return tablet.raft.membership(at: tablet.raft.commit)
    }

    /// Returns the work that the replica of a tablet must still finish by itself, as a text: open
    /// transactions, remembered commits and expiries. Returns nil if there is none.
    package func probeUnfinishedWork(of id: TabletID) -> String? {
        guard let machine = tablets.peek(id)?.machine else { return nil }
        if let plan = machine.merge.plan { return "tablet \(id) has not finished \(plan)" }
        // No run lasts an hour, so a longer lifetime is no unfinished work.
        if let due = machine.nextExpiry, due.earlier(by: .seconds(3_600)) <= machine.lastVersion {
            return "tablet \(id) has a value that expires at \(due)"
        }
        return machine.standingEvents.first.map { "tablet \(id) has not finished \($0)" }
    }

    /// The tablets of dropped keyspaces and the merged tablets, as far as this node knows.
    package var probeDropped: [TabletID] {
        let directory = cluster.directory
        let dropped = directory.keyspaces.filter(\.isDropped).map(\.id)
        let merged = controller.state.merges.compactMap(\.retired?.id)
        if dropped.isEmpty { return merged }
        return merged + directory.tablets.filter { dropped.contains($0.keyspace) }.map(\.id)
    }

    /// Returns the term in which this node may serve reads of a tablet by its lease, without a
    /// heartbeat round (Rule C3); nil without a lease.
    package func probeLease(of tablet: TabletID, at now: Instant) -> Term? {
        guard let tablet = tablets.peek(tablet), tablet.raft.holdsLease(at: now) else { return nil }
        return tablet.raft.term
    }

    /// Returns the term in which this node serves a tablet as its leader; nil if this node does
    /// not.
    package func probeServingTerm(of tablet: TabletID) -> Term? {
        guard let tablet = tablets.peek(tablet), tablet.raft.role == .leader, tablet.servesAsLeader
        else { return nil }
        return tablet.raft.term
    }

    /// - Complexity: O(tablets).
    package var probeRules: RulesProbe {
        RulesProbe(
            saved: access.copy.savedVersion, hasDirectory: tablets.peek(.directory) != nil,
            proposedFloors: tablets.all.filter { $0.rulesFloor > $0.machine.rulesFloor }.map {
                ($0.id, $0.rulesFloor, $0.raft.membership)
            })
    }

    /// The unfinished merges, if this node leads the directory.
    package var probeMerges: [MergeRecord] {
        ledDirectory == nil ? [] : controller.state.merges
    }

    /// Returns the stage of the page that this node wants next as the leader of a receiver.
    package func probeMergeStage(of id: TabletID) -> MergePosition.Stage? {
        merges.receivers[id]?.stage
    }

    /// The unfinished splits, if this node leads the directory; empty on other nodes.
    package var probeSplits: [TabletSplit] {
        ledDirectory == nil ? [] : controller.state.splits
    }

    /// Returns the term of an entry in the log of the tablet at `place`; nil if the log does not
    /// have the entry.
    package func probeTerm(_ place: Int, at index: LogIndex) -> Term? {
        tablets.all[place].raft.term(at: index)
    }

    /// Calls `body` with each log digest after `index` that the tablet at `place` remembers, newest
    /// first.
    package func probeDigests(
        _ place: Int, after index: LogIndex, _ body: (LogIndex, UInt64) -> Void
    ) {
        tablets.all[place].digests.forEach(after: index, body)
    }
}
