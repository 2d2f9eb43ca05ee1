import TenonCore

/// Limits a piece of work to once in an interval, without a timer.
struct Cadence {
    private let interval: TimeSpan
    private var next = Instant.zero

    init(_ interval: TimeSpan) { self.interval = interval }

    /// Whether the work is due. Returning true starts the interval anew.
    mutating func beginIfDue(now: Instant) -> Bool {
        guard now >= next else { return false }
        next = now + interval
        return true
    }
}
