internal import TenonCore

/// A flush, a compaction or a purge. The job has four steps:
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
        case inspect
        case merge
        case open
        case awaitManifest
        case switchManifest
        case removeReplaced
        case cancelled
        case over
    }

    private let plan: any MergePlan
    /// Whether the input tables move to the output level without being rewritten.
    private let isMove: Bool
    /// Whether the input tables are dropped without a replacement.
    private let isDrop: Bool
    private var context: JobContext
    private var phase = Phase.begin

    /// Nil before the first slice, and for a move or a drop.
    private var input: MergeInput?
    private let output: MergeOutput
    /// The key from which a flush writes to level 1 (``AppendedKeys``); nil if there is none.
    private var appendedFrom: [UInt8]?
    private var result: StoreJobResult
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
        isDrop = plan is DropPlan
        isMove = !isDrop && plan.isMove
        output = MergeOutput(context, isSplit: plan.outputLevel > 0)
        result = StoreJobResult(kind: plan.kind)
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
            phase = isMove || isDrop ? .awaitManifest : kind == .purge ? .inspect : .merge
            if isMove || isDrop { return .needsManifest }
        case .inspect: return try inspectSlice()
        case .merge:
            guard try input?.runSlice(into: output) ?? true else { return .more }
            result.bytesRead = input?.bytesRead ?? 0
            try output.finish()
            phase = .open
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
        case .cancelled:
            output.removeFiles()
            (result.hadManifest, phase) = (false, .over)
            return .finished(result)
        case .over:
            preconditionFailure("a slice of a \(kind) that is over")
        }
        return .more
    }

    /// Lets the next slice end the job without a result, if the job is a compaction that still merges.
    func cancel() {
        if case .compaction = kind, phase == .merge { phase = .cancelled }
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
        output.divide(at: plan.borders)
        if let memtable = plan.memtable {
            appendedFrom = AppendedKeys.border(
                of: memtable, behind: context.levels, context.configuration)
            if let appendedFrom { output.divide(at: [appendedFrom]) }
        }
        try requireFreeSpace(for: plan.bytesNeeded)
        input = MergeInput(plan, context)
    }

    /// Reads the input of a purge up to its first garbage. A table without garbage stays as it is.
    private func inspectSlice() throws(StoreError) -> StoreJobProgress {
        let hasEnded = try input?.runSlice(into: nil) ?? true
        if input?.hasGarbage == true {
            (input, phase) = (MergeInput(plan, context), .merge)
        } else if hasEnded {
            (result.clean, result.hadManifest, phase) = (inputs, false, .over)
            return .finished(result)
        }
        return .more
    }

    /// Throws `noSpace` if the disk has less free space than the output needs. Otherwise the
    /// compaction would fill the disk, fail, and begin again.
    private func requireFreeSpace(for bytes: Int) throws(StoreError) {
        guard bytes > 0 else { return }
        let folder = context.folder
        let free = try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.freeBytes(at: folder.path)
        }
        guard free >= bytes else { throw .noSpace(path: folder.path) }
    }

    private var inputs: [Table] { Array(plan.runs.joined()) }

    /// The size of the output so far, in bytes.
    var bytesWritten: Int { output.bytes }

    /// Bytes that writers need to fill the places in level 0 that this job frees.
    var levelZeroBytesFreed: Int {
        let tableBytesMax = context.configuration.memtableBytesMax
        return plan.levelZeroInputs.reduce(0) { $0 + min($1.entry.bytes, tableBytesMax) }
    }

    /// Returns the work done since the last call, the work that was left at the last call, and all
    /// work. The unit is an entry for a flush, and a byte for a compaction.
    func takeProgress() -> (done: Int, left: Int, total: Int) {
        guard let input, phase != .inspect else { return (0, 0, 0) }
        let total = plan.memtable?.entryCount ?? input.bytesTotal
        let done = plan.memtable == nil ? input.bytesRead : input.entriesTaken
        defer { workTold = done }
        return (done - workTold, total - workTold, total)
    }

    private func switchManifest() throws(StoreError) {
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
        result.written = tables
    }

    /// Whether a table of a flush lies behind all older tables. Compactions beside the flush do not
    /// change the answer, because they write no key that their inputs lack.
    private func isAppended(_ table: Table) -> Bool {
        appendedFrom.map { compareKeys(table.lower, $0) >= 0 } ?? false
    }
}
