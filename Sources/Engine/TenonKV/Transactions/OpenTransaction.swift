internal import TenonCore

/// The write of a single key that a transaction has decided.
struct PlannedWrite: Hashable {
    enum Lifetime: Hashable {
        /// Counted from the version of the write.
        case span(TimeSpan)
        /// The due time of the value that an addition replaces.
        case until(Timestamp)

        func due(after version: Timestamp) -> Timestamp {
            switch self {
            case .span(let span): version.later(by: span)
            case .until(let due): due
            }
        }
    }

    var key: Bytes
    /// Nil for a delete.
    var value: Bytes?
    /// Nil for a value that never expires.
    var lifetime: Lifetime?
    /// Whether the write is an append. Until its commit, ``key`` is a template.
    var isAppend = false

    private static let appendFlag: UInt8 = 0x80

    var appendedKey: AppendedKey? { isAppend ? AppendedKey(template: key) : nil }

    /// Whether the write removes the key's old expiry. A plain put reads nothing, so it cannot.
    var replacesExpiry: Bool { value == nil || lifetime != nil }

    fileprivate var byteCount: Int { key.count + (value?.count ?? 0) }

    /// A copy that does not keep its log entry in memory.
    var compacted: PlannedWrite {
        PlannedWrite(
            key: key.compacted(), value: value?.compacted(), lifetime: lifetime, isAppend: isAppend)
    }

    /// Layout: key · (flag 1, value) · kind 1 · (1: milliseconds 8 | 2: due time 8). Bit 7 of the
    /// kind marks an append.
    fileprivate func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        writer.flag(value != nil)
        if let value { writer.lengthPrefixed(value) }
        let flag = isAppend ? Self.appendFlag : 0
        switch lifetime {
        case nil: writer.uint8(flag)
        case .span(let span):
            writer.uint8(flag | 1)
            writer.uint64(UInt64(span.wholeMilliseconds))
        case .until(let due):
            writer.uint8(flag | 2)
            writer.identifier(due)
        }
    }

    fileprivate static func read(from reader: inout ByteReader) throws(DecodingError) -> Self {
        var write = PlannedWrite(key: try reader.key())
        if try reader.flag("value") {
            write.value = try reader.lengthPrefixedBytes("value", atMost: Limits.valueBytesMax)
        }
        let byte = try reader.uint8()
        write.isAppend = byte & appendFlag != 0
        guard write.isAppend == (write.appendedKey != nil) else {
            throw .malformed("the key of an append")
        }
        switch byte & ~appendFlag {
        case 0: break
        case 1: write.lifetime = .span(try reader.lifetime())
        case 2: write.lifetime = .until(try reader.identifier(Timestamp.self))
        case let kind: throw .unknownKind(field: "lifetime", value: UInt64(kind))
        }
        return write
    }
}

extension [PlannedWrite] {
    /// Returns the writes with the keys of a commit at `version`. Of equal keys, the last counts.
    func completingAppends(at version: Timestamp) -> [PlannedWrite] {
        guard last?.isAppend == true else { return self }
        reached(.appendCompleted)
        var seen: Set<Bytes> = []
        return reversed().compactMap { planned in
            var completed = planned
            completed.key = planned.appendedKey?.completed(at: version) ?? planned.key
            return seen.insert(completed.key).inserted ? completed : nil
        }.reversed()
    }
}

/// The ranges that a transaction deletes with each of its lists, as normal lists.
struct PlannedDeletions {
    var then: [KeyInterval] = []
    var otherwise: [KeyInterval] = []

    var isEmpty: Bool { then.isEmpty && otherwise.isEmpty }

    /// Layout: two lists of ranges.
    func encode(to writer: inout ByteWriter) {
        then.encodeScanned(to: &writer)
        otherwise.encodeScanned(to: &writer)
    }

    static func read(from reader: inout ByteReader) throws(DecodingError) -> Self {
        Self(
            then: try reader.ranges(atMost: Limits.transactionOperationsMax),
            otherwise: try reader.ranges(atMost: Limits.transactionOperationsMax))
    }
}

/// The locks and writes of an open transaction besides its shares.
///
/// It is a class, because each copy of a struct would retain nine arrays.
final class LockedPlan: Sendable {
    static let empty = LockedPlan(
        locks: LockRequest(reads: [], writes: []), then: [], otherwise: [],
        deletions: PlannedDeletions())

