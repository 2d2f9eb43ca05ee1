internal import TenonCore

/// The write of a single key that a transaction has decided.
struct PlannedWrite: Hashable {
    var key: Bytes
    /// Nil for a delete.
    var value: Bytes?
    /// Nil for a value that never expires.
    var lifetime: TimeSpan?

    /// A copy that does not keep its log entry in memory.
    var compacted: PlannedWrite {
        PlannedWrite(key: key.compacted(), value: value?.compacted(), lifetime: lifetime)
    }

    /// Layout: key · (flag 1, value) · (flag 1, lifetime 8).
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        writer.flag(value != nil)
        if let value { writer.lengthPrefixed(value) }
        writer.flag(lifetime != nil)
        if let lifetime { writer.uint64(UInt64(lifetime.wholeMilliseconds)) }
    }

    fileprivate static func read(from reader: inout ByteReader) throws(DecodingError) -> Self {
        var write = PlannedWrite(key: try reader.key())
        if try reader.flag("value") {
            write.value = try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax)
        }
        if try reader.flag("lifetime") { write.lifetime = try reader.lifetime() }
        return write
    }
}

/// A transaction for which this tablet has voted yes, and whose outcome the log does not have yet.
struct OpenTransaction: Hashable {
    let header: TransactionHeader
    let vote: Decision
    /// The locked keys, which are sorted.
    let locks: LockRequest
    /// The writes if the conditions of all participants hold, and the writes otherwise.
    let then: [PlannedWrite]
    let otherwise: [PlannedWrite]
    /// The size of the keys and values, which is equal on all replicas.
    let byteCount: Int

    /// The bytes that count for each key, besides its length.
    private static let keyOverheadBytes = 64

    init(
        _ header: TransactionHeader, vote: Decision, locks: LockRequest, then: [PlannedWrite],
        otherwise: [PlannedWrite]
    ) {
        self.header = header
        self.vote = vote
        self.locks = LockRequest(
            reads: locks.reads.map { $0.compacted() }, writes: locks.writes.map { $0.compacted() })
        self.then = then.map(\.compacted)
        self.otherwise = otherwise.map(\.compacted)
        byteCount =
            (locks.reads + locks.writes).reduce(0) { $0 + Self.keyOverheadBytes + $1.count }
            + (then + otherwise).reduce(0) { $0 + $1.key.count + ($1.value?.count ?? 0) }
    }

    /// Layout: header · vote · read keys · written keys · two lists of writes. Each list begins
    /// with a count 4.
    func encode(to writer: inout ByteWriter) {
        header.encode(to: &writer)
        vote.encode(to: &writer)
        for keys in [locks.reads, locks.writes] {
            writer.uint32(UInt32(keys.count))
            for key in keys { writer.lengthPrefixed(key) }
        }
        for writes in [then, otherwise] {
            writer.uint32(UInt32(writes.count))
            for write in writes { write.encode(to: &writer) }
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let header = try TransactionHeader(from: &reader)
        let vote = try Decision(from: &reader)
        let locks = LockRequest(reads: try reader.keys(), writes: try reader.keys())
        self.init(
            header, vote: vote, locks: locks, then: try reader.writes(),
            otherwise: try reader.writes())
    }
}

extension ByteReader {
    fileprivate mutating func keys() throws(DecodingError) -> [Bytes] {
        var keys: [Bytes] = []
        for _ in 0..<(try count("keys", itemBytes: 4)) { keys.append(try key()) }
        return keys
    }

    fileprivate mutating func writes() throws(DecodingError) -> [PlannedWrite] {
        var writes: [PlannedWrite] = []
        for _ in 0..<(try count("writes", itemBytes: 6)) {
            writes.append(try PlannedWrite.read(from: &self))
        }
        return writes
    }
}
