import TenonCore

/// Spaces events evenly, and allows a short burst after a quiet time.
struct RateLimit {
    /// The quiet time whose events may later come at once.
    private static let burst = TimeSpan.milliseconds(100)
    /// The events of a group. A larger group would delay other keyspaces.
    private static let groupMax = 4

    /// The mean time between two events; nil without a limit.
    private(set) var interval: TimeSpan?
    private var bucket = TokenBucket(burst: RateLimit.burst)

    /// The earliest time of the next event.
    var nextStart: Instant { bucket.nextStart }

    /// Returns the time at which several events can come together. No part of the rate is lost.
    func nextGroup(delayMax: TimeSpan) -> Instant {
        guard let interval, interval > .zero else { return nextStart }
        let fitting = min(delayMax, Self.burst / 2).nanoseconds / interval.nanoseconds
        return nextStart + interval * min(Self.groupMax - 1, Int(fitting))
    }

    /// Changes the rate. A long wait from a lower rate does not remain.
    mutating func set(interval new: TimeSpan?, now: Instant) {
        interval = new
        guard let new else { return bucket = TokenBucket(burst: Self.burst) }
        bucket.forgive(beyond: new, now: now)
    }

    /// Counts an event.
    mutating func use(now: Instant) {
        if let interval { bucket.take(interval, now: now) }
    }

    /// Returns the wait of an event that follows `count` other waiting events.
    func wait(behind count: Int, now: Instant) -> TimeSpan {
        interval.map { bucket.wait(behind: $0 * count, now: now) } ?? .zero
    }
}
