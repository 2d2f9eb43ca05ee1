import TenonCore
import TenonKV
import TenonRaft
import TenonStore
import TenonWire

/// Receives snapshots, and installs them in tablets.
extension Node {
    func readBulk(_ body: Bytes, from node: NodeID, now: Instant) throws(DecodingError) {
        let (tablet, transfer, message) = try SnapshotMessage.decode(from: body)
        let key = SnapshotKey(tablet: tablet, peer: node, transfer: transfer)
        switch message {
        case .begin(let manifest, let records): beginReceiving(manifest, records, key, now: now)
        case .chunk(let number, let chunk): take(chunk, number: number, key, now: now)
        }
    }

    private func beginReceiving(
        _ manifest: SnapshotManifest, _ records: [KeyRecord], _ key: SnapshotKey, now: Instant
    ) {
        // After a cut, the sender repeats this message to learn where it continues (Rule C11).
        if let place = snapshots.incomingPlace(key) {
            snapshots.incoming[place].lastProgress = now
            return tell(key, .received, chunk: snapshots.incoming[place].written)
        }
        guard let tablet = scheduleTablet(key.tablet),
            tablet.problem == nil || tablet.health.isRebuilding
        else {
            return tell(key, .failed, chunk: 0)
        }
        // A witness stores no data, and any other replica needs the files.
        guard manifest.files.isEmpty == tablet.isWitness else {
            return tell(key, .failed, chunk: 0)
        }
        // A tablet receives a single snapshot at a time. A new snapshot replaces the previous
        // snapshot, unless a job is writing or installing the previous snapshot.
        if let other = snapshots.incoming.first(where: { $0.key.tablet == key.tablet }) {
            guard !other.isInstallStarted, !other.isWriting else {
                reached(.snapshotRefusedAsBusy)
                return tell(key, .failed, chunk: 0)
            }
            reached(.snapshotSuperseded)
            discard(other.key)
        }
        // A replica that rebuilds its store can use any snapshot that its log continues.
        let isNewer =
            tablet.health.isRebuilding
            ? manifest.flush.index >= tablet.raft.basePosition.index
            : manifest.flush.index > tablet.raft.commit
        guard isNewer || isPlanted(.snapshotOverNewerEntries) else {
            return tell(key, .installed, chunk: 0)
        }
        guard borrow(records, for: tablet) else { return tell(key, .failed, chunk: 0) }
        snapshots.incoming.append(
            IncomingSnapshot(key: key, manifest: manifest, lastProgress: now))
        notice(
            .info, .snapshotReceiving, tablet: key.tablet,
            "tablet \(key.tablet): receiving a snapshot of \(manifest.bytes) bytes "
                + "from node \(key.peer)")
        tell(key, .received, chunk: 0)
        if tablet.isWitness { installMetadata(key, now: now) }
    }

    private func take(_ chunk: SnapshotChunk, number: UInt64, _ key: SnapshotKey, now: Instant) {
        // A peer may send more chunks than the manifest announced.
        guard let place = snapshots.incomingPlace(key),
            case .receiving = snapshots.incoming[place].phase
        else { return }
        guard number > snapshots.incoming[place].received else {
            // The chunk arrived before a cut, but its confirmation was too late.
            return tell(key, .received, chunk: snapshots.incoming[place].written)
        }
        snapshots.incoming[place].wasCut = false
        guard snapshots.incoming[place].waiting.count < IncomingSnapshot.chunksMax else {
            return abandon(key, "more chunks at once than agreed")
        }
        snapshots.incoming[place].lastProgress = now
        snapshots.incoming[place].waiting.append(chunk)
        writeNext(key)
    }

