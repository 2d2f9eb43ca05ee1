import TenonCore

/// The recent creations and deletions, with which the ``KeyIndex`` also serves reads of the past.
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
        /// All shifts after the revision `floor`, the newest last.
        var shifts: [Shift] = []
        var shiftBytes: Int = 0
        var floor: Int64
    }

    private static let countsMax: Int = 256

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
            for change in changes where change.isShift {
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
        }
    }

    /// Returns how a range has grown between two revisions, and its deleted keys in their order.
    /// Returns nil if some of these changes are forgotten.
    func shifts(in span: KeySpan, after first: Int64, upTo last: Int64)
        -> (growth: Int64, deleted: [Bytes])?
    {
        let found: [Shift]? = state.withLock { state in
            guard first >= state.floor else { return nil }
            return state.shifts[state.shifts.firstPlace { $0.revision > first }...]
                .filter { $0.revision <= last && span.contains($0.key) }
        }
        guard let found else { return nil }
        let deleted = Set(found.lazy.filter { $0.difference < 0 }.map(\.key))
        return (found.reduce(0) { $0 + $1.difference }, deleted.sorted())
    }

    /// Removes the count that the previous page of a list has left.
    func takeRest(in span: KeySpan, at revision: Int64) -> Int64? {
        state.withLock { $0.rests.removeValue(forKey: Rest(span: span, revision: revision)) }
    }

    /// Remembers the number of keys behind a page, for one read at the same revision.
    func remember(rest count: Int64, in span: KeySpan, at revision: Int64) {
        state.withLock { state in
            if state.rests.count == Self.countsMax { state.rests = [:] }
            state.rests[Rest(span: span, revision: revision)] = count
        }
    }
}
