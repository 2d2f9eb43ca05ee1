import TenonCore
import TenonKV
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonWire

/// The progress of a split at one replica.
struct SplitState {

    /// The index of the split's entry that this leader has proposed; nil after the entry is
    /// applied, or the leadership ends. Meanwhile, the leader proposes no client writes.
    var proposed: LogIndex?
    var newReplica = NewReplica.none
    /// The last entry that the log may trim while the new tablet has committed nothing on this
    /// node; nil without this limit. While the limit exists, the tablet is not split again. If the
    /// node's log lacks space, it trims past the limit.
    ///
    /// So other voters get the split's entry, and make their new replicas from their own stores.
    /// After a snapshot that skips the entry, the new replica needs a copy from another node.
    var trimBound: LogIndex?
    /// The order that waits for flushes or open transactions, and the number of flushes that have
    /// succeeded since.
    var waiting: (order: TabletSplit, flushes: Int)?
    /// The earliest time for the next attempt to elect the first leader of the new tablet.
    var nextCampaign = Instant.zero
    /// The earliest time for the next attempt to create a missing replica of the new tablet.
    var nextMaking = Instant.zero

    /// Notes that the job failed, so that a later job repeats the work.
    mutating func newReplicaFailed() {
        if case .making(let committed, let folder) = newReplica {
            newReplica = .wanted(committed, folder: folder)
        }
    }
}

extension Tablet {
    // MARK: The leader proposes

    /// Bytes in memory above which the store flushes before a split. During the split, all writes
    /// wait until the rest is flushed.
    private static let splitMemtableBytesMax = 2 << 20
    /// Maximum number of flushes before a split. A flush usually leaves less than the previous
    /// flush. A tablet with constant writes is split after the last of these flushes.
    private static let flushesAheadOfSplitMax = 5

    /// Advances a split that the directory has ordered: a follower only flushes, and the leader
    /// flushes and then proposes the entry, unless something prevents the split.
    ///
    /// - Returns: whether the order is outdated, so that the directory needs a new report.
    func beginSplit(_ order: TabletSplit, into output: inout TabletOutput) -> Bool {
        // After a failed job, only a new flush shows whether the disk has space again.
        let flushes = storeWork.isFailing ? 0 : split.waiting?.flushes ?? 0
        split.waiting = nil
        guard split.proposed == nil else { return false }
        guard servesAsLeader else {
            if machine.canSplit(order) { flushAheadOfSplit() }
            return false
        }
        guard machine.canSplit(order), hasPlannedMembers(order) else { return true }
        // Only one split at a time: a snapshot of this tablet describes only the last split.
        guard split.trimBound == nil, raft.commit >= raft.membershipIndex else {
            reached(.splitDeferred)
            return false
        }
        // On full disks, no replica can apply a split, and reads and deletes would wait behind the
        // entry (Rule L6). So one flush must succeed first, even if nothing is left to flush.
        if flushes == 0 || flushes < Tablet.flushesAheadOfSplitMax && flushAheadOfSplit() {
            storeWork.wantFlush()
            split.waiting = (order, flushes)
            return false
        }
        closeEntry(at: times.agreed, into: &output)
        guard isFreeOfTransactions() else {
            split.waiting = (order, flushes)
            return false
        }
        do throws(ProposalError) {
            split.proposed = try raft.propose(.split, order.encoded())
        } catch {
            reached(.splitDeferred)  // The directory repeats the order.
        }
        return false
    }

    /// Requests a flush if much data is in memory. Followers also flush in advance, because the new
    /// tablet has no leader until most of its replicas exist.
    ///
    /// - Returns: whether much data is in memory.
    @discardableResult
    private func flushAheadOfSplit() -> Bool {
        guard store.memtableBytes > Tablet.splitMemtableBytesMax, !isWitness else { return false }
        storeWork.wantFlush()
        return true
    }

    /// Continues a split that waited for a flush. The tablet calls this method when a flush ends,
    /// because the memtable is then smallest.
    func resumeSplit(into output: inout TabletOutput) {
        guard let waiting = split.waiting else { return }
        split.waiting = (waiting.order, waiting.flushes + 1)
        if beginSplit(waiting.order, into: &output) { output.isReportDue = true }
    }

    /// Whether the configuration in force is the configuration for which the directory planned the
    /// split.
    ///
    /// Only the leader checks this, before the proposal. The answer is valid on every replica,
    /// because the log before the entry is equal on all of them. When a replica applies the entry,
    /// it is too late to check: a replica that started late may not know the earlier configuration.
    ///
    /// The directory plans a split only while no replica is being added. So all learners of this
    /// configuration stay learners.
    private func hasPlannedMembers(_ order: TabletSplit) -> Bool {
        let membership = raft.membership
        return membership.number == order.configuration && !membership.isJoint
    }

    // MARK: Every replica applies

