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
            scan.endDeadRun()
            counters.scanSteps += scan.steps
            garbage.note(scan.skipped)
        }
        return range.isReversed ? scan.runBackward() : scan.runForward()
    }

    /// The further steps that a long key counts for, because a walk copies and compares its bytes.
    static func extraSteps(for key: [UInt8]) -> Int { key.count / 256 }

    /// The number of tables from which a scan checks only the start of a run for hidden tables.
    private static let longRunTables = 64

    /// Returns the runs that may contain keys of the half-open range, newest first. Leaves out
    /// tables that a range tombstone hides from a read at `time`.
    func runs(_ lower: [UInt8], _ upper: [UInt8], at time: Timestamp) -> [ArraySlice<Table>] {
        let runs = levels.slices(lower, upper)
        guard hasRangeDeletions else { return runs }
        func isHidden(_ table: Table) -> Bool {
            levels.isHidden(table, at: time) || memtable.tombstones.hides(table, at: time)
        }
        return runs.map { run in
            guard run.count < Store.longRunTables else { return run.drop(while: isHidden) }
            return Array(run).filter { !isHidden($0) }[...]
        }
    }

    /// Returns the last key of all sources that is below `bound` and not below `lower`. The key may
    /// be deleted, or newer than the read.
    func lastKey(
        from lower: [UInt8], below bound: [UInt8], _ supply: inout MemorySupply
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
        for run in levels.slices(lower, bound) {
            if let key = Store.lastKey(below: bound, in: run, &supply) { include(key) }
        }
        guard supply.missing.isEmpty else { return .needs(supply.missing) }
        return .ready(last.flatMap { compareKeys($0, lower) < 0 ? nil : $0 })
    }

    /// Returns the last key below `bound` in a run of tables. Also returns nil if a block is
    /// missing.
    private static func lastKey(
        below bound: [UInt8], in run: ArraySlice<Table>, _ supply: inout MemorySupply
    ) -> [UInt8]? {
        for table in run.reversed() {
            guard let index = supply.firstBlock(atOrAfter: bound, .newest, of: table) else {
                return nil
            }
            if index < table.index.blockCount {
                guard let block = supply.block(index, of: table) else { return nil }
                if let key = block.lastKey(below: bound) { return key }
            }
            // Block `index` has no key below the bound, but all keys of the previous block are
            // below.
            if index > 0 { return supply.lastKey(of: index - 1, of: table) }
        }
        return nil
    }
}
