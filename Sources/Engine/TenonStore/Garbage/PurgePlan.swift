internal import TenonCore

/// Rewrites a table in its place, without its garbage.
///
/// A purge looks into the newer and the older tables, but does not rewrite them. So it needs free
/// space only for the live data of one table (Rule L6).
struct PurgePlan: MergePlan {
    let outputLevel: Int
    let runs: [[Table]]
    let bytesNeeded: Int

    /// Below level 0, the plan includes small neighbours. Otherwise, the remains of old tables
    /// would add up to ever more files.
    ///
    /// - Parameters:
    ///   - liveBytes: the space that the output for `table` needs.
    ///   - bytesMax: the size up to which neighbours join the output.
    init(_ table: Table, liveBytes: Int, bytesMax: Int, in levels: Levels) {
        outputLevel = levels.tables.firstIndex { $0.contains { $0 === table } } ?? 0
        var (tables, bytes) = ([table], liveBytes)
        let run = levels.tables[outputLevel]
        if outputLevel > 0, liveBytes > 0, let place = run.firstIndex(where: { $0 === table }) {
            for other in [place - 1, place + 1] where run.indices.contains(other) {
                let size = run[other].entry.bytes
                guard size <= bytesMax / 4, bytes + size <= bytesMax,
                    run[other].lower.first == table.lower.first,
                    PurgePlan.keepsStripesApart(table, run[other], in: levels)
                else { continue }
                tables.insert(run[other], at: other < place ? 0 : tables.count)
                bytes += size
            }
        }
        (runs, bytesNeeded) = ([tables], bytes)
    }

    /// Whether one table in place of two joins no stripes that have further tables.
    private static func keepsStripesApart(_ one: Table, _ other: Table, in levels: Levels) -> Bool {
        guard let first = levels.stripe(of: one), let second = levels.stripe(of: other) else {
            return false
        }
        return first.lower == second.lower || first.isTable && second.isTable
    }

    var kind: StoreJobKind { .purge }
    var record: FlushRecord? { nil }
    var memtable: Memtable? { nil }
    var isMove: Bool { false }
    var levelZeroInputs: [Table] { [] }
}
