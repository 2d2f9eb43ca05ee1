internal import TenonCore

/// The data that a merge keeps, slice by slice: first the range deletions, then the entries.
///
/// Only jobs use this type, because it reads files, and the inputs can have many range deletions.
struct MergeInput {
    private let userRange: UserKeyRange?
    private let sliceBytes: Int
    private var merge: MergeCursor<[FileSupply]>
    private var filter: HistoryFilter
    private var deletionsTaken = 0
    private(set) var entriesTaken = 0
    /// The size of the tables that the merge has to read.
    let bytesTotal: Int
    /// Whether the merge has left out something so far.
    private(set) var hasGarbage: Bool

    init(_ plan: any MergePlan, _ context: JobContext) {
        (userRange, sliceBytes) = (context.userRange, context.configuration.sliceBytes)
        let runs = plan.runs.map { $0.filter { !context.levels.isHidden($0, at: context.floor) } }
        bytesTotal = Levels.bytes(of: runs.joined())
        hasGarbage = bytesTotal < Levels.bytes(of: plan.runs.joined())
        var deletions = runs.joined().flatMap(\.tombstones.deletions)
        if plan is ShedPlan {
            deletions = deletions.compactMap { $0.clipped(from: nil, to: context.userRange?.upper) }
        }
        if let memtable = plan.memtable {
            deletions +=
                memtable.logic >= .ttlRows
                ? memtable.tombstones.deletions : memtable.deletionsWithGaps
        }
        filter = HistoryFilter(
            for: plan, context, tombstones: RangeTombstones(deletions.rejoined()))
        merge = MergeCursor(plan.memtable.map { [$0] } ?? [], runs, runs.map { _ in FileSupply() })
        merge.seek(to: [], .newest)
    }

    /// Bytes read from the input tables so far.
    var bytesRead: Int { merge.supply.reduce(0) { $0 + $1.bytesRead } }

    /// Passes the next slice to `output`. Without an output, only looks for garbage.
    ///
    /// - Returns: whether the input has ended.
    mutating func runSlice(into output: MergeOutput?) throws(StoreError) -> Bool {
        var budget = sliceBytes + filter.bytesProbed
        while deletionsTaken < filter.tombstones.count {
            guard budget > filter.bytesProbed else { return false }
            let deletion = filter.tombstones.deletions[deletionsTaken]
            let isKept = try filter.keepsDeletion(at: deletionsTaken)
            if isKept { output?.add(deletion) } else { hasGarbage = true }
            budget -= deletion.bytes
            deletionsTaken += 1
        }
        while merge.state == .entry {
            if let userRange, userRange.excludes(merge.entry.key) {
                // Keys outside the range belong to other tablets. Skip the keys before the range,
                // and end the merge behind the range.
                hasGarbage = true
                guard compareKeys(merge.entry.key, userRange.lower) < 0 else { break }
                merge.seek(to: userRange.lower, .newest)
                continue
            }
            guard budget > filter.bytesProbed else { return false }
            // The 32 bytes stand for the fixed cost of an entry, which matters most for small
            // entries.
            budget -= 32 + merge.entry.key.count + merge.entry.valueCount
            try takeEntry(into: output)
            merge.advance()
        }
        for supply in merge.supply {
            if let failure = supply.failure { throw failure }
        }
        precondition(merge.state != .blocked, "a merge that is blocked without a failure")
        return true
    }

    private mutating func takeEntry(into output: MergeOutput?) throws(StoreError) {
        entriesTaken += 1
        let verdict = try filter.judge(merge.entry)
        guard verdict != .dropped else { return hasGarbage = true }
        // All versions of a key stay in the same table, so that the tables of a level do not
        // overlap.
        if verdict == .beginsKey { try output?.endTableIfDue(before: merge.entry.key) }
        try unsafe merge.withValue { value throws(StoreError) in
            try unsafe output?.add(merge.entry, value)
        }
    }
}
