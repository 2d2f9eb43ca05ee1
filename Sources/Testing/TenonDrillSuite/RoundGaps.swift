import TenonChecker
import TenonCore

/// The gaps between the successful writes of a round.
///
/// A read does not end a gap, because a tablet can answer reads while all of its writes wait.
struct RoundGaps {
    private let successes: [HistoryOperation]
    private let tablets: Set<TabletID>
    private let load: Range<Instant>

    /// - Parameter load: the time from the start to the end of the load.
    init(_ operations: [HistoryOperation], tablets: Set<TabletID>, load: Range<Instant>) {
        successes = operations.filter { $0.result == .ok }
        self.tablets = tablets
        self.load = load
    }

    /// Returns the longest gap that overlaps `period`, on the worst tablet.
    func longest(overlapping period: Range<Instant>) -> TimeSpan {
        longest(between: successes.filter(\.isWrite), overlapping: period)
    }

    /// Returns a complaint if a gap that overlaps `period` reaches the bound.
    ///
    /// - Parameter readOnlyEnd: the end of a fault that forbids all writes; nil for other faults.
    ///   Until this time, a tablet keeps the bound by answering reads.
    func complaints(
        overlapping period: Range<Instant>, boundSeconds: Double, readOnlyEnd: Instant?
    ) -> [String] {
        let counted = successes.filter { $0.isWrite || $0.endsAt < readOnlyEnd ?? .zero }
        let seconds = longest(between: counted, overlapping: period).seconds
        guard seconds >= boundSeconds else { return [] }
        return ["a gap of \(seconds) s; the bound is \(boundSeconds) s"]
    }

    /// If a tablet has none of the operations, the gap lasts for the whole load.
    private func longest(
        between operations: [HistoryOperation], overlapping period: Range<Instant>
    ) -> TimeSpan {
        guard tablets.isSubset(of: operations.lazy.compactMap { $0.at?.tablet }) else {
            return load.upperBound.since(load.lowerBound)
        }
        return DrillMeasures.worstGap(
            in: operations, overlapping: period, from: load.lowerBound, to: load.upperBound)
    }
}
