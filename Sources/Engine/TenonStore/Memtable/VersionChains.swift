internal import TenonCore

/// The entries of a memtable, ordered by key and then by version, newest first.
///
/// Consecutive versions of a key form a *chain*. The tree has only the oldest entry of each chain,
/// its *anchor*. The anchor links to the newest entry, and every other entry to the next older one:
///
///     index ─▶ anchor v17 ─▶ v19 ─▶ v18 ─▶ (v17)      anchor v1 ─▶ v16 ─▶ … ─▶ v2 ─▶ (v1)
///
/// The index leads from a key to its newest chain. So reads of the newest version, and most
/// overwrites, do not search the tree. Chains are short, so reads of old versions take O(log n).
struct VersionChains: ~Copyable {
    /// The position of an entry, valid until the next insert.
    struct Node {
        /// The place of the entry's anchor.
        fileprivate var place = EntryTree.Place(leaf: 0, slot: 0)
        fileprivate(set) var entry = 0

        /// A placeholder, which stands for no entry.
        static var unset: Node { Node() }
    }

    /// The largest number of entries in a chain.
    private static let lengthMax = 16

    private(set) var tree = EntryTree()
    private var index = KeyIndex()
    /// The number of entries, and the number of entries in the tree.
    private(set) var counts = (entries: 0, anchors: 0)

    /// Memory in use, in bytes.
    var bytes: Int { tree.bytes + index.bytes }

    // MARK: Writing

    /// Inserts a value, or a tombstone if `value` is nil. The new entry comes before existing
    /// entries with the same key and version.
    ///
    /// - Parameter isLate: whether any entry may have a higher version.
    mutating func insert(_ key: StoreKey, _ value: Bytes?, at version: Timestamp, isLate: Bool) {
        let hash = key.quickHash
        let known = newestAnchor(of: key, hash)
        let entry = tree.entries.append(key, value, at: version)
        counts.entries += 1
        if let anchor = known {
            let newest = tree.entries.link(of: anchor)
            if isLate, version < tree.entries.version(of: newest) {
                splitChain(at: tree.entries.probe(entry), hash)
            } else if tree.entries.countLink(to: anchor, below: VersionChains.lengthMax) {
                tree.entries.setLink(of: entry, to: newest)
                return tree.entries.setLink(of: anchor, to: entry)
            } else {
                index.replace(anchor, by: entry, hash)
            }
        } else {
            index.insert(entry, hash)
        }
        addAnchor(entry, at: tree.entries.probe(entry))
    }

    private mutating func addAnchor(_ entry: Int, at probe: EntryProbe) {
        tree.insert(entry, at: probe)
        counts.anchors += 1
    }

    /// If a chain has entries on both sides of `probe`, makes the newer entries a chain of their own.
    private mutating func splitChain(at probe: EntryProbe, _ hash: UInt32) {
        guard let node = first(atOrAfter: probe), let newer = entry(inChainBefore: node) else {
            return
        }
        let anchor = tree.entry(at: node.place)
        let newest = tree.entries.link(of: anchor)
        tree.entries.setLink(of: newer, to: newest)
        tree.entries.setLink(of: anchor, to: node.entry)
        tree.entries.closeChain(of: newer)
        index.replace(anchor, by: newer, hash)
        addAnchor(newer, at: probe)
    }

    // MARK: Reading

    /// The newest entry of `key`, whose ``StoreKey/quickHash`` is `hash`; nil if there is none.
    func newestEntry(of key: StoreKey, _ hash: UInt32) -> Int? {
        guard let anchor = newestAnchor(of: key, hash) else { return nil }
        return tree.entries.link(of: anchor)
    }

    /// Loads the memory that look-ups of these keys will read into the processor's cache.
    ///
    /// A look-up follows three links, and each usually misses the cache. Here, each step begins for
    /// all keys before the next step, so the processor waits for many of them at once.
    func prefetch(_ keys: UpcomingKeys) {
        for hash in keys.hashes { index.prefetch(hash) }
        // A comparison of the key would wait for the entry. A wrong entry only wastes a load.
        let anchors = keys.hashes.compactMap { index.entry($0) { _ in true } }
        for anchor in anchors { tree.entries.prefetch(anchor) }
        // Processors drop some prefetches, but no read. A write needs only the anchor.
        for anchor in anchors {
            let newest = tree.entries.link(of: anchor)
            precondition(newest > 0, "anchor \(anchor) has no link")
            if keys.areRead { tree.entries.prefetch(newest) }
        }
    }

    /// Reads the entry of `node` into `found`.
    func read(_ node: Node?, into found: inout CursorEntry) -> CursorState {
        guard let node else { return .end }
        let entry = node.entry
        found.node = node
        found.version = tree.entries.version(of: entry)
        found.valueCount = tree.entries.valueCount(of: entry)
        found.isTombstone = tree.entries.isTombstone(entry)
        unsafe found.key.replaceTail(after: 0, with: tree.entries.key(of: entry))
        return .entry
    }

