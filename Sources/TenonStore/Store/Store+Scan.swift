package import TenonCore

extension Store {
    /// Returns the next page of `range`, as a read at `time` sees it.
    ///
    /// The caller refuses reads below ``historyFloor``. A page ends at the maximum of items or
    /// bytes in `range`. A page ends earlier if the scan visits `scanStepsMax` entries, or pins
    /// more than `scanPinnedBytesMax` bytes of blocks.
    package func scan(
        _ range: StoreRange, at time: Timestamp, blocks: PinnedBlocks
    ) -> StoreRead<StorePage> {
        checkReadTime(time)
        var scan = PageScan(range, at: time, of: self, blocks: blocks)
        defer {
            counters.scanSteps += scan.steps
            garbage.note(scan.skipped)
        }
        return range.isReversed ? scan.runBackward() : scan.runForward()
    }

    /// The further steps that a long key counts for, because a walk copies and compares its bytes.
    static func extraSteps(for key: [UInt8]) -> Int { key.count / 256 }

    /// Returns a cursor for each source that may contain keys of the half-open range, newest first.
    /// Leaves out the tables that a range tombstone hides from a read at `time`.
    func cursors(
        _ lower: [UInt8], _ upper: [UInt8], at time: Timestamp, _ supply: BlockSupply
    ) -> [EntryCursor] {
        var cursors: [EntryCursor] = memtables.map { MemtableCursor($0) }
        for var run in levels.runs(lower, upper) {
            run.removeAll {
                levels.isHidden($0, at: time) || memtable.tombstones.hides($0, at: time)
            }
            cursors.append(RunCursor(run, supply))
        }
        return cursors
    }

    /// Returns the last key of all sources that is below `bound` and not below `lower`. The key may
    /// be deleted, or newer than the read.
    func lastKey(
        from lower: [UInt8], below bound: [UInt8], _ supply: MemorySupply
    ) -> StoreRead<[UInt8]?> {
        var last: [UInt8]?
        func include(_ key: [UInt8]) {
            if last.map({ compareKeys($0, key) < 0 }) ?? true { last = key }
        }
        for memtable in memtables {
            guard let node = memtable.lastNode(below: bound) else { continue }
            var key: [UInt8] = []
            memtable.copyKey(of: node, to: &key)
            include(key)
        }
        for run in levels.runs(lower, bound) {
            if let key = Store.lastKey(below: bound, in: run, supply) { include(key) }
        }
        guard supply.missing.isEmpty else { return .needs(supply.missing) }
        return .ready(last.flatMap { compareKeys($0, lower) < 0 ? nil : $0 })
    }

    /// Returns the last key below `bound` in a run of tables. Also returns nil if a block is
    /// missing.
    private static func lastKey(
        below bound: [UInt8], in run: [Table], _ supply: MemorySupply
    ) -> [UInt8]? {
        for table in run.reversed() {
            let index = table.index.firstBlock(atOrAfter: bound, .newest)
            if index < table.index.count {
                guard let block = supply.block(index, of: table) else { return nil }
                if let key = block.lastKey(below: bound) { return key }
            }
            // Block `index` has no key below the bound, but all keys of the previous block are
            // below.
            if index > 0 { return table.index.lastKey(of: index - 1) }
        }
        return nil
    }
}

/// A scan that builds a single page.
struct PageScan {
    private let range: StoreRange
    private let time: Timestamp
    private let store: Store
    private let blocks: PinnedBlocks
    private let supply: MemorySupply
    private let lower: [UInt8]
    private let upper: [UInt8]
    private var hidden: HiddenKeys
    private var reclaimable: HiddenKeys
    private var page = StorePage()
    private var pageBytes = 0
    private(set) var steps = 0
    private(set) var skipped = SkippedGarbage()

    init(_ range: StoreRange, at time: Timestamp, of store: Store, blocks: PinnedBlocks) {
        self.range = range
        self.time = time
        self.store = store
        self.blocks = blocks
        supply = MemorySupply(
            pinned: blocks, cache: store.cache,
            readahead: range.isReversed ? .backward : .forward)
        (lower, upper) = range.prefixedBounds
        hidden = HiddenKeys(of: store, at: time)
        reclaimable = HiddenKeys(of: store, at: store.historyFloor)
    }

    /// Number of versions of a key that the scan passes step by step. After that, a seek skips the
    /// rest.
    private static let stepsBeforeSeek = 8

    /// Number of steps that a key of a reversed scan counts for. Each key costs a search in every
    /// memtable and run.
    private static let stepsPerKeyBackward = 16

    // MARK: Forward

