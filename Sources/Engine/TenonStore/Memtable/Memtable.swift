internal import TenonCore

/// The newest writes of a tablet in memory: sorted entries, and range tombstones.
///
/// Entries are ordered by key, then by version, newest first. If two writes have the same key and
/// version, the later write comes first and wins.
///
/// Unchecked: only the event loop writes, and only until ``freeze()``. Afterwards the memtable
/// never changes, so the event loop and the flush job can read it at the same time.
final class Memtable: @unchecked Sendable {
    typealias Node = VersionChains.Node

    /// The facts that each write changes. Each use of a variable of a class costs a check.
    private struct Tally {
        var lastVersion: Timestamp
        var sampler: WriteSampler
        var isFrozen = false
        var tombstoneCount = 0

        /// Counts a value, or a tombstone for nil. Returns whether the write is late.
        mutating func count(
            _ key: StoreKey, valueCount: Int?, at version: Timestamp, mayBeLate: Bool
        ) -> Bool {
            precondition(!isFrozen, "a write at \(version) to a frozen memtable")
            let isLate = version < lastVersion
            precondition(mayBeLate || !isLate, "a write at \(version) after one at \(lastVersion)")
            if !isLate { lastVersion = version }
            if valueCount == nil { tombstoneCount += 1 }
            if sampler.isDue(after: Memtable.entryBytes + key.bytes.count + (valueCount ?? 0)) {
                sampler.take(key.prefixed, at: version, isTombstone: valueCount == nil)
            }
            return isLate
        }
    }

    private var chains = VersionChains()
    private var tally: Tally
    /// Range tombstones. They hide entries of this memtable and of older sources.
    private(set) var tombstones = RangeTombstones()
    /// Number of entries, including old versions.
    var entryCount: Int { chains.counts.entries }
    /// Number of entries that were inserted into the tree.
    var anchorCount: Int { chains.counts.anchors }
    /// The highest version of all writes. Only late writes may have a lower version.
    var lastVersion: Timestamp { tally.lastVersion }
    var isFrozen: Bool { tally.isFrozen }
    /// Number of entries that are tombstones.
    var tombstoneCount: Int { tally.tombstoneCount }
    /// The newest cluster version of the range deletions. It decides the format of their table.
    private(set) var logic = ClusterVersion.first
    var sampler: WriteSampler { tally.sampler }

    /// The approximate memory of an entry beside its key and value, in bytes.
    private static let entryBytes = 32

    /// Creates an empty memtable for writes at `version` or later.
    init(after version: Timestamp, _ configuration: StoreConfiguration = StoreConfiguration()) {
        let sampler = WriteSampler(gapBytes: configuration.memtableBytesMax / 256)
        tally = Tally(lastVersion: version, sampler: sampler)
    }

    var isEmpty: Bool { entryCount == 0 && tombstones.isEmpty }
    /// Memory in use, in bytes, including the range tombstones.
    var bytes: Int { chains.bytes + tombstones.bytes }

    /// Ends all writing, so that other threads can read the memtable.
    func freeze() { tally.isFrozen = true }

    // MARK: Writing

    /// Writes a value, or a tombstone if `value` is nil.
    ///
    /// - Complexity: O(log n).
    func insert(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) {
        insert(key, value, at: version, mayBeLate: false)
    }

    /// Writes a value or a tombstone at a version that may be below ``lastVersion``. The key has no
    /// newer version, and no newer range tombstone covers the key.
    func insertLate(_ key: StoreKey, _ value: Bytes?, at version: Timestamp) {
        insert(key, value, at: version, mayBeLate: true)
    }

    private func insert(_ key: StoreKey, _ value: Bytes?, at version: Timestamp, mayBeLate: Bool) {
        precondition(key.bytes.count <= Limits.keyBytesMax, "a key of \(key.bytes.count) B")
        precondition((value?.count ?? 0) < 1 << 31, "a value of \(value?.count ?? 0) B")
        let isLate = tally.count(key, valueCount: value?.count, at: version, mayBeLate: mayBeLate)
        chains.insert(key, value, at: version, isLate: isLate)
    }

    /// Deletes all versions below `version` in the range.
    func insertTombstone(
        from lower: [UInt8], to upper: [UInt8], at version: Timestamp, logic: ClusterVersion,
        isLate: Bool = false
    ) {
        beginWrite(at: isLate ? max(version, lastVersion) : version)
        self.logic = max(self.logic, logic)
        let deletion = RangeDeletion(lower: lower, upper: upper, version: version)
        tombstones.insert(deletion)
        if tally.sampler.isDue(after: deletion.bytes) {
            tally.sampler.take(lower, at: version, isTombstone: true)
        }
    }

    /// Adds range deletions whose versions may be below ``lastVersion``.
    func insertLate(_ deletions: [RangeDeletion]) {
        precondition(!isFrozen, "\(deletions.count) range deletions for a frozen memtable")
        tombstones = RangeTombstones(tombstones.deletions + deletions)
        tally.lastVersion = max(lastVersion, tombstones.newestVersion)
        logic = max(logic, .ttlRows)
    }