    /// The locked keys, which are sorted.
    let locks: LockRequest
    /// The writes if the conditions of all participants hold, and the writes otherwise.
    let then: [PlannedWrite]
    let otherwise: [PlannedWrite]
    /// The deletions, which come before the writes. ``locks`` has the ranges of both lists.
    let deletions: PlannedDeletions
    /// The size of the keys and values, which is equal on all replicas.
    let byteCount: Int

    /// The bytes that count for each key, besides its length.
    private static let keyOverheadBytes = 64

    init(
        locks: LockRequest, then: [PlannedWrite],
        otherwise: [PlannedWrite], deletions: PlannedDeletions
    ) {
        let scanned = locks.scanned.map { $0.compacted() }
        self.deletions = PlannedDeletions(
            then: deletions.then.map { $0.compacted() },
            otherwise: deletions.otherwise.map { $0.compacted() })
        let deleted = self.deletions.then + self.deletions.otherwise
        let ranges = deleted.isEmpty || isPlanted(.deletedRangeUnlocked) ? [] : deleted.merged()
        self.then = then.map(\.compacted)
        self.otherwise = otherwise.map(\.compacted)
        self.locks = LockRequest(
            reads: locks.reads.map { $0.compacted() }, writes: locks.writes.map { $0.compacted() },
            scanned: scanned, ranges: ranges,
            appends: self.then.compactMap(\.appendedKey) + self.otherwise.compactMap(\.appendedKey))
        var bytes = 0
        for key in locks.reads { bytes += Self.keyOverheadBytes + key.count }
        for key in locks.writes { bytes += Self.keyOverheadBytes + key.count }
        for range in scanned + deleted {
            bytes += Self.keyOverheadBytes + range.lower.count
            if let upper = range.upper { bytes += Self.keyOverheadBytes + upper.count }
        }
        for write in then { bytes += write.byteCount }
        for write in otherwise { bytes += write.byteCount }
        byteCount = bytes
    }
}

/// A transaction for which this tablet has voted yes, and whose outcome the log does not have yet.
struct OpenTransaction {
    /// The bytes that count for each share, besides its key.
    private static let shareOverheadBytes = 512

    let header: TransactionHeader
    let vote: Decision
    let shares: ShareList
    /// Nil if the transaction only adjusts numbers.
    let plan: LockedPlan?

    /// The size of the keys and values, which is equal on all replicas.
    var byteCount: Int {
        shares.reduce(plan?.byteCount ?? 0) { $0 + Self.shareOverheadBytes + $1.key.count }
    }

    func writes(in interval: KeyInterval) -> Bool {
        if shares.contains(where: { interval.contains($0.key) }) { return true }
        guard let plan else { return false }
        if !plan.locks.appends.isEmpty, isPlanted(.readPassesAppend) { return false }
        return plan.locks.writes.contains(where: interval.contains)
            || plan.locks.ranges.overlaps(interval)
            || plan.locks.appends.contains {
                !$0.candidates(from: vote.version).clipped(to: interval).isEmpty
            }
    }

    /// Layout: header · vote · read keys · written keys · two lists of writes. Each list begins
    /// with a count 4. If the transaction has scanned, its ranges follow.
    func encode(to writer: inout ByteWriter) {
        let plan = plan ?? .empty
        let locks = plan.locks
        header.encode(to: &writer)
        vote.encode(to: &writer)
        for keys in [locks.reads, locks.writes] {
            writer.uint32(UInt32(keys.count))
            for key in keys { writer.lengthPrefixed(key) }
        }
        for writes in [plan.then, plan.otherwise] {
            writer.uint32(UInt32(writes.count))
            for write in writes { write.encode(to: &writer) }
        }
        if !locks.scanned.isEmpty { locks.scanned.encodeScanned(to: &writer) }
    }

    static func read(from reader: inout ByteReader, shares: ShareList, deletions: PlannedDeletions)
        throws(DecodingError)
        -> OpenTransaction
    {
        let header = try TransactionHeader(from: &reader)
        let vote = try Decision(from: &reader)
        let (reads, writes) = (try reader.keys(), try reader.keys())
        let (then, otherwise) = (try reader.writes(), try reader.writes())
        let scanned = reader.remaining == 0 ? [] : try reader.scannedRanges()
        let locks = LockRequest(reads: reads, writes: writes, scanned: scanned)
        let plan = LockedPlan(locks: locks, then: then, otherwise: otherwise, deletions: deletions)
        return OpenTransaction(header: header, vote: vote, shares: shares, plan: plan)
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
