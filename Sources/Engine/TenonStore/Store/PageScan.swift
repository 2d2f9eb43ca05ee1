internal import TenonCore

/// A scan that builds a single page.
struct PageScan {
    private typealias Cursor = MergeCursor<MemorySupply>

    private let range: StoreRange
    private let time: Timestamp
    private let store: Store
    private let blocks: PinnedBlocks
    private let stepsMax: Int
    private let hasRangeDeletions: Bool
    private let lower: [UInt8]
    private let upper: [UInt8]
    private var hidden: HiddenKeys
    private var reclaimable: HiddenKeys
    private var page = StorePage()
    private var pageBytes = 0
    private(set) var steps = 0
    private(set) var skipped = SkippedGarbage()
    private var dead = DeadRun()

    init(_ range: StoreRange, at time: Timestamp, of store: Store, blocks: PinnedBlocks) {
        self.range = range
        self.time = time
        self.store = store
        self.blocks = blocks
        stepsMax = store.configuration.scanStepsMax
        hasRangeDeletions = store.hasRangeDeletions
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
        let supply = MemorySupply(pinned: blocks, cache: store.cache, readahead: .forward)
        var merge = Cursor(store.memtables, slices: store.runs(lower, upper, at: time), supply)
        merge.seek(to: lower, .newest)
        var key = lower
        while merge.isBelow(upper) {
            key.copy(from: merge.entry.key)
            if isExhausted { return end(before: key) }
            steps += Store.extraSteps(for: key)
            guard merge.entry.version <= time || seekVersion(of: key, &merge) else { continue }
            if checkVisible(merge.entry) {
                guard makeRoom(for: key, merge.entry.valueCount) else { return end(before: key) }
                page.rows.append(merge)
            } else if let span = pass(dead: key) {
                guard compareKeys(span.upper, upper) < 0 else { return .ready(page) }
                steps += 1
                merge.seek(to: span.upper, .newest)
                continue
            }
            skip(key, &merge)
            if merge.state == .blocked { return needBlocks(key + [0], merge.supply) }
        }
        return merge.state == .blocked ? needBlocks(key, merge.supply) : .ready(page)
    }

    /// Returns whether an entry is a value that no range deletion hides. Notes garbage.
    @inline(__always)
    private mutating func checkVisible(_ entry: CursorEntry) -> Bool {
        guard entry.isTombstone || hasRangeDeletions && hidden.check(entry.key, entry.version)
        else { return true }
        if entry.version <= store.historyFloor,
            entry.isTombstone || reclaimable.check(entry.key, entry.version)
        {
            skipped.add(entry.key)
        }
        return false
    }

    /// Moves from a newer version of `key` to the newest version at or below the read's time.
    /// Returns false if the cursor has left the key, or is blocked.
    private mutating func seekVersion(of key: [UInt8], _ merge: inout Cursor) -> Bool {
        for _ in 0..<PageScan.stepsBeforeSeek {
            steps += 1
            merge.advance()
            guard merge.isOn(key) else { return false }
            if merge.entry.version <= time { return true }
        }
        steps += 1
        merge.seek(to: key, time)
        return merge.isOn(key)
    }

    /// Moves from a version of `key` to the first entry after all its versions.
    private mutating func skip(_ key: [UInt8], _ merge: inout Cursor) {
        for _ in 0..<PageScan.stepsBeforeSeek {
            steps += 1
            merge.advance()
            guard merge.isOn(key) else { return }
        }
        steps += 1
        merge.seek(to: key + [0], .newest)
    }

    // MARK: Backward

    /// Builds a page from the end of the range. For each key, finds the last key in any source,
    /// then reads the key like ``Store/get(_:at:blocks:)``.
    ///
    /// This is slower than a cursor that moves backwards through the versions. But it is correct
    /// for any number of versions.
    mutating func runBackward() -> StoreRead<StorePage> {
        guard compareKeys(lower, upper) < 0 else { return .ready(page) }
        var supply = MemorySupply(pinned: blocks, cache: store.cache, readahead: .backward)
        var bound = upper
        while true {
            let key: [UInt8]
            switch store.lastKey(from: lower, below: bound, &supply) {
            case .needs: return needBlocks(bound, supply)
            case .ready(let found):
                guard let found else { return .ready(page) }
                key = found
            }
            if isExhausted { return end(before: bound) }
            var next = key
            switch store.lookUp(key, at: time, &supply) {
            case .needs: return needBlocks(bound, supply)
            case .ready(let found?):
                guard makeRoom(for: key, found.bytes.count) else { return end(before: bound) }
                page.rows.append(key, found)
            // The look-up does not tell the age of the deletion, so each missing key counts.
            case .ready(nil):
                skipped.add(key)
                next = pass(dead: key)?.lower ?? key
            }
            steps += PageScan.stepsPerKeyBackward + Store.extraSteps(for: key)
            guard compareKeys(lower, next) <= 0 else { return .ready(page) }
            bound = next
        }
    }

    // MARK: Deleted keys

    /// Notes a key without a value. Returns the span around it, if the scan may skip one.
    private mutating func pass(dead key: [UInt8]) -> DeadSpans.Span? {
        guard let span = store.deadSpans.span(around: key, at: time) else {
            dead.add(key)
            return nil
        }
        reached(.deadSpanSkipped)
        dead.add(span)
        return span
    }

    /// Tells the store of the deleted keys since the last value. A read of an older version cannot
    /// know whether they have newer values.
    @inline(__always)
    mutating func endDeadRun() {
        guard !dead.isEmpty else { return }
        let newest = store.memtable.lastVersion
        let span = dead.end(since: newest, keysMin: store.configuration.deadSpanKeysMin)
        if let span, time >= newest { store.deadSpans.add(span) }
    }

    // MARK: The page

    /// Whether the page has done enough work for a loop turn. False before the first step, so that
    /// every page makes progress.
    private var isExhausted: Bool {
        steps > 0 && steps >= stepsMax
    }

    /// Requests the missing blocks. If too many bytes are pinned already, ends the page instead,
    /// provided that the page has made progress.
    private mutating func needBlocks(
        _ bound: [UInt8], _ supply: MemorySupply
    ) -> StoreRead<StorePage> {
        // The rest of the range is empty. A page token for it could lead to another tablet.
        if bound == (range.isReversed ? lower : upper) { return .ready(page) }
        let isFurther = bound != (range.isReversed ? upper : lower)
        if isFurther, blocks.bytes > store.configuration.scanPinnedBytesMax {
            return end(before: bound)
        }
        return .needs(supply.missing)
    }

    /// Counts a row. Returns false if the page is full: the row then belongs to the next page.
    @inline(__always)
    private mutating func makeRoom(for key: [UInt8], _ valueCount: Int) -> Bool {
        endDeadRun()
        let bytes = key.count - 1 + valueCount
        if page.rows.count == 0 {
            page.rows.reserve(range.itemsMax, keyBytes: key.count, valueBytes: valueCount)
        } else if page.rows.count >= range.itemsMax || pageBytes + bytes > range.bytesMax {
            return false
        }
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
