internal import TenonCore

/// The newest writes of a tablet in memory: a B+tree of entries, and range tombstones.
///
/// Entries are ordered by key, then by version, newest first. If two writes have the same key and
/// version, the later write comes first and wins. A *node number* stands for the place of an entry
/// in the tree, and is valid until the next write (``EntryTree/Place``).
///
/// Unchecked: only the event loop writes, and only until ``freeze()``. Afterwards the memtable
/// never changes, so the event loop and the flush job can read it at the same time.
final class Memtable: @unchecked Sendable {
    private var tree = EntryTree()
    /// Range tombstones. They hide entries of this memtable and of older sources.
    private(set) var tombstones = RangeTombstones()
    /// Number of entries, including old versions.
    private(set) var entryCount = 0
    /// The highest version of all writes. Only late writes may have a lower version.
    private(set) var lastVersion: Timestamp
    private(set) var isFrozen = false
    /// Number of entries that are tombstones.
    private(set) var tombstoneCount = 0
    /// The newest logic version of the range deletions. It decides the format of their table.
    private(set) var logic = LogicVersion.first
    private(set) var sampler: WriteSampler

    /// The approximate memory of an entry beside its key and value, in bytes.
    private static let entryBytes = 32

    /// Creates an empty memtable for writes at `version` or later.
    init(after version: Timestamp, _ configuration: StoreConfiguration = StoreConfiguration()) {
        lastVersion = version
        sampler = WriteSampler(gapBytes: configuration.memtableBytesMax / 256)
    }

    var isEmpty: Bool { entryCount == 0 && tombstones.isEmpty }
    /// Memory in use, in bytes, including the range tombstones.
    var bytes: Int { tree.bytes + tombstones.bytes }

    /// Ends all writing, so that other threads can read the memtable.
    func freeze() { isFrozen = true }

    // MARK: Writing

    /// Writes a value, or a tombstone if `value` is nil.
    ///
    /// - Complexity: O(log n).
    func insert(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) {
        beginWrite(at: version)
        insertLate(key, value, at: version)
    }

    /// Writes a value or a tombstone at a version that may be below ``lastVersion``. The key has no
    /// newer version, and no newer range tombstone covers the key.
    func insertLate(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) {
        precondition(!isFrozen, "a write at \(version) to a frozen memtable")
        lastVersion = max(lastVersion, version)
        precondition(key.bytes.count <= Limits.keyBytesMax, "a key of \(key.bytes.count) B")
        precondition((value?.count ?? 0) < 1 << 31, "a value of \(value?.count ?? 0) B")
        tree.insert(key, value, at: version)
        entryCount += 1
        let isTombstone = value?.count == nil
        if isTombstone { tombstoneCount += 1 }
        if sampler.isDue(after: Memtable.entryBytes + key.bytes.count + (value?.count ?? 0)) {
            sampler.take(key.prefixed, at: version, isTombstone: isTombstone)
        }
    }

    /// Deletes all versions below `version` in the range.
    func insertTombstone(
        from lower: [UInt8], to upper: [UInt8], at version: Timestamp, logic: LogicVersion,
        isLate: Bool = false
    ) {
        beginWrite(at: isLate ? max(version, lastVersion) : version)
        self.logic = max(self.logic, logic)
        let deletion = RangeDeletion(lower: lower, upper: upper, version: version)
        tombstones.insert(deletion)
        if sampler.isDue(after: deletion.bytes) {
            sampler.take(lower, at: version, isTombstone: true)
        }
    }

    /// Adds range deletions whose versions may be below ``lastVersion``.
    func insertLate(_ deletions: [RangeDeletion]) {
        precondition(!isFrozen, "\(deletions.count) range deletions for a frozen memtable")
        tombstones = RangeTombstones(tombstones.deletions + deletions)
        lastVersion = max(lastVersion, tombstones.newestVersion)
        logic = max(logic, .aging)
    }

    private func beginWrite(at version: Timestamp) {
        precondition(!isFrozen, "a write at \(version) to a frozen memtable")
        precondition(version >= lastVersion, "a write at \(version) after one at \(lastVersion)")
        lastVersion = version
    }

    // MARK: Reading

    /// The first node at or after (`key`, `version`); nil when there is none.
    /// - Complexity: O(log n).
    func firstNode(atOrAfter key: [UInt8], _ version: Timestamp) -> Int? {
        unsafe key.withUnsafeBytes { bytes in
            unsafe tree.first(atOrAfter: EntryProbe(bytes, version)).map(Memtable.number)
        }
    }

