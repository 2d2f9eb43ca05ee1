import TenonCore

/// The numbers of keys in recently read ranges. Without them, each page would scan its whole range.
final class RangeCounts: Sendable {
    private struct Rest: Hashable {
        var span: KeySpan
        var revision: Int64
    }

    /// The creation or the deletion of a key.
    private struct Shift {
        var key: Bytes
        var revision: Int64
        var difference: Int64

        var footprint: Int { key.count + 96 }
    }

    private struct State {
        /// The ranges that the next pages of lists will ask for.
        var rests: [Rest: Int64] = [:]
        /// The largest ranges that were scanned.
        var totals: [KeySpan: (count: Int64, revision: Int64)] = [:]
        /// All shifts after the revision `floor`, the newest last.
        var shifts: [Shift] = []
        var shiftBytes: Int = 0
        var floor: Int64
    }

    private static let countsMax: Int = 256
    /// The number of shifts that cost as much as the scan of one key.
    private static let shiftsPerKey: Int = 64

    private let shiftBytesMax: Int
    private let state: Locked<State>

    /// All changes after `revision` must reach ``note(_:)`` before a read sees them.
    init(after revision: Int64, shiftBytesMax: Int = 32 << 20) {
        self.shiftBytesMax = shiftBytesMax
        state = Locked(State(floor: revision))
    }

    /// Takes the changes of a commit.
    func note(_ changes: [KeyChange]) {
        guard !changes.isEmpty else { return }
        state.withLock { state in
            for change in changes where change.record.isLive != (change.previous?.isLive ?? false) {
                let shift = Shift(
                    key: change.key, revision: change.revision,
                    difference: change.record.isLive ? 1 : -1)
                state.shifts.append(shift)
                state.shiftBytes += shift.footprint
            }
            guard state.shiftBytes > shiftBytesMax else { return }
            var dropped = 0
            while state.shiftBytes > shiftBytesMax / 2 {
                state.shiftBytes -= state.shifts[dropped].footprint
                state.floor = state.shifts[dropped].revision
                dropped += 1
            }
            state.shifts.removeFirst(dropped)
            state.totals = state.totals.filter { [floor = state.floor] in $1.revision >= floor }
        }
    }

    /// Returns the number of keys at a revision; nil if the caller has to scan.
    func count(in span: KeySpan, at revision: Int64) -> Int64? {
        state.withLock { state in
            let rest = Rest(span: span, revision: revision)
            if let count = state.rests.removeValue(forKey: rest) { return count }
            guard let known = state.totals[span] else { return nil }
            let (first, last) = (min(known.revision, revision), max(known.revision, revision))
            guard first >= state.floor else { return nil }
            let start = (state.shifts.lastIndex { $0.revision <= first } ?? -1) + 1
            guard (state.shifts.count - start) / Self.shiftsPerKey <= known.count else {
                return nil
            }
            var difference: Int64 = 0
            for shift in state.shifts[start...]
            where shift.revision <= last && span.contains(shift.key) {
                difference += shift.difference
            }
            guard revision == last else { return known.count - difference }
            state.totals[span] = (known.count + difference, revision)
            return known.count + difference
        }
    }

    /// Remembers the result of a scan, for reads at any revision.
    func remember(total count: Int64, in span: KeySpan, at revision: Int64) {
        state.withLock { state in
            guard revision >= state.floor else { return }
            state.totals[span] = (count, revision)
            guard state.totals.count > Self.countsMax,
                let smallest = state.totals.min(by: { $0.value.count < $1.value.count })
            else { return }
            state.totals[smallest.key] = nil
        }
    }

    /// Remembers the number of keys behind a page, for one read at the same revision.
    func remember(rest count: Int64, in span: KeySpan, at revision: Int64) {
        state.withLock { state in
            if state.rests.count == Self.countsMax { state.rests = [:] }
            state.rests[Rest(span: span, revision: revision)] = count
        }
    }
}
