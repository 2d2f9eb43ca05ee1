package import TenonCore
import TenonKV
package import TenonPeerWire
package import TenonRaft
package import TenonStore

extension TabletCommand {
    /// The steps of a snapshot that start no job.
    package enum Snapshot {
        /// Tells Raft that a follower gets no snapshot now. Raft asks again.
        case failed(to: ReplicaID)
        /// Tells Raft that a snapshot through an entry is on its way to a follower.
        case began(to: ReplicaID, at: LogIndex)
        /// Tells Raft that a follower has installed the snapshot through an entry.
        case installed(by: ReplicaID, at: LogIndex)
        /// Keeps the later entries, which the receiver of a snapshot needs.
        case holdLog(after: LogIndex)
        /// Ends all holds of the log.
        case releaseLog
        /// Prevents new jobs of the store. Under constant load, the store always has a flush or a
        /// compaction, and a snapshot would wait forever.
        case reserveStore
        /// Lets the store begin jobs again.
        case releaseStore
        /// Notes whether the files of an interrupted snapshot are on the disk.
        case noteRemains(Bool)
    }
}

/// The steps of a snapshot at its source.
extension Tablet {
    func perform(snapshot step: TabletCommand.Snapshot) {
        switch step {
        case .failed(let follower): raft.snapshotFailed(to: follower)
        case .began(let follower, let index): raft.snapshotBegan(to: follower, at: index)
        case .installed(let follower, let index): raft.snapshotInstalled(by: follower, at: index)
        case .holdLog(let index): trimmer.snapshotHold = min(trimmer.snapshotHold ?? index, index)
        case .releaseLog: trimmer.snapshotHold = nil
        case .reserveStore: storeWork.reserve()
        case .releaseStore: storeWork.endReservation()
        case .noteRemains(let exist): store.hasSnapshotRemains = exist
        }
    }

    /// Begins to link the store's files into `directory`. Returns nil if the store is busy.
    func beginCheckpoint(for key: SnapshotKey, in directory: String, now: Instant)
        -> TabletOutput?
    {
        // After a failure, for example on a full disk, all jobs of the store pause.
        guard storeWork.mayBegin(now: now), let job = store.checkpointJob(to: directory) else {
            return nil
        }
        storeWork.checkpointBegan(for: key)
        return output(running: job)
    }
}

/// The steps of a snapshot at its receiver.
extension Tablet {
    /// Whether a replica must apply a split before it installs a snapshot. This is so if the
    /// snapshot would skip a split whose entry is in the replica's log. If the snapshot's sender
    /// leads the tablet, the method also tells Raft that this entry is committed.
    ///
    /// The acknowledgement of this replica may have committed the entry. So the replica must first
    /// make its replica of the new tablet from its own store: the snapshot has only the lower keys.
    package func mustApplySplit(
        before record: FlushRecord, from node: NodeID, on here: NodeID, now: Instant,
        wantTurn: () -> Void
    ) -> Bool {
        guard problem == nil else { return false }
        do throws(KVError) {
            guard let committed = try StateMachine.lastSplit(in: record),
                committed.index > machine.appliedIndex,
                committed.split.member(on: here) != nil,
                raft.term(at: committed.index) == committed.term
            else { return false }
            reached(.splitBeforeSnapshot)
            let commit = raft.commit
            if let leader = raft.leader, self.node(of: leader) == node {
                raft.learnCommitted(
                    LogPosition(index: committed.index, term: committed.term), from: leader,
                    now: now)
            }
            // Each turn calls this method again. Only a new commit needs a turn at once, because
            // the results of jobs and log writes continue the split.
            if raft.commit > commit { wantTurn() }
            return true
        } catch {
            return false  // The installation reports the error.
        }
    }

    /// Begins to install the files of a snapshot. Returns nil if the store is busy.
    ///
    /// Meanwhile, the replica applies no entries, because the installation drops the memtable.
    func beginInstall(of files: SnapshotReceiver) -> TabletOutput? {
        guard let job = store.installSnapshotJob(files) else { return nil }
        applying.pause()
        return output(running: job)
    }

    /// Begins to save the leader's flush record, with a flush of a witness's empty store. Returns
    /// nil if the store is busy.
    func beginInstall(of record: FlushRecord, now: Instant) -> TabletOutput? {
        precondition(
            isWitness, "replica \(replica) of tablet \(id) installs a snapshot without data")
        guard store.canFreeze, record.index >= store.flushed?.index ?? .zero else { return nil }
        applying.pause()
        witness.isTakingMetadata = true
        store.freezeMemtable(flush: record)
        var output = TabletOutput()
        startStoreWork(now: now, into: &output)
        return output
    }
}

/// The facts that snapshots and the archive of entries need (Rule C17).
extension TabletStatus {
    /// The flush that a snapshot would contain. Nil while a job holds the store's manifest, or the
    /// log lacks entries after the flush, with which the follower must continue.
    package var flushForSnapshot: FlushRecord? {
        guard let flushed = tablet.store.flushed, flushed.index >= tablet.raft.basePosition.index,
            tablet.store.isManifestFree
        else { return nil }
        return flushed
    }

    /// Whether a job is still making the checkpoint of a transfer.
    package func isMakingCheckpoint(for key: SnapshotKey) -> Bool {
        tablet.storeWork.checkpointFor == key
    }

    /// The last entry that the log has trimmed.
    package var trimmedIndex: LogIndex { tablet.raft.basePosition.index }

    /// The size of the store's tables, in bytes.
    package var diskBytes: Int { tablet.store.diskBytes }

    /// The last entry that all voters with data and all receivers of snapshots have or get; nil
    /// unless this replica leads.
    package var slowestCopy: LogIndex? { tablet.raft.slowestCopy }

    /// Returns nil unless this replica leads, and `follower` waits for a snapshot.
    package func lag(of follower: ReplicaID) -> Raft.Lag? { tablet.raft.lag(of: follower) }

    /// Returns the append of trimmed entries; nil if this replica must send none.
    package func append(of stretch: Raft.Stretch, to follower: ReplicaID) -> RaftMessage? {
        tablet.raft.append(of: stretch, to: follower)
    }

    /// The folder for the files of an incoming snapshot.
    package var incomingDirectory: String { tablet.store.incomingDirectory }

    /// Whether ``incomingDirectory`` has the files of an interrupted snapshot.
    package var hasSnapshotRemains: Bool { tablet.store.hasSnapshotRemains }

    /// The last entry of the log, while the replica may wait for a snapshot and has space for it;
    /// zero while it rebuilds its store. If the index grows, the replica needs no snapshot.
    package var indexBeforeSnapshot: LogIndex? {
        guard !tablet.isLeader, !tablet.raft.isResting, !tablet.raft.isLogFull else { return nil }
        return tablet.health.isRebuilding ? .zero : tablet.raft.lastPosition.index
    }

    /// Whether a snapshot through `index` would help. A replica that rebuilds its store can use any
    /// snapshot that its log continues.
    package func wantsSnapshot(through index: LogIndex) -> Bool {
        tablet.health.isRebuilding
            ? index >= tablet.raft.basePosition.index : index > tablet.raft.commit
    }

    /// Whether the store still uses a table of a checkpoint.
    package func hasTable(named file: String) -> Bool { tablet.store.hasTable(named: file) }
}
