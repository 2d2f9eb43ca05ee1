import TenonCore

/// The due times of the operations in an open loop. The rate is fixed, even while answers are
/// missing.
///
/// Latencies count from the due time. So a stalled cluster is also charged for the operations that
/// could not start in time (no coordinated omission).
struct OpenLoopSchedule: Sendable {
    let start: Instant
    let perSecond: Int
    private var nextNumber: UInt64 = 0

    init(start: Instant, perSecond: Int) {
        precondition(perSecond > 0, "a rate of \(perSecond) operations a second")
        self.start = start
        self.perSecond = perSecond
    }

    /// Returns the schedules of clients that share a rate from now on. Their due times are spread
    /// over a millisecond, which is the pace of the loop.
    static func sharing(_ perSecond: Int, among clients: Int) -> [OpenLoopSchedule] {
        let now = DrillClock.now
        return (0..<clients).map {
            OpenLoopSchedule(
                start: now + .microseconds(1_000 * $0 / clients),
                perSecond: max(1, perSecond / clients))
        }
    }

    /// Returns the due time of an operation. The first operation has the number 0.
    func dueTime(of number: UInt64) -> Instant {
        start + TimeSpan(nanoseconds: number * 1_000_000_000 / UInt64(perSecond))
    }

    /// Returns the numbers of the operations that have become due since the last call. After a
    /// delay, each call returns at most `limit` operations, and the next calls return the rest.
    mutating func takeDue(at now: Instant, limit: Int) -> Range<UInt64> {
        let first = nextNumber
        while nextNumber - first < UInt64(limit), dueTime(of: nextNumber) <= now {
            nextNumber += 1
        }
        return first..<nextNumber
    }
}