    func continueReceiving(_ key: SnapshotKey, now: Instant) {
        guard let place = snapshots.incomingPlace(key) else { return }
        let transfer = snapshots.incoming[place]
        switch transfer.phase {
        case .receiving:
            // Another leader may have sent the entries instead. The files then only take space.
            var patience = OutgoingSnapshot.patience
            let leader = tablets.peek(key.tablet)?.leaderNode
            if transfer.wasCut, leader == key.peer || leader == NodeID(0) {
                patience = OutgoingSnapshot.patienceAfterCut
            }
            if let tablet = tablets.peek(key.tablet), !tablet.health.isRebuilding,
                tablet.machine.appliedIndex >= transfer.manifest.flush.index
            {
                patience = OutgoingSnapshot.patience / 4
            }
            let isLate = now.since(transfer.lastProgress) > patience
            if isLate && !transfer.isWriting { abandon(key, "its sender went silent") }
            writeNext(key)
        case .installing where transfer.manifest.files.isEmpty: installMetadata(key, now: now)
        case .installing: install(key, now: now)
        }
    }

    private func writeNext(_ key: SnapshotKey) {
        guard let place = snapshots.incomingPlace(key), !snapshots.incoming[place].isWriting,
            snapshots.pace.allowsWrite,
            !snapshots.incoming[place].waiting.isEmpty, let tablet = tablets.peek(key.tablet)
        else { return }
        let transfer = snapshots.incoming[place]
        let chunk = snapshots.incoming[place].waiting.removeFirst()
        snapshots.incoming[place].isWriting = true
        snapshots.incoming[place].chunkBytes = chunk.bytes.count
        let fileSystem = opening.fileSystem
        let directory = tablet.store.directory
        let manifest = transfer.manifest
        let begun = transfer.receiver
        start(.snapshotReceive(key), lane: .bulk) {
            do throws(StoreError) {
                // The first job creates the receiver, because this touches the disk.
                let receiver: SnapshotReceiver
                if let begun {
                    receiver = begun
                } else {
                    receiver = try SnapshotReceiver(
                        manifest, fileSystem: fileSystem, storeDirectory: directory)
                }
                try receiver.receive(chunk)
                return .snapshotWritten(receiver)
            } catch {
                return .storeFailure(error)
            }
        }
    }

    func snapshotReceiveFinished(_ key: SnapshotKey, _ outcome: JobOutcome, now: Instant) {
        guard let place = snapshots.incomingPlace(key) else { return }
        snapshots.incoming[place].isWriting = false
        guard case .snapshotWritten(let receiver) = outcome else {
            return abandon(key, "\(outcome)")
        }
        snapshots.incoming[place].receiver = receiver
        snapshots.incoming[place].written += 1
        snapshots.pace.wrote(snapshots.incoming[place].chunkBytes, now: now)
        snapshots.incoming[place].lastProgress = now
        tell(key, .received, chunk: snapshots.incoming[place].written)
        if receiver.isComplete {
            snapshots.incoming[place].phase = .installing
            install(key, now: now)
        } else {
            writeNext(key)
        }
    }

    /// Installs a snapshot when the store is free. During the installation, the tablet applies no
    /// entries, because the installation drops the memtable and all writes in it.
    private func install(_ key: SnapshotKey, now: Instant) {
        guard let place = snapshots.incomingPlace(key), let tablet = tablets.peek(key.tablet),
            !snapshots.incoming[place].isInstallStarted,
            let receiver = snapshots.incoming[place].receiver
        else { return }
        let isNewer =
            tablet.health.isRebuilding
            || receiver.manifest.flush.index > tablet.machine.appliedIndex
        guard isNewer || isPlanted(.snapshotOverNewerEntries) else {
            reached(.snapshotOvertakenByLog)
            // Meanwhile, the follower has received these entries through its log.
            discard(key)
            return tell(key, .installed, chunk: 0)
        }
        guard !applySplitFirst(tablet, receiver.manifest.flush, from: key.peer, now: now) else {
            return
        }
        // The keys of the snapshot must be durable first (Rule K1).
        guard opening.folderKeys == nil || vault?.isSaved == true else { return }
        guard let job = tablet.store.installSnapshotJob(receiver) else {
            return reserveStore(of: tablet)
        }
        snapshots.incoming[place].isInstallStarted = true
        tablet.applying.pause()
        with(tablet) { tablet.run(job, into: &$0) }
    }

