internal import TenonCore

/// Finds the keys of a memtable that lie behind all tables of its store.
///
/// An import or a restore writes its records in about the order of their keys. Most keys of each
/// flush then overlap no table. The flush writes these keys to level 1, where they need no merge.
/// Only the few keys that arrived late go to level 0 (Docs/Design/Storage.md).
enum AppendedKeys {
    /// Returns the prefixed key from which the flush writes to level 1; nil if all keys go to level
    /// 0.
    ///
    /// A table of level 1 can stay unmerged forever. So the newest versions of the keys must fill a
    /// quarter of a memtable, and the keys must not have tombstones.
    ///
    /// - Complexity: O(tables + entries behind all tables).
    static func border(
        of memtable: Memtable, behind levels: Levels, _ configuration: StoreConfiguration
    ) -> [UInt8]? {
        guard memtable.tombstones.isEmpty else { return nil }
        let border = levels.tables.joined().reduce([KeySpaceTag.user.rawValue]) { border, table in
            compareKeys(table.upper, border) > 0 ? table.upper : border
        }
        let bytesMin = max(memtable.bytes, configuration.memtableBytesMax) / 4
        return hasValues(of: bytesMin, in: memtable, from: border) ? border : nil
    }

    /// Whether the keys from `border` on have no tombstone, and `bytesMin` with their newest values.
    private static func hasValues(of bytesMin: Int, in memtable: Memtable, from border: [UInt8])
        -> Bool
    {
        let hasTombstones = memtable.tombstoneCount > 0
        var bytes = 0
        var key: [UInt8] = []
        var next = memtable.firstNode(atOrAfter: border, .newest)
        while let node = next, hasTombstones || bytes < bytesMin {
            guard !memtable.isTombstone(node) else { return false }
            if !memtable.hasKey(node, key) {
                memtable.copyKey(of: node, to: &key)
                bytes += key.count + memtable.valueCount(of: node)
            }
            next = hasTombstones ? memtable.node(after: node) : memtable.node(afterChainOf: node)
        }
        return bytes >= bytesMin
    }
}
