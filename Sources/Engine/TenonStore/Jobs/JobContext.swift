internal import TenonCore

/// The state of a store that a job works with. The state is immutable, so the event loop continues
/// meanwhile.
struct JobContext: Sendable {
    let folder: StoreFolder
    let configuration: StoreConfiguration
    /// The manifest at the start of the job. While a merge writes its tables, other jobs may change
    /// the store's manifest. The merge then gets the current manifest from ``lend(_:_:)``.
    private(set) var manifest: Manifest
    private(set) var levels: Levels
    /// The first number for the job's tables. Jobs that run at the same time have separate ranges
    /// of numbers.
    let firstTable: TableNumber
    /// The history floor: no later read is below this version.
    let floor: Timestamp
    /// The range of user keys that belong to the tablet; nil if all keys do.
    let userRange: UserKeyRange?
    /// The cluster version that limits the formats of new tables.
    let logic: ClusterVersion

    init(
        folder: StoreFolder, configuration: StoreConfiguration, manifest: Manifest,
        levels: Levels, firstTable: TableNumber, floor: Timestamp,
        userRange: UserKeyRange?, logic: ClusterVersion
    ) {
        self.folder = folder
        self.configuration = configuration
        self.manifest = manifest
        self.levels = levels
        self.firstTable = firstTable
        self.floor = floor
        self.userRange = userRange
        self.logic = logic
    }

    /// Updates the manifest and the tables. No other job changes them until this job ends.
    mutating func lend(_ manifest: Manifest, _ levels: Levels) {
        self.manifest = manifest
        self.levels = levels
    }

    /// Makes the folder's name durable and writes the store's first manifest, unless the store has
    /// a manifest. The manifest must exist before the first table, because tables without a
    /// manifest count as damage.
    mutating func found() throws(StoreError) {
        guard !manifest.isFounded else { return }
        let parent = folder.parentPath
        try folder.unreferenced { fileSystem throws(FileError) in
            try fileSystem.syncDirectory(parent)
        }
        var first = manifest
        first.number = 1
        // This manifest is empty, so it needs no key. If the job fails, the store does not know
        // the file, and could not report its key as used.
        try first.write(to: StoreFolder(fileSystem: folder.fileSystem, path: folder.path))
        manifest = first
    }
}

/// The range of prefixed user keys that belong to a tablet.
struct UserKeyRange: Sendable {
    let lower: [UInt8]
    /// The first key behind the range; nil if the range has no end.
    let upper: [UInt8]?

    func holdsAll(of table: Table) -> Bool {
        compareKeys(table.lower, lower) >= 0
            && upper.map { compareKeys(table.upper, $0) <= 0 } ?? true
    }

    /// Whether the table has only user keys, and all of them belong to other tablets.
    func isOutside(_ table: Table) -> Bool {
        table.lower.first == KeySpaceTag.user.rawValue
            && (compareKeys(table.upper, lower) <= 0
                || upper.map { compareKeys(table.lower, $0) >= 0 } ?? false)
    }

    /// Whether `key` is a user key of another tablet. A split leaves such keys in the tables.
    func excludes(_ key: [UInt8]) -> Bool {
        guard key.first == KeySpaceTag.user.rawValue else { return false }
        return compareKeys(key, lower) < 0 || upper.map { compareKeys(key, $0) >= 0 } ?? false
    }
}

/// The inputs of a merge, and the level of its output.
protocol MergePlan: Sendable {
    var kind: StoreJobKind { get }
    var outputLevel: Int { get }
    /// The record that a flush saves with its data; nil for a compaction.
    var record: FlushRecord? { get }
    /// The memtable to write to tables; nil for a compaction.
    var memtable: Memtable? { get }
    /// The runs of tables that the merge replaces, newest first.
    var runs: [[Table]] { get }
    /// Whether the tables can move to the output level without being rewritten.
    var isMove: Bool { get }
    /// The tables of level 0 that the merge reads.
    var levelZeroInputs: [Table] { get }
    /// The free disk space without which the merge does not begin, in bytes.
    var bytesNeeded: Int { get }
    /// The prefixed keys at which the output begins a new table.
    var borders: [[UInt8]] { get }
}

