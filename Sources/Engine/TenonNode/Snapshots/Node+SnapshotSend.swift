import TenonCore
import TenonKV
import TenonRaft
import TenonStore
import TenonWire

/// The snapshots that a node sends and receives.
struct SnapshotTransfers {
    /// The transfers to other nodes, in the order in which they began.
    var outgoing: [OutgoingSnapshot] = []
    var incoming: [IncomingSnapshot] = []
    var reports = SnapshotReports()
    var pace = SnapshotPace()
    var nextTransfer: UInt64 = 1
    /// Tablets whose logs keep the entries after a snapshot that is being sent.
    var heldTablets: [TabletID] = []
    /// Tablets whose stores start no other job, because a snapshot waits for the store.
    var reservedStores: [TabletID] = []

    /// Requests of the tablets in this turn. The node acts on them after the turns of all tablets.
    struct Requests {
        /// Followers that need a snapshot.
        var wanted: [(tablet: TabletID, follower: ReplicaID)] = []
        var checkpoints: [(key: SnapshotKey, manifest: SnapshotManifest)] = []
        /// Tablets whose stores have installed a snapshot.
        var installed: [TabletID] = []
    }

    private var requests = Requests()

    /// Time without a new attempt after a transfer has failed. Each attempt costs a checkpoint and
    /// a flush.
    private static let pauseAfterFailure = TimeSpan.seconds(2)
    /// The recent failures, each with the end of its pause.
    private var pauses: [(key: SnapshotKey, end: Instant)] = []

    /// Notes that a transfer has failed.
    mutating func failed(_ key: SnapshotKey, now: Instant) {
        pauses.removeAll { $0.key.peer == key.peer && $0.key.tablet == key.tablet || $0.end <= now }
        pauses.append((key, now + SnapshotTransfers.pauseAfterFailure))
    }

    /// Whether a transfer must wait after a failure. If two tablets have failed, all tablets wait,
    /// because the peer's disk may be full.
    func isPaused(_ tablet: TabletID, to peer: NodeID, now: Instant) -> Bool {
        let recent = pauses.filter { $0.key.peer == peer && now < $0.end }
        return recent.count > 1 || recent.first?.key.tablet == tablet
    }

    mutating func take(_ output: TabletOutput, of tablet: TabletID) {
        if !output.snapshotsWanted.isEmpty { requests.wanted += output.snapshotsWanted }
        if let made = output.checkpoint, let manifest = made.manifest {
            requests.checkpoints.append((made.key, manifest))
        }
        if output.isSnapshotInstalled { requests.installed.append(tablet) }
    }

    mutating func takeRequests() -> Requests {
        defer { requests = Requests() }
        return requests
    }

    var isEmpty: Bool { outgoing.isEmpty && incoming.isEmpty }

    func outgoingPlace(_ key: SnapshotKey) -> Int? { outgoing.firstIndex { $0.key == key } }
    func incomingPlace(_ key: SnapshotKey) -> Int? { incoming.firstIndex { $0.key == key } }
}

/// Sends snapshots to followers that need entries from before the start of the log.
extension Node {
    /// Maximum number of transfers at a time. If a follower must wait, Raft asks again.
    static let outgoingSnapshotsMax = 2

