package import TenonCore

/// The measures of a drill report, as pure functions of a history. `Docs/Reference/JSON.md`
/// describes the report.
package enum DrillMeasures {
    /// Whether an acknowledged write is lost, in every drill: its key has no value, an older value,
    /// or another value at the version of the write.
    ///
    /// - Parameters:
    ///   - value: the written value; nil if the caller has not kept it.
    ///   - found: the present value of the key.
    package static func isLost(_ version: Timestamp, value: Bytes? = nil, found: StoredValue?)
        -> Bool
    {
        guard let found, found.version >= version else { return true }
        return found.version == version && found.bytes != value ?? found.bytes
    }

    /// Returns the acknowledged writes that are missing at the end of a drill.
    ///
    /// Only the newest acknowledged write of each key counts, and only if its version is known.
    /// A delete can explain that the key has no value.
    ///
    /// - Parameter contents: returns the present value of a key.
    package static func lostWrites(
        in history: [HistoryOperation], contents: (Bytes) -> StoredValue?
    ) -> [HistoryOperation] {
        var (places, newest) = ([Bytes: Int](), [HistoryOperation]())
        for write in history where write.isAcknowledgedWrite {
            guard let key = write.key else { continue }
            if let place = places[key] {
                if write.writtenVersion > newest[place].writtenVersion { newest[place] = write }
            } else {
                places[key] = newest.count
                newest.append(write)
            }
        }
        let removals = RemovalIndex(history)
        return newest.compactMap { write in
            guard let key = write.key else { return nil }
            let now = contents(key)
            // A lost delete is visible only if an older value is back.
            if now == nil, write.isRemoval || removals.mayHaveRemoved(key) { return nil }
            return isLost(write.writtenVersion, found: now) ? write : nil
        }
    }

    /// Returns the reads that returned outdated data.
    ///
    /// Each read is compared with the acknowledged write of the highest version that was answered
    /// before the read was sent. The read is stale if it returned a lower version. A read without a
    /// value is stale if this write stored a value, and no delete explains the loss.
    package static func staleReads(in history: [HistoryOperation]) -> [HistoryOperation] {
        let answered = history.filter(\.isAcknowledgedWrite).sorted { $0.endsAt < $1.endsAt }
        let reads = history.filter(\.isAnsweredRead).sorted { $0.sentAt < $1.sentAt }
        let removals = RemovalIndex(history)
        var highest: [Bytes: HistoryOperation] = [:]
        var answeredCount = 0
        var stale: [HistoryOperation] = []
        for read in reads {
            while answeredCount < answered.count, answered[answeredCount].endsAt < read.sentAt {
                let write = answered[answeredCount]
                answeredCount += 1
                guard let key = write.key else { continue }
                if write.writtenVersion > highest[key]?.writtenVersion ?? .zero {
                    highest[key] = write
                }
            }
            guard let key = read.key, let write = highest[key] else { continue }
            if isStale(read, after: write, removals: removals) { stale.append(read) }
        }
        return stale
    }

    private static func isStale(
        _ read: HistoryOperation, after write: HistoryOperation, removals: RemovalIndex
    ) -> Bool {
        if case .value = read.read {
            guard let version = read.version else { return false }
            return version < write.writtenVersion
        }
        if write.isRemoval { return false }
        return !removals.mayRemove(write, before: read)
    }

    /// Returns the longest time between two successes that overlaps `fault`, on one tablet.
    ///
    /// The measurement lasts from `start` to `end`. If no success came before or after the fault,
    /// the gap extends to the start or the end of the measurement.
    package static func longestGap(
        successes: [Instant], overlapping fault: Range<Instant>, from start: Instant,
        to end: Instant
    ) -> TimeSpan {
        var longest = TimeSpan.zero
        var previous = start
        for moment in successes.sorted() + [end] {
            if moment >= fault.lowerBound, previous < fault.upperBound {
                longest = max(longest, moment.since(previous))
            }
            previous = max(previous, moment)
        }
        return longest
    }

    /// Returns the longest gap of the worst tablet. A success is an operation with the result `ok`.
    /// Without any success, the gap is the whole measurement.
    package static func worstGap(
        in history: [HistoryOperation], overlapping fault: Range<Instant>, from start: Instant,
        to end: Instant
    ) -> TimeSpan {
        let answered = history.filter { $0.result == .ok && $0.at != nil && $0.answeredAt != nil }
        var moments: [TabletID: [Instant]] = [:]
        for operation in answered {
            guard let tablet = operation.at?.tablet else { continue }
            moments[tablet, default: []].append(operation.endsAt)
        }
        return moments.keys.sorted().map { tablet in
            longestGap(
                successes: moments[tablet] ?? [], overlapping: fault, from: start, to: end)
        }.max() ?? end.since(start)
    }

    /// Returns the number of writes that were sent before `moment`, but not answered yet. A write
    /// of unknown outcome counts at all later times.
    package static func writesInFlight(
        in history: [HistoryOperation], at moment: Instant
    ) -> Int {
        history.count { $0.isWrite && $0.sentAt <= moment && $0.endsAt > moment }
    }
}

extension HistoryOperation {
    /// Whether the operation deletes a single key.
    fileprivate var isRemoval: Bool {
        switch action {
        case .delete, .compareAndDelete: true
        case .get, .getMany, .put, .compareAndSet, .scan, .deleteRange, .transaction, .other: false
        }
    }

    /// The version of the write; zero if unknown.
    fileprivate var writtenVersion: Timestamp { version ?? at?.version ?? .zero }

    fileprivate var isAcknowledgedWrite: Bool {
        isWrite && result == .ok && key != nil && writtenVersion > .zero
    }

    fileprivate var isAnsweredRead: Bool {
        guard case .get = action else { return false }
        return result == .ok && read != nil && asOf == nil
    }
}

/// Finds deletes that can explain a missing value.
private struct RemovalIndex {
    private var byKey: [Bytes: [HistoryOperation]] = [:]
    private var ranges: [HistoryOperation] = []

    init(_ history: [HistoryOperation]) {
        for operation in history where operation.result != .fail {
            if operation.isRemoval, let key = operation.key {
                byKey[key, default: []].append(operation)
            } else if case .deleteRange = operation.action {
                ranges.append(operation)
            }
        }
    }

    /// Whether a delete can explain that `key` has no value at the end. Range deletes count unless
    /// they failed. Other deletes count only if their outcome is unknown.
    func mayHaveRemoved(_ key: Bytes) -> Bool {
        byKey[key]?.contains { $0.result == .unknown } == true
            || ranges.contains { $0.removes(key) }
    }

    /// Whether a delete can have removed the value of `write` before `read` ended. The delete must
    /// be newer than `write`, or its outcome must be unknown.
    func mayRemove(_ write: HistoryOperation, before read: HistoryOperation) -> Bool {
        guard let key = write.key else { return false }
        let candidates = (byKey[key] ?? []) + ranges.filter { $0.removes(key) }
        return candidates.contains { removal in
            removal.sentAt <= read.endsAt
                && (removal.result == .unknown || removal.writtenVersion > write.writtenVersion)
        }
    }
}

extension HistoryOperation {
    fileprivate func removes(_ key: Bytes) -> Bool {
        guard case .deleteRange(let from, let to) = action else { return false }
        return key >= from && to.map { key < $0 } ?? true
    }
}
