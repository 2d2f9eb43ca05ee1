package import TenonCore

/// The keys and values of a page of a scan.
///
/// All keys and small values lie in one buffer, so a row needs no allocation of its own. The keys
/// and values that this type returns are slices: compact them to keep them for long.
package struct PageRows: Hashable, Sendable {
    private struct Row: Hashable {
        /// The positions of the prefixed key and of the value in the buffer.
        var keyStart: Int
        var value: Range<Int>
        var version: Timestamp
        /// The value's index in `shared`; nil if the value is in the buffer.
        var shared: Int?
    }

    private var rows: [Row] = []
    private var buffer: [UInt8] = []
    private var shared: [Bytes] = []

    /// A larger value stays in its block, because a copy would cost more than a reference.
    private static let copiedBytesMax = 256
    /// Limits for the memory that a page takes in advance.
    private static let reservedRowsMax = 128
    private static let reservedBytesMax = 32 << 10

    /// Creates a page without rows.
    package init() {}

    /// The number of rows.
    package var count: Int { rows.count }
    /// The numbers of all rows.
    package var indices: Range<Int> { rows.indices }

    /// The key space of a row.
    func space(at index: Int) -> KeySpaceTag {
        buffer[rows[index].keyStart] == KeySpaceTag.system.rawValue ? .system : .user
    }

    /// The key of a row, inside its key space.
    package func key(at index: Int) -> Bytes {
        let row = rows[index]
        return Bytes(sharing: buffer, in: row.keyStart + 1..<row.value.lowerBound)
    }

    /// The value of a row.
    package func value(at index: Int) -> StoredValue {
        let row = rows[index]
        let bytes = row.shared.map { shared[$0] } ?? Bytes(sharing: buffer, in: row.value)
        return StoredValue(bytes: bytes, version: row.version)
    }

    /// Makes room for about `count` rows with keys and values of these sizes.
    mutating func reserve(_ count: Int, keyBytes: Int, valueBytes: Int) {
        let count = min(count, PageRows.reservedRowsMax)
        let bytes = keyBytes + (valueBytes > PageRows.copiedBytesMax ? 0 : valueBytes)
        rows.reserveCapacity(count)
        buffer.reserveCapacity(min(count * bytes, PageRows.reservedBytesMax))
    }

    /// Adds the current entry of `merge`.
    @inline(__always)
    mutating func append(_ merge: borrowing MergeCursor<MemorySupply>) {
        let version = merge.entry.version
        guard merge.entry.valueCount <= PageRows.copiedBytesMax else {
            return append(merge.entry.key, StoredValue(bytes: merge.value, version: version))
        }
        let keyStart = buffer.count
        buffer.append(merge.entry.key.indices, of: merge.entry.key)
        let valueStart = buffer.count
        merge.appendValue(to: &buffer)
        rows.append(Row(keyStart: keyStart, value: valueStart..<buffer.count, version: version))
    }

    /// Adds a prefixed key, and shares the bytes of its value.
    mutating func append(_ key: [UInt8], _ value: StoredValue) {
        let (start, end) = (buffer.count, buffer.count + key.count)
        buffer.append(key.indices, of: key)
        rows.append(
            Row(keyStart: start, value: end..<end, version: value.version, shared: shared.count))
        shared.append(value.bytes)
    }
}
