/// Limits work to a steady rate, and allows a burst after a quiet time.
///
/// The tokens are time: work costs the time that it needs at its rate. So the bucket is a single
/// instant, and needs no refill.
///
///     let cost = TokenBucket.cost(of: bytes, perSecond: rate)
///     if bucket.wait(behind: cost, now: now) == .zero { bucket.take(cost, now: now) }
package struct TokenBucket: Sendable {
    private let burst: TimeSpan
    /// The time at which the rate has made up for all work so far.
    private var fullAt = Instant.zero

    /// Creates a full bucket, which holds the tokens of the time `burst`.
    package init(burst: TimeSpan) { self.burst = burst }

    /// Returns the time that `count` units need at a rate above 0. The result saturates.
    package static func cost(of count: UInt64, perSecond rate: UInt64) -> TimeSpan {
        precondition(rate > 0, "\(count) units at a rate of \(rate)")
        let product = count.multipliedFullWidth(by: TimeSpan.seconds(1).nanoseconds)
        return TimeSpan(
            nanoseconds: product.high < rate ? rate.dividingFullWidth(product).quotient : .max)
    }

    /// The time from which the bucket has no debt.
    package var nextStart: Instant { Instant(nanoseconds: fullAt.since(.zero + burst).nanoseconds) }

    /// Whether the bucket has all its tokens, and so equals a new one.
    package func isFull(now: Instant) -> Bool { fullAt <= now }

    /// Returns the time until the bucket has no debt, if it first pays `cost`.
    package func wait(behind cost: TimeSpan = .zero, now: Instant) -> TimeSpan {
        (max(fullAt, now) + cost).since(now + burst)
    }

    /// Takes tokens. If the bucket has too few, the rest becomes its debt.
    package mutating func take(_ cost: TimeSpan, now: Instant) { fullAt = max(fullAt, now) + cost }

    /// Cancels the part of the debt that exceeds `debtMax`.
    package mutating func forgive(beyond debtMax: TimeSpan, now: Instant) {
        fullAt = min(fullAt, now + burst + debtMax)
    }
}
