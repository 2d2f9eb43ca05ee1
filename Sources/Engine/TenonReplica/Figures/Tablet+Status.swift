package import TenonCore
import TenonKV
import TenonPeerWire
import TenonRaft
import TenonStore
package import TenonWire

extension Tablet {
    /// The state and the counts of this replica, without the lags of its followers.
    var figures: ReplicaFigures {
        let stored = store.status
        var figures = ReplicaFigures(listing)
        figures.status.bytesOnDisk = UInt64(stored.diskBytes)
        figures.isResting = raft.isResting
        figures.isQuarantined = problem != nil
        figures.memtableBytes = UInt64(stored.memtableBytes)
        figures.compactionBytes = UInt64(stored.compactionBytes)
        figures.writesHeld = UInt64(pending.held.count)
        if servesAsLeader {
            figures.openTransactions = UInt64(machine.transactionCounts.open)
            figures.oldestVote = machine.oldestVote
        }
        figures.storeBytesWritten = UInt64(stored.counters.bytesWritten)
        figures.storeBytesTaken = UInt64(stored.counters.bytesTaken)
        figures.elections = tally.elections
        figures.appliesDelayed = applying.delayedCount
        figures.scrubbedBytes = scrub.bytesRead
        figures.untimelyEntries = timestamps.refusedCount
        figures.scanSteps = UInt64(stored.counters.scanSteps)
        figures.purges = UInt64(stored.counters.purges)
        figures.status.space = space(stored.garbage)
        let sessions = machine.sessionCounts
        figures.replicaMemoryBytes =
            stored.pinnedBytes + reads.watches.bytes + sessions.bytes
            + sessions.clients * Tablet.sessionClientBytes + Tablet.restingBytes
        return figures
    }

    /// The estimated memory of a client in the table of sessions, without its outcomes.
    private static let sessionClientBytes = 128
    /// The memory of a replica without data, in bytes.
    private static let restingBytes = 24 << 10

    private func space(_ garbage: GarbageFigures) -> ReplicaSpace {
        var space = ReplicaSpace()
        space.liveBytes = UInt64(garbage.liveBytes)
        space.reclaimableBytes = UInt64(garbage.reclaimableBytes)
        space.retainedBytes = UInt64(garbage.retainedBytes)
        space.tombstones = UInt64(garbage.tombstones)
        space.purgeBytesLeft = garbage.purgeBytesLeft.map(UInt64.init)
        if servesAsLeader, let time = times.agreed,
            history.isBehind(machine.historyFloor, last: machine.lastVersion)
        {
            space.holder =
                keepsAllHistory
                ? HistoryHolder(.hold, at: machine.historyFloor)
                : history.holder(vote: machine.oldestVote, at: time, now: times.lastTurn)
        }
        return space
    }

    /// Returns the followers that lack committed entries; empty unless this replica leads.
    ///
    /// - Parameter earlier: the last result. It tells the age of entries that the log has dropped.
    func lags(after earlier: [ReplicaFigures.Lag], at time: WallTime) -> [ReplicaFigures.Lag] {
        guard raft.role == .leader else { return [] }
        return raft.followers.filter { $0.match < raft.commit }.map { follower in
            let node = follower.member.node
            // A new leader does not know the position of a follower yet.
            let missing = follower.match == .zero ? nil : raft.entry(at: follower.match.next)
            let stamps = missing.flatMap {
                $0.kind == .commands ? CommandBatch.stamps(of: $0.payload) : nil
            }
            let known = follower.match == .zero ? raft.basePosition.index : follower.match
            return ReplicaFigures.Lag(
                node: node, entries: raft.commit.rawValue - min(known, raft.commit).rawValue,
                since: stamps?.last.wallTime ?? earlier.first { $0.node == node }?.since ?? time)
        }
    }

    private var listing: NodeStatus.Tablet {
        var status = NodeStatus.Tablet(tablet: id, role: roleName)
        status.term = raft.term.rawValue
        status.leader = leaderNode
        status.first = raft.firstIndex.rawValue
        status.last = raft.lastPosition.index.rawValue
        status.commit = raft.commit.rawValue
        status.applied = machine.appliedIndex.rawValue
        status.flushed = store.flushed?.index.rawValue ?? 0
        status.lastVersion = machine.lastVersion
        status.historyFloor = machine.historyFloor
        status.oldestScan = history.holds.oldest(now: times.lastTurn) ?? .zero
        status.logDigest = machine.logDigest.value
        status.contentDigest = digests.content.digest
        status.contentDigestVersion = digests.content.version
        status.keyspace = record.keyspace
        status.requestsPerSecond = tally.requestsPerSecond
        status.health = healthText
        status.sessions = UInt64(machine.sessionCounts.outcomes)
        return status
    }

    private var roleName: String {
        switch raft.role {
        case .follower: isWitness ? "witness" : "follower"
        case .preCandidate: "pre-candidate"
        case .candidate: "candidate"
        case .leader: servesAsLeader ? "leader" : "new leader"
        }
    }
}

/// The facts from which the node judges its readiness (Rule C12).
extension TabletStatus {
    /// Whether this replica has applied all entries that a leader had committed at some time after
    /// the replica's start.
    package var hasCaughtUp: Bool {
        tablet.servesAsLeader || tablet.raft.isResting
            || tablet.raft.closedSince(applied: tablet.raft.applied) != nil
    }

    /// Whether this replica serves, but may lack entries from before the node's start.
    package var isBehindSinceStart: Bool {
        tablet.tally.isBehindSinceStart && tablet.problem == nil
    }

    /// The last time at which this replica knew a quorum of its group to be there. Nil if it never
    /// did, or if the group has no other voter.
    package var quorumHeardAt: Instant? {
        tablet.raft.membership.incoming.count > 1 ? tablet.raft.quorumHeardAt : nil
    }

    /// The state and the counts of this replica, without the lags of its followers.
    package var figures: ReplicaFigures { tablet.figures }
}
