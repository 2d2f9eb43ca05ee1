import TenonCore
import TenonWire

/// The place of a change in the log.
struct LogPlace: Hashable {
    var revision: Int64
    /// The serial number of the row.
    var serial: Int64

    /// A row has changes of only one group of 128 revisions, so a scan can begin at any revision.
    var group: Int64 { revision >> 7 }
    var row: Bytes { RowKey.log.key(group, serial) }
}

/// The state of a key after a change.
struct KeyRecord: Hashable {
    /// A value, or the number of its row.
    enum Content: Hashable {
        case inline(Bytes)
        case row(serial: Int64, count: Int)
    }

    /// The longest value inside a record. The log repeats such a value, and counts scan it.
    static let inlineBytesMax = 384

    var created: Int64 = 0
    var modified: Int64 = 0
    /// The number of puts since the creation; 0 for a deleted key.
    var version: Int64 = 0
    var lease: Int64 = 0
    var content = Content.inline(Bytes())
    /// The number of changes that lead to this record, including deletions.
    private var changeCount: Int64 = 0
    /// The places of some of these changes, the newest last. Change 13 knows the changes 8, 12 and
    /// 13, as its binary digits say. So a read of the past needs a logarithmic number of rows.
    private(set) var trail: [LogPlace] = []

    init() {}

    var isLive: Bool { version > 0 }

    var valueBytes: Int {
        switch content {
        case .inline(let value): value.count
        case .row(_, let count): count
        }
    }

    /// The row of the value; nil if the record contains the value.
    var valueRow: Bytes? {
        if case .row(let serial, _) = content { RowKey.value.key(serial) } else { nil }
    }

    /// An estimate of the memory of the record.
    var footprint: Int { 96 + 16 * trail.count + min(valueBytes, Self.inlineBytesMax) }

    /// Makes this record the successor of `previous`, through the change at `place`.
    mutating func follow(_ previous: KeyRecord?, at place: LogPlace) {
        changeCount = (previous?.changeCount ?? 0) + 1
        trail = previous?.trail ?? []
        trail.removeLast(min(trail.count, changeCount.trailingZeroBitCount))
        trail.append(place)
    }
}

extension KeyRecord: WireValue {
    /// Layout: created 8 · modified 8 · version 8 · lease 8 · changes 8 · places 1 · (revision 8 ·
    /// serial 8)… · length of the value 4 · the value, or its serial number 8.
    func encode(to writer: inout ByteWriter) {
        writer.int64(created)
        writer.int64(modified)
        writer.int64(version)
        writer.int64(lease)
        writer.int64(changeCount)
        writer.uint8(UInt8(trail.count))
        for place in trail {
            writer.int64(place.revision)
            writer.int64(place.serial)
        }
        writer.uint32(UInt32(valueBytes))
        switch content {
        case .inline(let value): writer.raw(value)
        case .row(let serial, _): writer.int64(serial)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        created = try reader.counter()
        modified = try reader.counter()
        version = try reader.counter()
        lease = try reader.int64()
        changeCount = try reader.counter()
        guard Int(try reader.uint8()) == changeCount.nonzeroBitCount else {
            throw .malformed("the trail of a key")
        }
        for _ in 0..<changeCount.nonzeroBitCount {
            trail.append(LogPlace(revision: try reader.counter(), serial: try reader.counter()))
        }
        let count = Int(try reader.uint32())
        content =
            count <= Self.inlineBytesMax
            ? .inline(try reader.bytes(count)) : .row(serial: try reader.counter(), count: count)
    }
}

/// An entry of the log. Watches read it forwards, and reads of the past undo it.
struct KeyChange: Hashable {
    var key: Bytes
    var record: KeyRecord
    var previous: KeyRecord?

    var revision: Int64 { record.modified }
    /// Whether the change creates or deletes its key.
    var isShift: Bool { record.isLive != (previous?.isLive ?? false) }
    /// An estimate of the memory of the change.
    var footprint: Int { key.count + record.footprint + (previous?.footprint ?? 96) }

    /// Reads a row of the log.
    static func list(in row: Bytes) throws(DecodingError) -> [KeyChange] {
        var reader = ByteReader(row)
        var changes: [KeyChange] = []
        while !reader.isAtEnd { changes.append(try KeyChange(from: &reader)) }
        return changes
    }
}

extension KeyChange: WireValue {
    /// Layout: key · record · has a previous record 1 · previous record.
    func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(key)
        record.encode(to: &writer)
        writer.flag(previous != nil)
        previous?.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        key = try reader.lengthPrefixedBytes("key", atMost: EtcdLimits.keyBytesMax)
        record = try KeyRecord(from: &reader)
        previous = try reader.flag("previous") ? try KeyRecord(from: &reader) : nil
    }
}

/// A key with one of its records.
struct KeyState {
    var key: Bytes
    var record: KeyRecord

    /// A copy that keeps no page of a scan in memory.
    var compacted: KeyState {
        var copy = KeyState(key: key.compacted(), record: record)
        if case .inline(let value) = record.content {
            copy.record.content = .inline(value.compacted())
        }
        return copy
    }
}
