import TenonCore

/// The cluster's time while it is ahead of the clocks, because most clocks were set back (Rule S2).
///
/// Versions cannot go back, so the time continues from the point that it has reached. It runs a
/// little slower than the clocks, which reach it in the end. For the same reason, each node can
/// take the highest time of all nodes: a clock that drifts does not make this time run fast.
struct TimeAhead: Sendable {
    /// The pace of the time. Clocks differ in pace by less than a hundredth (Rule S8).
    private static let pacePercent: UInt64 = 99
    /// The longest time that counts before the wall clock has confirmed it.
    private static let unconfirmedMax = TimeSpan.seconds(1)
    /// The smallest difference between the steps of the two clocks that is no reading error.
    private static let leapMilliseconds: UInt64 = 50

    /// The point from which the time runs; nil while the time is not ahead.
    private var start: (time: WallTime, at: Instant)?
    /// The last readings of this node's two clocks.
    private var last = (wall: WallTime(milliseconds: 0), at: Instant.zero)

    /// Returns the time; nil while it is not ahead.
    func time(at now: Instant) -> WallTime? {
        guard let start else { return nil }
        let end = max(start.at, min(now, last.at + TimeAhead.unconfirmedMax))
        let passed = UInt64(end.since(start.at).wholeMilliseconds)
        let counted = passed * TimeAhead.pacePercent / 100
        return WallTime(milliseconds: start.time.milliseconds + counted)
    }

    /// Takes the readings of this node's clocks. Time counts only if it has passed on both clocks,
    /// so a leap of one clock cannot move the time of the cluster.
    mutating func observe(_ wall: WallTime, at now: Instant) {
        defer { last = (wall, now) }
        guard let before = time(at: last.at) else { return }
        let byWall = max(wall, last.wall).milliseconds - last.wall.milliseconds
        let byMonotonic = UInt64(now.since(last.at).wholeMilliseconds)
        if byMonotonic > byWall + TimeAhead.leapMilliseconds { start = (before, now) }
    }

    /// Continues from a time that the cluster has reached, unless the time is later already.
    mutating func raise(to reached: WallTime, at now: Instant) {
        if time(at: now).map({ $0 < reached }) ?? true { start = (reached, now) }
    }

    /// Ends if the time of the clocks has reached this time.
    mutating func end(ifReachedBy clocks: WallTime, at now: Instant) {
        if let time = time(at: now), time <= clocks { start = nil }
    }
}
