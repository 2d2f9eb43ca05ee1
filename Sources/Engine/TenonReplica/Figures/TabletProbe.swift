package import TenonCore
import TenonKV
import TenonPeerWire
package import TenonRaft
package import TenonStore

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

/// Access to the state of a replica for the checks of the simulator.
extension Tablet {
    /// The access of the simulator's checks to this replica.
    package var inspection: TabletInspection { TabletInspection(tablet: self) }
}

/// Reads the inner state of a replica for the simulator's checks. No part of a node uses it.
package struct TabletInspection {
    fileprivate let tablet: Tablet

    /// Returns the state of the replica. `installing` is the last entry of the snapshot that the
    /// store is installing.
    package func probe(installing: LogIndex?) -> TabletProbe {
        TabletProbe(
            tablet: tablet.id, replica: tablet.replica, role: tablet.raft.role,
            term: tablet.raft.term, commit: tablet.raft.commit,
            applied: tablet.machine.appliedIndex, trimmed: tablet.raft.basePosition.index,
            last: tablet.raft.lastPosition.index, durable: tablet.raft.durableIndex,
            flushed: tablet.store.flushed?.index ?? .zero,
            installing: installing,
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

    /// The store, which the caller may only read.
    package var probeStore: Store { tablet.store }
    /// The newest configuration that the replica knows to be committed.
    package var probeCommittedMembership: Membership {
        tablet.raft.membership(at: tablet.raft.commit)
    }
    /// A description of a leader's followers, for messages.
    package var probeFollowers: String { tablet.raft.followerSummary }

    /// Whether this replica may serve reads by its lease (Rule C3).
    package func probeLease(at now: Instant) -> Bool { tablet.raft.holdsLease(at: now) }

    /// Returns the term of an entry; nil if the log does not have the entry.
    package func probeTerm(at index: LogIndex) -> Term? { tablet.raft.term(at: index) }

    /// Calls `body` with each remembered log digest after `index`, newest first.
    package func probeDigests(after index: LogIndex, _ body: (LogIndex, UInt64) -> Void) {
        tablet.digests.forEach(after: index, body)
    }

    /// The work that the replica must still finish by itself, as a text: open transactions,
    /// remembered commits and expiries. Nil if there is none.
    package var probeUnfinishedWork: String? {
        if let plan = tablet.machine.merge.plan {
            return "tablet \(tablet.id) has not finished \(plan)"
        }
        // No run lasts an hour, so a longer lifetime is no unfinished work.
        if let due = tablet.machine.nextExpiry,
            due.earlier(by: .seconds(3_600)) <= tablet.machine.lastVersion
        {
            return "tablet \(tablet.id) has a value that expires at \(due)"
        }
        return tablet.machine.standingEvents.first.map {
            "tablet \(tablet.id) has not finished \($0)"
        }
    }
}
