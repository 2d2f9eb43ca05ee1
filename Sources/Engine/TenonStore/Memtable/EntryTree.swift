internal import TenonCore

/// The anchors of ``VersionChains`` in order: a B+tree whose nodes lie in an arena.
///
/// A leaf has up to 64 entries. An inner node has n separators and n + 1 children, where n is at
/// most 64. Every separator is an entry. Child `i` has the entries after separator `i - 1`, up to
/// and including separator `i`.
///
/// Layout of a node at its offset in the arena, in host byte order:
///
///       0    4     number of entries or separators
///       4    4     skip: length of the prefix that all keys of this node share, now and later
///       8    64×8  heads: eight bytes of each key behind the skip, as a number; all ones if free
///     520    64×4  offsets of the entries
///     leaf:
///     776    4     previous leaf, or 0
///     780    4     next leaf, or 0
///     inner node:
///     776    65×4  children
///
/// A search compares the heads of a node, which lie together in memory, and rarely reads an entry
/// before the result. So a search reads three or four places in memory, where a skip list reads
/// about twenty (Docs/Design/Storage.md).
///
/// Without the skip, all heads would be equal if all keys began with the same eight bytes. The skip
/// follows from the separators on both sides of the node: all keys between them begin with the
/// prefix that both share. So a search need not check this prefix.
///
/// Source: Comer, "The ubiquitous B-tree", 1979; heads and skips: Graefe, "Modern B-tree
/// techniques", 2011, sections 3.4 and 3.5 (poor man's normalized keys, prefix truncation).
///
/// - Invariant: Entries are only added, so a node shrinks only when it is split.
struct EntryTree: ~Copyable {
    /// Maximum number of entries in a leaf, and of separators in an inner node.
    /// ``Arena/countBelow(_:at:)`` requires 64.
    static let slotsMax = 64
    static let skipOffset = 4
    static let headsOffset = 8
    static let entriesOffset = headsOffset + 8 * slotsMax
    static let beforeOffset = entriesOffset + 4 * slotsMax
    static let afterOffset = beforeOffset + 4
    static let childrenOffset = beforeOffset
    static let leafBytes = afterOffset + 4
    static let innerBytes = childrenOffset + 4 * (slotsMax + 1)

    var entries = EntryArena()
    var nodes: Arena
    var root = 0
    /// Number of levels of inner nodes above the leaves.
    var depth = 0

    init() {
        nodes = Arena(capacity: 16 << 10)
        // Offset 0 means that there is no leaf.
        _ = nodes.allocate(EntryTree.headsOffset)
        root = makeNode(level: 0)
    }

    /// Memory in use, in bytes.
    var bytes: Int { entries.bytes + nodes.count }

    // MARK: Places

    /// The position of an entry: the offset of a leaf, and a slot. Valid until the next insert.
    struct Place {
        var leaf: Int
        var slot: Int
    }

    /// The offset of the entry at `place`.
    func entry(at place: Place) -> Int { entry(of: place.leaf, place.slot) }

    /// The first place at or after `probe`; nil if all entries come before `probe`.
    ///
    /// - Complexity: O(log n).
    func first(atOrAfter probe: EntryProbe) -> Place? {
        let place = lowerBound(of: probe)
        guard place.slot == count(of: place.leaf) else { return place }
        return firstPlace(of: leaf(after: place.leaf))
    }

    /// The last place before `probe`; nil if no entry comes before `probe`.
    ///
    /// - Complexity: O(log n).
    func last(before probe: EntryProbe) -> Place? {
        place(before: lowerBound(of: probe))
    }

    /// The place after `place`; nil at the end.
    func place(after place: Place) -> Place? {
        guard place.slot + 1 == count(of: place.leaf) else {
            return Place(leaf: place.leaf, slot: place.slot + 1)
        }
        return firstPlace(of: leaf(after: place.leaf))
    }

    /// The place before `place`; nil at the beginning.
    func place(before place: Place) -> Place? {
        guard place.slot == 0 else { return Place(leaf: place.leaf, slot: place.slot - 1) }
        let before = leaf(before: place.leaf)
        return before == 0 ? nil : Place(leaf: before, slot: count(of: before) - 1)
    }

    private func firstPlace(of leaf: Int) -> Place? {
        leaf == 0 ? nil : Place(leaf: leaf, slot: 0)
    }

    // MARK: Searching

    /// The insert position of `probe`, behind all entries that come before `probe`. The slot may be
    /// the first slot behind the leaf's entries.
    func lowerBound(of probe: EntryProbe) -> Place {
        var node = root
        for _ in 0..<depth {
            node = child(of: node, lowerBound(of: probe, in: node))
            // The search would wait for the skip, then for the heads, and then for an offset.
            nodes.prefetch(EntryTree.leafBytes, at: node)
        }
        return Place(leaf: node, slot: lowerBound(of: probe, in: node))
    }

    /// The number of entries or separators of `node` that come before `probe`. The node must be on
    /// the search path of `probe`.
    func lowerBound(of probe: EntryProbe, in node: Int) -> Int {
        let skip = skip(of: node)
        let head = probe.head(skip: skip)
        let slot = nodes.countBelow(head, at: node + EntryTree.headsOffset)
        guard slot < count(of: node), self.head(of: node, slot) == head else { return slot }
        return lowerBound(of: probe, in: node, from: slot, head: head, skip: skip)
    }

    /// Ends the search by comparing keys, among the slots from `slot` on whose head equals the head
    /// of `probe`.
    private func lowerBound(
        of probe: EntryProbe, in node: Int, from slot: Int, head: UInt64, skip: Int
    ) -> Int {
        var low = slot
        var high = count(of: node)
        // Usually, the head belongs to a single slot or to all of them.
        if self.head(of: node, high - 1) != head {
            let isSingle = self.head(of: node, slot + 1) != head
            high =
                isSingle ? slot + 1 : nodes.countBelow(head + 1, at: node + EntryTree.headsOffset)
        }
        // Most searches want the newest version of a key, which comes first. So the many versions
        // of a hot key, which lie far apart in memory, are not read.
        var middle = low
        while low < high {
            if entries.isBefore(entry(of: node, middle), probe, skip: skip) {
                low = middle + 1
            } else {
                high = middle
            }
            middle = (low + high) / 2
        }
        return low
    }

    // MARK: Fields of nodes

    func count(of node: Int) -> Int { Int(nodes.uint32(at: node)) }
    func skip(of node: Int) -> Int { Int(nodes.uint32(at: node + EntryTree.skipOffset)) }
    func head(of node: Int, _ slot: Int) -> UInt64 {
        nodes.uint64(at: node + EntryTree.headsOffset + 8 * slot)
    }
    func entry(of node: Int, _ slot: Int) -> Int {
        Int(nodes.uint32(at: node + EntryTree.entriesOffset + 4 * slot))
    }
    func child(of node: Int, _ slot: Int) -> Int {
        Int(nodes.uint32(at: node + EntryTree.childrenOffset + 4 * slot))
    }
    func leaf(before leaf: Int) -> Int {
        Int(nodes.uint32(at: leaf + EntryTree.beforeOffset))
    }
    func leaf(after leaf: Int) -> Int { Int(nodes.uint32(at: leaf + EntryTree.afterOffset)) }
}
