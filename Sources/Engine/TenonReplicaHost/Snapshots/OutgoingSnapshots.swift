package import TenonCore
import TenonDataDirectory
package import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonStore
import TenonWire

/// Sends snapshots to followers that need entries from before the start of the log.
package final class OutgoingSnapshots {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let outputs: TabletOutputs
    private let folders: ReplicaFolders
    private let pace: SnapshotPace
    private let archive: LogArchive

    /// The transfers to other nodes, in the order in which they began.
    private(set) var transfers: [OutgoingSnapshot] = []
    private var nextTransfer: UInt64 = 1
    /// Tablets whose logs keep the entries after a snapshot that is being sent.
    private var heldTablets: [TabletID] = []

    private var pauses = SnapshotPauses()

    /// Maximum number of transfers at a time. If a follower must wait, Raft asks again.
    static let outgoingSnapshotsMax = 2

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ outputs: TabletOutputs,
        _ folders: ReplicaFolders, _ pace: SnapshotPace, _ archive: LogArchive
    ) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.outputs = outputs
        self.folders = folders
        self.pace = pace
        self.archive = archive
    }

    /// Begins a transfer to a follower, or tells Raft to ask again.
    func wanted(_ tablet: Tablet, by follower: ReplicaID, now: Instant) {
        guard let peer = tablet.node(of: follower) else { return }
        // A quarantined replica cannot be the source of a snapshot (Rule L7). Another replica will
        // lead.
        guard tablet.problem == nil else {
            reached(.snapshotOfDamagedRefused)
            tablet.perform(.snapshot(.failed(to: follower)))
            return
        }
        // A witness has no data for a full replica. Another replica will lead.
        guard !tablet.isWitness || tablet.membership.isWitness(follower) else {
            reached(.witnessAskedForData)
            tablet.perform(.snapshot(.failed(to: follower)))
            return
        }
        // A transfer that is over can still wait for the removal of its folder. Such a transfer no
        // longer reports to Raft.
        let rival = transfers.firstIndex {
            $0.key.tablet == tablet.id && $0.key.peer == peer && $0.phase != .over
        }
        if let rival {
            guard transfers[rival].follower != follower else { return }
            // The transfer is for an earlier replica on the same node. Raft asks again for the new
            // replica.
            reached(.snapshotOfEarlierReplicaEnded)
            transfers[rival].end()
            tablet.perform(.snapshot(.failed(to: follower)))
            return
        }
        // Without a bulk link, the first message would be lost. This node would notice the loss
        // only when the transfer makes no progress for too long.
        let hasWay = peers.isBulkUp(peer)
        if !hasWay { reached(.snapshotWaitsForLink) }
        // A peer that does not take one snapshot must not occupy the room for a second.
        let isReady =
            hasWay && !pauses.isPaused(tablet.id, to: peer, now: now)
            && !transfers.contains { $0.key.peer == peer && $0.isStuck(now: now) }
        if isReady { yieldStuckTransfer(now: now) }
        guard isReady, hasRoomForSnapshot(to: peer) else {
            tablet.perform(.snapshot(.failed(to: follower)))
            return
        }
        // The number contains the boot number, so a late answer from an earlier boot matches no
        // transfer.
        let transfer = peers.identity.boot.rawValue << 32 | nextTransfer
        nextTransfer += 1
        let key = SnapshotKey(tablet: tablet.id, peer: peer, transfer: transfer)
        transfers.append(
            OutgoingSnapshot(
                key: key, follower: follower,
                directory:
                    "\(DataDirectory.snapshots(in: loop.dataDirectory))/\(tablet.id)-\(transfer)",
                applied: tablet.appliedIndex, now: now))
        pace.mayHaveWork = true

        tablet.perform(.flush)
        loop.notice(
            .info, .snapshotWanted, tablet: tablet.id,
            "tablet \(tablet.id): node \(peer) needs a snapshot")
    }

    /// Gives up a stuck transfer, if no other transfer runs or could begin.
    private func yieldStuckTransfer(now: Instant) {
        guard transfers.count(where: { $0.isStuck(now: now) }) == Self.outgoingSnapshotsMax,
            let newest = transfers.last,
            let tablet = tablets.peek(newest.key.tablet)
        else { return }
        pauses.madeRoom(newest.key.peer, now: now)
        giveUp(newest.key, tablet)
    }

    /// Whether a further transfer may begin.
    ///
    /// No relay carries chunks or progress messages (Rule C8), so a transfer to a relayed peer can
    /// stall. All relayed peers together get a single transfer, which leaves room for other peers.
    /// This transfer succeeds if the direct link is only slow.
    private func hasRoomForSnapshot(to peer: NodeID) -> Bool {
        guard transfers.count < Self.outgoingSnapshotsMax else { return false }
        return peers.heartbeats.via(peer) == nil
            || transfers.allSatisfy { peers.heartbeats.via($0.key.peer) == nil }
    }

    /// Whether this component has anything to do in a turn.
    var hasWork: Bool { !transfers.isEmpty || !heldTablets.isEmpty }

    /// Continues every transfer as far as possible.
    func continueAll(now: Instant) {
        for key in transfers.map(\.key) { continueSending(key, now: now) }
    }

    /// Keeps the log entries after each snapshot that is being sent, because the follower needs
    /// them. The entries of a large tablet would fill the memory, and go to the archive instead.
    func holdLogs() {
        for id in exchange(&heldTablets, with: []) {
            tablets.peek(id)?.perform(.snapshot(.releaseLog))
        }
        for transfer in transfers {
            guard let index = transfer.index, let tablet = tablets.peek(transfer.key.tablet),
                tablet.membership.isWitness(transfer.follower) || !archive.relievesLog(of: tablet)
            else { continue }
            tablet.perform(.snapshot(.holdLog(after: index)))
            heldTablets.append(tablet.id)
        }
    }

    /// Returns the tablets whose transfers have made progress since `time`.
    func advancedTablets(since time: Instant) -> [TabletID] {
        transfers.filter { $0.hasAdvanced(since: time) }.map(\.key.tablet)
    }

    /// Ends all transfers of a tablet whose replica is removed.
    func abandon(_ tablet: TabletID) {
        for index in transfers.indices where transfers[index].key.tablet == tablet {
            transfers[index].end()
        }
    }

    private func continueSending(_ key: SnapshotKey, now: Instant) {
        guard let index = indexOfTransfer(key) else { return }
        if let moved = peers.lineProgress(before: key) { transfers[index].lineMoved(at: moved) }
        let transfer = transfers[index]
        guard let tablet = tablets.peek(key.tablet), transfer.phase != .over else {
            peers.dropBulk(key)
            if !transfer.isBusy { remove(transfer) }
            return
        }
        let isLate =
            transfer.isLate(now: now) || transfer.line == .cut && peers.isGone(key.peer) != false
        // A removed replica may never answer, and its transfer would keep the room of another.
        let isNeedless = !tablet.membership.contains(transfer.follower)
        // The next transfer continues behind the received tables, unless they are installed.
        let isOutdated =
            transfer.hasChunksLeft
            && transfer.index.map {
                archive.hasLost(entriesAfter: $0, of: tablet, for: transfer.follower)
            } == true
        if !tablet.isLeader || tablet.problem != nil || isLate || isNeedless || isOutdated {
            return giveUp(key, tablet)
        }
        switch transfer.phase {
        case .checkpoint: startCheckpoint(transfer, of: tablet, now: now)
        case .sending: loadNext(key)
        case .over: break
        }
    }

    /// Starts the checkpoint when no job holds the store's manifest, and the log has all entries
    /// after the last flush. The follower can then continue with the log.
    private func startCheckpoint(
        _ transfer: OutgoingSnapshot, of tablet: Tablet, now: Instant
    ) {
        guard let flushed = tablet.status.flushForSnapshot else { return }
        // A witness gets only the flush record, which says where the log continues (Rule C7).
        if tablet.membership.isWitness(transfer.follower) {
            reached(.metadataSentToWitness)
            return checkpointMade(
                SnapshotManifest(files: [], flush: flushed), for: transfer.key, now: now)
        }
        guard !transfer.awaitsFlush(after: flushed.index, now: now) else { return }
        outputs.start(.checkpoint(for: transfer.key, in: transfer.directory, now: now), on: tablet)
    }

    /// Begins to send a checkpoint: first the list of files, then the chunks.
    func checkpointMade(_ manifest: SnapshotManifest, for key: SnapshotKey, now: Instant) {
        // The transfer can end while the checkpoint is made, for example because its link broke.
        guard let index = indexOfTransfer(key),
            transfers[index].phase == .checkpoint
        else { return }
        let reader = SnapshotReader(
            fileSystem: loop.fileSystem, directory: transfers[index].directory,
            manifest: manifest)
        let source = manifest.files.isEmpty ? nil : tablets.peek(key.tablet)
        if let source {
            archive.keep(after: manifest.flush.index, of: source, for: transfers[index].follower)
        }
        let records = source.flatMap { loop.folderKeys?.records(of: $0.keyspace) }
        let first = SnapshotMessage.begin(manifest, keys: records ?? [])
        transfers[index].begin(reader, opening: first, now: now)
        if transfers[index].line == .open { peers.sendBulk(first, key) }
        loadNext(key)
    }

    private func loadNext(_ key: SnapshotKey) {
        guard pace.allowsSend, let index = indexOfTransfer(key),
            let reader = transfers[index].reader,
            let position = transfers[index].takeLoad()
        else { return }
        let bytes = transfers[index].sizeOfLoad(
            wanted: pace.chunkBytes(
                roundTrip: peers.heartbeats.roundTrips[key.peer]))
        loop.start(.snapshotSend(key), lane: .bulk) {
            do throws(StoreError) {
                let (chunk, next) = try reader.chunk(at: position, bytesMax: bytes)
                return .snapshotChunk(chunk, next: next)
            } catch {
                return .storeFailure(error)
            }
        }
    }

    /// Sends the chunk that a job has read.
    package func jobFinished(_ key: SnapshotKey, _ outcome: JobOutcome, now: Instant) {
        guard let index = indexOfTransfer(key) else { return }
        guard let tablet = tablets.prepare(key.tablet) else {
            // The tablet left this node while the job read the chunk.
            transfers[index].didEnd()
            return
        }
        switch outcome {
        case .snapshotChunk(let chunk, let next):
            let number = transfers[index].didLoad(next: next)
            guard case .sending = transfers[index].phase else { return }
            guard let number else { return loadNext(key) }
            peers.sendBulk(.chunk(number: number, chunk), key)
            pace.sent(chunk.bytes.count, of: tablet, to: key.peer, among: peers, now: now)
            loadNext(key)
        default:
            loop.notice(
                .warning, .snapshotSendFailed, tablet: key.tablet,
                "tablet \(key.tablet): the snapshot cannot be read: \(outcome)")
            let file = transfers[index].didFailToLoad()
            if case .storeFailure(let error) = outcome, case .damaged = error, let file,
                tablet.status.hasTable(named: file)
            {
                // The checkpoint consists of links to the store's own tables, so the store is
                // damaged, too.
                reached(.snapshotSourceDamaged)
                outputs.start(.rebuild(because: "\(error)"), on: tablet)
            }
            pauses.failed(key, now: now)
            giveUp(key, tablet)
        }
    }

    /// Follows the answer of a receiver.
    package func progressed(_ progress: SnapshotProgress, from node: NodeID, now: Instant) {
        let key = SnapshotKey(tablet: progress.tablet, peer: node, transfer: progress.transfer)
        guard let position = indexOfTransfer(key), let tablet = tablets.prepare(key.tablet)
        else {
            return
        }
        switch progress.state {
        case .received:
            transfers[position].skip(files: progress.keptFiles)
            guard transfers[position].acknowledge(progress.chunk, now: now) else {
                return giveUp(key, tablet)
            }
            loadNext(key)
        case .installed:
            let transfer = transfers[position]
            if let index = transfer.index {
                tablet.perform(.snapshot(.installed(by: transfer.follower, at: index)))
            }
            reached(.snapshotSent)
            loop.counters.snapshotsSent += 1
            transfers[position].end()
        case .failed:
            pauses.failed(key, now: now)
            giveUp(key, tablet)
        }
        loop.wantTurn()
    }

    private func giveUp(_ key: SnapshotKey, _ tablet: Tablet) {
        guard let index = indexOfTransfer(key), transfers[index].phase != .over
        else { return }
        reached(.snapshotGivenUp)
        loop.notice(
            .warning, .snapshotSendFailed, tablet: key.tablet,
            "tablet \(key.tablet): the snapshot for node \(key.peer) is given up")
        tablets.touch(tablet)
        tablet.perform(.snapshot(.failed(to: transfers[index].follower)))
        transfers[index].end()
        loop.wantTurn()
    }

    /// Removes a transfer and the folder of its checkpoint. If the folder cannot be removed now,
    /// the next start of the node removes the folder.
    private func remove(_ transfer: OutgoingSnapshot) {
        if let tablet = tablets.peek(transfer.key.tablet),
            tablet.status.isMakingCheckpoint(for: transfer.key)
        {
            return  // The checkpoint is still being made.
        }
        transfers.removeAll { $0.key == transfer.key }
        folders.remove(transfer.directory, of: transfer.key.tablet)
    }

    /// Lets the transfers to a node wait, because its bulk link broke (Rule C11).
    package func linkDown(_ node: NodeID) {
        for (index, key) in transfers.map(\.key).enumerated() where key.peer == node {
            if !isPlanted(.snapshotStartsAgain) {
                transfers[index].linkDown()
            } else if let tablet = tablets.prepare(key.tablet) {
                giveUp(key, tablet)
            }
        }
    }

    /// Asks a node where the transfers that have waited for its bulk link continue.
    package func linkUp(_ node: NodeID) {
        for (index, key) in transfers.map(\.key).enumerated() where key.peer == node {
            if let question = transfers[index].linkUp() { peers.sendBulk(question, key) }
        }
    }

    private func indexOfTransfer(_ key: SnapshotKey) -> Int? {
        transfers.firstIndex { $0.key == key }
    }
}
