import TenonCore

/// Finds out whether a connection sends nothing but excess, so that its socket can be read less
/// often. Several refusals then share a read, a turn and a write.
///
/// A request that need not wait ends the streak, because keyspaces can share a connection.
struct ExcessStreak {
    /// The length of a streak from which the connection pauses. A gap of this length ends it.
    private static let lengthMin = TimeSpan.milliseconds(200)
    private static let pauseMax = TimeSpan.milliseconds(20)

    /// The requests since the last one that could not start.
    private var arrivals = 0
    private var start: Instant?
    private var last = Instant.zero
    private var pausedUntil = Instant.zero

    /// Counts a request of any kind.
    mutating func noteArrival() { arrivals += 1 }

    /// Notes that the last request cannot start.
    mutating func noteExcess(now: Instant) {
        if arrivals > 1 || start == nil || now.since(last) >= Self.lengthMin { start = now }
        arrivals = 0
        last = now
    }

    /// Returns the pause after a refusal; nil for none.
    ///
    /// - Parameter wait: the time that the queue needs. The queue must not run empty in the pause.
    mutating func beginPause(wait: TimeSpan, now: Instant) -> TimeSpan? {
        guard let start, now.since(start) >= Self.lengthMin, now >= pausedUntil else { return nil }
        let pause = min(Self.pauseMax, wait / 10)
        pausedUntil = now + pause
        return pause
    }
}
