import TenonCore

/// The bound for the unconfirmed bytes of a connection to a peer (Rule Q5).
///
/// A round trip above the shortest one is time in a queue. The window grows while this time is
/// under ``queueGoal``, and shrinks otherwise. So it settles at the measured rate times the sum of
/// the shortest round trip and the goal, however many connections share the line.
/// Docs/Design/Lines.md gives the reasons.
struct LinkWindow {
    /// The time that bytes should wait in the buffers of a full line, in microseconds.
    private static let queueGoal = 50_000
    /// The window of an unused connection, in bytes.
    static let idleBytes = 32 << 10
    /// The smallest window, in bytes. The smallest windows of all connections on a narrow line must
    /// leave space for their heartbeats.
    private static let bytesMin = 2 << 10
    /// The most bytes that a window gains in a round on a full line. This makes the shares equal.
    private static let fairBytes = 8 << 10
    /// The bytes that a window may gain in a round trip on an empty line, beside its proportion.
    private static let boostBytes = 128 << 10
    /// The time after which the shortest round trip is measured anew, in milliseconds.
    private static let period: UInt64 = 4_000
    /// The time for which a full line drains at the start of a period.
    private static let drainSpan = TimeSpan.milliseconds(200)
    /// The longest round trip that counts, in microseconds.
    private static let roundTripMax: UInt64 = 10_000_000

    /// The bytes that were sent and confirmed since the node's start.
    private(set) var sent = 0
    private var confirmed = 0
    /// The bytes per second that the peer has lately confirmed.
    private(set) var rate = 0
    /// The present bound in bytes, which is lower while the line drains.
    private var limit = LinkWindow.idleBytes
    /// The bytes between two marks, which a full line carries in a third of the goal.
    private(set) var pieceBytes = LinkWindow.idleBytes / 3
    /// The bound in bytes while the line does not drain.
    private(set) var size = LinkWindow.idleBytes
    /// The bytes of the busiest recent round. A window that is not used proves nothing.
    private var provenBytes = 0

    // Round trips are in microseconds, and nil before the first measurement.
    private var shortest: Int?
    private var newest = 0
    private var round = (start: Instant.zero, bytes: 0, shortest: Int?.none)
    private var period = (number: UInt64(0), shortest: Int?.none)
    /// Whether all round trips of the last round have met a queue.
    private var hasStandingQueue = false
    private var drainEnd: Instant?

    var unconfirmedBytes: Int { sent - confirmed }
    var freeBytes: Int { limit - unconfirmedBytes }
    /// Whether the newest round trip has met a queue.
    var hasQueue: Bool { newest - base > Self.queueGoal / 4 }
    private var base: Int { shortest ?? 0 }
    /// The round trip of a full line.
    private var goal: Int { base + Self.queueGoal }
    private var bytesMax: Int {
        // 2 MiB, and 250 MB/s for the round trip.
        min(Self.idleBytes + max(provenBytes, round.bytes), 2 << 20 + base * 250, 32 << 20)
    }

    mutating func note(sent bytes: Int) { sent += bytes }

    /// Forgets the line, because the connection is gone. Its late confirmations then count nothing.
    mutating func reset() {
        let position = sent
        self = LinkWindow()
        sent = position
        confirmed = position
    }

    mutating func note(roundTrip: TimeSpan) {
        newest = Int(min(roundTrip.nanoseconds / 1_000, Self.roundTripMax))
        shortest = min(shortest ?? newest, newest)
        round.shortest = min(round.shortest ?? newest, newest)
        period.shortest = min(period.shortest ?? newest, newest)
    }

    /// Notes that the bytes before `position` have arrived. Returns the newly confirmed bytes.
    mutating func confirm(_ position: Int, after roundTrip: TimeSpan) -> Int {
        guard position > confirmed, position <= sent else { return 0 }
        let bytes = position - confirmed
        confirmed = position
        round.bytes += bytes
        note(roundTrip: roundTrip)
        guard newest < goal, drainEnd == nil else { return bytes }
        var gain = bytes * (goal - newest) / max(1, newest)
        if !hasQueue { gain += bytes * Self.boostBytes / size }
        // A shaper passes a short burst at full speed, so a round trip at most doubles the window.
        resize(to: size + min(bytes, gain))
        return bytes
    }

    /// Lets time pass. The node calls this with each of its heartbeats.
    mutating func advance(now: Instant, wallTime: WallTime) {
        if let drainEnd, now >= drainEnd { self.drainEnd = nil }
        // All connections drain together, because any one of them could keep the queue filled.
        if case let number = wallTime.milliseconds / Self.period, number != period.number {
            if hasStandingQueue { drainEnd = now + Self.drainSpan }
            shortest = period.shortest ?? shortest
            period = (number, nil)
        }
        let elapsed = Int(now.since(round.start).nanoseconds / 1_000)
        if elapsed >= 2 * goal { endRound(after: elapsed, now: now) }
        resize(to: size)
    }

    private mutating func endRound(after elapsed: Int, now: Instant) {
        // A busy peer delays some answers. Only a queue delays all of them.
        if let least = round.shortest, least > goal { size = size * goal / least }
        if let least = round.shortest { hasStandingQueue = least - base > Self.queueGoal / 4 }
        size += min(Self.fairBytes, size / 4)
        let measured = round.bytes * 1_000 / (elapsed / 1_000)
        for _ in 0..<min(64, (elapsed + goal) / (2 * goal)) {
            provenBytes = provenBytes * 3 / 4
            rate = (3 * rate + measured) / 4
        }
        provenBytes = max(provenBytes, measured * (2 * goal / 1_000) / 1_000)
        round = (now, 0, nil)
    }

    private mutating func resize(to bytes: Int) {
        size = max(
            isPlanted(.windowsStayWide) ? Self.idleBytes / 2 : Self.bytesMin, min(bytes, bytesMax))
        limit = size
        if drainEnd != nil {
            // The path itself holds more than these bytes. Fast lines keep an eighth of the goal.
            let kept = max(base / 2, base - Self.queueGoal, Self.queueGoal / 8)
            limit = max(Self.bytesMin / 2, size * kept / goal)
        }
        pieceBytes = max(Self.bytesMin / 2, min(limit * Self.queueGoal / goal / 3, 256 << 10))
    }
}
