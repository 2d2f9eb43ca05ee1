internal import TenonCore

/// The state of a cursor.
enum CursorState {
    /// On an entry.
    case entry
    /// Behind the last entry.
    case end
    /// Before an entry whose block is not in memory. The cursor's supply knows the missing block.
    case blocked
}

/// The current entry of a memtable or a run. Each step overwrites the entry, and reuses the buffer
/// of its key.
struct CursorEntry {
    /// The number of the source in its merge. The newest source has number 0.
    var source = 0
    /// The prefixed key.
    var key: [UInt8] = []
    var version = Timestamp.zero
    /// The offset of the value in a block.
    var place = 0
    /// The position of the entry in a memtable.
    var node = Memtable.Node.unset
    var valueCount = 0
    var isTombstone = false

    /// Whether a merge returns this entry before `other`.
    @inline(__always)
    func isBefore(_ other: borrowing CursorEntry) -> Bool {
        let order = compareEntries(key, version, other.key, other.version)
        return order < 0 || (order == 0 && source < other.source)
    }
}
