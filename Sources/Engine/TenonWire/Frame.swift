package import TenonCore

/// The kind of a frame. Clients and peers share the numbers, and a number is never reused.
@usableFromInline package enum FrameKind: UInt8, Sendable, Hashable {
    /// Client → node: ``ClientHello``.
    case clientHello = 1
    /// Node → client: ``ServerWelcome``.
    case serverWelcome = 2
    /// Client → node: ``Request``.
    case request = 3
    /// Node → client: ``Answer`` to the request with the frame's id.
    case answer = 4
    /// Both directions: ``Goodbye``, the reason why the connection ends.
    case goodbye = 5
    /// Client → node, in place of the hello: ``TunnelRequest``.
    case tunnelRequest = 6
    /// Both directions: the next bytes of the connection inside a tunnel.
    case tunnelData = 7
    /// Client → node, if the welcome allows it: ``RequestBatch``.
    case requestBatch = 8
    /// Node → client: ``AnswerBatch``.
    case answerBatch = 9
    /// Peer → peer: ``PeerHello`` of the node that connects.
    case peerHello = 16
    /// Peer → peer: ``PeerHello`` of the node that accepts the connection.
    case peerWelcome = 17
    /// Peer → peer: messages between nodes, for example consensus messages. This module does not
    /// decode them.
    case peerMessages = 18
    /// Peer → peer on a bulk stream: parts of a snapshot. This module does not decode them.
    case peerBulk = 19
}

/// The unit of the wire protocol.
///
/// Layout, little-endian:
///
///     length 4        bytes after this field: 13 + body
///     checksum 4      CRC-32C of all bytes after this field
///     kind 1
///     request id 8    0 if the frame belongs to no request
///     body
package struct Frame: Hashable, Sendable {
    package var kind: FrameKind
    package var id: RequestID
    package var body: Bytes

    package init(kind: FrameKind, id: RequestID = RequestID(0), body: Bytes) {
        self.kind = kind
        self.id = id
        self.body = body
    }

    /// The ID of the answer with which a node confirms a part of a long request. No request has
    /// this ID.
    package static let receiptID = RequestID(UInt64.max - 1)
    /// The size of the header, in bytes.
    package static let headerBytes = 17
    /// The part of the header that the length field counts, in bytes.
    static let countedHeaderBytes = 13
}

extension ByteWriter {
    /// Appends a frame. `write` appends the body, which must fit into ``Limits/frameBytesMax``.
    package mutating func frame(
        _ kind: FrameKind, id: RequestID = RequestID(0), _ write: (inout ByteWriter) -> Void
    ) {
        let bytes = frameIfFits(kind, id: id, write)
        precondition(bytes == nil, "a frame of \(bytes ?? 0) B, over \(Limits.frameBytesMax)")
    }

    /// Appends a frame if its body fits into ``Limits/frameBytesMax``. `write` appends the body. If
    /// the body does not fit, the buffer stays unchanged.
    ///
    /// - Returns: The size of the body if it does not fit; nil if the frame was appended.
    package mutating func frameIfFits(
        _ kind: FrameKind, id: RequestID, _ write: (inout ByteWriter) -> Void
    ) -> Int? {
        let start = count
        beginFrame(kind, id: id)
        write(&self)
        let counted = count - start - 4
        guard counted <= Limits.frameBytesMax + Frame.countedHeaderBytes else {
            truncate(to: start)
            return counted - Frame.countedHeaderBytes
        }
        endFrame(from: start)
        return nil
    }

    /// Appends the header of a frame. The caller appends the body, and calls ``endFrame(from:)``.
    package mutating func beginFrame(_ kind: FrameKind, id: RequestID = RequestID(0)) {
        uint64(0)  // length and checksum
        uint8(kind.rawValue)
        identifier(id)
    }

    /// Completes the last frame, whose header begins at `start`.
    package mutating func endFrame(from start: Int) {
        let body = count - start - Frame.headerBytes
        precondition(
            body <= Limits.frameBytesMax, "a frame of \(body) B, over \(Limits.frameBytesMax)")
        let checksum = CRC32C(bytes, in: start + 8..<count)
        patch(uint32: UInt32(body + Frame.countedHeaderBytes), at: start)
        patch(uint32: checksum.rawValue, at: start + 4)
    }
}

/// The reason why a byte stream is not a stream of frames. The receiver closes the connection,
/// because it cannot find the beginning of the next frame.
package enum FrameError: Error, Hashable, Sendable {
    /// The length is above ``Limits/frameBytesMax`` or too small for a header.
    case badLength(Int)
    case badChecksum
    case unknownKind(UInt8)
}

/// Cuts a stream of bytes into frames.
///
/// The decoder holds at most one incomplete frame. Its memory is bounded by
/// ``Limits/frameBytesMax`` and one chunk.
package struct FrameDecoder: Sendable {
    /// The received bytes. The bytes before `offset` belong to frames that were returned.
    private(set) var buffer: [UInt8] = []
    private var offset = 0
    private var frameBytesMax: Int

    package init(frameBytesMax: Int = Limits.frameBytesMax) { self.frameBytesMax = frameBytesMax }

    /// Allows frames up to ``Limits/frameBytesMax`` from now on. The server calls this after the
    /// hello of the other end.
    package mutating func admitLongFrames() { frameBytesMax = Limits.frameBytesMax }

    /// The number of bytes that wait for the rest of their frame.
    package var pendingBytes: Int { buffer.count - offset }

    /// Appends the next bytes of the stream.
    package mutating func append(_ chunk: [UInt8]) {
        if offset == buffer.count {
            buffer = chunk
        } else {
            if offset > 0 { buffer.removeSubrange(0..<offset) }
            buffer.append(contentsOf: chunk)
        }
        offset = 0
    }

    /// Returns the next complete frame, which shares the memory of the chunk. Returns nil until
    /// more bytes arrive, and then keeps only the incomplete frame in memory.
    package mutating func next() throws(FrameError) -> Frame? {
        if let frame = try nextInBuffer() { return frame }
        if offset > 0 {
            buffer = Array(buffer[offset...])
            offset = 0
        }
        return nil
    }

    private mutating func nextInBuffer() throws(FrameError) -> Frame? {
        guard pendingBytes >= 4 else { return nil }
        var reader = ByteReader(buffer, in: offset..<buffer.count)
        do {
            let length = Int(try reader.uint32())
            guard
                length >= Frame.countedHeaderBytes,
                length <= frameBytesMax + Frame.countedHeaderBytes
            else { throw FrameError.badLength(length) }
            guard reader.remaining >= length else { return nil }
            let checksum = CRC32C(rawValue: try reader.uint32())
            let content = reader.position..<reader.position + length - 4
            guard CRC32C(buffer, in: content) == checksum else { throw FrameError.badChecksum }
            let kindByte = try reader.uint8()
            guard let kind = FrameKind(rawValue: kindByte) else {
                throw FrameError.unknownKind(kindByte)
            }
            let id = try reader.identifier(RequestID.self)
            let body = try reader.bytes(content.upperBound - reader.position)
            offset = content.upperBound
            return Frame(kind: kind, id: id, body: body)
        } catch let error as FrameError {
            throw error
        } catch {
            preconditionFailure("a frame of checked length was too short: \(error)")
        }
    }
}
