package import TenonCore
import TenonKV
package import TenonNodeBase
package import TenonRaft
package import TenonStore

/// The steps of a snapshot at its source.
extension Tablet {
    /// Tells Raft that a follower gets no snapshot now. Raft asks again.
    package func snapshotFailed(to follower: ReplicaID) { raft.snapshotFailed(to: follower) }

    /// Tells Raft that a follower has installed the snapshot through `index`.
    package func snapshotInstalled(by follower: ReplicaID, at index: LogIndex) {
        raft.snapshotInstalled(by: follower, at: index)
    }

    /// Keeps the entries after `index`, which the receiver of a snapshot needs.
    package func holdLog(after index: LogIndex) {
        trimmer.snapshotHold = min(trimmer.snapshotHold ?? index, index)
    }

    /// Ends all holds of ``holdLog(after:)``.
    package func releaseLog() { trimmer.snapshotHold = nil }

    /// The flush that a snapshot would contain. Nil while a job holds the store's manifest, or the
    /// log lacks entries after the flush, with which the follower must continue.
    package var flushForSnapshot: FlushRecord? {
        guard let flushed = store.flushed, flushed.index >= raft.basePosition.index,
            store.isManifestFree
        else { return nil }
        return flushed
    }

    /// Begins to link the store's files into `directory`. Returns nil if the store is busy.
    package func beginCheckpoint(for key: SnapshotKey, in directory: String, now: Instant)
        -> TabletOutput?
    {
        // After a failure, for example on a full disk, all jobs of the store pause.
        guard storeWork.mayBegin(now: now), let job = store.checkpointJob(to: directory) else {
            return nil
        }
        storeWork.checkpointBegan(for: key)
        return output(running: job)
    }

    /// Whether a job is still making the checkpoint of a transfer.
    package func isMakingCheckpoint(for key: SnapshotKey) -> Bool { storeWork.checkpointFor == key }

    /// Whether the store still uses a table of a checkpoint.
    package func hasTable(named file: String) -> Bool { store.hasTable(named: file) }
}

/// The entries that can replace a snapshot (Rule C17).
extension Tablet {
    /// The last entry that the log has trimmed.
    package var trimmedIndex: LogIndex { raft.basePosition.index }

    /// The size of the store's tables, in bytes.
    package var diskBytes: Int { store.diskBytes }

    /// The last entry that all voters with data have; nil unless this replica leads.
    package var slowestCopy: LogIndex? { raft.slowestCopy }

    /// Returns nil unless this replica leads, and `follower` waits for a snapshot.
    package func lag(of follower: ReplicaID) -> Raft.Lag? { raft.lag(of: follower) }

    /// Returns the append of trimmed entries; nil if this replica must send none.
    package func append(of stretch: Raft.Stretch, to follower: ReplicaID) -> RaftMessage? {
        raft.append(of: stretch, to: follower)
    }
}

/// The steps of a snapshot at its receiver.
extension Tablet {
    /// The folder for the files of an incoming snapshot.
    package var incomingDirectory: String { store.incomingDirectory }

    /// Whether a snapshot through `index` would help. A replica that rebuilds its store can use any
    /// snapshot that its log continues.
    package func wantsSnapshot(through index: LogIndex) -> Bool {
        health.isRebuilding ? index >= raft.basePosition.index : index > raft.commit
    }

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

    /// Prevents new jobs of the store until ``releaseStore()``. Under constant load, the store
    /// always has a flush or a merge, and a snapshot would wait forever.
    package func reserveStore() { storeWork.reserve() }

    /// Lets the store begin jobs again.
    package func releaseStore() { storeWork.endReservation() }

    /// Begins to install the files of a snapshot. Returns nil if the store is busy.
    ///
    /// Meanwhile, the replica applies no entries, because the installation drops the memtable.
    package func beginInstall(of files: SnapshotReceiver) -> TabletOutput? {
        guard let job = store.installSnapshotJob(files) else { return nil }
        applying.pause()
        return output(running: job)
    }

    /// Begins to save the leader's flush record, with a flush of a witness's empty store. Returns
    /// nil if the store is busy.
    package func beginInstall(of record: FlushRecord, now: Instant) -> TabletOutput? {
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
