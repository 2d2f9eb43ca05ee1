package import TenonCore
package import TenonWire

/// A message of the flow control (Rule Q5).
package enum FlowMessage: Hashable, Sendable {
    case piece(MessagePiece)
    /// Follows the first `position` bytes of data on a stream, and asks for a receipt.
    case mark(position: UInt64, sentAt: Instant)
    /// Returns a mark that has arrived on `stream`. Receipts travel on the consensus stream.
    case receipt(PeerStream, position: UInt64, sentAt: Instant)

    /// The kinds of these messages among those of ``NodeMessage``.
    package static let kinds: ClosedRange<UInt8> = 40...42

    /// Layouts:
    ///
    ///     40 · message 8 · total 4 · offset 4 · plain length 4 · bytes
    ///     41 · position 8 · time 8
    ///     42 · position 8 · time 8 · stream 1
    func encode(to writer: inout ByteWriter) {
        switch self {
        case .piece(let piece):
            writer.reserve(writer.count + piece.bytes.count + 64)
            writer.uint8(40)
            writer.uint64(piece.message)
            writer.uint32(UInt32(piece.totalBytes))
            writer.uint32(UInt32(piece.offset))
            writer.uint32(UInt32(piece.plainBytes))
            writer.raw(piece.bytes)
        case .mark(let position, let sentAt):
            writer.uint8(41)
            writer.uint64(position)
            writer.uint64(sentAt.nanoseconds)
        case .receipt(let stream, let position, let sentAt):
            writer.uint8(42)
            writer.uint64(position)
            writer.uint64(sentAt.nanoseconds)
            writer.uint8(stream.rawValue)
        }
    }

    init(kind: UInt8, from reader: inout ByteReader) throws(DecodingError) {
        let number = try reader.uint64()
        if kind == 40 {
            let piece = MessagePiece(
                message: number, totalBytes: Int(try reader.uint32()),
                offset: Int(try reader.uint32()), plainBytes: Int(try reader.uint32()),
                bytes: reader.rest())
            guard max(piece.totalBytes, piece.plainBytes) <= Limits.frameBytesMax,
                !piece.bytes.isEmpty, piece.offset + piece.bytes.count <= piece.totalBytes
            else { throw .malformed("piece of a message") }
            self = .piece(piece)
            return
        }
        let sentAt = Instant(nanoseconds: try reader.uint64())
        if kind == 41 {
            self = .mark(position: number, sentAt: sentAt)
        } else if let stream = PeerStream(rawValue: try reader.uint8()) {
            self = .receipt(stream, position: number, sentAt: sentAt)
        } else {
            throw .malformed("stream of a receipt")
        }
    }
}

/// A part of an encoded message, or all of it.
package struct MessagePiece: Hashable, Sendable {
    /// The number of the message. Each boot begins at a random number, so boots never mix pieces.
    package let message: UInt64
    package let totalBytes: Int
    package let offset: Int
    /// The length of the message before its compression; 0 if it is not compressed.
    package let plainBytes: Int
    package let bytes: Bytes

    package init(message: UInt64, totalBytes: Int, offset: Int, plainBytes: Int, bytes: Bytes) {
        self.message = message
        self.totalBytes = totalBytes
        self.offset = offset
        self.plainBytes = plainBytes
        self.bytes = bytes
    }
}