    /// Installs a snapshot on a witness (Rule C7). The snapshot has no files, only the flush record
    /// of the leader's store. The witness saves this record with a flush of its own empty store.
    /// The witness then continues as after any other snapshot.
    private func installMetadata(_ key: SnapshotKey, now: Instant) {
        guard let place = snapshots.incomingPlace(key), let tablet = tablets.peek(key.tablet),
            !snapshots.incoming[place].isInstallStarted
        else { return }
        let record = snapshots.incoming[place].manifest.flush
        snapshots.incoming[place].phase = .installing
        guard tablet.health.isRebuilding || record.index > tablet.machine.appliedIndex else {
            reached(.snapshotOvertakenByLog)
            snapshots.incoming.remove(at: place)
            return tell(key, .installed, chunk: 0)
        }
        guard !applySplitFirst(tablet, record, from: key.peer, now: now),
            tablet.store.canFreeze, record.index >= tablet.store.flushed?.index ?? .zero
        else { return }
        snapshots.incoming[place].isInstallStarted = true
        tablet.applying.pause()
        tablet.witness.isTakingMetadata = true
        tablet.store.freezeMemtable(flush: record)
        with(tablet) { tablet.startStoreWork(now: now, into: &$0) }
    }

    /// Continues the tablet's log after the snapshot that the store and the state machine now
    /// contain.
    func snapshotInstalled(_ tablet: Tablet, now: Instant) {
        guard let place = snapshots.incoming.firstIndex(where: { $0.key.tablet == tablet.id })
        else { preconditionFailure("tablet \(tablet.id) installed a snapshot nobody sent") }
        let transfer = snapshots.incoming.remove(at: place)
        removeDamagedStore(beside: tablet.store.directory, of: tablet.id)
        if tablet.health.isRebuilding {
            counters.storesRebuilt += 1
            forgetDivergence(of: tablet)
        }
        with(tablet) { tablet.beginAfterSnapshot(now: now, into: &$0) }
        tablet.splitsReplaced()
        if tablet.split.trimBound != nil { splits.watched.insert(tablet.id) }
        reached(.snapshotInstalled)
        counters.snapshotsInstalled += 1
        notice(
            .info, .snapshotInstalled, tablet: tablet.id,
            "tablet \(tablet.id): the snapshot is installed, "
                + "applied through \(tablet.machine.appliedIndex)")
        tell(transfer.key, .installed, chunk: transfer.written)
        wantTurn()
    }

    /// Gives up a snapshot that the store could not install. The sender may then start again.
    func snapshotInstallFailed(_ tablet: Tablet) {
        let transfer = snapshots.incoming.first { $0.key.tablet == tablet.id }
        if let transfer { abandon(transfer.key, "it cannot be installed now") }
    }

    private func abandon(_ key: SnapshotKey, _ reason: String) {
        notice(
            .warning, .snapshotReceiveFailed, tablet: key.tablet,
            "tablet \(key.tablet): the snapshot is given up: \(reason)")
        discard(key)
        tell(key, .failed, chunk: 0)
    }

    /// Removes a snapshot that will not be installed, and deletes its files.
    ///
    /// The next snapshot uses the same folder. Its files are safe, because the bulk lane writes
    /// them after the deletion.
    private func discard(_ key: SnapshotKey) {
        snapshots.incoming.removeAll { $0.key == key }
        guard let tablet = tablets.peek(key.tablet) else { return }
        removeFolderInBulkLane(tablet.store.incomingDirectory, of: tablet.id)
    }

    private func tell(_ key: SnapshotKey, _ state: SnapshotProgress.State, chunk: UInt64) {
        let progress = SnapshotProgress(
            tablet: key.tablet, transfer: key.transfer, chunk: chunk, state: state)
        snapshots.reports.sent(progress, to: key.peer)
        peers.send(.snapshotProgress(progress), to: key.peer)
    }

    /// Repeats the progress messages that the previous link to a node may have lost.
    func tellSnapshotProgress(to node: NodeID) {
        for progress in snapshots.reports.messages(to: node) {
            peers.send(.snapshotProgress(progress), to: node)
        }
    }
}
