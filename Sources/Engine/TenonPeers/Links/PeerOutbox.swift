import TenonCore
package import TenonPeerWire
import TenonWire

/// The consensus messages that wait for a peer, encoded in the frames that will carry them.
///
/// A body contains messages, each with its length. A body closes at ``bodyBytes``. So no frame is
/// longer than this bound plus one message, however many tablets send messages.
package struct PeerOutbox: Sendable {
    /// The length in bytes at which a body closes. A larger message gets a body of its own.
    package static let bodyBytes = 1 << 20
    /// The longest message in bytes that fits into a frame, beside the message's length and the
    /// sender's log position.
    package static let messageBytesMax = Limits.frameBytesMax - 12

    /// The bytes of a frame before its messages: the header and the sender's log position.
    static let prefixBytes = Frame.headerBytes + 8
    /// The first allocation of a frame, which holds a few small messages.
    private static let firstCapacity = 480

    private var closed: [ByteWriter] = []
    private var writer = ByteWriter()
    /// The bytes of all waiting messages.
    package private(set) var bytes = 0

    package init() {}

    package var isEmpty: Bool { bytes == 0 }

    /// Adds a message.
    ///
    /// - Returns: false if the message is too long for a frame. The outbox is then unchanged.
    package mutating func append(_ message: NodeMessage) -> Bool { keep(from: write(message)) }

    /// Adds a message of at most `bytesMax`. Returns the encoding of a longer message instead.
    mutating func append(_ message: NodeMessage, ifAtMost bytesMax: Int) -> Bytes? {
        let start = write(message)
        guard writer.count - start - 4 > bytesMax else {
            _ = keep(from: start)
            return nil
        }
        let all = Bytes(writer.take())
        if start > Self.prefixBytes { writer.raw(all[0..<start]) }
        return all[start + 4..<all.count]
    }

    /// Encodes a message, and returns the offset of its length.
    private mutating func write(_ message: NodeMessage) -> Int {
        if writer.isEmpty { open() }
        let start = writer.count
        writer.uint32(0)
        message.encode(to: &writer)
        return start
    }

    private mutating func keep(from start: Int) -> Bool {
        let length = writer.count - start - 4
        writer.patch(uint32: UInt32(length), at: start)
        if writer.count - Self.prefixBytes >= Self.bodyBytes, !isPlanted(.frameUnbounded) {
            if start > Self.prefixBytes, length >= Self.bodyBytes { standAlone(from: start) }
            guard length <= Self.messageBytesMax else {
                writer = ByteWriter()
                return false
            }
            closed.append(exchange(&writer, with: ByteWriter()))
        }
        bytes += 4 + length
        return true
    }

    private mutating func open() {
        writer.reserve(Self.firstCapacity)
        writer.beginFrame(.peerMessages)
        writer.uint64(0)
    }

    /// Moves the message that begins at `start` into a frame of its own.
    private mutating func standAlone(from start: Int) {
        let all = Bytes(writer.take())
        closed.append(ByteWriter(appendingTo: all[0..<start].array))
        open()
        writer.raw(all[start..<all.count])
    }

    /// Removes all frames, and passes them to `send` in the order of their messages.
    ///
    /// - Parameter logPosition: the sender's durable log position (Rule I2).
    package mutating func take(logPosition: UInt64, _ send: ([UInt8]) -> Void) {
        var unsent = bytes
        func finish(_ frame: inout ByteWriter) {
            unsent -= frame.count - Self.prefixBytes
            frame.patch(uint64: logPosition, at: Frame.headerBytes)
            frame.endFrame(from: 0)
            send(frame.take())
        }
        for index in closed.indices { finish(&closed[index]) }
        if !writer.isEmpty { finish(&writer) }
        precondition(unsent == 0, "\(bytes) B counted for messages of \(bytes - unsent) B")
        self = PeerOutbox()
    }
}
