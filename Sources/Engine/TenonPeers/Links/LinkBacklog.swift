import TenonCore
import TenonPeerWire

/// The encoded messages that wait for the window of a connection.
///
/// The messages of a source keep their order, and the sources take turns. Only one message is cut
/// into pieces at a time, which bounds the receiver's memory. Short messages pass between them.
struct LinkBacklog {
    enum Source: Hashable {
        /// The appends of a tablet.
        case tablet(TabletID)
        /// Relayed appends, and the heartbeats that check their arrival (Rule C8).
        case relay
        /// The parts of the transfer with this number.
        case snapshot(UInt64)
        /// Other long messages, such as pieces of the directory.
        case other
    }

    private struct Message {
        let number: UInt64
        let bytes: Bytes
        let plainBytes: Int
    }

    /// The bytes from which further messages are dropped. Their senders repeat them.
    private static let bytesMax = 32 << 20
    /// The most that a message adds to ``weight``, in bytes.
    private static let weightMax = 512 << 10

    private var queues: [Source: FIFO<Message>] = [:]
    private var turns = FIFO<Source>()
    /// The source whose first message has partly left.
    private var begun: (source: Source, offset: Int)?
    private var lastNumber: UInt64
    /// The bytes that have not left.
    private(set) var bytes = 0
    /// The bytes that keep further tablets waiting. A single large entry must not stop all others.
    private(set) var weight = 0

    init(firstNumber: UInt64) { lastNumber = firstNumber }

    var isEmpty: Bool { bytes == 0 }

    func contains(_ source: Source) -> Bool { !isEmpty && queues[source] != nil }

    /// The number of waiting messages of `source`.
    func count(of source: Source) -> Int { queues[source]?.count ?? 0 }

    mutating func removeAll() { self = LinkBacklog(firstNumber: lastNumber) }

    /// Removes the messages of a source, even if the first one has partly left.
    mutating func remove(_ source: Source) {
        guard var queue = queues.removeValue(forKey: source) else { return }
        for message in queue.removeAll() {
            bytes -= message.bytes.count
            weight -= min(message.bytes.count, Self.weightMax)
        }
        if begun?.source == source { bytes += begun.take()?.offset ?? 0 }
        _ = turns.remove { $0 == source }
    }

    /// Adds a message. `plainBytes` is its length before the compression, or 0.
    mutating func append(_ message: Bytes, plainBytes: Int, from source: Source) {
        guard bytes < Self.bytesMax, !isRepetition(message, from: source) else { return }
        if queues[source] == nil { turns.append(source) }
        lastNumber &+= 1
        queues[source, default: FIFO()].append(
            Message(number: lastNumber, bytes: message, plainBytes: plainBytes))
        bytes += message.count
        weight += min(message.count, Self.weightMax)
    }

    /// Some senders repeat by a timer, which can be faster than a narrow line.
    private func isRepetition(_ message: Bytes, from source: Source) -> Bool {
        guard source == .other, let queue = queues[source] else { return false }
        return (0..<queue.count).contains { queue[$0].bytes == message }
    }

    /// Removes the next piece of about `pieceBytes`; nil if no message waits.
    ///
    /// - Parameter passingBytes: the size up to which a whole message passes a begun one.
    mutating func takePiece(
        of pieceBytes: Int, passingBytes: Int = 0
    ) -> (piece: MessagePiece, source: Source)? {
        while !turns.isEmpty {
            let source = turns.removeFirst()
            defer { if queues[source] != nil { turns.append(source) } }
            guard let message = queues[source]?.first else { continue }
            let total = message.bytes.count
            let offset = begun.flatMap { $0.source == source ? $0.offset : nil } ?? 0
            let isPassing = begun != nil && offset == 0 && total <= passingBytes
            let isLast = isPassing || total - offset <= pieceBytes * 3 / 2
            let end = isLast ? total : offset + pieceBytes
            if end < total {
                guard begun == nil || offset > 0 else { continue }
                begun = (source, end)
            } else {
                if offset > 0 { begun = nil }
                _ = queues[source]?.removeFirst()
                if queues[source]?.isEmpty == true { queues[source] = nil }
                weight -= min(total, Self.weightMax)
            }
            bytes -= end - offset
            let piece = MessagePiece(
                message: message.number, totalBytes: total, offset: offset,
                plainBytes: message.plainBytes, bytes: message.bytes[offset..<end])
            return (piece, source)
        }
        precondition(bytes == 0 && weight == 0, "\(bytes) B of weight \(weight) have no source")
        return nil
    }
}