    /// Replaces `entry` by the next entry.
    func advance(_ entry: inout CursorEntry, isLongWalk: Bool) -> CursorState {
        let next = node(after: entry.node)
        if isLongWalk, let next, next.place.slot == 0 { prefetchLeaf(beginningWith: next) }
        return read(next, into: &entry)
    }

    /// Loads all entries of a leaf into the processor's cache, if `node` is the first of them.
    ///
    /// The entries lie in the order of their writes, so a walk in the order of keys would wait for
    /// each of them. Here, all chains of the leaf advance together.
    private func prefetchLeaf(beginningWith node: Node) {
        let leaf = node.place.leaf
        guard node.entry == tree.entries.link(of: tree.entry(of: leaf, 0)) else { return }
        var chains = (0..<tree.count(of: leaf)).map { slot in
            (anchor: tree.entry(of: leaf, slot), entry: tree.entry(of: leaf, slot))
        }
        while !chains.isEmpty {
            for chain in chains { tree.entries.prefetchWithValue(chain.entry) }
            for place in chains.indices {
                chains[place].entry = tree.entries.link(of: chains[place].entry)
            }
            chains.removeAll { $0.entry == $0.anchor }
        }
    }

    private func newestAnchor(of key: StoreKey, _ hash: UInt32) -> Int? {
        let found = index.entry(hash) { tree.entries.hasKey($0, key) }
        if found != nil || index.isComplete { return found }
        let place = unsafe key.prefixed.withUnsafeBytes {
            unsafe tree.first(atOrAfter: EntryProbe($0, .newest))
        }
        guard let place, tree.entries.hasKey(tree.entry(at: place), key) else { return nil }
        return tree.entry(at: place)
    }

    /// The first node at or after `probe`; nil if all entries come before `probe`.
    func first(atOrAfter probe: EntryProbe) -> Node? {
        guard var node = newestNode(at: tree.first(atOrAfter: probe)) else { return nil }
        // The anchor is not before the probe, so the walk ends there at the latest.
        while tree.entries.isBefore(node.entry, probe, skip: 0) {
            node.entry = tree.entries.link(of: node.entry)
        }
        return node
    }

    /// The last node before `probe`; nil if no entry comes before `probe`.
    func last(before probe: EntryProbe) -> Node? {
        guard let next = first(atOrAfter: probe) else {
            return oldestNode(at: tree.last(before: probe))
        }
        return node(before: next)
    }

    /// The node after `node`; nil at the end.
    func node(after node: Node) -> Node? {
        guard node.entry == tree.entry(at: node.place) else {
            return Node(place: node.place, entry: tree.entries.link(of: node.entry))
        }
        return self.node(afterChainOf: node)
    }

    /// The newest node of the chain after that of `node`; nil at the end.
    func node(afterChainOf node: Node) -> Node? { newestNode(at: tree.place(after: node.place)) }

    /// The node before `node`; nil at the beginning.
    func node(before node: Node) -> Node? {
        guard let newer = entry(inChainBefore: node) else {
            return oldestNode(at: tree.place(before: node.place))
        }
        return Node(place: node.place, entry: newer)
    }

    private func entry(inChainBefore node: Node) -> Int? {
        let anchor = tree.entry(at: node.place)
        var entry = anchor
        while tree.entries.link(of: entry) != node.entry { entry = tree.entries.link(of: entry) }
        return entry == anchor ? nil : entry
    }

    private func newestNode(at place: EntryTree.Place?) -> Node? {
        guard let place else { return nil }
        return Node(place: place, entry: tree.entries.link(of: tree.entry(at: place)))
    }

    private func oldestNode(at place: EntryTree.Place?) -> Node? {
        guard let place else { return nil }
        return Node(place: place, entry: tree.entry(at: place))
    }

    /// Checks the tree, the order and number of all entries, and the index.
    ///
    /// - Complexity: O(n log n).
    func checkInvariants() {
        #if INVARIANT_CHECKS
            tree.checkInvariants(entryCount: counts.anchors)
            let start = unsafe EntryProbe(UnsafeRawBufferPointer(start: nil, count: 0), .newest)
            var (next, last, found) = (first(atOrAfter: start), 0, 0)
            while let entry = next?.entry {
                precondition(
                    last == 0 || !tree.entries.isBefore(entry, tree.entries.probe(last), skip: 0),
                    "entry \(entry) is before \(last)")
                let key = StoreKey(prefixed: unsafe [UInt8](tree.entries.key(of: entry)))
                if last == 0 || !tree.entries.hasKey(last, key) {
                    let indexed = newestEntry(of: key, key.quickHash) ?? 0
                    precondition(indexed == entry, "the index leads to \(indexed), not \(entry)")
                }
                (next, last, found) = (next.flatMap { node(after: $0) }, entry, found + 1)
            }
            precondition(found == counts.entries, "\(found) of \(counts.entries) entries in chains")
        #endif
    }
}