    /// The last node whose key is below `key`; nil when there is none.
    ///
    /// - Complexity: O(log n).
    func lastNode(below key: [UInt8]) -> Int? {
        unsafe key.withUnsafeBytes { bytes in
            unsafe tree.last(before: EntryProbe(bytes, .newest)).map(Memtable.number)
        }
    }

    /// The node after `node`; nil at the end.
    ///
    /// - Complexity: O(1).
    func node(after node: Int) -> Int? {
        tree.place(after: Memtable.place(node)).map(Memtable.number)
    }

    /// The node before `node`; nil at the beginning.
    ///
    /// - Complexity: O(1).
    func node(before node: Int) -> Int? {
        tree.place(before: Memtable.place(node)).map(Memtable.number)
    }

    func version(of node: Int) -> Timestamp { tree.entries.version(of: entry(node)) }
    func isTombstone(_ node: Int) -> Bool { tree.entries.isTombstone(entry(node)) }
    func valueCount(of node: Int) -> Int { tree.entries.valueCount(of: entry(node)) }

    /// A copy of the node's value.
    func value(of node: Int) -> Bytes { Bytes(unsafe [UInt8](tree.entries.value(of: entry(node)))) }

    /// Appends a copy of the node's value to `buffer`.
    func appendValue(of node: Int, to buffer: inout [UInt8]) {
        unsafe buffer.append(contentsOf: tree.entries.value(of: entry(node)))
    }

    /// Copies the node's prefixed key into `key`, and reuses the buffer of `key`.
    func copyKey(of node: Int, to key: inout [UInt8]) {
        unsafe key.replaceTail(after: 0, with: tree.entries.key(of: entry(node)))
    }

    /// Whether the node's key is `key`.
    func hasKey(_ node: Int, _ key: [UInt8]) -> Bool {
        let own = unsafe tree.entries.key(of: entry(node))
        return unsafe key.withUnsafeBytes { unsafe compareKeyBytes(own, $0) == 0 }
    }

    /// The first version above `version` that replaces or deletes `key`; nil if there is none.
    func firstChange(of key: [UInt8], after version: Timestamp) -> Timestamp? {
        let newer = unsafe key.withUnsafeBytes { bytes in
            unsafe tree.last(before: EntryProbe(bytes, version)).map(Memtable.number)
        }
        return earlier(
            newer.flatMap { hasKey($0, key) ? self.version(of: $0) : nil },
            tombstones.firstDeletion(of: key, after: version))
    }

    /// The node with the newest entry of `key` at or below `version`; nil if there is none.
    func newestNode(of key: [UInt8], at version: Timestamp) -> Int? {
        guard entryCount > 0, let node = firstNode(atOrAfter: key, version) else { return nil }
        return hasKey(node, key) ? node : nil
    }

    // MARK: Cursors

    /// Reads the first entry at or after (`key`, `version`) into `entry`.
    func seek(_ entry: inout CursorEntry, to key: [UInt8], _ version: Timestamp) -> CursorState {
        read(firstNode(atOrAfter: key, version), into: &entry)
    }

    /// Replaces `entry` by the next entry.
    func advance(_ entry: inout CursorEntry) -> CursorState {
        read(node(after: entry.place), into: &entry)
    }

    private func read(_ node: Int?, into found: inout CursorEntry) -> CursorState {
        guard let node else { return .end }
        let entry = entry(node)
        found.place = node
        found.version = tree.entries.version(of: entry)
        found.valueCount = tree.entries.valueCount(of: entry)
        found.isTombstone = tree.entries.isTombstone(entry)
        unsafe found.key.replaceTail(after: 0, with: tree.entries.key(of: entry))
        return .entry
    }

    // MARK: Node numbers

    private static func number(_ place: EntryTree.Place) -> Int {
        place.leaf * EntryTree.slotsMax + place.slot
    }

    private static func place(_ node: Int) -> EntryTree.Place {
        EntryTree.Place(leaf: node / EntryTree.slotsMax, slot: node % EntryTree.slotsMax)
    }

    private func entry(_ node: Int) -> Int { tree.entry(at: Memtable.place(node)) }

    /// Checks the tree's order, links and heads.
    /// - Complexity: O(n log n).
    func checkInvariants() {
        #if INVARIANT_CHECKS || DEBUG
            tree.checkInvariants(entryCount: entryCount)
        #endif
    }
}
