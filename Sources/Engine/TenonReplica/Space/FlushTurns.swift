import TenonCore

/// Lets a few tablets at a time flush for log space or for memory (Rule L6).
///
/// The steps of all flushes share one queue. If thousands of flushes began together, they would all
/// end together, and no space would be freed until then.
struct FlushTurns {
    /// The bounds for the number of turns at a time.
    static let widths = 64...1_024
    /// The longest flush that shows a fast disk. Slow flushes also end in large groups.
    private static let quickTime = TimeSpan.milliseconds(250)
    /// The time after which a flush no longer takes a turn, because it may never end.
    private static let patience = TimeSpan.seconds(10)

    private var running: [(tablet: TabletID, since: Instant)] = []
    /// The last tablet that got a turn while others had to wait.
    private var last: TabletID?

    /// Returns the tablets of `wanting` that may begin a flush now. The others come first next time.
    mutating func begin(among wanting: [TabletID], now: Instant, isFlushing: (TabletID) -> Bool)
        -> [TabletID]
    {
        let quick = running.count { now <= $0.since + Self.quickTime && !isFlushing($0.tablet) }
        // Twice the quick flushes since the last call keep a fast disk busy until the next call.
        let width = max(2 * quick, Self.widths.lowerBound)
        running.removeAll { !isFlushing($0.tablet) || now >= $0.since + Self.patience }
        let room = min(width, Self.widths.upperBound) - running.count
        guard room > 0 else { return [] }
        var chosen = wanting
        if wanting.count > room {
            let sorted = Set(wanting).sorted()
            let start = sorted.firstIndex { id in last.map { id > $0 } ?? true } ?? 0
            chosen = Array((sorted[start...] + sorted[..<start]).prefix(room))
            last = chosen.last
        }
        for id in chosen where !running.contains(where: { $0.tablet == id }) {
            running.append((id, now))
        }
        return chosen
    }
}
