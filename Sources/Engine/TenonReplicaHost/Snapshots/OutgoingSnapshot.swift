import TenonCore
import TenonPeerWire
import TenonStore

/// A snapshot that this node sends, as a state machine.
///
///     checkpoint ──▶ sending ──▶ over
///
/// At most ``window`` chunks are loaded and not yet acknowledged. This bounds the memory of both
/// nodes.
///
/// If the link breaks, the transfer waits. On a new link, it repeats its first message, and
/// continues after the chunks that the receiver's answer confirms (Rule C11).
struct OutgoingSnapshot {
    enum Phase {
        /// The transfer waits until the store has made a checkpoint.
        case checkpoint
        case sending
        case over
    }

    /// The state of the bulk link, as it concerns this transfer.
    enum Line { case open, cut, awaitingAnswer }

    /// Maximum number of chunks that are loaded and not yet acknowledged. A chunk has at most
    /// ``SnapshotChunk/bytesMax`` bytes.
    static let window: UInt64 = 4
    /// Time without progress after which a node gives up a transfer.
    static let patience = TimeSpan.seconds(20)
    /// The same time after a link has broken. The leader keeps its log meanwhile, if it has space.
    static let patienceAfterCut = TimeSpan.seconds(60)
    /// The further time for each file while the receiver installs the snapshot.
    private static let installTimePerFile = TimeSpan.milliseconds(20)
    /// Time without progress after which a transfer may have to make room for another node.
    private static let stuckAfter = TimeSpan.seconds(5)
    /// The longest time for which the checkpoint waits for a new flush.
    private static let flushWaitMax = TimeSpan.seconds(2)

    let key: SnapshotKey
    let follower: ReplicaID
    let directory: String
    /// The last entry that the leader had applied when the transfer was requested.
    private let applied: LogIndex
    private(set) var phase = Phase.checkpoint
    private(set) var reader: SnapshotReader?
    private(set) var lastProgress: Instant
    private var next: SnapshotPosition?
    /// The number of first files that the receiver has from an earlier transfer.
    private var keptFiles = 0
    private var loaded: UInt64 = 0
    private var acknowledged: UInt64 = 0
    private var isLoading = false
    private(set) var line = Line.open
    /// The first message of the transfer; nil before the checkpoint is made.
    private var opening: SnapshotMessage?
    /// The positions of the chunks that are loaded and not yet acknowledged.
    private var unacknowledged: [SnapshotPosition] = []
    /// The bounds for the bytes of the chunks after the acknowledged chunks.
    private var sizes: [Int] = []
    /// Whether the running job loads a chunk for a link that has broken.
    private var isLoadVoid = false
    private var wasCutSinceProgress = false

    init(
        key: SnapshotKey, follower: ReplicaID, directory: String, applied: LogIndex, now: Instant
    ) {
        self.key = key
        self.follower = follower
        self.directory = directory
        self.applied = applied
        lastProgress = now
    }

    /// The last log entry that the snapshot contains; nil before the checkpoint is made.
    var index: LogIndex? { reader?.manifest.flush.index }

    /// Whether the checkpoint should wait for a newer flush than the flush through `flushed`.
    /// Otherwise, the follower would have to apply the entries of a whole memtable.
    func awaitsFlush(after flushed: LogIndex, now: Instant) -> Bool {
        flushed < applied && now.since(lastProgress) < OutgoingSnapshot.flushWaitMax
    }

    /// Whether the receiver has written a chunk after `moment`.
    func hasAdvanced(since moment: Instant) -> Bool { acknowledged > 0 && lastProgress > moment }

    /// Whether the transfer has made no progress for too long.
    func isLate(now: Instant) -> Bool {
        let installed = next == nil && acknowledged == loaded ? reader?.manifest.files.count : nil
        let patience = wasCutSinceProgress ? Self.patienceAfterCut : Self.patience
        return now.since(lastProgress) > patience + Self.installTimePerFile * (installed ?? 0)
    }

