import NIOCore
import TenonCore

/// A request of a library, as `Docs/Reference/Frames.md` describes it.
struct RequestFrame: Equatable, Sendable {
    enum Kind: UInt8 { case ping, json, get, put }

    let id: UInt32
    let kind: Kind
    let timeoutMilliseconds: UInt32
    let epoch: Epoch
    /// Zero for none.
    let idempotencyKey: UInt128
    let keyspace: String
    let key: Bytes
    let body: Bytes
    /// The length that the frame states, in bytes.
    let length: Int
}

/// Cuts the input of a connection into frames. It keeps no byte of a refused frame.
struct FrameReader {
    enum Event: Equatable {
        case request(RequestFrame)
        /// The ID is 0 if the input is no stream of frames. No further event follows then.
        case refused(id: UInt32, Fault)
    }

    enum Fault: Equatable { case tooLong, malformed }

    /// The largest length of a frame. The largest transaction has a third more bytes in base64.
    static let lengthMax = Limits.transactionBytesMax * 3 / 2
    /// The size of the fields between the length and the name of the keyspace.
    private static let headBytes = 38

    private var input = ByteBuffer()
    /// The bytes of a refused frame that have not arrived yet.
    private var bytesToDrop = 0

    /// The bytes that wait for the rest of their frame.
    var pendingBytes: Int { input.readableBytes }
    /// Whether a frame has begun and not ended.
    var isInFrame: Bool { input.readableBytes > 0 || bytesToDrop > 0 }

    mutating func append(_ bytes: ByteBuffer) {
        if input.readableBytes > 0 { input.writeImmutableBuffer(bytes) } else { input = bytes }
    }

    /// Refuses the incomplete frame, and returns its ID; nil if too little of it has arrived.
    mutating func dropPending() -> UInt32? {
        guard let (length, id) = input.peekMultipleIntegers(as: (UInt32, UInt32).self) else {
            return nil
        }
        bytesToDrop = 4 + Int(length) - input.readableBytes
        input = ByteBuffer()
        return id
    }

    /// Returns the next event; nil until more bytes arrive.
    mutating func next() -> Event? {
        let dropped = min(bytesToDrop, input.readableBytes)
        input.moveReaderIndex(forwardBy: dropped)
        bytesToDrop -= dropped
        guard let (stated, id) = input.peekMultipleIntegers(as: (UInt32, UInt32).self) else {
            return awaitBytes()
        }
        let length = Int(stated)
        guard id != 0, length >= Self.headBytes else {
            bytesToDrop = .max
            return .refused(id: 0, .malformed)
        }
        guard length <= Self.lengthMax else {
            bytesToDrop = 4 + length
            return .refused(id: id, .tooLong)
        }
        guard var frame = input.readSlice(length: 4 + length) else { return awaitBytes() }
        frame.moveReaderIndex(forwardBy: 8)
        return Self.request(id, in: &frame, length: length).map(Event.request)
            ?? .refused(id: id, .malformed)
    }

    /// Frees the memory of earlier frames.
    private mutating func awaitBytes() -> Event? {
        if input.readerIndex > 0 { input = ByteBuffer(bytes: input.readableBytesView) }
        return nil
    }

    private static func request(_ id: UInt32, in frame: inout ByteBuffer, length: Int)
        -> RequestFrame?
    {
        guard
            let (code, timeout, epoch, high, low, nameBytes, keyBytes) = frame.readMultipleIntegers(
                as: (UInt8, UInt32, UInt64, UInt64, UInt64, UInt8, UInt32).self),
            let kind = RequestFrame.Kind(rawValue: code),
            let keyspace = frame.readBytes(length: Int(nameBytes)).flatMap({ Bytes($0).text }),
            let key = frame.readBytes(length: Int(keyBytes)),
            let body = frame.readBytes(length: frame.readableBytes),
            body.isEmpty || kind == .json || kind == .put
        else { return nil }
        return RequestFrame(
            id: id, kind: kind, timeoutMilliseconds: timeout, epoch: Epoch(epoch),
            idempotencyKey: UInt128(high) << 64 | UInt128(low), keyspace: keyspace, key: Bytes(key),
            body: Bytes(body), length: length)
    }
}
