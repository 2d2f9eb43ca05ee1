/// The sizes and limits of a tablet's store. All sizes are in bytes.
package struct StoreConfiguration: Sendable, Hashable {
    /// Size of the memtable at which the store wants a flush: 4 KiB to 1 GiB. A larger memtable
    /// gives fewer but longer flushes, and a longer replay of the log after a crash.
    package var memtableBytesMax = 32 << 20
    /// Size from which the memtable counts as full while the previous memtable cannot be flushed:
    /// ``memtableBytesMax`` to 1 GiB. Three times this size must fit into an ``Arena``.
    package var memtableBytesStall = 1 << 30
    /// Size of a block before compression: 64 B to 1 MiB. Larger blocks compress better and need a
    /// smaller index, but make reads of single keys slower. Blocks with long keys are up to four
    /// times as large. A larger entry gets a block of its own. Readers accept any size.
    package var blockBytes = 4 << 10
    /// Size of a page of a table's index or filter: 64 B to 1 MiB. Larger pages need a smaller
    /// outline in memory, but make reads beyond the cache slower. A table whose index and filter
    /// fit into this size keeps them in memory.
    package var indexPageBytes = 8 << 10
    /// Size at which a compaction ends a table and begins the next: 4 KiB to 1 GiB. Tables of level
    /// 0 have no maximum size.
    package var tableBytesMax = 32 << 20
    /// Number of level 0 tables that starts a compaction: 1 to 64. A read may have to search each
    /// of these tables.
    package var levelZeroTablesToCompact = 8
    /// Number of level 0 tables at which writes begin to slow down, up to 255. The value must
    /// exceed ``levelZeroTablesToCompact``.
    package var levelZeroTablesSlow = 24
    /// Number of level 0 tables at which writes are slowest, up to 256: they add one table while a
    /// merge removes four. The value must exceed ``levelZeroTablesSlow``. A larger distance between
    /// both limits slows writes down more gently, but reads may have to search more tables.
    package var levelZeroTablesStall = 48
    /// Size of level 1 above which a store uses the deeper levels: 4 KiB to 1 TiB. Tables of level
    /// 0 are merged with each other up to this size. A larger size saves rewrites, but compactions
    /// and the disk's reserve need more space.
    package var levelBytesBase = 128 << 20
    /// Bits in a table's bloom filter for each key: 0 (no filter) to 32. With 10 bits, about 1 % of
    /// the answers are false positives.
    package var bloomBitsPerKey = 10
    /// Cell number in the headers of all files (Rule F). The field is reserved, and always 0 today.
    package var cellNumber: UInt16 = 0
    /// Input that a slice of a job processes before the job pauses: 1 B to 64 MiB. 512 KiB take 2
    /// to 5 ms.
    package var sliceBytes = 512 << 10
    /// Number of entries that a page of a scan visits at most: 1 to 10 million. The limit keeps
    /// loop turns short (Rule S9), even if the range has many tombstones and old versions. In a
    /// reversed scan, each key counts as 16 entries.
    package var scanStepsMax = 20_000
    /// Bytes of pinned blocks above which a page of a scan ends early: 0 to 1 GiB.
    package var scanPinnedBytesMax = 32 << 20
    /// Number of consecutive deleted keys from which later scans skip them: 1 or more.
    package var deadSpanKeysMin = 64

    package init() {}

    /// Garbage below this size is not worth a flush or a purge, and waits for a full purge.
    package var garbageBytesMin: Int { memtableBytesMax / 32 }

    /// Checks each field against its bounds.
    ///
    /// - Throws: `invalidConfiguration` with the field, its value and its bounds.
    package func validate() throws(StoreError) {
        try check("memtableBytesMax", memtableBytesMax, 4 << 10...1 << 30)
        try check("memtableBytesStall", memtableBytesStall, memtableBytesMax...1 << 30)
        try check("blockBytes", blockBytes, 64...1 << 20)
        try check("indexPageBytes", indexPageBytes, 64...1 << 20)
        try check("tableBytesMax", tableBytesMax, 4 << 10...1 << 30)
        try check("levelZeroTablesToCompact", levelZeroTablesToCompact, 1...64)
        try check("levelZeroTablesSlow", levelZeroTablesSlow, levelZeroTablesToCompact + 1...255)
        try check("levelZeroTablesStall", levelZeroTablesStall, levelZeroTablesSlow + 1...256)
        try check("levelBytesBase", levelBytesBase, 4 << 10...1 << 40)
        try check("bloomBitsPerKey", bloomBitsPerKey, 0...32)
        try check("sliceBytes", sliceBytes, 1...64 << 20)
        try check("scanStepsMax", scanStepsMax, 1...10_000_000)
        try check("scanPinnedBytesMax", scanPinnedBytesMax, 0...1 << 30)
        try check("deadSpanKeysMin", deadSpanKeysMin, 1...Int.max)
    }

    private func check(
        _ field: String, _ value: Int, _ bounds: ClosedRange<Int>
    ) throws(StoreError) {
        guard bounds.contains(value) else {
            throw .invalidConfiguration("\(field) is \(value), not in \(bounds)")
        }
    }

    /// Number of levels in a store, including level 0.
    static let levelsMax = 7

    /// Size up to which neighbouring stripes become one (``Stripe``).
    var stripeBytes: Int { 2 * levelBytesBase }

    /// Size above which a compaction is divided into several.
    package var mergeBytesMax: Int { 8 * levelBytesBase }
}
