internal import TenonCore

/// A flush or a compaction. The job has four steps:
///
/// 1. Merge the inputs into new tables, and open the new tables.
/// 2. Wait until the store lends its manifest. Other jobs may have changed the manifest meanwhile.
/// 3. Write a manifest that names the new tables.
/// 4. Remove the tables that the job replaced.
///
/// After a crash, the next open removes all tables that the manifest does not name. Before step 3,
/// these are the new tables; afterwards, these are the replaced tables.
///
/// Unchecked: only one thread at a time runs the job (``StoreJob``).
final class MergeJob: StoreJob, @unchecked Sendable {
    private enum Phase {
        case begin
        case merge
        case open
        case awaitManifest
        case switchManifest
        case removeReplaced
        case over
    }

    private let plan: any MergePlan
    /// Whether the input tables move to the output level without being rewritten.
    private let isMove: Bool
    /// Whether the input tables are dropped without a replacement.
    private let isDrop: Bool
    private var context: JobContext
    private let userRange: UserKeyRange?
    private var phase = Phase.begin

    private var supplies: [FileSupply] = []
    private var merge = MergeCursor([])
    private var filter: HistoryFilter
    /// The range tombstones to keep, not yet divided among the output tables.
    private var tombstones = RangeTombstones()
    private let output: MergeOutput
    /// The key from which a flush writes to level 1 (``AppendedKeys``); nil if there is none.
    private var appendedFrom: [UInt8]?
    private var result: StoreJobResult
    private var entriesTaken = 0
    /// The work that ``takeProgress()`` has reported so far.
    private var workTold = 0

    var kind: StoreJobKind { plan.kind }
    /// Flushes free space in the log. A compaction that holds the manifest delays flushes, so it is
    /// urgent too.
    var isUrgent: Bool { plan.kind == .flush || hasManifest }
    /// Whether the store has lent the manifest to this job.
    private(set) var hasManifest = false

    init(_ plan: any MergePlan, _ context: JobContext) {
        self.plan = plan
        self.context = context
        userRange = context.userRange
        isDrop = plan is DropPlan
        isMove =
            !isDrop && plan.isMove
            && !plan.runs.joined().contains(where: context.mayHoldForeignKeys)
        filter = HistoryFilter(floor: context.floor, tombstones: RangeTombstones())
        output = MergeOutput(context, isSplit: plan.outputLevel > 0)
        result = StoreJobResult(kind: plan.kind)
    }

    /// Whether no table below the output has data of the range. The output of a flush lies above
    /// all tables, including the tables of level 0.
    private static func isLast(
        _ levels: Levels, outputLevel: Int, _ lower: [UInt8], _ upper: [UInt8]
    ) -> Bool {
        levels.isEmpty(from: outputLevel == 0 ? 0 : outputLevel + 1, lower, upper)
    }

    func runSlice() throws(StoreError) -> StoreJobProgress {
        do throws(StoreError) {
            return try step()
        } catch {
            phase = .over
            // The new manifest may be on disk, so its tables must stay.
            if case .manifestFailed = error { throw error }
            output.removeFiles()
            throw error
        }
    }

    private func step() throws(StoreError) -> StoreJobProgress {
        switch phase {
        case .begin:
            try beginMerge()
            phase = isMove || isDrop ? .awaitManifest : .merge
            if isMove || isDrop { return .needsManifest }
        case .merge:
            if try mergeSlice() { phase = .open }
        case .open:
            guard try output.openNext() else { return .more }
            phase = .awaitManifest
            return .needsManifest
        case .awaitManifest:
            preconditionFailure("a slice of a \(kind) that waits for the manifest")
        case .switchManifest:
            try switchManifest()
            phase = .removeReplaced
        case .removeReplaced:
            let names = result.replaced.map(\.number.fileName)
            result.filesLeft = context.folder.removeUnreferenced(names)
            phase = .over
            return .finished(result)
        case .over:
            preconditionFailure("a slice of a \(kind) that is over")
        }
        return .more
    }

    /// Continues the job with the store's current manifest and tables. No other job changes them
    /// until the result of this job is installed.
    func lend(_ manifest: Manifest, _ levels: Levels) {
        precondition(phase == .awaitManifest, "a \(kind) got the manifest in phase \(phase)")
        var manifest = manifest
        // If this job wrote the store's first manifest, the store still has number 0.
        manifest.number = max(manifest.number, context.manifest.number)
        context.lend(manifest, levels)
        hasManifest = true
        phase = .switchManifest
    }

    private func beginMerge() throws(StoreError) {
        try context.found()
        if isPlanted(.appliedIndexApartFromData), let record = plan.record {
            var early = context.manifest
            early.flush = record
            try early.write(to: context.folder)
        }
        guard !isMove, !isDrop else { return }
        mergeTombstones()
        var cursors: [EntryCursor] = []
        if let memtable = plan.memtable {
            cursors.append(MemtableCursor(memtable))
            appendedFrom = AppendedKeys.border(
                of: memtable, behind: context.levels, context.configuration)
            if let appendedFrom { output.divide(at: appendedFrom) }
        }
        for run in plan.runs {
            let supply = FileSupply()
            supplies.append(supply)
            cursors.append(RunCursor(run, supply))
            result.bytesRead += run.reduce(0) { $0 + $1.entry.bytes }
        }
        try requireFreeSpace(for: result.bytesRead)
        merge = MergeCursor(cursors)
        merge.seek(to: [], .newest)
    }