    func snapshotWanted(_ tablet: Tablet, by follower: ReplicaID, now: Instant) {
        guard let peer = tablet.node(of: follower) else { return }
        // A quarantined replica cannot be the source of a snapshot (Rule L7). Another replica will
        // lead.
        guard tablet.problem == nil else {
            reached(.snapshotOfDamagedRefused)
            return tablet.raft.snapshotFailed(to: follower)
        }
        // A witness has no data for a full replica. Another replica will lead.
        guard !tablet.isWitness || tablet.raft.membership.isWitness(follower) else {
            reached(.witnessAskedForData)
            return tablet.raft.snapshotFailed(to: follower)
        }
        // A transfer that is over can still wait for the removal of its folder. Such a transfer no
        // longer reports to Raft.
        let rival = snapshots.outgoing.firstIndex {
            $0.key.tablet == tablet.id && $0.key.peer == peer && $0.phase != .over
        }
        if let rival {
            guard snapshots.outgoing[rival].follower != follower else { return }
            // The transfer is for an earlier replica on the same node. Raft asks again for the new
            // replica.
            reached(.snapshotOfEarlierReplicaEnded)
            snapshots.outgoing[rival].end()
            return tablet.raft.snapshotFailed(to: follower)
        }
        // Without a bulk link, the first message would be lost. This node would notice the loss
        // only when the transfer makes no progress for too long.
        let hasWay = peers[peer]?.isBulkUp ?? false
        if !hasWay { reached(.snapshotWaitsForLink) }
        if hasWay { yieldCutTransfer() }
        guard hasWay, !snapshots.isPaused(tablet.id, to: peer, now: now),
            hasRoomForSnapshot(to: peer)
        else { return tablet.raft.snapshotFailed(to: follower) }
        // The number contains the boot number, so a late answer from an earlier boot matches no
        // transfer.
        let transfer = identity.boot.rawValue << 32 | snapshots.nextTransfer
        snapshots.nextTransfer += 1
        let key = SnapshotKey(tablet: tablet.id, peer: peer, transfer: transfer)
        snapshots.outgoing.append(
            OutgoingSnapshot(
                key: key, follower: follower,
                directory: "\(NodeFolder.snapshots(in: dataFolder))/\(tablet.id)-\(transfer)",
                applied: tablet.machine.appliedIndex, now: now))
        tablet.storeWork.wantFlush()
        notice(
            .info, .snapshotWanted, tablet: tablet.id,
            "tablet \(tablet.id): node \(peer) needs a snapshot")
    }

    /// Gives up a transfer without a link, if no other transfer runs or could begin.
    private func yieldCutTransfer() {
        guard snapshots.outgoing.count(where: { $0.line == .cut }) == Node.outgoingSnapshotsMax,
            let newest = snapshots.outgoing.last,
            let tablet = tablets.peek(newest.key.tablet)
        else { return }
        giveUp(newest.key, tablet)
    }

    /// Whether a further transfer may begin.
    ///
    /// No relay carries chunks or progress messages (Rule C8), so a transfer to a relayed peer can
    /// stall. All relayed peers together get a single transfer, which leaves room for other peers.
    /// This transfer succeeds if the direct link is only slow.
    private func hasRoomForSnapshot(to peer: NodeID) -> Bool {
        guard snapshots.outgoing.count < Node.outgoingSnapshotsMax else { return false }
        return heartbeats.via(peer) == nil
            || snapshots.outgoing.allSatisfy { heartbeats.via($0.key.peer) == nil }
    }

    /// Continues every transfer as far as possible.
    func continueSnapshots(now: Instant) {
        guard
            !snapshots.isEmpty || !snapshots.heldTablets.isEmpty
                || !snapshots.reservedStores.isEmpty
        else { return }
        for id in snapshots.reservedStores { tablets.schedule(id)?.storeWork.endReservation() }
        snapshots.reservedStores = []
        snapshots.pace.endPauses(now: now)
        for key in snapshots.outgoing.map(\.key) { continueSending(key, now: now) }
        for key in snapshots.incoming.map(\.key) { continueReceiving(key, now: now) }
        holdTrims()
        noteHeldBytes()
    }

    /// Keeps the log entries after each snapshot that is being sent, because the follower needs
    /// them.
    private func holdTrims() {
        for id in snapshots.heldTablets { tablets.peek(id)?.trimmer.snapshotHold = nil }
        snapshots.heldTablets = []
        for transfer in snapshots.outgoing {
            guard let index = transfer.index, let tablet = tablets.peek(transfer.key.tablet) else {
                continue
            }
            tablet.trimmer.snapshotHold = min(tablet.trimmer.snapshotHold ?? index, index)
            snapshots.heldTablets.append(tablet.id)
        }
    }

    /// Prevents new jobs of a tablet's store while a snapshot waits for the store. Under constant
    /// load, the store always has a flush or a merge, and the snapshot would wait forever.
    func reserveStore(of tablet: Tablet) {
        reached(.storeKeptForTransfer)
        tablet.storeWork.reserve()
        snapshots.reservedStores.append(tablet.id)
    }

    private func noteHeldBytes() {
        let sending = snapshots.outgoing.reduce(0) { $0 + $1.heldBytes }
        let receiving = snapshots.incoming.reduce(0) {
            $0 + ($1.waiting.count + ($1.isWriting ? 1 : 0)) * SnapshotChunk.bytesMax
        }
        counters.snapshotBytesHeldMax = max(
            counters.snapshotBytesHeldMax, UInt64(sending + receiving))
    }

