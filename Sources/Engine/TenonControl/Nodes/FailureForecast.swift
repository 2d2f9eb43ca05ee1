import TenonCore

/// Predicts the failure of this node from its own delays.
///
/// A disk or a network card often becomes slow before it fails. The node is *ailing* if all its
/// syncs, or all its round trips, have been far above their usual time for 10 s.
///
/// A longer route or a new load looks the same. So a forecast only lowers the node's ``Fitness``,
/// and never makes the node sick (Rule R8).
struct FailureForecast {
    /// The shortest time between two hand-overs. A load peak slows all nodes, and must not move
    /// leaders in circles.
    private static let handOverInterval = TimeSpan.seconds(600)

    private var syncs = DelayWatch()
    private var roundTrips: [NodeID: DelayWatch] = [:]
    private var nextHandOver = Instant.zero
    /// The reason why the node is ailing; nil if it is not.
    private(set) var symptom: String?

    mutating func note(sync span: TimeSpan, now: Instant) { syncs.note(span, now: now) }

    mutating func note(roundTrip span: TimeSpan, to node: NodeID, now: Instant) {
        roundTrips[node, default: DelayWatch()].note(span, now: now)
    }

    /// Judges the delays. One slow link says nothing about this node, so all round trips to two or
    /// more `peers` must be slow.
    ///
    /// - Returns: whether ``symptom`` has changed.
    mutating func update(peers: [NodeID]) -> Bool {
        let before = symptom
        let areLinksSlow = peers.count > 1 && peers.allSatisfy { roundTrips[$0]?.isSlow == true }
        symptom = syncs.isSlow ? "syncs of its log" : areLinksSlow ? "round trips" : nil
        return symptom != before
    }

    /// Whether the node should hand over its leaderships now. A result of true starts the interval.
    mutating func beginHandOver(now: Instant) -> Bool {
        guard symptom != nil, now >= nextHandOver else { return false }
        nextHandOver = now + FailureForecast.handOverInterval
        return true
    }
}

/// Compares each duration of a series with the median of the earlier ones.
private struct DelayWatch {
    /// A duration is slow if it exceeds ``bound``, and ``factor`` times the median.
    private static let bound = TimeSpan.milliseconds(50)
    private static let factor = 10
    /// The time and the number of durations for which all must be slow.
    private static let period = TimeSpan.seconds(10)
    private static let slowCountMin = 5
    /// The number of durations from which the median is trusted.
    private static let usualCountMin: UInt64 = 100

    /// The durations that were not slow.
    private var usual = DurationHistogram()
    private var streak: (since: Instant, last: Instant, count: Int)?

    var isSlow: Bool {
        streak.map { $0.last.since($0.since) >= Self.period && $0.count >= Self.slowCountMin }
            ?? false
    }

    mutating func note(_ span: TimeSpan, now: Instant) {
        guard span > Self.bound, usual.count >= Self.usualCountMin,
            let median = usual.percentile(50), span > median * Self.factor
        else {
            streak = nil
            return usual.record(span)
        }
        streak = (streak?.since ?? now, now, (streak?.count ?? 0) + 1)
    }
}
