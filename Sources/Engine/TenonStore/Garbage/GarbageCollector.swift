internal import TenonCore

/// The next work against the garbage of a store.
package enum ReclaimStep {
    /// The caller flushes the memtable.
    case flush
    /// The caller runs this survey or purge, and then asks again.
    case run(any StoreJob)
}

extension Store {
    /// Whether ``nextReclaimStep()`` may have work. - Complexity: O(1).
    package var wantsReclaiming: Bool { garbage.wantsReview(of: self) }

    /// Whether a survey or a purge is under way.
    package var isReclaiming: Bool { jobsOut.isReclaiming }

    /// Returns the next work against garbage; nil if there is none, or if a compaction runs. The
    /// caller asks every few seconds.
    package func nextReclaimStep() -> ReclaimStep? {
        guard !jobsOut.isCompacting, !isReclaiming, !jobsOut.isReplacing else { return nil }
        return garbage.nextStep(for: self)
    }

    /// Lets the next steps remove all garbage below the present history floor, however little.
    package func beginFullPurge() { garbage.beginFullPurge(of: self) }

    /// Whether the history floor has risen since the last ``beginFullPurge()``, or since the open.
    package var hasUnpurgedHistory: Bool { historyFloor > garbage.fullPurgeFloor }
}

/// Decides when a store removes deleted, expired and overwritten data (Rule S13).
///
///     new tables ─▶ survey ─▶ samples ─▶ review ─┬─▶ flush, if the memtable replaces much data
///          ▲                                     └─▶ purge of a table with much garbage ─┐
///          └─────────────────────────────────────────────────────────────────────────────┘
///
/// Samples only choose the work. The purge itself decides exactly which entries go.
final class GarbageCollector {
    /// The state of a store on which a review depends.
    private struct Stamp: Equatable {
        let content: UInt64
        let floor: Timestamp
        let memtableBytes: Int
        let isDiskShort: Bool

        init(_ store: Store) {
            (content, floor) = (store.contentGeneration, store.historyFloor)
            (memtableBytes, isDiskShort) = (store.memtableBytes, store.space.isShort)
        }
    }

    private var samples: [TableNumber: [GarbageSample]] = [:]
    /// The memory of the samples, in bytes.
    private(set) var sampleBytes = 0
    /// The content that the samples describe, and the content that the last survey began with.
    private var surveyed: (finished: UInt64?, begun: UInt64?)
    private var hasNewSamples = false
    /// The history floor of the last purge.
    private var purgeFloor = Timestamp.zero
    private var lastReview: GarbageReview?
    /// The state in which the last review found no work; nil if work may be left.
    private var settled: Stamp?
    private var fullPurge: FullPurge?
    /// Whether the running purge is the next step of the full purge.
    private var isStepOfFullPurge = false
    private var skipped = SkippedGarbage()
    /// The history floor at the start of the last full purge of the whole store.
    private(set) var fullPurgeFloor = Timestamp.zero

    func wantsReview(of store: Store) -> Bool { settled != Stamp(store) }

    func beginFullPurge(of store: Store) {
        (fullPurge, fullPurgeFloor) = (FullPurge(of: store), store.historyFloor)
        (isStepOfFullPurge, settled) = (false, nil)
    }

    /// Notes the garbage that a scan has passed.
    func note(_ passed: SkippedGarbage) {
        guard passed.count > 0, fullPurge == nil else { return }
        skipped.add(passed)
        settled = nil
    }

    /// Notes the result of a job.
    func note(_ result: StoreJobResult) {
        if let found = result.samples {
            (samples, surveyed.finished, hasNewSamples) = (found, surveyed.begun, true)
            // Tidy: the sum is the same in every order.
            sampleBytes = found.values.joined().reduce(0) { $0 + 96 + $1.key.count }
        }
        fullPurge?.note(merged: result.replaced, into: result.written)
        if result.kind == .purge, isStepOfFullPurge {
            fullPurge?.finish(result.written + result.clean)
        }
        // Without this, wrong samples would start the same purge again and again.
        for table in result.clean {
            samples[table.number]?.removeAll { $0.death ?? .newest <= purgeFloor }
        }
    }

    func nextStep(for store: Store) -> ReclaimStep? {
        settled = nil
        let hasTables = !samples.isEmpty || store.levels.bytes > 0
        let isStale = hasTables && surveyed.finished != store.contentGeneration
        // A review follows each survey, because the tables of a busy store change all the time.
        if !exchange(&hasNewSamples, with: false), isStale {
            surveyed.begun = store.contentGeneration
            return .run(SurveyJob(store.makeContext(for: .survey), known: samples))
        }
        let review = GarbageReview(of: store, samples)
        lastReview = review
        if fullPurge == nil, let wanted = skipped.fullPurge(of: store) {
            (fullPurge, skipped) = (wanted, SkippedGarbage())
        }
        let awaitsFlush = fullPurge?.awaitsFlush(of: store) ?? false
        if awaitsFlush, store.canFreeze { return .flush }
        if !awaitsFlush, let job = continueFullPurge(of: store, review) { return .run(job) }
        isStepOfFullPurge = false
        for table in review.dueTables {
            if let job = purge(table, of: store, review) { return .run(job) }
        }
        // Constant deletes always make a flush due. Only purges free space, so they come first.
        if review.isFlushDue, store.canFreeze { return .flush }
        if fullPurge == nil, review.dueTables.isEmpty, !isStale { settled = Stamp(store) }
        return nil
    }

    /// Returns the next purge of the full purge; nil at the end, or while the disk lacks space.
    private func continueFullPurge(of store: Store, _ review: GarbageReview) -> MergeJob? {
        guard let table = fullPurge?.tablesLeft(in: store.levels).first else {
            fullPurge = nil
            return nil
        }
        isStepOfFullPurge = true
        return purge(table, of: store, review)
    }

    /// Starts a purge; nil if the disk lacks space.
    private func purge(_ table: Table, of store: Store, _ review: GarbageReview) -> MergeJob? {
        let isHidden = store.levels.isHidden(table, at: store.historyFloor)
        let liveBytes = isHidden ? 0 : review.bytesNeeded(toPurge: table)
        guard liveBytes <= store.space.bytesForPurges else { return nil }
        let bytesMax = min(store.configuration.tableBytesMax, store.space.bytesForPurges)
        purgeFloor = store.historyFloor
        return store.start(
            PurgePlan(table, liveBytes: liveBytes, bytesMax: bytesMax, in: store.levels))
    }

    /// Returns the figures of the last review. Newer data counts as live.
    func figures(of store: Store) -> GarbageFigures {
        let tables = store.levels.tables.joined()
        let total = store.levels.bytes + store.memtableBytes
        let reclaimable = min(total, lastReview?.reclaimableBytes ?? 0)
        let retained = min(total - reclaimable, lastReview?.retainedBytes ?? 0)
        return GarbageFigures(
            liveBytes: total - reclaimable - retained, reclaimableBytes: reclaimable,
            retainedBytes: retained,
            tombstones: tables.reduce(0) { $0 + $1.properties.tombstoneCount + $1.tombstones.count }
                + store.memtables.reduce(0) { $0 + $1.tombstoneCount + $1.tombstones.count },
            purgeBytesLeft: fullPurge.map { Levels.bytes(of: $0.tablesLeft(in: store.levels)) })
    }
}
