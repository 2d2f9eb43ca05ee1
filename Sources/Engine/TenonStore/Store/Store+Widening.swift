package import TenonCore

/// Prepares a store for the keys of the next tablet (Rule M1).
///
/// A split leaves old copies of these keys behind. The next tablet may have deleted the keys since,
/// and dropped their tombstones. In a wider range, the old copies would count as values again.
extension Store {
    /// The next work of the caller of ``shed(from:)``.
    package enum Shedding {
        /// The store has no entry and no range deletion from the border on.
        case done
        case needsFlush
        /// ``Store/nextJob(canBegin:hasTurn:)`` returns the jobs.
        case needsJobs
    }

    /// Begins or continues to remove all user keys from `border` on, which is the tablet's end.
    ///
    /// - Complexity: O(tables + range deletions in memory).
    package func shed(from border: Bytes) -> Shedding {
        let first = StoreKey.user(border).prefixed
        guard !memtables.contains(where: { $0.reaches(first) }) else { return .needsFlush }
        guard ShedPlan(levels, from: first) != nil else { return .done }
        guard userRange?.upper == first else { return .needsFlush }
        isShedding = true
        return .needsJobs
    }

    /// Returns the next rewrite for ``shed(from:)``; nil at the end, or if the disk lacks space.
    func nextShedPlan() -> ShedPlan? {
        guard isShedding, let border = userRange?.upper, let plan = ShedPlan(levels, from: border),
            plan.bytesNeeded <= space.bytesForPurges
        else {
            isShedding = false
            return nil
        }
        return plan
    }

    /// Deletes ranges of user keys at versions that other keys may have passed. The ranges have no
    /// newer entries in tables.
    ///
    /// - Complexity: O(n log n) for the range deletions in the memtable.
    package func deleteLate(_ ranges: [(from: Bytes, to: Bytes, version: Timestamp)]) {
        guard !ranges.isEmpty else { return }
        memtable.insertLate(
            ranges.map {
                RangeDeletion(
                    lower: StoreKey.user($0.from).prefixed, upper: StoreKey.user($0.to).prefixed,
                    version: $0.version)
            })
    }

    /// Returns an estimate of the bytes of `keys` on disk and in memory, with their garbage.
    package func bytes(of keys: KeyInterval) -> Int {
        let first = StoreKey.user(keys.lower).prefixed
        return memtables.filter { $0.reaches(first) }
            .reduce(bytesOnDisk(from: keys.lower, upTo: keys.upper)) { $0 + $1.bytes }
    }
}

extension Memtable {
    /// Whether an entry or a range deletion concerns the prefixed key `first`, or a higher key.
    fileprivate func reaches(_ first: [UInt8]) -> Bool {
        entryCount > 0 && firstNode(atOrAfter: first, .newest) != nil
            || tombstones.deletions.contains { compareKeys($0.upper, first) > 0 }
    }
}

/// Rewrites a table in its place, without the keys and range deletions behind the tablet's end.
struct ShedPlan: MergePlan {
    let outputLevel: Int
    let runs: [[Table]]

    /// - Returns: nil if all tables end before the prefixed key `border`.
    init?(_ levels: Levels, from border: [UInt8]) {
        func reaches(_ table: Table) -> Bool { compareKeys(table.upper, border) > 0 }
        guard let level = levels.tables.firstIndex(where: { $0.contains(where: reaches) }),
            let table = levels.tables[level].first(where: reaches)
        else { return nil }
        (outputLevel, runs) = (level, [[table]])
    }

    var kind: StoreJobKind { .compaction(fromLevel: outputLevel) }
    var record: FlushRecord? { nil }
    var memtable: Memtable? { nil }
    var isMove: Bool { false }
    var levelZeroInputs: [Table] { [] }
}
