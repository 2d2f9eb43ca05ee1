import TenonCore

/// The bound for the cost of a node's running requests.
///
/// The window holds the work that the node has lately served in half of `--queue-wait`. So it grows
/// while requests take less than this time, and needs no knowledge of the machine.
struct AdmissionWindow {
    private let sizeMin: Int
    private let span: TimeSpan
    private(set) var size: Int
    private var served = 0
    private var measuredAt = Instant.zero

    init(sizeMin: Int, span: TimeSpan) {
        self.sizeMin = sizeMin
        self.span = span
        size = sizeMin
    }

    /// Counts a request that was answered without a refusal.
    mutating func note(served cost: Int) { served += cost }

    /// Moves the size a quarter of the way towards the newest measurement.
    /// - Parameter lag: the time that distance adds to each request, without any queue.
    mutating func update(now: Instant, lag: TimeSpan = .zero) {
        let span = span + lag
        let elapsed = max(1, now.since(measuredAt).wholeMilliseconds)
        size = max(sizeMin, (3 * size + served * span.wholeMilliseconds / elapsed) / 4)
        served = 0
        measuredAt = now
    }
}

/// Measures how fast a queue drains. Only the time with waiting requests counts, because an empty
/// queue shows the demand, and not the capacity.
struct DrainMeter {
    /// The measured time from which the result is used. At four times this span, old figures fade.
    private static let spanMin = TimeSpan.milliseconds(100)
    /// The time without waiting requests after which the figures are outdated.
    private static let memory = TimeSpan.seconds(1)

    private var cost = 0
    private var nanoseconds: UInt64 = 0
    private var countedUntil = Instant.zero

    /// Notes that a request waits in the empty queue.
    mutating func begin(now: Instant) {
        if now.since(countedUntil) > Self.memory { self = DrainMeter() }
        countedUntil = now
    }

    /// Notes that requests have waited until now, and that `started` of their cost has left.
    mutating func note(started: Int, now: Instant) {
        cost += started
        nanoseconds += min(now.since(countedUntil), Self.memory).nanoseconds
        countedUntil = now
        if nanoseconds > 4 * Self.spanMin.nanoseconds {
            cost = (cost + 1) / 2
            nanoseconds = nanoseconds / 2
        }
    }

    /// Returns the time in which `waiting` cost leaves the queue; zero while the speed is unknown.
    ///
    /// - Parameter slowest: the longest time that a unit of cost can take.
    func time(for waiting: Int, slowest: TimeSpan) -> TimeSpan {
        guard nanoseconds >= Self.spanMin.nanoseconds else { return .zero }
        return min(slowest, TimeSpan(nanoseconds: nanoseconds) / max(1, cost)) * waiting
    }
}
