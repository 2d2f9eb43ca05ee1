package import TenonCore

/// A follower's question about the age of its data, which each heartbeat answer carries (Rule S8).
///
/// The question is: through which index must this replica apply the log, to have every write that
/// was acknowledged before `askedAt`?
package struct ClosedQuestion: Hashable, Sendable {
    /// A random number that the replica draws at each start. The replica ignores answers to
    /// questions from an earlier start, because their times mean nothing now.
    package var startNonce: UInt64
    /// The time of the question, on the replica's own monotonic clock.
    package var askedAt: Instant

    package init(startNonce: UInt64, askedAt: Instant) {
        self.startNonce = startNonce
        self.askedAt = askedAt
    }
}

/// The leader's answer to a ``ClosedQuestion``, with its next heartbeat.
package struct ClosedAnswer: Hashable, Sendable {
    package var question: ClosedQuestion
    /// The log through this index contains every write that was acknowledged at least `age` before
    /// the question.
    package var index: LogIndex
    /// The age of the newest heartbeat round that a quorum has answered, at the sending of this
    /// answer.
    package var age: TimeSpan

    package init(question: ClosedQuestion, index: LogIndex, age: TimeSpan) {
        self.question = question
        self.index = index
        self.age = age
    }
}

/// The age of a replica's data (Rule S8), as a list of points.
///
/// Each point consists of a time on the replica's own clock and a log index. A replica that has
/// applied the log through the index has every write that was acknowledged before the time.
///
/// A point stays true after a change of leader, because committed entries stay committed. So the
/// replica never revokes a point, and late or repeated answers do no harm.
///
/// - Invariant: times and indexes both increase from point to point.
struct ClosedPoints: Sendable {
    private struct Point: Sendable {
        var since: Instant
        var index: LogIndex
    }

    /// The largest number of points, enough for a replica that applies entries a second late. At
    /// this bound, a new point replaces the newest point. The points that the replica reaches first
    /// therefore stay.
    static let countMax = 32

    private var points: [Point] = []

    /// The index of the newest point; 0 if there is none.
    var lastIndex: LogIndex { points.last?.index ?? .zero }

    /// Adds a point: the log through `index` contains every write that was acknowledged before
    /// `since`.
    ///
    /// - Parameter applied: the last index that the state machine has applied.
    /// - Complexity: O(``countMax``).
    mutating func note(_ index: LogIndex, since: Instant, applied: LogIndex) {
        guard points.last.map({ since > $0.since }) ?? true else { return }
        // These points need at least as many entries as the new point, and prove an earlier time.
        while let last = points.last, last.index >= index { points.removeLast() }
        // Of the points that the replica has reached, only the newest matters.
        while points.count > 1, points[1].index <= applied { points.removeFirst() }
        if points.count == ClosedPoints.countMax { points.removeLast() }
        points.append(Point(since: since, index: index))
    }

    /// Returns a time: a state machine that has applied `index` has every write that was
    /// acknowledged earlier. Returns nil if no such time is known.
    func since(applied index: LogIndex) -> Instant? {
        if isPlanted(.closedTooEarly) { return points.last?.since }
        return points.last { $0.index <= index }?.since
    }
}
