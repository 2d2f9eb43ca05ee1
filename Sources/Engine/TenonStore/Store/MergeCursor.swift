internal import TenonCore

/// Merges memtables and runs into a single sequence, in order of key, then newest version first. If
/// entries have the same key and version, the entry of the newest source comes first.
///
/// All parts are values that change in place, so a step inside a block allocates nothing. A caller
/// that keeps a copy of ``entry`` or its key during a step causes an allocation.
struct MergeCursor<Supply: BlockSupply> {
    /// While a source waits for a block, the next entry is unknown.
    private(set) var state = CursorState.end
    /// The current entry, if ``state`` is `entry`.
    private(set) var entry = CursorEntry()
    private(set) var supply: Supply
    private let memtables: [Memtable]
    private var runs: [RunCursor]
    /// The entries of the other sources as a binary heap: entry `n` comes before the entries
    /// `2n + 1` and `2n + 2`.
    private var waiting: [CursorEntry] = []

    /// Takes both kinds of sources newest first. Call ``seek(to:_:)`` before the first use.
    init(_ memtables: [Memtable], _ runs: [[Table]], _ supply: Supply) {
        self.init(memtables, slices: runs.map { $0[...] }, supply)
    }

    /// The same for parts of levels.
    init(_ memtables: [Memtable], slices runs: [ArraySlice<Table>], _ supply: Supply) {
        self.memtables = memtables
        self.runs = runs.indices.map { RunCursor(runs[$0], number: $0) }
        self.supply = supply
        waiting.reserveCapacity(memtables.count + runs.count)
    }

    /// The run of the current entry; negative for a memtable.
    private var run: Int { entry.source - memtables.count }

    /// The current entry's value, empty for a tombstone. A value of a table shares its block.
    @inline(__always)
    var value: Bytes {
        guard run >= 0 else { return memtables[entry.source].value(of: entry.node) }
        return Bytes(sharing: runs[run].block.bytes, in: valueRange)
    }

    /// Calls `body` with ``value`` where it lies. `body` does not write to the store.
    @inline(__always)
    func withValue(_ body: (UnsafeRawBufferPointer) throws(StoreError) -> Void) throws(StoreError) {
        guard run < 0 else { return try unsafe value.withUnsafeBytes(body) }
        try unsafe memtables[entry.source].withValue(at: entry.node.entry, body)
    }

    private var valueRange: Range<Int> { entry.place..<entry.place + entry.valueCount }

    /// Appends a copy of ``value`` to `buffer`.
    @inline(__always)
    func appendValue(to buffer: inout [UInt8]) {
        if run < 0 {
            memtables[entry.source].appendValue(of: entry.node, to: &buffer)
        } else {
            buffer.append(valueRange, of: runs[run].block.bytes)
        }
    }

    /// Whether the cursor is on a version of `key`.
    @inline(__always)
    func isOn(_ key: [UInt8]) -> Bool { state == .entry && compareKeys(entry.key, key) == 0 }

    /// Whether the cursor is on a key below `bound`.
    @inline(__always)
    func isBelow(_ bound: [UInt8]) -> Bool { state == .entry && compareKeys(entry.key, bound) < 0 }

    /// Moves to the first entry at or after (`key`, `version`). Moves all sources, even if a source
    /// is blocked, so that all missing blocks are known at once.
    mutating func seek(to key: [UInt8], _ version: Timestamp) {
        waiting.removeAll(keepingCapacity: true)
        var isBlocked = false
        for source in 0..<memtables.count + runs.count {
            var found = CursorEntry(source: source)
            let state =
                source < memtables.count
                ? memtables[source].seek(&found, to: key, version)
                : runs[source - memtables.count].seek(&found, to: key, version, &supply)
            if state == .entry { waiting.append(found) }
            if state == .blocked { isBlocked = true }
        }
        guard !isBlocked else { return state = .blocked }
        for place in (0..<waiting.count / 2).reversed() { sink(place) }
        takeWaiting()
    }

    /// Moves to the next entry.
    ///
    /// - Complexity: One comparison if the source stays first, otherwise O(log sources).
    mutating func advance() {
        precondition(state == .entry, "a step of a cursor that is \(state)")
        let run = run
        state =
            run < 0 ? memtables[entry.source].advance(&entry) : runs[run].advance(&entry, &supply)
        if state == .entry { yieldToWaiting() } else if state == .end { takeWaiting() }
    }

    /// Drops ``entry``, and continues with the first waiting entry.
    private mutating func takeWaiting() {
        guard let last = waiting.popLast() else { return state = .end }
        (entry, state) = (last, .entry)
        yieldToWaiting()
    }

    /// Exchanges ``entry`` for the first waiting entry, if that one comes earlier.
    private mutating func yieldToWaiting() {
        guard !waiting.isEmpty, waiting[0].isBefore(entry) else { return }
        swap(&entry, &waiting[0])
        sink(0)
    }

    /// Moves a waiting entry down the heap, until it comes before both children.
    private mutating func sink(_ start: Int) {
        var heap = waiting.mutableSpan
        var place = start
        while 2 * place + 1 < heap.count {
            var child = 2 * place + 1
            if child + 1 < heap.count, heap[child + 1].isBefore(heap[child]) { child += 1 }
            guard heap[child].isBefore(heap[place]) else { return }
            heap.swapAt(place, child)
            place = child
        }
    }
}