    /// Whether the transfer lacks a link, or its receiver writes nothing, as with a hung disk.
    /// An installation may take longer, and so may the first chunk after a cut.
    func isStuck(now: Instant) -> Bool {
        guard line != .cut else { return true }
        return phase == .sending && loaded > acknowledged && !wasCutSinceProgress
            && now.since(lastProgress) > Self.stuckAfter
    }

    /// Notes that the line has carried bytes on which this transfer waits.
    mutating func lineMoved(at moment: Instant) {
        if !isPlanted(.slowLineEndsSnapshots) { lastProgress = max(lastProgress, moment) }
    }

    /// Notes that the link broke, and may have lost any unacknowledged message.
    mutating func linkDown() {
        line = .cut
        isLoadVoid = isLoading
        wasCutSinceProgress = true
    }

    /// Notes a new link. Returns the message that asks the receiver for its progress, if needed.
    mutating func linkUp() -> SnapshotMessage? {
        guard line == .cut else { return nil }
        line = phase == .sending ? .awaitingAnswer : .open
        return phase == .sending ? opening : nil
    }

    mutating func begin(_ reader: SnapshotReader, opening: SnapshotMessage, now: Instant) {
        self.opening = opening
        self.reader = reader
        phase = .sending
        // A witness gets no files: the first message contains everything.
        next = reader.manifest.files.isEmpty ? nil : .start
        lastProgress = now
    }

    /// Returns the position of the next chunk, which the caller then loads. Returns nil if the
    /// window is full, a chunk is being loaded, or no chunk is left.
    mutating func takeLoad() -> SnapshotPosition? {
        guard phase == .sending, line == .open, !isLoading,
            loaded - acknowledged < OutgoingSnapshot.window,
            let position = next
        else { return nil }
        isLoading = true
        // The first chunks leave before any answer. They never skip, so that a repeated chunk
        // has the content of its first copy.
        if position.file < keptFiles, loaded >= OutgoingSnapshot.window {
            next = SnapshotPosition(file: keptFiles, offset: 0)
        }
        return next
    }

    /// Notes the number of first files that the receiver needs no more (Rule C11).
    mutating func skip(files: Int) {
        if files < reader?.manifest.files.count ?? 0 { keptFiles = max(keptFiles, files) }
    }

    /// Returns the bound for the bytes of the chunk that is being loaded. A chunk that is repeated
    /// after a cut keeps its bound, because the receiver may have the first copy (Rule C11).
    mutating func sizeOfLoad(wanted: Int) -> Int {
        let index = Int(loaded - acknowledged)
        if index == sizes.count { sizes.append(wanted) }
        return sizes[index]
    }

    /// Notes that a chunk was loaded, and returns its number. `next` is the position of the
    /// following chunk. Returns nil if the chunk must not be sent.
    mutating func didLoad(next: SnapshotPosition?) -> UInt64? {
        precondition(isLoading, "a chunk of transfer \(key.transfer) that nobody loads")
        isLoading = false
        guard !exchange(&isLoadVoid, with: false), let position = self.next else { return nil }
        unacknowledged.append(position)
        self.next = next
        loaded += 1
        return loaded
    }

    /// Notes that a chunk could not be loaded. Returns the name of its file.
    mutating func didFailToLoad() -> String? {
        precondition(isLoading, "a chunk of transfer \(key.transfer) that nobody loads")
        isLoading = false
        guard !isLoadVoid else { return nil }
        return next.flatMap { reader?.manifest.files[$0.file].name }
    }

