internal import TenonCore

/// Decides when a stream of entries, or of read rounds, leaves out the spare followers.
///
/// Only a dense stream does so, and only for a pause. Then all followers get a message.
struct Thrift: Sendable {
    /// The items in close succession that make a stream dense.
    static let streakMin = 16
    /// One in so many items goes to all followers, so that a faster follower can join the quorum.
    private static let racePeriod = 64

    private var streak = 0
    private var lastItem = Instant.zero
    /// The time at which the spare followers need a message; nil if they lack nothing.
    private(set) var pauseEnd: Instant?

    var isDense: Bool { streak >= Thrift.streakMin }

    /// Counts an item. After a gap of `delay`, the stream begins anew.
    mutating func count(now: Instant, delay: TimeSpan) {
        streak = now < lastItem + delay ? streak + 1 : 0
        lastItem = now
    }

    /// Lets the next items go to all followers.
    mutating func endStreak() { streak = 0 }

    /// Begins or continues a pause. Returns false if all followers need a message now.
    mutating func pause(now: Instant, delay: TimeSpan) -> Bool {
        let end = pauseEnd ?? now + delay
        pauseEnd = isDense && now < end && streak % Thrift.racePeriod != 0 ? end : nil
        return pauseEnd != nil
    }

    mutating func endPause() { pauseEnd = nil }
}
