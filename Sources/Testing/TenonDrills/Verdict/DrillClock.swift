package import TenonCore

/// The clock for all times of a drill: the monotonic `ContinuousClock` of this machine.
package enum DrillClock {
    /// The current time.
    package static var now: Instant {
        let (seconds, attoseconds) = origin.duration(to: ContinuousClock.now).components
        return Instant(
            nanoseconds: UInt64(seconds) * 1_000_000_000 + UInt64(attoseconds / 1_000_000_000))
    }

    /// The first use of the clock, from which instants count. Only the order of instants and their
    /// differences have a meaning.
    private static let origin = ContinuousClock.now
}