extension MergePlan {
    var bytesNeeded: Int { isMove ? 0 : Levels.bytes(of: runs.joined()) }
    var borders: [[UInt8]] { [] }
}

/// Writes a frozen memtable to level 0, except for its ``AppendedKeys``.
struct FlushPlan: MergePlan {
    let frozen: Memtable
    let flushRecord: FlushRecord

    init(memtable: Memtable, record: FlushRecord) {
        frozen = memtable
        flushRecord = record
    }

    var kind: StoreJobKind { .flush }
    var outputLevel: Int { 0 }
    var record: FlushRecord? { flushRecord }
    var memtable: Memtable? { frozen }
    var runs: [[Table]] { [] }
    var isMove: Bool { false }
    var levelZeroInputs: [Table] { [] }
}

/// Drops tables that contain only keys of other tablets. A split leaves such tables behind.
struct DropPlan: MergePlan {
    let runs: [[Table]]

    /// - Returns: nil if there is no such table.
    init?(_ levels: Levels, _ userRange: UserKeyRange?) {
        guard let userRange else { return nil }
        let foreign = levels.tables.joined().filter(userRange.isOutside)
        guard !foreign.isEmpty else { return nil }
        runs = [foreign]
    }

    var kind: StoreJobKind { .compaction(fromLevel: 0) }
    var outputLevel: Int { 0 }
    var record: FlushRecord? { nil }
    var memtable: Memtable? { nil }
    var isMove: Bool { true }
    var levelZeroInputs: [Table] { [] }
}

/// Merges tables of level 0 with each other or into level 1, or the runs of stripes.
struct CompactionPlan: MergePlan {
    let outputLevel: Int
    let runs: [[Table]]
    var isMove = false
    private(set) var levelZeroInputs: [Table] = []
    private(set) var borders: [[UInt8]] = []

    /// - Parameters:
    ///   - tables: The oldest tables of level 0, newest first.
    ///   - below: The tables of level 1 that overlap `tables`.
    init(sinking tables: ArraySlice<Table>, onto below: ArraySlice<Table>, borders: [[UInt8]]) {
        outputLevel = 1
        runs = tables.map { [$0] } + (below.isEmpty ? [] : [Array(below)])
        levelZeroInputs = Array(tables)
        self.borders = borders
        isMove =
            below.isEmpty && CompactionPlan.canMove(levelZeroInputs)
            && !tables.contains { table in borders.contains { table.overlaps($0, $0) } }
    }

    /// - Parameter tables: Consecutive tables of level 0, newest first.
    init(withinLevelZero tables: ArraySlice<Table>) {
        outputLevel = 0
        runs = tables.map { [$0] }
        levelZeroInputs = Array(tables)
    }

    /// - Parameter runs: Tables below level 0, newest first, with all tables down to `level` that
    ///   they overlap.
    init(merging runs: [[Table]], to level: Int, borders: [[UInt8]]) {
        outputLevel = level
        self.runs = runs
        self.borders = borders
    }

    /// - Parameter runs: Tables below level 0, which overlap no other table down to `level`.
    init(moving runs: [[Table]], to level: Int) {
        outputLevel = level
        self.runs = runs
        isMove = true
    }

    /// Whether a merge of `tables` would write the same entries again. Such tables move down
    /// without being rewritten. So an import with keys in rising order is written only once,
    /// instead of once for each level.
    ///
    /// Tables with tombstones are always merged, because a merge may drop tombstones.
    private static func canMove(_ tables: [Table]) -> Bool {
        let sorted = tables.sorted { compareKeys($0.lower, $1.lower) < 0 }
        return sorted.allSatisfy {
            $0.tombstones.isEmpty && $0.properties.tombstoneCount == 0
        }
            && zip(sorted, sorted.dropFirst()).allSatisfy {
                compareKeys($0.upper, $1.lower) <= 0
            }
    }

    var kind: StoreJobKind { .compaction(fromLevel: levelZeroInputs.isEmpty ? 1 : 0) }
    var record: FlushRecord? { nil }
    var memtable: Memtable? { nil }
}