    mutating func runForward() -> StoreRead<StorePage> {
        guard compareKeys(lower, upper) < 0 else { return .ready(page) }
        var merge = MergeCursor(store.cursors(lower, upper, at: time, supply))
        merge.seek(to: lower, .newest)
        var bound = lower
        while let cursor = merge.current, compareKeys(cursor.key, upper) < 0 {
            let key = Array(cursor.key)
            bound = key
            if isExhausted { return end(before: bound) }
            steps += Store.extraSteps(for: key)
            let found = visible(of: key, &merge)
            if merge.isBlocked { break }
            if let found, !append(key, found) { return end(before: bound) }
            bound = key + [0]
            skip(key, &merge)
        }
        return merge.isBlocked ? needBlocks(bound) : .ready(page)
    }

    /// Returns the value of `key` that the read sees. Afterwards, the cursor is on some version of
    /// the key, or behind the key.
    private mutating func visible(of key: [UInt8], _ merge: inout MergeCursor) -> StoredValue? {
        seekVersion(of: key, &merge)
        guard let cursor = merge.current, cursor.key == key else { return nil }
        guard cursor.isTombstone || hidden.check(key, cursor.version) else {
            return StoredValue(bytes: cursor.value, version: cursor.version)
        }
        let floor = store.historyFloor
        if cursor.version <= floor, cursor.isTombstone || reclaimable.check(key, cursor.version) {
            skipped.add(key)
        }
        return nil
    }

    /// Moves to the newest version of `key` at or below the read's time.
    private mutating func seekVersion(of key: [UInt8], _ merge: inout MergeCursor) {
        var seen = 0
        while let cursor = merge.current, cursor.version > time, cursor.key == key {
            steps += 1
            seen += 1
            if seen > PageScan.stepsBeforeSeek { return merge.seek(to: key, time) }
            merge.advance()
        }
    }

    /// Moves to the first entry after all versions of `key`.
    private mutating func skip(_ key: [UInt8], _ merge: inout MergeCursor) {
        var seen = 0
        while let cursor = merge.current, cursor.key == key {
            steps += 1
            seen += 1
            if seen > PageScan.stepsBeforeSeek { return merge.seek(to: key + [0], .newest) }
            merge.advance()
        }
    }

    // MARK: Backward

    /// Builds a page from the end of the range. For each key, finds the last key in any source,
    /// then reads the key like ``Store/get(_:at:blocks:)``.
    ///
    /// This is slower than a cursor that moves backwards through the versions. But it is correct
    /// for any number of versions.
    mutating func runBackward() -> StoreRead<StorePage> {
        guard compareKeys(lower, upper) < 0 else { return .ready(page) }
        var bound = upper
        while true {
            let key: [UInt8]
            switch store.lastKey(from: lower, below: bound, supply) {
            case .needs: return needBlocks(bound)
            case .ready(let found):
                guard let found else { return .ready(page) }
                key = found
            }
            if isExhausted { return end(before: bound) }
            switch store.lookUp(key, at: time, supply) {
            case .needs: return needBlocks(bound)
            case .ready(let found):
                if let found, !append(key, found) { return end(before: bound) }
                // The look-up does not tell the age of the deletion, so each missing key counts.
                if found == nil { skipped.add(key) }
            }
            steps += PageScan.stepsPerKeyBackward + Store.extraSteps(for: key)
            bound = key
        }
    }

    // MARK: The page

    /// Whether the page has done enough work for a loop turn. False before the first step, so that
    /// every page makes progress.
    private var isExhausted: Bool {
        steps > 0 && steps >= store.configuration.scanStepsMax
    }

    /// Requests the missing blocks. If too many bytes are pinned already, ends the page instead,
    /// provided that the page has made progress.
    private mutating func needBlocks(_ bound: [UInt8]) -> StoreRead<StorePage> {
        // The rest of the range is empty. A page token for it could lead to another tablet.
        if bound == (range.isReversed ? lower : upper) { return .ready(page) }
        let isFurther = bound != (range.isReversed ? upper : lower)
        if isFurther, blocks.bytes > store.configuration.scanPinnedBytesMax {
            return end(before: bound)
        }
        return .needs(supply.missing)
    }

    /// Adds an item. Returns false if the page is full: the item then belongs to the next page.
    private mutating func append(_ key: [UInt8], _ found: StoredValue) -> Bool {
        let bytes = key.count - 1 + found.bytes.count
        if !page.items.isEmpty {
            guard page.items.count < range.itemsMax, pageBytes + bytes <= range.bytesMax else {
                return false
            }
        }
        page.items.append(StoreItem(key: StoreKey(prefixed: key), stored: found))
        pageBytes += bytes
        return true
    }

    /// Ends the page. The rest of the range begins at `bound`. For a reversed scan, the rest ends
    /// before `bound`.
    private mutating func end(before bound: [UInt8]) -> StoreRead<StorePage> {
        var rest = range
        if range.isReversed {
            rest.upper =
                bound.count == 1 && bound[0] > range.lower.space.rawValue
                ? nil : StoreKey(prefixed: bound)
        } else {
            rest.lower = StoreKey(prefixed: bound)
        }
        page.rest = rest
        return .ready(page)
    }
}
