package import TenonCore

/// The client's estimate of the cluster's time. Each new write takes the time of its first attempt
/// from this estimate (Rule S3).
///
/// Nodes state the time in their welcomes. Between welcomes, the client's monotonic clock advances
/// the estimate, and the version of a committed write can raise it. The client's wall clock is not
/// used.
///
/// An error of a few seconds does no harm. The cluster refuses a write whose first attempt is dated
/// a minute ahead, or more than ten minutes behind. If the answer to an earlier attempt was lost,
/// nobody then knows whether the write has run. Without proof from a committed write, the estimate
/// therefore goes back by at most ``behindMax``.
package struct ClusterClock: Sendable {
    private var anchor = Timestamp.zero
    private var anchoredAt = Instant.zero
    /// The largest step back that a welcome can cause. The client's monotonic clock drifts less
    /// than this in a month.
    private static let behindMax = TimeSpan.seconds(20)

    /// Creates a clock that does not know the time.
    package init() {}

    /// Whether a node has stated the time.
    var isKnown: Bool { anchor > .zero }

    /// Takes over the cluster's time from a welcome. Zero means that the node does not know the
    /// time.
    mutating func welcome(_ clusterTime: Timestamp, at now: Instant) {
        guard clusterTime > .zero,
            clusterTime >= estimate(at: now).earlier(by: ClusterClock.behindMax)
        else { return }
        set(clusterTime, at: now)
    }

    /// Raises the estimate to the version of a committed write, because the cluster's time is not
    /// before this version.
    ///
    /// `firstIssue` is the estimate from the first attempt of the write. If `firstIssue` is far
    /// ahead of `version`, the cluster's time stands still: its clocks have stepped, and no
    /// operator has accepted the new time yet (Rule S2). The estimate then goes back to `version`.
    mutating func observe(_ version: Timestamp, firstIssue: Timestamp?, at now: Instant) {
        let isStanding =
            firstIssue.map { version < $0.earlier(by: ClusterClock.behindMax) } ?? false
        if version > estimate(at: now) || isStanding { set(version, at: now) }
    }

    private mutating func set(_ clusterTime: Timestamp, at now: Instant) {
        anchor = clusterTime
        anchoredAt = now
    }

    /// Returns the estimate of the cluster's time at `now`; zero before a node has stated the time.
    package func estimate(at now: Instant) -> Timestamp {
        guard anchor > .zero else { return .zero }
        let elapsed = now.since(anchoredAt).wholeMilliseconds
        return Timestamp(WallTime(milliseconds: anchor.wallTime.milliseconds + UInt64(elapsed)))
    }
}