    private func beginWrite(at version: Timestamp) {
        precondition(!isFrozen, "a write at \(version) to a frozen memtable")
        precondition(version >= lastVersion, "a write at \(version) after one at \(lastVersion)")
        tally.lastVersion = version
    }

    // MARK: Reading

    /// The first node at or after (`key`, `version`); nil when there is none.
    /// - Complexity: O(log n).
    func firstNode(atOrAfter key: [UInt8], _ version: Timestamp) -> Node? {
        unsafe key.withUnsafeBytes { bytes in
            unsafe chains.first(atOrAfter: EntryProbe(bytes, version))
        }
    }

    /// The last node whose key is below `key`; nil when there is none.
    ///
    /// - Complexity: O(log n).
    func lastNode(below key: [UInt8]) -> Node? {
        unsafe key.withUnsafeBytes { bytes in
            unsafe chains.last(before: EntryProbe(bytes, .newest))
        }
    }

    /// The node after `node`; nil at the end.
    ///
    /// - Complexity: O(1).
    func node(after node: Node) -> Node? { chains.node(after: node) }

    /// The first node of the chain after that of `node`; nil at the end. The nodes in between are
    /// older versions of the key of `node`.
    func node(afterChainOf node: Node) -> Node? { chains.node(afterChainOf: node) }

    /// The node before `node`; nil at the beginning.
    ///
    /// - Complexity: O(1).
    func node(before node: Node) -> Node? {
        chains.node(before: node)
    }

    func version(of node: Node) -> Timestamp { chains.tree.entries.version(of: node.entry) }
    func isTombstone(_ node: Node) -> Bool { chains.tree.entries.isTombstone(node.entry) }
    func valueCount(of node: Node) -> Int { chains.tree.entries.valueCount(of: node.entry) }

    /// A copy of the node's value.
    func value(of node: Node) -> Bytes {
        Bytes(unsafe [UInt8](chains.tree.entries.value(of: node.entry)))
    }

    /// Appends a copy of the node's value to `buffer`.
    func appendValue(of node: Node, to buffer: inout [UInt8]) {
        unsafe buffer.append(contentsOf: chains.tree.entries.value(of: node.entry))
    }

    /// Copies the node's prefixed key into `key`, and reuses the buffer of `key`.
    func copyKey(of node: Node, to key: inout [UInt8]) {
        unsafe key.replaceTail(after: 0, with: chains.tree.entries.key(of: node.entry))
    }

    /// Whether the node's key is `key`.
    func hasKey(_ node: Node, _ key: [UInt8]) -> Bool {
        let own = unsafe chains.tree.entries.key(of: node.entry)
        return unsafe key.withUnsafeBytes { unsafe compareKeyBytes(own, $0) == 0 }
    }

    /// The first version above `version` that replaces or deletes `key`; nil if there is none.
    func firstChange(of key: [UInt8], after version: Timestamp) -> Timestamp? {
        let newer = unsafe key.withUnsafeBytes { bytes in
            unsafe chains.last(before: EntryProbe(bytes, version))
        }
        return earlier(
            newer.flatMap { hasKey($0, key) ? self.version(of: $0) : nil },
            tombstones.firstDeletion(of: key, after: version))
    }

    /// The node with the newest entry of `key` at or below `version`; nil if there is none.
    func newestNode(of key: [UInt8], at version: Timestamp) -> Node? {
        guard entryCount > 0, let node = firstNode(atOrAfter: key, version) else { return nil }
        return hasKey(node, key) ? node : nil
    }

    /// The newest entry of `key`, whose ``StoreKey/quickHash`` is `hash`; nil if there is none.
    ///
    /// - Complexity: O(1).
    func newest(_ key: StoreKey, _ hash: UInt32) -> UnflushedEntry? {
        guard let entry = chains.newestEntry(of: key, hash) else { return nil }
        return UnflushedEntry(entry, in: chains.tree.entries, of: self)
    }

    /// Prepares the look-ups and the writes of `keys`.
    func prefetch(_ keys: UpcomingKeys) { chains.prefetch(keys) }

    /// Calls `body` with the value of the entry at an offset. `body` does not write.
    func withValue<Result, Failure: Error>(
        at entry: Int, _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try unsafe body(chains.tree.entries.value(of: entry))
    }

    // MARK: Cursors

    /// Reads the first entry at or after (`key`, `version`) into `entry`.
    func seek(_ entry: inout CursorEntry, to key: [UInt8], _ version: Timestamp) -> CursorState {
        chains.read(firstNode(atOrAfter: key, version), into: &entry)
    }

    /// Replaces `entry` by the next entry.
    func advance(_ entry: inout CursorEntry) -> CursorState {
        // A frozen memtable is about to be read from end to end.
        chains.advance(&entry, isLongWalk: isFrozen)
    }

    /// Checks the order, the links and the index of the entries.
    /// - Complexity: O(n log n).
    func checkInvariants() { chains.checkInvariants() }
}