    private func continueSending(_ key: SnapshotKey, now: Instant) {
        guard let place = snapshots.outgoingPlace(key) else { return }
        let transfer = snapshots.outgoing[place]
        guard let tablet = tablets.peek(key.tablet) else {
            if !transfer.isBusy { remove(transfer) }
            return
        }
        if case .over = transfer.phase {
            if !transfer.isBusy { remove(transfer) }
            return
        }
        let isLate =
            transfer.isLate(now: now) || transfer.line == .cut && peers[key.peer]?.isGone != false
        if tablet.raft.role != .leader || tablet.problem != nil || isLate {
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
        guard let flushed = tablet.store.flushed,
            flushed.index >= tablet.raft.basePosition.index
        else { return }
        guard tablet.store.isManifestFree else { return }
        // A witness gets only the flush record, which says where the log continues (Rule C7).
        if tablet.raft.membership.isWitness(transfer.follower) {
            reached(.metadataSentToWitness)
            return checkpointMade(
                SnapshotManifest(files: [], flush: flushed), for: transfer.key, now: now)
        }
        guard !transfer.awaitsFlush(after: flushed.index, now: now) else { return }
        // After a failure, for example on a full disk, all jobs of the store pause.
        guard tablet.storeWork.mayBegin(now: now),
            let job = tablet.store.checkpointJob(to: transfer.directory)
        else { return }
        tablet.storeWork.checkpointBegan(for: transfer.key)
        with(tablet) { tablet.run(job, into: &$0) }
    }

    /// Begins to send a checkpoint: first the list of files, then the chunks.
    func checkpointMade(_ manifest: SnapshotManifest, for key: SnapshotKey, now: Instant) {
        // The transfer can end while the checkpoint is made, for example because its link broke.
        guard let place = snapshots.outgoingPlace(key),
            snapshots.outgoing[place].phase == .checkpoint
        else { return }
        let reader = SnapshotReader(
            fileSystem: opening.fileSystem, directory: snapshots.outgoing[place].directory,
            manifest: manifest)
        let keyspace = manifest.files.isEmpty ? nil : tablets.peek(key.tablet)?.record.keyspace
        let records = keyspace.flatMap { opening.folderKeys?.records(of: $0) }
        let first = SnapshotMessage.begin(manifest, keys: records ?? [])
        snapshots.outgoing[place].begin(reader, opening: first, now: now)
        if snapshots.outgoing[place].line == .open { sendBulk(first, key) }
        loadNext(key)
    }

    private func loadNext(_ key: SnapshotKey) {
        guard snapshots.pace.allowsSend, let place = snapshots.outgoingPlace(key),
            let reader = snapshots.outgoing[place].reader,
            let position = snapshots.outgoing[place].takeLoad()
        else { return }
        let bytes = snapshots.outgoing[place].sizeOfLoad(
            wanted: snapshots.pace.chunkBytes(roundTrip: heartbeats.roundTrips[key.peer]))
        start(.snapshotSend(key), lane: .bulk) {
            do throws(StoreError) {
                let (chunk, next) = try reader.chunk(at: position, bytesMax: bytes)
                return .snapshotChunk(chunk, next: next)
            } catch {
                return .storeFailure(error)
            }
        }
    }

    func snapshotSendFinished(_ key: SnapshotKey, _ outcome: JobOutcome, now: Instant) {
        guard let place = snapshots.outgoingPlace(key) else { return }
        guard let tablet = scheduleTablet(key.tablet) else {
            // The tablet left this node while the job read the chunk.
            snapshots.outgoing[place].didEnd()
            return
        }
        switch outcome {
        case .snapshotChunk(let chunk, let next):
            let number = snapshots.outgoing[place].didLoad(next: next)
            guard case .sending = snapshots.outgoing[place].phase else { return }
            guard let number else { return loadNext(key) }
            sendBulk(.chunk(number: number, chunk), key)
            // If the quorum needs the receiver, a pause would only prolong the wait of all writes.
            if tablet.raft.hasQuorum(on: { $0 != key.peer && isAnswering($0) }) {
                snapshots.pace.sent(chunk.bytes.count, now: now)
            }
            loadNext(key)
        default:
            notice(
                .warning, .snapshotSendFailed, tablet: key.tablet,
                "tablet \(key.tablet): the snapshot cannot be read: \(outcome)")
            let file = snapshots.outgoing[place].didFailToLoad()
            if case .storeFailure(let error) = outcome, case .damaged = error, let file,
                tablet.store.hasTable(named: file)
            {
                // The checkpoint consists of links to the store's own tables, so the store is
                // damaged, too.
                reached(.snapshotSourceDamaged)
                with(tablet) { tablet.rebuild(because: "\(error)", into: &$0) }
            }
            snapshots.failed(key, now: now)
            giveUp(key, tablet)
        }
    }

    private func sendBulk(_ message: SnapshotMessage, _ key: SnapshotKey) {
        let bytes = if case .chunk(_, let chunk) = message { chunk.bytes.count } else { 0 }
        var writer = ByteWriter(capacity: bytes + 256)
        if let flow = peers.flow(of: key.peer, .bulk), flow.isPaced {
            message.encode(tablet: key.tablet, transfer: key.transfer, to: &writer)
            return flow.enqueue(Bytes(writer.take()), from: .snapshots)
        }
        writer.frame(.peerBulk) {
            message.encode(tablet: key.tablet, transfer: key.transfer, to: &$0)
        }
        effects.peerOutput.append((key.peer, .bulk, writer.take()))
    }

    func snapshotProgressed(_ progress: SnapshotProgress, from node: NodeID, now: Instant) {
        let key = SnapshotKey(tablet: progress.tablet, peer: node, transfer: progress.transfer)
        guard let place = snapshots.outgoingPlace(key), let tablet = scheduleTablet(key.tablet)
        else {
            return
        }
        switch progress.state {
        case .received:
            guard snapshots.outgoing[place].acknowledge(progress.chunk, now: now) else {
                return giveUp(key, tablet)
            }
            loadNext(key)
        case .installed:
            let transfer = snapshots.outgoing[place]
            if let index = transfer.index {
                tablet.raft.snapshotInstalled(by: transfer.follower, at: index)
            }
            reached(.snapshotSent)
            counters.snapshotsSent += 1
            snapshots.outgoing[place].end()
        case .failed:
            snapshots.failed(key, now: now)
            giveUp(key, tablet)
        }
        wantTurn()
    }

    private func giveUp(_ key: SnapshotKey, _ tablet: Tablet) {
        guard let place = snapshots.outgoingPlace(key), snapshots.outgoing[place].phase != .over
        else { return }
        reached(.snapshotGivenUp)
        notice(
            .warning, .snapshotSendFailed, tablet: key.tablet,
            "tablet \(key.tablet): the snapshot for node \(key.peer) is given up")
        tablets.touch(tablet)
        tablet.raft.snapshotFailed(to: snapshots.outgoing[place].follower)
        snapshots.outgoing[place].end()
        wantTurn()
    }

    /// Removes a transfer and the folder of its checkpoint. If the folder cannot be removed now,
    /// the next start of the node removes the folder.
    private func remove(_ transfer: OutgoingSnapshot) {
        if let tablet = tablets.peek(transfer.key.tablet),
            tablet.storeWork.checkpointFor == transfer.key
        {
            return  // The checkpoint is still being made.
        }
        snapshots.outgoing.removeAll { $0.key == transfer.key }
        removeFolder(transfer.directory, of: transfer.key.tablet)
    }

    /// Lets the transfers to a node wait, because its bulk link broke (Rule C11). An older program
    /// would begin again at a repeated first message, so its transfers end.
    func snapshotLinkDown(_ node: NodeID) {
        for (place, key) in snapshots.outgoing.map(\.key).enumerated() where key.peer == node {
            if logicInForce >= .combining, !isPlanted(.snapshotStartsAgain) {
                snapshots.outgoing[place].linkDown()
            } else if let tablet = scheduleTablet(key.tablet) {
                giveUp(key, tablet)
            }
        }
        for (place, key) in snapshots.incoming.map(\.key).enumerated() where key.peer == node {
            snapshots.incoming[place].wasCut =
                logicInForce >= .combining && peers[node]?.isGone == false
        }
    }

    /// Asks a node where the transfers that have waited for its bulk link continue.
    func snapshotLinkUp(_ node: NodeID) {
        for (place, key) in snapshots.outgoing.map(\.key).enumerated() where key.peer == node {
            if let question = snapshots.outgoing[place].linkUp() { sendBulk(question, key) }
        }
    }
}
