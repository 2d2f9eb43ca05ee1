import TenonControl
package import TenonCore
import TenonDataDirectory
package import TenonDirectory
package import TenonKV
import TenonLog
import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
package import TenonRaft
package import TenonReplica
import TenonReplicaHost
import TenonRequestGate
package import TenonStore
import TenonWire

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
        "log free \(loop.log.status.freeBytes) of \(loop.log.status.capacityBytes), oldest held by "
            + "\(loop.log.status.oldestSegmentTablets)" + (loop.log.isFull ? ", full" : "")
    }

    /// Returns a description of the followers of a tablet that this node leads, for messages; empty
    /// if this node does not lead the tablet.
    package func followerSummary(of tablet: TabletID) -> String {
        guard let tablet = tablets.peek(tablet), tablet.isLeader else { return "" }
        return " (\(tablet.inspection.probeFollowers))"
    }

    /// Returns the idle groups that `node` leads and this node follows, as this node sees them.
    package func probeQuietFollowed(of node: NodeID) -> QuietProbe? {
        guard let peer = peers.heartbeats[node] else { return nil }
        let following = peer.following
        return QuietProbe(
            leads: following.boot, follows: identity.boot, number: following.number,
            tablets: following.tablets)
    }

    /// Returns the idle groups that this node leads and `node` follows, as this node sees them.
    package func probeQuietLed(to node: NodeID) -> QuietProbe? {
        guard let peer = peers.heartbeats[node] else { return nil }
        let leading = peer.leading
        return QuietProbe(
            leads: identity.boot, follows: leading.peerBoot, number: leading.number,
            tablets: leading.tablets)
    }

    /// The bytes of all memtables, and of all log entries in memory.
    package var probeWriteMemoryBytes: Int { host.space.writeMemoryBytes }

    /// Whether all records that this node has given to its log are durable.
    package var probeIsLogDrained: Bool { loop.log.isDrained }

    /// Returns the memory of a peer, or the objection, that belongs under `key` in the log.
    package func probeMemory(underKey key: UInt64) -> PeerMemory? { peers.memory(underKey: key) }

    /// The number of open tablets. A tablet that was damaged at the node's start is not open.
    package var probeCount: Int { tablets.count }

    package func probeID(_ index: Int) -> TabletID { tablets.all[index].id }

    /// Returns the store of the tablet at `index`, which the caller may only read.
    package func probeStore(_ index: Int) -> Store { tablets.all[index].inspection.probeStore }

    /// Returns the state of the tablet at `index`. - Complexity: O(1).
    package func probe(_ index: Int) -> TabletProbe {
        let tablet = tablets.all[index]
        return tablet.inspection.probe(
            installing: host.snapshots.incoming.installingIndex(of: tablet.id))
    }

    /// Returns the newest configuration that the replica at `index` knows to be committed.
    package func probeCommittedMembership(_ index: Int) -> Membership {
        tablets.all[index].inspection.probeCommittedMembership
    }

    /// Returns the work that the replica of a tablet must still finish by itself, as a text.
    package func probeUnfinishedWork(of id: TabletID) -> String? {
        tablets.peek(id)?.inspection.probeUnfinishedWork
    }

    /// The tablets of dropped keyspaces and the merged tablets, as far as this node knows.
    package var probeDropped: [TabletID] {
        let directory = cluster.directory
        let dropped = directory.keyspaces.filter(\.isDropped).map(\.id)
        let merged = control.replica.state.merges.compactMap(\.retired?.id)
        if dropped.isEmpty { return merged }
        return merged + directory.tablets.filter { dropped.contains($0.keyspace) }.map(\.id)
    }

    /// Returns the term in which this node may serve reads of a tablet by its lease, without a
    /// heartbeat round (Rule C3); nil without a lease.
    package func probeLease(of tablet: TabletID, at now: Instant) -> Term? {
        guard let tablet = tablets.peek(tablet), tablet.inspection.probeLease(at: now) else {
            return nil
        }
        return tablet.term
    }

    /// Returns the term in which this node serves a tablet as its leader; nil if this node does
    /// not.
    package func probeServingTerm(of tablet: TabletID) -> Term? {
        guard let tablet = tablets.peek(tablet), tablet.isLeader, tablet.servesAsLeader
        else { return nil }
        return tablet.term
    }

    /// - Complexity: O(tablets).
    package var probeRules: RulesProbe {
        RulesProbe(
            saved: gate.access.copy.savedVersion, hasDirectory: tablets.peek(.directory) != nil,
            proposedFloors: tablets.all.filter {
                $0.status.rulesFloor > $0.status.appliedRulesFloor
            }.map {
                ($0.id, $0.status.rulesFloor, $0.membership)
            })
    }

    /// The unfinished merges, if this node leads the directory.
    package var probeMerges: [MergeRecord] {
        control.replica.led == nil ? [] : control.replica.state.merges
    }

    /// Returns the stage of the page that this node wants next as the leader of a receiver.
    package func probeMergeStage(of id: TabletID) -> MergePosition.Stage? {
        host.merges.receivers[id]?.stage
    }

    /// The unfinished splits, if this node leads the directory; empty on other nodes.
    package var probeSplits: [TabletSplit] {
        control.replica.led == nil ? [] : control.replica.state.splits
    }

    /// Returns the term of an entry in the log of the tablet at `position`; nil if the log does not
    /// have the entry.
    package func probeTerm(_ position: Int, at index: LogIndex) -> Term? {
        tablets.all[position].inspection.probeTerm(at: index)
    }

    /// Calls `body` with each log digest after `index` that the tablet at `position` remembers, newest
    /// first.
    package func probeDigests(
        _ position: Int, after index: LogIndex, _ body: (LogIndex, UInt64) -> Void
    ) {
        tablets.all[position].inspection.probeDigests(after: index, body)
    }
}