    /// Takes the number of chunks that the receiver has written.
    ///
    /// - Returns: false if the receiver has lost chunks during a cut, for example by a restart.
    mutating func acknowledge(_ chunks: UInt64, now: Instant) -> Bool {
        if chunks > acknowledged, chunks <= loaded {
            unacknowledged.removeFirst(Int(chunks - acknowledged))
            sizes = Array(sizes.dropFirst(Int(chunks - acknowledged)))
            acknowledged = chunks
            lastProgress = now
            wasCutSinceProgress = line != .open
        }
        guard line == .awaitingAnswer else { return true }
        line = .open
        if let first = unacknowledged.first, !isPlanted(.snapshotSkipsLostChunks) {
            next = first
            loaded = acknowledged
            unacknowledged = []
        }
        return chunks >= acknowledged
    }

    mutating func end() { phase = .over }

    /// Ends the transfer after its job has ended, because the tablet has left this node.
    mutating func didEnd() {
        phase = .over
        isLoading = false
    }
    /// Whether a chunk is still to be loaded.
    var hasChunksLeft: Bool { next != nil }
    /// Whether a job still reads from the checkpoint.
    var isBusy: Bool { isLoading }
    /// An upper bound for the bytes of the unacknowledged chunks.
    var heldBytes: Int { Int(loaded - acknowledged) * SnapshotChunk.bytesMax }
}

/// A snapshot that this node receives.
struct IncomingSnapshot {
    enum Phase {
        case receiving
        /// All chunks are written. The snapshot waits for the store, or the store installs the
        /// snapshot.
        case installing
    }

    /// Maximum number of chunks that wait for a write. The sender's window allows no more.
    static let chunksMax = Int(OutgoingSnapshot.window) + 1
    /// The longest wait for a chunk on a line that moves. A sender gives up without a message.
    static let chunkWaitMax = TimeSpan.seconds(900)

    let key: SnapshotKey
    let manifest: SnapshotManifest
    var phase = Phase.receiving
    /// The writer of the files; nil until the first job has created the receiver, because that
    /// touches the disk.
    var receiver: SnapshotReceiver?
    var waiting = FIFO<SnapshotChunk>()
    var written: UInt64 = 0
    var isWriting = false
    /// The size of the chunk that was last given to a job.
    var chunkBytes = 0
    var isInstallStarted = false
    /// Whether the sender knows ``SnapshotProgress/keptFiles``.
    var mayContinue = false
    var lastProgress: Instant
    /// Whether a link to the sender has broken since the last chunk.
    var wasCut = false

    /// The number of chunks that have arrived.
    var received: UInt64 { written + UInt64(waiting.count) + (isWriting ? 1 : 0) }
}

/// The pauses after failed transfers.
struct SnapshotPauses {
    /// Time without a new attempt after a transfer has failed. Each attempt costs a checkpoint and
    /// a flush.
    private static let pauseAfterFailure = TimeSpan.seconds(2)
    /// The recent failures, each with the end of its pause.
    private var pauses: [(key: SnapshotKey, end: Instant)] = []
    /// The peer whose transfer has last made room for another, with the end of its pause.
    private var yielded: (peer: NodeID, end: Instant)?

    /// Pauses all transfers to `peer`, so that it does not take back the room that it has made.
    mutating func madeRoom(_ peer: NodeID, now: Instant) {
        yielded = (peer, now + Self.pauseAfterFailure)
    }

    /// Notes that a transfer has failed.
    mutating func failed(_ key: SnapshotKey, now: Instant) {
        pauses.removeAll { $0.key.peer == key.peer && $0.key.tablet == key.tablet || $0.end <= now }
        pauses.append((key, now + Self.pauseAfterFailure))
    }

    /// Whether a transfer must wait after a failure. If two tablets have failed, all tablets wait,
    /// because the peer's disk may be full.
    func isPaused(_ tablet: TabletID, to peer: NodeID, now: Instant) -> Bool {
        if let yielded, yielded.peer == peer, now < yielded.end { return true }
        let recent = pauses.filter { $0.key.peer == peer && now < $0.end }
        return recent.count > 1 || recent.first?.key.tablet == tablet
    }
}
