package import TenonCore

/// The result of a read, or the blocks that the read needs first (Rule S9).
///
/// If the result is `needs`, the caller:
///
/// 1. runs the ``BlockRead`` on a thread that may block,
/// 2. adds the loaded blocks to its ``PinnedBlocks``,
/// 3. repeats the read, which is safe because a read changes nothing.
///
/// Each round loads at least one new block, and a read needs a bounded number of blocks.
package enum StoreRead<Value> {
    case ready(Value)
    case needs(BlockRead)
}

/// The key range, direction and page size of a scan.
package struct StoreRange: Hashable, Sendable {
    /// The first key of the range.
    package var lower: StoreKey
    /// The end of the range, not included. If nil, the range ends with the key space of `lower`.
    package var upper: StoreKey?
    /// Whether the scan runs from the greatest key to the smallest.
    package var isReversed: Bool
    /// Maximum number of items in a page, at least 1.
    package var itemsMax: Int
    /// Maximum bytes of keys and values in a page. The first item of a page may exceed this limit.
    package var bytesMax: Int

    package init(
        from lower: StoreKey, to upper: StoreKey? = nil, reversed isReversed: Bool = false,
        itemsMax: Int = Limits.scanItemsMax, bytesMax: Int = Limits.scanBytesMax
    ) {
        precondition(itemsMax > 0, "a page of \(itemsMax) items")
        self.lower = lower
        self.upper = upper
        self.isReversed = isReversed
        self.itemsMax = itemsMax
        self.bytesMax = bytesMax
    }

    /// The bounds as prefixed keys. The end of a key space is the next higher tag.
    var prefixedBounds: (lower: [UInt8], upper: [UInt8]) {
        (lower.prefixed, upper?.prefixed ?? [lower.space.rawValue + 1])
    }
}

/// A key and its value in a page of a scan.
package struct StoreItem: Hashable, Sendable {
    package var key: StoreKey
    package var stored: StoredValue
}

/// A page of a scan.
package struct StorePage: Sendable {
    package var rows = PageRows()
    /// The part of the range that is left to scan; nil at the end of the range.
    ///
    /// A page can end before it is full, and even without an item, so that no page takes long (Rule
    /// S9). To get more items, scan this range next.
    package var rest: StoreRange?

    /// The rows as an array.
    ///
    /// - Complexity: O(rows).
    package var items: [StoreItem] {
        rows.indices.map {
            StoreItem(
                key: StoreKey(rows.space(at: $0), rows.key(at: $0)), stored: rows.value(at: $0))
        }
    }
}
