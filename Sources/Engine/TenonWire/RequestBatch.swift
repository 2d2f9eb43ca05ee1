package import TenonCore

/// Gets, puts or transactions for one tablet that share a frame and a header (Rule Q8).
///
/// A batch means the same as its single requests, and is not atomic. The node answers each request
/// by its ID, alone or in an ``AnswerBatch``.
///
/// Layout: count 1 · kind 1 · header · for each request: id 8 · timeout 4 · length 4 · payload.
package struct RequestBatch: Sendable {
    /// The operation of all requests of a batch.
    @usableFromInline package enum Kind: UInt8, Sendable {
        /// Each payload is the ``Command`` of a put without a signature.
        case puts = 1
        /// Each payload is a key, whose newest value is read.
        case gets = 2
        /// Each payload is the ``Command`` of a transaction or a prepare without a signature.
        case transactions = 3

        /// Whether a payload may begin with this kind of command.
        fileprivate func carries(_ command: UInt8) -> Bool {
            switch self {
            case .puts: command == CommandKind.put.rawValue
            case .gets: false
            case .transactions:
                command == CommandKind.transaction.rawValue
                    || command == CommandKind.prepare.rawValue
            }
        }

        package var isWrite: Bool { self != .gets }
    }

    /// A request of a batch.
    package struct Member: Sendable {
        package let id: RequestID
        /// Replaces the timeout of the header.
        package let timeoutMilliseconds: UInt32
        /// The place of the payload in ``RequestBatch/body``.
        package let payload: Range<Int>
    }

    /// The largest number of requests.
    package static var countMax: Int { 64 }
    /// The largest payload, in bytes.
    package static var payloadBytesMax: Int { 2_048 }
    /// The largest size of all requests together, in bytes.
    static let membersBytesMax = 24 << 10
    /// The bytes before each payload.
    static let prefixBytes = 16

    package let kind: Kind
    package let header: RequestHeader
    /// Never empty.
    package let members: [Member]
    /// The body of the frame.
    package let body: Bytes

    package init(from body: Bytes) throws(DecodingError) {
        var reader = ByteReader(body)
        let count = Int(try reader.uint8())
        let kind: Kind = try reader.choice("batch")
        header = try RequestHeader(from: &reader)
        guard count > 0, count <= Self.countMax, reader.remaining <= Self.membersBytesMax else {
            throw .malformed("a batch of \(count) requests in \(body.count) B")
        }
        var members: [Member] = []
        members.reserveCapacity(count)
        for _ in 0..<count {
            let id = try reader.identifier(RequestID.self)
            let (timeout, length) = (try reader.uint32(), Int(try reader.uint32()))
            guard length <= Self.payloadBytesMax else {
                throw .tooLong(field: "payload", count: length, bound: Self.payloadBytesMax)
            }
            let start = body.count - reader.remaining
            try reader.skip(length)
            // The server checks the signatures of single requests only.
            guard
                kind == .gets
                    || length >= 2 && kind.carries(body[start])
                        && !Command.hasTaggedFields(body, at: start)
            else { throw .malformed("a batch of \(kind) with another or a signed command") }
            members.append(
                Member(id: id, timeoutMilliseconds: timeout, payload: start..<start + length))
        }
        try reader.finish()
        (self.kind, self.members, self.body) = (kind, members, body)
    }

    /// Whether a request is a part of a transaction over tablets.
    package var hasPrepares: Bool {
        kind == .transactions
            && members.contains { body[$0.payload.lowerBound] == CommandKind.prepare.rawValue }
    }

    /// Returns the single request for which a member stands.
    package func request(of member: Member) -> Request {
        var header = header
        header.timeoutMilliseconds = member.timeoutMilliseconds
        return Request(header: header, body: kind.request(with: body[member.payload]))
    }
}

extension RequestBatch.Kind {
    fileprivate func request(with payload: Bytes) -> RequestBody {
        self == .gets ? .get(key: payload, at: nil) : .write(command: payload)
    }
}

/// Collects the requests of a ``RequestBatch``, and keeps its memory for the next batch.
package struct RequestBatchBuilder: Sendable {
    package var kind: RequestBatch.Kind
    /// The header, which has the timeout of the last request.
    package var header: RequestHeader
    package private(set) var count = 0
    private var lastID = RequestID(0)
    private var members = ByteWriter()

    package init(_ kind: RequestBatch.Kind, header: RequestHeader) {
        (self.kind, self.header) = (kind, header)
    }

    /// Whether a further request might not fit.
    @inline(__always)
    package var isFull: Bool {
        count == RequestBatch.countMax
            || members.count + RequestBatch.prefixBytes + RequestBatch.payloadBytesMax
                > RequestBatch.membersBytesMax
    }

    /// Moves the requests into a frame if a further request might not fit.
    package mutating func finishIfFull(into writer: inout ByteWriter) {
        if isFull { finish(into: &writer) }
    }

    /// Adds a request. `write` appends its payload.
    package mutating func append(
        _ id: RequestID, timeoutMilliseconds: UInt32, _ write: (inout ByteWriter) -> Void
    ) {
        members.identifier(id)
        members.uint64(UInt64(timeoutMilliseconds))  // and the place of the length
        let start = members.count
        write(&members)
        members.patch(uint32: UInt32(members.count - start), at: start - 4)
        (count, lastID, header.timeoutMilliseconds) = (count + 1, id, timeoutMilliseconds)
    }

    /// Moves the requests into a frame. A lone request becomes a single request, which costs the
    /// node less, unless `isAlwaysBatch` is set.
    package mutating func finish(into writer: inout ByteWriter, isAlwaysBatch: Bool = false) {
        guard count > 0 else { return }
        let start = writer.count
        if count == 1, !isAlwaysBatch {
            writer.beginFrame(.request, id: lastID)
            let payload = Bytes(
                sharing: members.bytes, in: RequestBatch.prefixBytes..<members.count)
            Request(header: header, body: kind.request(with: payload)).encode(to: &writer)
        } else {
            writer.beginFrame(.requestBatch)
            writer.uint8(UInt8(count))
            writer.uint8(kind.rawValue)
            header.encode(to: &writer)
            writer.raw(members.bytes)
        }
        writer.endFrame(from: start)
        members.removeAll()
        count = 0
    }
}

extension Frame {
    /// The number of requests that the frame claims to have.
    package var requestCount: Int {
        if kind == .requestBatch, !body.isEmpty { return Int(body[0]) }
        return kind == .request ? 1 : 0
    }
}
