internal import TenonCore

/// Draws samples from new tables, and finds out which samples of all tables have become garbage.
///
/// A write does not know the size of the value that it replaces, and a look-up for each write would
/// be slow. Samples need no such look-up and no record on disk. The job changes no file.
///
/// Unchecked: only one thread at a time runs the job (``StoreJob``).
final class SurveyJob: StoreJob, @unchecked Sendable {
    let kind = StoreJobKind.survey
    let isUrgent = false

    private let context: JobContext
    /// The result of the previous survey.
    private let known: [TableNumber: [GarbageSample]]
    private var found: [TableNumber: [GarbageSample]] = [:]
    private var waiting: [Table]
    private var current: TableSurvey?
    private let samplesPerTable: Int

    init(_ context: JobContext, known: [TableNumber: [GarbageSample]]) {
        self.context = context
        self.known = known
        waiting = Array(context.levels.tables.joined())
        // The samples stay in memory, and the event loop visits those of a store at once (Rule S9).
        samplesPerTable = min(max(8, 1_024 / max(1, waiting.count)), 128)
    }

    func runSlice() throws(StoreError) -> StoreJobProgress {
        var bytes = 0
        while bytes < context.configuration.sliceBytes {
            guard let survey = current ?? waiting.popLast().map(begin) else {
                var result = StoreJobResult(kind: kind)
                (result.samples, result.hadManifest) = (found, false)
                return .finished(result)
            }
            current = survey.isFinished ? nil : survey
            if survey.isFinished { found[survey.table.number] = survey.samples }
            bytes += survey.isFinished ? 0 : try survey.step()
        }
        return .more
    }

    private func begin(_ table: Table) -> TableSurvey {
        let (newer, older) = context.levels.runs(around: [table])
        guard let samples = known[table.number] else {
            // Each sample keeps its key, so small tables and tables with long keys get fewer.
            let affordable = min(table.index.blockCount, (16 << 10) / table.upper.count)
            let count = min(samplesPerTable, max(8, affordable), table.properties.entryCount)
            let isDead = context.levels.isHidden(table, at: context.floor)
            return TableSurvey(
                of: table, isDead ? [table.sampleOfGarbage] : table.samplesOfRanges,
                drawing: isDead ? 0 : count, newer: newer + [[table]], older: older)
        }
        let unknown = newer.map { $0.filter { known[$0.number] == nil } }
        return TableSurvey(of: table, samples, drawing: 0, newer: unknown, older: older)
    }
}

/// The survey of one table, sample by sample.
private final class TableSurvey {
    let table: Table
    private(set) var samples: [GarbageSample]
    private let drawCount: Int
    private let newer: TableProbe
    private let older: TableProbe
    private let olderNumbers: [TableNumber]
    private let supply = FileSupply(readsAhead: false)
    private var draws: SeededGenerator
    private var (drawn, judged) = (0, 0)

    init(
        of table: Table, _ samples: [GarbageSample], drawing count: Int, newer: [[Table]],
        older: [[Table]]
    ) {
        self.table = table
        self.samples = samples
        drawCount = table.index.blockCount == 0 ? 0 : count
        self.newer = TableProbe(newer)
        self.older = TableProbe(older)
        olderNumbers = older.joined().map(\.number)
        draws = SeededGenerator(seed: table.number.rawValue)
    }

    var isFinished: Bool { drawn == drawCount && judged == samples.count }

    /// Judges the next sample, and returns the work in bytes.
    func step() throws(StoreError) -> Int {
        let before = bytesDecoded
        if judged == samples.count { samples.append(try draw()) }
        if samples[judged].death == nil { try judge(&samples[judged]) }
        judged += 1
        return 32 + bytesDecoded - before
    }

    private var bytesDecoded: Int { supply.bytesDecoded + newer.bytesDecoded + older.bytesDecoded }

    /// Returns the entry at a random byte of the next part of the table.
    private func draw() throws(StoreError) -> GarbageSample {
        let total = table.index.outline.end
        let offset = (drawn * total + Int(draws.below(UInt64(total)))) / drawCount
        drawn += 1
        let index = try supply.index(ofSection: table.index.section(at: offset), of: table)
        let block = index.block(at: offset)
        let place = index.place(of: block)
        let content = try supply.load(block, of: table)
        let target = (offset - place.offset) * content.bytes.count / place.bytes
        var key: [UInt8] = []
        var entry = content.entry(at: 0, key: &key)
        while entry.next <= target, !content.isEnd(entry.next) {
            entry = content.entry(at: entry.next, key: &key)
        }
        return GarbageSample(
            kind: entry.isTombstone ? .tombstone : .value, key: key, version: entry.version,
            weight: (table.entry.bytes + table.index.bytes) / drawCount)
    }

    private func judge(_ sample: inout GarbageSample) throws(StoreError) {
        var deletion: RangeDeletion?
        if case .range(let place) = sample.kind {
            deletion = table.tombstones.deletions[place]
            let isSuperseded = table.tombstones.isSuperseded(place, at: .newest)
            sample.death = isSuperseded ? table.tombstones.newestVersion : nil
        } else {
            sample.death = try newer.firstChange(of: sample.key, after: sample.version)
        }
        guard sample.kind != .value, !olderNumbers.contains(where: { $0 == sample.hiddenTable })
        else { return }
        let hidden =
            if let deletion { try older.table(under: deletion) } else {
                try older.table(with: sample.key)
            }
        sample.hiddenTable = hidden?.number
        if hidden == nil { sample.death = sample.version }
    }
}

extension Table {
    /// The only sample of a table that no read can see.
    fileprivate var sampleOfGarbage: GarbageSample {
        GarbageSample(
            kind: .value, key: lower, version: .zero, weight: entry.bytes + pinnedBytes,
            death: .zero)
    }

    /// Samples of the range deletions. Their weight is their memory, which exceeds their disk space.
    fileprivate var samplesOfRanges: [GarbageSample] {
        let count = min(16, tombstones.count)
        return (0..<count).map { part in
            let place = part * tombstones.count / count
            return GarbageSample(
                kind: .range(place), key: [], version: tombstones.deletions[place].version,
                weight: tombstones.bytes / count)
        }
    }
}
