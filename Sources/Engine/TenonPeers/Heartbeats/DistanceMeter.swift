import TenonCore
import TenonRaft

/// The distance of a peer: the shortest round trip of the last two periods with answers (Rule C1).
///
/// A pause or a short queue delays only some answers, and so lengthens no timer. A longer route
/// counts after two periods. Until then, the fixed timers cover a step of 300 ms.
struct DistanceMeter {
    private static let period = TimeSpan.milliseconds(200)
    /// The time for which a single fast answer shows that the peer may still be near.
    private static let nearLife = TimeSpan.seconds(10)

    private var current: TimeSpan?
    private var periodEnd = Instant.zero
    private var nearUntil = Instant.zero
    /// Zero before the first answer.
    private(set) var roundTrip = TimeSpan.zero

    mutating func note(_ span: TimeSpan, now: Instant) {
        if now >= periodEnd {
            roundTrip = current.take() ?? span
            periodEnd = now + Self.period
        }
        current = min(current ?? span, span)
        roundTrip = min(roundTrip, span)
        if RoundTrips.isNear(span) { nearUntil = now + Self.nearLife }
    }

    /// Whether the peer has lately answered fast, and its ``roundTrip`` lengthens no timeout.
    ///
    /// Between full nodes, nearly all answers wait. Their groups would otherwise count as far, and
    /// stop saving rounds just when they need to.
    func mayBeNear(now: Instant) -> Bool {
        now < nearUntil && RoundTrips.lag(of: roundTrip) == .zero
    }
}
