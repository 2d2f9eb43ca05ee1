package import TenonChecker
package import TenonCore

/// A period in which a part of the machine did not serve the ``PauseProbe``.
package struct MachinePause: Hashable, Sendable {
    /// The parts that the probe watches. A pause of the scheduler also delays the disk's thread.
    package enum Part: String, Encodable, CaseIterable, Sendable {
        case scheduler, disk
    }

    package let part: Part
    package let period: Range<Instant>

    /// The shortest election timeout, which is also the stall bound (Rule C1).
    private static let electionTimeout = TimeSpan.milliseconds(500)
    /// The longest time that a cluster gets to recover from a pause.
    private static let aftermathMax = TimeSpan.seconds(2)

    /// The duration of the pause.
    package var length: TimeSpan { period.length }

    /// Whether a correct cluster may change its leaders because of the pause.
    package var canCauseElection: Bool { length >= MachinePause.electionTimeout }

    /// The pause and the time to recover from it. At half of its maximum load, a cluster needs the
    /// length of the pause again to serve the operations that have waited.
    fileprivate var withAftermath: Range<Instant> {
        period.lowerBound..<(period.upperBound + min(length, MachinePause.aftermathMax))
    }
}

/// Subtracts the pauses of the machine from measured times.
///
/// The pauses *explain* a missed bound if the remaining time keeps the bound. So a pause counts
/// only as far as it overlaps the measured time, and simultaneous pauses count once.
package struct MachinePauses: Sendable {
    /// The pauses, in the order of their starts.
    package let all: [MachinePause]
    /// The times in which no write can succeed: the pauses, and the elections after long pauses.
    private let stops: Periods
    /// The times in which operations wait for a pause or for its backlog.
    private let delays: Periods

    /// A machine without pauses, on which all times count as measured.
    package static let none = MachinePauses([])

    /// Creates the value from pauses in any order.
    init(_ pauses: [MachinePause]) {
        all = pauses.sorted { $0.period.lowerBound < $1.period.lowerBound }
        stops = Periods(all.map { $0.canCauseElection ? $0.withAftermath : $0.period })
        delays = Periods(all.map(\.withAftermath))
    }

    /// The length of the longest pause; zero without pauses.
    package var longest: TimeSpan { all.map(\.length).max() ?? .zero }

    /// Returns the latency of an operation without the pauses and their backlog.
    package func latency(from start: Instant, to end: Instant) -> TimeSpan {
        delays.skipping(end).since(delays.skipping(start))
    }

    /// Returns `moment` on a clock that stands still while the machine stops the cluster.
    package func unpaused(_ moment: Instant) -> Instant { stops.skipping(moment) }

    /// Returns `period` on the same clock.
    package func unpaused(_ period: Range<Instant>) -> Range<Instant> {
        unpaused(period.lowerBound)..<unpaused(period.upperBound)
    }

    /// Returns the operations on the same clock. Never check their consistency, because operations
    /// within a pause lose their order.
    package func unpaused(_ operations: [HistoryOperation]) -> [HistoryOperation] {
        guard !all.isEmpty else { return operations }
        return operations.map { operation in
            var operation = operation
            operation.sentAt = unpaused(operation.sentAt)
            operation.answeredAt = operation.answeredAt.map { unpaused($0) }
            return operation
        }
    }

    /// Whether a pause can have caused the election of a leader that appeared at `moment`.
    package func explainsElection(at moment: Instant) -> Bool {
        all.contains { $0.canCauseElection && $0.withAftermath.contains(moment) }
    }
}

/// A union of periods.
private struct Periods {
    /// Disjoint periods in ascending order, each with the total length of its predecessors.
    private var parts: [(period: Range<Instant>, nanosecondsBefore: UInt64)] = []

    /// - Parameter periods: in the order of their starts.
    init(_ periods: [Range<Instant>]) {
        var (end, total) = (Instant.zero, UInt64(0))
        for period in periods where period.upperBound > end {
            let part = max(end, period.lowerBound)..<period.upperBound
            parts.append((part, total))
            (end, total) = (part.upperBound, total + part.length.nanoseconds)
        }
    }

    /// Returns `moment` on a clock that stands still in the periods.
    ///
    /// - Complexity: O(log n) for n periods.
    func skipping(_ moment: Instant) -> Instant {
        var (low, high) = (0, parts.count)
        while low < high {
            let middle = (low + high) / 2
            if parts[middle].period.lowerBound < moment { low = middle + 1 } else { high = middle }
        }
        guard low > 0 else { return moment }
        let (period, before) = parts[low - 1]
        let within = min(moment, period.upperBound).since(period.lowerBound)
        return Instant(nanoseconds: moment.nanoseconds - before - within.nanoseconds)
    }
}

extension Range<Instant> {
    /// The time from the start to the end.
    package var length: TimeSpan { upperBound.since(lowerBound) }
}
