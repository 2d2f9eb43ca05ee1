import TenonCompression
import TenonCore
import TenonPeerWire

/// The flow control of one stream between this node and a peer (Rule Q5).
///
/// Entries, snapshots and other long messages are *data*, which waits for the window. Heartbeats,
/// votes and answers do not come here, so they pass all waiting data.
///
///     if flow.admits(bytes, from: source) { … } else { flow.enqueue(message, from: source) }
///     while let message = flow.takeNext(now: now, …) { … }      at the end of a turn
///     flow.confirm(position, sentAt: sentAt, now: now)          with each receipt
final class StreamFlow {
    /// The longest message that may pass a full window, and the bytes of all such messages.
    private static let (smallBytes, passBytesMax) = (4 << 10, 16 << 10)
    /// The shortest message that is worth a compression, in bytes.
    private static let compressedBytesMin = 1 << 10
    /// The time for which a full line may confirm nothing. TCP pauses for 200 ms after some losses.
    private static let pauseMax = TimeSpan.seconds(1)
    /// The number of heartbeats that must find the line busy before it counts as full.
    private static let fullBeats = 20

    /// Whether the stream is up, and the peer knows ``FlowMessage``.
    private(set) var isPaced = false
    /// Whether the line has lately confirmed data while more data waited for it.
    private(set) var isBusy = false
    /// The time of the last confirmation of data.
    private(set) var progressedAt = Instant.zero
    /// The time at which the last piece arrived from the peer.
    private(set) var joinedAt = Instant.zero
    private let compresses: Bool
    private var window = LinkWindow()
    private var backlog: LinkBacklog
    private var joiner = PieceJoiner()
    /// The position of the last mark.
    private var marked = 0
    private var isMarkDue = false
    /// The bytes that small messages may still send beyond the window.
    private var passBytes = StreamFlow.passBytesMax
    private var busyUntil = Instant.zero
    private var busyBeats = 0

    init(nonce: UInt64, compresses: Bool) {
        backlog = LinkBacklog(firstNumber: nonce)
        self.compresses = compresses
    }

    var rate: Int { window.rate }
    var queuedBytes: Int { backlog.bytes + window.unconfirmedBytes }
    var weight: Int { backlog.weight }
    var isFull: Bool { isBusy && busyBeats >= Self.fullBeats }

    /// Drops all waiting data, because the connection has begun or ended.
    func reset(isPaced: Bool) {
        self.isPaced = isPaced
        window.reset()
        backlog.removeAll()
        marked = window.sent
        isMarkDue = false
        passBytes = Self.passBytesMax
        isBusy = false
        busyUntil = .zero
        busyBeats = 0
    }

    // MARK: Sending

    /// Whether messages of `source` wait here.
    func holds(_ source: LinkBacklog.Source) -> Bool { backlog.contains(source) }

    /// The number of such messages.
    func count(of source: LinkBacklog.Source) -> Int { backlog.count(of: source) }

    /// The bytes that a source without waiting messages may add now.
    var space: Int { isPaced ? max(window.freeBytes - backlog.bytes, window.pieceBytes) : .max }

    /// Whether a message may leave at once and whole. If so, it counts as sent.
    func admits(_ bytes: Int, from source: LinkBacklog.Source) -> Bool {
        guard isPaced else { return true }
        guard !holds(source), !wouldCompress(bytes) else { return false }
        let space = min(window.freeBytes, marked + 2 * window.pieceBytes - window.sent)
        if !backlog.isEmpty || bytes > space {
            guard bytes <= min(Self.smallBytes, passBytes) else { return false }
            passBytes -= bytes
        }
        window.note(sent: bytes)
        return true
    }

    private func wouldCompress(_ bytes: Int) -> Bool {
        compresses && isBusy && bytes >= Self.compressedBytesMin
    }

    func enqueue(_ message: Bytes, from source: LinkBacklog.Source) {
        if case .tablet = source, wouldCompress(message.count),
            let packed = LZ4.compress(slice: message)
        {
            backlog.append(Bytes(packed), plainBytes: message.count, from: source)
        } else {
            backlog.append(message, plainBytes: 0, from: source)
        }
    }

    /// Drops the waiting messages of `source`.
    func drop(_ source: LinkBacklog.Source) { backlog.remove(source) }

    /// Whether ``takeNext(now:resuming:)`` has a message.
    var hasNext: Bool { needsMark || !backlog.isEmpty && window.freeBytes > 0 }
    private var needsMark: Bool { isMarkDue || window.sent - marked >= window.pieceBytes }

    /// Returns the next piece or mark. A tablet whose last message has left joins `resuming`.
    func takeNext(now: Instant, resuming: inout TabletQueue) -> FlowMessage? {
        if needsMark {
            marked = window.sent
            isMarkDue = false
            return .mark(position: UInt64(marked), sentAt: now)
        }
        guard window.freeBytes > 0,
            let (piece, source) = backlog.takePiece(
                of: window.pieceBytes, passingBytes: Self.smallBytes * 3 / 2)
        else { return nil }
        if piece.offset > 0 { reached(.messageSentInPieces) }
        window.note(sent: piece.bytes.count)
        if case .tablet(let tablet) = source, !holds(source) { resuming.append(tablet) }
        return .piece(piece)
    }

    // MARK: Events

    /// Takes a receipt.
    func confirm(_ position: UInt64, sentAt: Instant, now: Instant) {
        guard sentAt <= now else { return }
        let bytes = window.confirm(Int(clamping: position), after: now.since(sentAt))
        guard bytes > 0 else { return }
        progressedAt = now
        passBytes = min(Self.passBytesMax, window.size, passBytes + bytes / 2)
        if !backlog.isEmpty, window.hasQueue { busyUntil = now + Self.pauseMax }
    }

    func note(roundTrip: TimeSpan) { window.note(roundTrip: roundTrip) }

    /// Lets time pass with each heartbeat of the node, whose mark also replaces lost receipts.
    func beat(now: Instant, wallTime: WallTime) {
        window.advance(now: now, wallTime: wallTime)
        isMarkDue = window.unconfirmedBytes > 0
        isBusy = now < busyUntil
        let change = isBusy && window.hasQueue ? 1 : -1
        busyBeats = max(0, min(busyBeats + change, 2 * Self.fullBeats))
    }

    /// Takes a piece from the peer. Returns the message that it completes.
    func join(_ piece: MessagePiece, now: Instant) throws(DecodingError) -> Bytes? {
        joinedAt = now
        return try joiner.add(piece)
    }
}

/// Joins the pieces that arrive on a stream. It holds at most one incomplete message.
///
/// A message with a missing piece is lost, and its sender repeats it like any other message.
struct PieceJoiner {
    private var message: UInt64?
    private var joined = ByteWriter()

    /// Returns the message that `piece` completes; nil if pieces are missing.
    mutating func add(_ piece: MessagePiece) throws(DecodingError) -> Bytes? {
        var whole = piece.bytes
        if whole.count < piece.totalBytes {
            if piece.offset == 0, piece.message != message {
                message = piece.message
                joined = ByteWriter(capacity: piece.totalBytes)
            }
            guard piece.message == message, piece.offset == joined.count else { return nil }
            joined.raw(piece.bytes)
            guard joined.count == piece.totalBytes else { return nil }
            whole = Bytes(joined.take())
            message = nil
        }
        guard piece.plainBytes > 0 else { return whole }
        return Bytes(try LZ4.decompress(whole, size: piece.plainBytes))
    }
}
