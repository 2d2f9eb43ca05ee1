internal import TenonCore

/// The tables that a merge writes, in key order.
///
/// Tables with user keys have no system keys. Every flush contains session records, whose keys are
/// system keys. In a table with user keys, the session records would extend the key range over all
/// tables below. Each compaction would then rewrite the whole tablet.
final class MergeOutput {
    private let context: JobContext
    /// Whether the output is divided into tables of about `tableBytesMax` bytes.
    private let isSplit: Bool
    /// The keys ahead at which a new table must begin, in ascending order.
    private var borders = [[KeySpaceTag.user.rawValue]]
    private let tableBytesMax: Int
    private var writer: TableWriter?
    /// Size of the current table so far; nil without a writer. Asking the writer would copy it.
    private var writerBytes: Int?
    private var entries: [TableDescription] = []
    /// The open tables, in the order of `entries`.
    private(set) var tables: [Table] = []
    /// The parts of range deletions that are in no table yet.
    private var deletions: [RangeDeletion] = []
    /// The first free table number.
    private(set) var nextTable: TableNumber

    init(_ context: JobContext, isSplit: Bool) {
        self.context = context
        self.isSplit = isSplit
        tableBytesMax = context.configuration.tableBytesMax
        nextTable = context.firstTable
    }

    /// Makes sure that no table has keys on both sides of one of `keys`. Call this method before
    /// the first entry.
    func divide(at keys: [[UInt8]]) {
        borders = (borders + keys).sorted { compareKeys($0, $1) < 0 }
    }

    /// Adds a range deletion, before the first entry.
    func add(_ deletion: RangeDeletion) { deletions.append(deletion) }

    /// Adds an entry with its value.
    func add(_ entry: borrowing CursorEntry, _ value: UnsafeRawBufferPointer) throws(StoreError) {
        if writerBytes == nil { writer = try makeWriter() }
        writerBytes = try unsafe writer?.add(
            entry.key, entry.version, isTombstone: entry.isTombstone, value)
    }

    /// Ends the current table if it is large enough, or if `key` is the first key behind a border.
    /// The next table begins with `key`.
    func endTableIfDue(before key: [UInt8]) throws(StoreError) {
        while let border = borders.first, compareKeys(key, border) >= 0 {
            try endTable(at: borders.removeFirst())
        }
        guard isSplit, writerBytes ?? 0 >= tableBytesMax else { return }
        try endTable(at: key)
    }

    /// Ends the current table, with the range deletions up to `border`.
    private func endTable(at border: [UInt8]) throws(StoreError) {
        try endTable(deletions.compactMap { $0.clipped(from: nil, to: border) })
        deletions = deletions.compactMap { $0.clipped(from: border, to: nil) }
    }

    /// Ends the last tables.
    func finish() throws(StoreError) {
        for border in exchange(&borders, with: []) { try endTable(at: border) }
        try endTable(deletions)
    }

    /// The size of all tables so far, in bytes.
    var bytes: Int { entries.reduce(writerBytes ?? 0) { $0 + $1.bytes } }

    private func makeWriter() throws(StoreError) -> TableWriter {
        let number = nextTable
        nextTable = nextTable.next
        return try TableWriter(
            number, in: context.folder, configuration: context.configuration, logic: context.logic)
    }

    /// Ends the current table. Creates a table if there are only range deletions.
    private func endTable(_ tombstones: [RangeDeletion]) throws(StoreError) {
        if writerBytes == nil, !tombstones.isEmpty { writer = try makeWriter() }
        guard var writer else { return }
        self.writer = nil
        writerBytes = nil
        entries.append(try writer.finish(tombstones))
    }

    /// Opens the next table from its file, so that a table that cannot be read is never installed.
    /// Returns true when all tables are open.
    func openNext() throws(StoreError) -> Bool {
        if tables.count < entries.count {
            tables.append(try Table(entries[tables.count], in: context.folder))
        }
        return tables.count == entries.count
    }

    /// Removes all files that the merge has created.
    func removeFiles() {
        writer = nil
        let numbers = context.firstTable.rawValue..<nextTable.rawValue
        context.folder.discard(numbers.map { TableNumber($0).fileName })
    }
}
