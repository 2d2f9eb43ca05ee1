internal import TenonCore

/// Decides when a stream of entries, or of read rounds, leaves out the spare followers.
///
/// Only a dense stream does so, and only for a pause. Then all followers get a message.
struct Thrift: Sendable {
    /// The items in close succession that make a stream dense.
    static let streakMin = 16
    /// The same for long pauses, in which even a few items spare a message.
    static let longStreakMin = 4
    /// One in so many items goes to all followers, so that a faster follower can join the quorum.
    private static let racePeriod = 64
    /// The size of the left-out entries from which they are worth a message and a sync.
    static let heldBytesMax = 512 << 10

    private var streak = 0
    /// The size of the entries since the last message to all followers.
    private var heldBytes = 0
    private var lastItem = Instant.zero
    /// The time at which the spare followers need a message; nil if they lack nothing.
    private(set) var pauseEnd: Instant?

    private(set) var isDense = false

    /// Counts an item. After a gap of `delay`, the stream begins anew.
    mutating func count(now: Instant, delay: TimeSpan, streakMin: Int = Thrift.streakMin) {
        streak = now < lastItem + delay ? streak + 1 : 0
        (lastItem, isDense) = (now, streak >= streakMin)
    }

    /// Counts the payload of an entry.
    mutating func count(bytes: Int) { heldBytes += bytes }

    /// Lets the next items go to all followers.
    mutating func endStreak() { (streak, isDense) = (0, false) }

    /// Begins or continues a pause that ends by `latest`. Returns false if all followers need a
    /// message now.
    mutating func pause(now: Instant, until latest: Instant) -> Bool {
        let end = min(pauseEnd ?? latest, latest)
        let isDue = now >= end || streak % Thrift.racePeriod == 0 || heldBytes >= Self.heldBytesMax
        pauseEnd = isDense && !isDue ? end : nil
        return pauseEnd != nil
    }

    mutating func endPause() {
        pauseEnd = nil
        heldBytes = 0
    }
}

/// Tells when a commit is late, by the usual time between a leader's entries and their commits.
struct CommitWatch: Sendable {
    /// The time of the last commit or, if that left no entry, of the next entry.
    private var waitsSince: Instant?
    /// The moving mean of the waits.
    private var usual = TimeSpan.zero

    /// Notes a new entry.
    mutating func proposed(now: Instant) { if waitsSince == nil { waitsSince = now } }

    /// Notes a commit. `isComplete` says whether it leaves no entry.
    mutating func committed(now: Instant, isComplete: Bool) {
        if let waitsSince { usual = (usual * 3 + now.since(waitsSince)) / 4 }
        waitsSince = isComplete ? nil : now
    }

    /// Returns the time at which the next commit is late: after four usual waits, within `bounds`.
    func deadline(within bounds: ClosedRange<TimeSpan>) -> Instant {
        guard let waitsSince else { return .distantFuture }
        return waitsSince + span(ofCommits: 4, within: bounds)
    }

    /// Returns the usual time for `count` commits, within `bounds`.
    func span(ofCommits count: Int, within bounds: ClosedRange<TimeSpan>) -> TimeSpan {
        min(max(usual * count, bounds.lowerBound), bounds.upperBound)
    }
}
