package import TenonCore
package import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
package import TenonReplica
import TenonStore
import TenonWire

/// Receives snapshots, and installs them in tablets.
package final class IncomingSnapshots {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let outputs: TabletOutputs
    private let folders: ReplicaFolders
    private let pace: SnapshotPace
    private let storeKeys: StoreKeys
    private let comparisons: Comparisons

    private(set) var transfers: [IncomingSnapshot] = []
    private(set) var reports = SnapshotReports()
    /// Tablets whose stores start no other job, because a snapshot waits for the store.
    private var reservedStores: [TabletID] = []

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ outputs: TabletOutputs,
        _ folders: ReplicaFolders, _ pace: SnapshotPace, _ storeKeys: StoreKeys,
        _ comparisons: Comparisons
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.outputs = outputs
        self.folders = folders
        self.pace = pace
        self.storeKeys = storeKeys
        self.comparisons = comparisons
    }

    /// Handles a message of the bulk stream.
    package func read(_ body: Bytes, from node: NodeID, now: Instant) throws(DecodingError) {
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
        if let index = indexOfTransfer(key) {
            transfers[index].lastProgress = now
            return tell(key, .received, chunk: transfers[index].written)
        }
        guard let tablet = tablets.prepare(key.tablet),
            tablet.problem == nil || tablet.status.isRebuilding
        else {
            return tell(key, .failed, chunk: 0)
        }
        // A witness stores no data, and any other replica needs the files.
        guard manifest.files.isEmpty == tablet.isWitness else {
            return tell(key, .failed, chunk: 0)
        }
        // A tablet receives a single snapshot at a time. A new snapshot replaces the previous
        // snapshot, unless a job is writing or installing the previous snapshot.
        if let other = transfers.first(where: { $0.key.tablet == key.tablet }) {
            guard !other.isInstallStarted, !other.isWriting else {
                reached(.snapshotRefusedAsBusy)
                return tell(key, .failed, chunk: 0)
            }
            reached(.snapshotSuperseded)
            interrupt(other.key)
        }
        let isNewer = tablet.status.wantsSnapshot(through: manifest.flush.index)
        guard isNewer || isPlanted(.snapshotOverNewerEntries) else {
            return tell(key, .installed, chunk: 0)
        }
        guard storeKeys.borrow(records, for: tablet) else { return tell(key, .failed, chunk: 0) }
        var transfer = IncomingSnapshot(key: key, manifest: manifest, lastProgress: now)
        transfer.mayContinue = loop.cluster.versionInForce >= .safeDefaults
        transfers.append(transfer)
        if !tablet.isWitness { tablet.perform(.snapshot(.noteRemains(false))) }
        pace.mayHaveWork = true

        loop.notice(
            .info, .snapshotReceiving, tablet: key.tablet,
            "tablet \(key.tablet): receiving a snapshot of \(manifest.bytes) bytes "
                + "from node \(key.peer)")
        tell(key, .received, chunk: 0)
        if tablet.isWitness { installMetadata(key, now: now) }
    }

    private func take(_ chunk: SnapshotChunk, number: UInt64, _ key: SnapshotKey, now: Instant) {
        // A peer may send more chunks than the manifest announced.
        guard let index = indexOfTransfer(key),
            case .receiving = transfers[index].phase
        else { return }
        guard number > transfers[index].received else {
            // The chunk arrived before a cut, but its confirmation was too late.
            return tell(key, .received, chunk: transfers[index].written)
        }
        transfers[index].wasCut = false
        guard transfers[index].waiting.count < IncomingSnapshot.chunksMax else {
            return abandon(key, "more chunks at once than agreed")
        }
        transfers[index].lastProgress = now
        transfers[index].waiting.append(chunk)
        writeNext(key)
    }

    /// Returns the transfer of a tablet; nil if the tablet receives no snapshot.
    private func transfer(of tablet: TabletID) -> IncomingSnapshot? {
        transfers.first { $0.key.tablet == tablet }
    }

    /// Returns the last entry of the snapshot that a tablet's store is installing; nil if none.
    package func installingIndex(of tablet: TabletID) -> LogIndex? {
        transfers.first { $0.key.tablet == tablet && $0.isInstallStarted }?.manifest.flush.index
    }

    /// Whether a snapshot of the tablet is on its way to this node.
    package func isReceiving(_ tablet: TabletID) -> Bool { transfer(of: tablet) != nil }

    /// Whether this component has anything to do in a turn.
    var hasWork: Bool { !transfers.isEmpty || !reservedStores.isEmpty }

    /// Lets the stores that waited for a snapshot begin jobs again, unless this turn reserves them
    /// anew.
    func releaseStores() {
        for id in exchange(&reservedStores, with: []) {
            tablets.schedule(id)?.perform(.snapshot(.releaseStore))
        }
    }

    /// Continues every transfer as far as possible.
    func continueAll(now: Instant) {
        for key in transfers.map(\.key) { continueReceiving(key, now: now) }
    }

    /// Drops the transfer of a tablet whose replica is removed. The snapshot may be meant for the
    /// replica's successor on this node, so its sender must begin again.
    func abandon(_ tablet: TabletID) {
        guard let key = transfer(of: tablet)?.key else { return }
        transfers.removeAll { $0.key == key }
        tell(key, .failed, chunk: 0)
    }

    /// Lets the transfers from a node wait, because its bulk link broke (Rule C11).
    package func linkDown(_ node: NodeID) {
        for index in transfers.indices where transfers[index].key.peer == node {
            transfers[index].wasCut = peers.isGone(node) == false
        }
    }

    private func continueReceiving(_ key: SnapshotKey, now: Instant) {
        guard let index = indexOfTransfer(key) else { return }
        let transfer = transfers[index]
        switch transfer.phase {
        case .receiving:
            // Another leader may have sent the entries instead. The files then only take space.
            var patience = OutgoingSnapshot.patience
            var lastSign = transfer.lastProgress
            let leader = tablets.peek(key.tablet)?.leaderNode
            if leader == key.peer || leader == NodeID(0) {
                if transfer.wasCut { patience = OutgoingSnapshot.patienceAfterCut }
                // A chunk may be on its way, or wait behind the chunks of another transfer.
                let piece = peers.lastBulkPiece(from: key.peer)
                lastSign = max(lastSign, min(piece, lastSign + IncomingSnapshot.chunkWaitMax))
            }
            let isNeeded = tablets.peek(key.tablet).map {
                $0.status.isRebuilding || $0.appliedIndex < transfer.manifest.flush.index
            }
            if isNeeded == false {
                patience = OutgoingSnapshot.patience / 4
                lastSign = transfer.lastProgress
            }
            let isLate = now.since(lastSign) > patience
            if isLate && !transfer.isWriting {
                abandon(key, "its sender went silent", keepsFiles: isNeeded == true)
            }
            writeNext(key)
        case .installing where transfer.manifest.files.isEmpty: installMetadata(key, now: now)
        case .installing: install(key, now: now)
        }
    }

    private func writeNext(_ key: SnapshotKey) {
        guard let index = indexOfTransfer(key), !transfers[index].isWriting,
            pace.allowsWrite,
            !transfers[index].waiting.isEmpty, let tablet = tablets.peek(key.tablet)
        else { return }
        let transfer = transfers[index]
        let chunk = transfers[index].waiting.removeFirst()
        transfers[index].isWriting = true
        transfers[index].chunkBytes = chunk.bytes.count
        let fileSystem = loop.fileSystem
        let directory = tablet.status.storeDirectory
        let manifest = transfer.manifest
        let begun = transfer.receiver
        loop.start(.snapshotReceive(key), lane: .bulk) {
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

    /// Confirms the chunk that a job has written.
    package func jobFinished(_ key: SnapshotKey, _ outcome: JobOutcome, now: Instant) {
        guard let index = indexOfTransfer(key) else { return }
        transfers[index].isWriting = false
        guard case .snapshotWritten(let receiver) = outcome else {
            return abandon(key, "\(outcome)")
        }
        transfers[index].receiver = receiver
        transfers[index].written += 1
        pace.wrote(transfers[index].chunkBytes, now: now)
        transfers[index].lastProgress = now
        tell(key, .received, chunk: transfers[index].written)
        if receiver.isComplete {
            transfers[index].phase = .installing
            install(key, now: now)
        } else {
            writeNext(key)
        }
    }

    /// Installs a snapshot when the store is free. During the installation, the tablet applies no
    /// entries, because the installation drops the memtable and all writes in it.
    private func install(_ key: SnapshotKey, now: Instant) {
        guard let index = indexOfTransfer(key), let tablet = tablets.peek(key.tablet),
            !transfers[index].isInstallStarted,
            let receiver = transfers[index].receiver
        else { return }
        let isNewer =
            tablet.status.isRebuilding
            || receiver.manifest.flush.index > tablet.appliedIndex
        guard isNewer || isPlanted(.snapshotOverNewerEntries) else {
            reached(.snapshotOvertakenByLog)
            // Meanwhile, the follower has received these entries through its log.
            discard(key)
            return tell(key, .installed, chunk: 0)
        }
        guard !mustApplySplit(tablet, before: receiver.manifest.flush, key, now: now) else {
            return
        }
        // The keys of the snapshot must be durable first (Rule K1).
        guard loop.folderKeys == nil || storeKeys.areSaved else { return }
        guard outputs.start(.install(receiver), on: tablet) else {
            reached(.storeKeptForTransfer)
            tablet.perform(.snapshot(.reserveStore))
            return reservedStores.append(tablet.id)
        }
        transfers[index].isInstallStarted = true
    }

    private func mustApplySplit(
        _ tablet: Tablet, before record: FlushRecord, _ key: SnapshotKey, now: Instant
    ) -> Bool {
        tablet.mustApplySplit(before: record, from: key.peer, on: loop.id, now: now) {
            loop.wantTurn()
            tablets.touch(tablet)
        }
    }

    /// Installs a snapshot on a witness (Rule C7). The snapshot has no files, only the flush record
    /// of the leader's store. The witness saves this record with a flush of its own empty store.
    /// The witness then continues as after any other snapshot.
    private func installMetadata(_ key: SnapshotKey, now: Instant) {
        guard let index = indexOfTransfer(key), let tablet = tablets.peek(key.tablet),
            !transfers[index].isInstallStarted
        else { return }
        let record = transfers[index].manifest.flush
        transfers[index].phase = .installing
        guard tablet.status.isRebuilding || record.index > tablet.appliedIndex else {
            reached(.snapshotOvertakenByLog)
            transfers.remove(at: index)
            return tell(key, .installed, chunk: 0)
        }
        guard !mustApplySplit(tablet, before: record, key, now: now),
            outputs.start(.installRecord(record, now: now), on: tablet)
        else { return }
        transfers[index].isInstallStarted = true
    }

    /// Continues the tablet's log after the snapshot that the store and the state machine now
    /// contain.
    func installed(_ tablet: Tablet, now: Instant) {
        guard let index = transfers.firstIndex(where: { $0.key.tablet == tablet.id })
        else { preconditionFailure("tablet \(tablet.id) installed a snapshot nobody sent") }
        let transfer = transfers.remove(at: index)
        folders.removeDamagedStore(beside: tablet.status.storeDirectory, of: tablet.id)
        if tablet.status.isRebuilding {
            loop.counters.storesRebuilt += 1
            comparisons.forgetDivergence(of: tablet)
        }
        outputs.start(.continueAfterSnapshot(now: now), on: tablet)
        reached(.snapshotInstalled)
        loop.counters.snapshotsInstalled += 1
        loop.notice(
            .info, .snapshotInstalled, tablet: tablet.id,
            "tablet \(tablet.id): the snapshot is installed, "
                + "applied through \(tablet.appliedIndex)")
        tell(transfer.key, .installed, chunk: transfer.written)
        loop.wantTurn()
    }

    /// Gives up a snapshot that the store could not install. The sender may then start again.
    package func installFailed(_ tablet: Tablet) {
        if let transfer = transfer(of: tablet.id) {
            abandon(transfer.key, "it cannot be installed now")
        }
    }

    private func abandon(_ key: SnapshotKey, _ reason: String, keepsFiles: Bool = false) {
        loop.notice(
            .warning, .snapshotReceiveFailed, tablet: key.tablet,
            "tablet \(key.tablet): the snapshot is given up: \(reason)")
        if keepsFiles { interrupt(key) } else { discard(key) }
        tell(key, .failed, chunk: 0)
    }

    /// Removes a snapshot, but leaves its files for the next one (``SnapshotRemains``).
    private func interrupt(_ key: SnapshotKey) {
        transfers.removeAll { $0.key == key }
        guard let tablet = tablets.peek(key.tablet), !tablet.isWitness else { return }
        tablet.perform(.snapshot(.noteRemains(true)))
    }

    /// Removes a snapshot that will not be installed, and deletes its files.
    ///
    /// The next snapshot uses the same folder. Its files are safe, because the bulk lane writes
    /// them after the deletion.
    private func discard(_ key: SnapshotKey) {
        transfers.removeAll { $0.key == key }
        guard let tablet = tablets.peek(key.tablet) else { return }
        folders.removeInBulkLane(tablet.status.incomingDirectory, of: tablet.id)
    }

    private func tell(_ key: SnapshotKey, _ state: SnapshotProgress.State, chunk: UInt64) {
        var progress = SnapshotProgress(
            tablet: key.tablet, transfer: key.transfer, chunk: chunk, state: state)
        if state == .received, let index = indexOfTransfer(key), transfers[index].mayContinue {
            progress.keptFiles = transfers[index].receiver?.keptFiles ?? 0
        }
        reports.sent(progress, to: key.peer)
        peers.send(.snapshotProgress(progress), to: key.peer)
    }

    /// Repeats the progress messages that the previous link to a node may have lost.
    package func tellProgress(to node: NodeID) {
        for progress in reports.messages(to: node) {
            peers.send(.snapshotProgress(progress), to: node)
        }
    }

    private func indexOfTransfer(_ key: SnapshotKey) -> Int? {
        transfers.firstIndex { $0.key == key }
    }
}
