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

    private let widthMin: Int
    private var running: [(tablet: TabletID, since: Instant)] = []
    /// The last tablet that got a turn while others had to wait.
    private var last: TabletID?

    /// - Parameter widthMin: the number of turns on a slow disk.
    init(widthMin: Int = widths.lowerBound) { self.widthMin = widthMin }

    /// Returns the tablets of `wanting` that may begin a flush now. The others come first next time.
    mutating func begin(among wanting: [TabletID], now: Instant, isFlushing: (TabletID) -> Bool)
        -> [TabletID]
    {
        let room = freeTurns(now: now, isFlushing: isFlushing)
        guard room > 0 else { return [] }
        guard wanting.count > room else { return grant(wanting, now: now) }
        let sorted = Set(wanting).sorted()
        let start = sorted.firstIndex { id in last.map { id > $0 } ?? true } ?? 0
        let chosen = Array((sorted[start...] + sorted[..<start]).prefix(room))
        last = chosen.last
        return grant(chosen, now: now)
    }

    /// Returns the largest tablets of `wanting`, as far as they may begin a flush now.
    mutating func begin(
        largestOf wanting: [(tablet: TabletID, bytes: Int)], now: Instant,
        isFlushing: (TabletID) -> Bool
    ) -> [TabletID] {
        let room = freeTurns(now: now, isFlushing: isFlushing)
        guard room > 0 else { return [] }
        return grant(wanting.sorted { $0.bytes > $1.bytes }.prefix(room).map(\.tablet), now: now)
    }

    /// Takes back the turns of the flushes that have ended, and returns the number of free turns.
    private mutating func freeTurns(now: Instant, isFlushing: (TabletID) -> Bool) -> Int {
        let quick = running.count { now <= $0.since + Self.quickTime && !isFlushing($0.tablet) }
        running.removeAll { !isFlushing($0.tablet) || now >= $0.since + Self.patience }
        // Twice the quick flushes since the last call keep a fast disk busy until the next call.
        return min(max(2 * quick, widthMin), Self.widths.upperBound) - running.count
    }

    private mutating func grant(_ chosen: [TabletID], now: Instant) -> [TabletID] {
        for id in chosen where !running.contains(where: { $0.tablet == id }) {
            running.append((id, now))
        }
        return chosen
    }
}