    /// Merges the range tombstones of all inputs. The inputs can have many tombstones, so the event
    /// loop must not do this work (Rule S9).
    private func mergeTombstones() {
        var all = plan.memtable?.tombstones ?? RangeTombstones()
        for table in plan.runs.joined() { all.merge(table.tombstones) }
        filter = HistoryFilter(floor: context.floor, tombstones: all)
        tombstones = all.pruned(floor: context.floor) { lower, upper in
            MergeJob.isLast(context.levels, outputLevel: plan.outputLevel, lower, upper)
        }
    }

    /// Throws `noSpace` if the disk has less free space than the input takes. Otherwise the
    /// compaction would fill the disk, fail, and begin again.
    private func requireFreeSpace(for bytes: Int) throws(StoreError) {
        guard bytes > 0 else { return }
        let folder = context.folder
        let free = try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.freeBytes(at: folder.path)
        }
        guard free >= bytes else { throw .noSpace(path: folder.path) }
    }

    /// Merges as much input as a slice may process. Returns true at the end of the input.
    private func mergeSlice() throws(StoreError) -> Bool {
        var bytes = 0
        while let cursor = merge.current {
            if let userRange, userRange.excludes(cursor.key) {
                // Keys outside the range belong to other tablets. Skip the keys before the range,
                // and end the merge behind the range.
                guard compareKeys(cursor.key, userRange.lower) < 0 else { break }
                merge.seek(to: userRange.lower, .newest)
                continue
            }
            guard bytes < context.configuration.sliceBytes else { return false }
            // The 32 bytes stand for the fixed cost of an entry, which matters most for small
            // entries.
            bytes += 32 + cursor.key.count + cursor.valueCount
            try take(cursor)
            merge.advance()
        }
        for supply in supplies {
            if let failure = supply.failure { throw failure }
        }
        precondition(!merge.isBlocked, "a merge that is blocked without a failure")
        result.bytesRead = supplies.reduce(0) { $0 + $1.bytesRead }
        try output.finish(tombstones)
        return true
    }

    /// Bytes that writers need to fill the places in level 0 that this job frees.
    var levelZeroBytesFreed: Int {
        let tableBytesMax = context.configuration.memtableBytesMax
        return plan.levelZeroInputs.reduce(0) { $0 + min($1.entry.bytes, tableBytesMax) }
    }

    /// Returns the work done since the last call, the work that was left at the last call, and all
    /// work. The unit is an entry for a flush, and a byte for a compaction.
    func takeProgress() -> (done: Int, left: Int, total: Int) {
        let total = plan.memtable?.entryCount ?? result.bytesRead
        let done = plan.memtable == nil ? supplies.reduce(0) { $0 + $1.bytesRead } : entriesTaken
        defer { workTold = done }
        return (done - workTold, total - workTold, total)
    }

    private func take(_ cursor: EntryCursor) throws(StoreError) {
        entriesTaken += 1
        let isNewKey = filter.isNewKey(cursor.key)
        let keeps = filter.keeps(
            cursor.key, cursor.version, isTombstone: cursor.isTombstone
        ) {
            MergeJob.isLast(
                context.levels, outputLevel: plan.outputLevel, cursor.key, cursor.key + [0])
        }
        guard keeps else { return }
        // All versions of a key stay in the same table, so that the tables of a level do not
        // overlap.
        if isNewKey { try output.endTableIfDue(before: cursor.key, tombstones) }
        try output.add(cursor)
    }

    private func switchManifest() throws(StoreError) {
        let inputs = Array(plan.runs.joined())
        let tables = isMove ? inputs : output.tables
        let levels = context.levels
            .replacing(inputs, by: tables.filter { !isAppended($0) }, in: plan.outputLevel)
            .replacing([], by: tables.filter(isAppended), in: 1)
        var manifest = context.manifest
        manifest.number += 1
        manifest.historyFloor = max(manifest.historyFloor, context.floor)
        manifest.nextTable = max(manifest.nextTable, output.nextTable)
        manifest.levels = levels.entries
        if let record = plan.record { manifest.flush = record }
        try manifest.write(to: context.folder)
        result.content = (manifest, levels)
        result.flushedMemtable = plan.memtable
        guard !isMove else { return }
        result.replaced = inputs
        result.bytesWritten = tables.reduce(0) { $0 + $1.entry.bytes }
    }

    /// Whether a table of a flush lies behind all older tables. Compactions beside the flush do not
    /// change the answer, because they write no key that their inputs lack.
    private func isAppended(_ table: Table) -> Bool {
        appendedFrom.map { compareKeys(table.lower, $0) >= 0 } ?? false
    }
}
