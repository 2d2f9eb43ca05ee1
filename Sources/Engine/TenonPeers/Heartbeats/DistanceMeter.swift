import TenonCore

/// The distance of a peer: the shortest round trip of the last two periods with answers (Rule C1).
///
/// A pause or a short queue delays only some answers, and so lengthens no timer. A longer route
/// counts after two periods. Until then, the fixed timers cover a step of 300 ms.
struct DistanceMeter {
    private static let period = TimeSpan.milliseconds(200)

    private var current: TimeSpan?
    private var periodEnd = Instant.zero
    /// Zero before the first answer.
    private(set) var roundTrip = TimeSpan.zero

    mutating func note(_ span: TimeSpan, now: Instant) {
        if now >= periodEnd {
            roundTrip = current.take() ?? span
            periodEnd = now + Self.period
        }
        current = min(current ?? span, span)
        roundTrip = min(roundTrip, span)
    }
}