    /// Returns the split that `entry` causes; nil if the entry is not a split, or has no effect
    /// because the tablet's key range has changed. The result is the same on every replica.
    func effectiveSplit(_ entry: Entry) -> CommittedSplit? {
        guard entry.kind == .split else { return nil }
        do throws(DecodingError) {
            let order = try TabletSplit(payload: entry.payload)
            // Software that does not know the cluster version must not make a new replica (Rule
            // S6).
            guard order.clusterVersion <= .newest else { return nil }
            guard machine.canSplit(order) else {
                reached(.splitWithoutEffect)
                return nil
            }
            return CommittedSplit(order, at: entry.index, entry.term, upper: machine.bounds.upper)
        } catch {
            return nil  // The state machine reports the error.
        }
    }

    /// Whether the tablet may apply a split: the record of this node's new replica is durable, or
    /// this node must not create a replica. Otherwise, starts the creation of the replica.
    ///
    /// When the tablet applies the split, a job may still be opening the new replica. After a crash
    /// before the split is applied, the tablet repeats these steps.
    func ensureNewTabletExists(for committed: CommittedSplit, into output: inout TabletOutput)
        -> Bool
    {
        if let other = split.newReplica.committed {
            precondition(
                other.index == committed.index,
                "tablet \(id) makes a replica for the split at \(other.index), but the next split "
                    + "is at \(committed.index)")
        }
        switch split.newReplica {
        case .resolved: return true
        case .none:
            // The log of the new tablet begins at this entry, so the entry must first be durable in
            // this node's log.
            guard committed.index <= raft.durableIndex else { return false }
            split.newReplica = .due(committed)
            output.isNewTabletDue = true
        case .due: output.isNewTabletDue = true
        case .wanted, .making, .made: break
        }
        return false
    }

    /// Updates the tablet after a split, which has left it only the lower keys.
    func splitApplied(_ committed: CommittedSplit, into output: inout TabletOutput) {
        reached(.tabletSplit)
        guard case .resolved = split.newReplica else {
            preconditionFailure(
                "tablet \(id) applied the split at \(committed.index) before its node had the "
                    + "replica of tablet \(committed.split.newTablet)")
        }
        split.newReplica = .none
        split.proposed = nil
        split.trimBound = committed.index.previous
        digests.content.giveUp()
        clock.observe(machine.lastUsedVersion)
        // The store drops the upper keys only after a flush has recorded the new key range. Without
        // this flush, a tablet that gets no more writes would keep these keys forever.
        if !isWitness { storeWork.wantFlush() }
        output.isReportDue = true
        output.isSplitDone = true
        load = nil
        output.notices.append(
            Notice(
                .info, .tabletSplit, tablet: id,
                "tablet \(id) is split at \(committed.index): tablet \(committed.split.newTablet) has its upper "
                    + "keys"))
        if !isPlanted(.staleRangeProposed) { refuseMisrouted(into: &output) }
    }

    // MARK: The new tablet's store

    /// Whether the store must flush everything before the split, so that its copy has the same
    /// content.
    var wantsFlushForSplit: Bool {
        if case .wanted = split.newReplica { return true }
        return false
    }

    /// Returns the job that makes the store of the new replica; nil until the split tablet's store
    /// has flushed everything before the split.
    func newTabletJob() -> (any StoreJob)? {
        guard case .wanted(let committed, let folder) = split.newReplica,
            let membership = committed.split.membership
        else { return nil }
        let isFlushed = store.flushed?.index == machine.appliedIndex && store.canFreeze
        guard isFlushed || isPlanted(.splitBeforeFlush) else { return nil }
        let record = machine.newTabletFlushRecord(
            of: committed.split, at: committed.index, committed.term,
            configuration: Bytes(membership.encoded()))
        guard let job = store.splitJob(to: folder, record: record) else { return nil }
        split.newReplica = .making(committed, folder: folder)
        return job
    }

    /// Notes that the store of the new replica is durable. No record refers to this store yet.
    func newTabletMade(into output: inout TabletOutput) {
        guard case .making(let committed, let folder) = split.newReplica else { return }
        split.newReplica = .made(committed, folder: folder)
        output.isNewTabletDue = true
    }

    /// Resets the progress of splits after a snapshot has replaced the store.
    func splitsReplaced() {
        split = SplitState()
        split.trimBound = machine.lastSplit?.index.previous
    }
}

extension TabletSplit {
    /// The first configuration of the new tablet; nil if its members are not a valid configuration.
    var membership: Membership? {
        do throws(DecodingError) {
            return try Membership(incoming: members, acknowledgement: acknowledgement)
        } catch {
            return nil
        }
    }
}

extension StateMachine {
    /// The version above which the tablet's clock continues after a split, a start or a snapshot.
    ///
    /// A split skips one version: digests stay just below open votes, and must not repeat a version
    /// of the old key range (Rule S5).
    var lastUsedVersion: Timestamp { lastSplit == nil ? lastVersion : lastVersion.next }
}
