package import TenonCore

/// The processor of a machine that serves a fixed number of requests per second. Further requests
/// wait in a queue before they reach the node.
package struct HostCapacity: Sendable {
    /// The processor time for a message of a client.
    package let requestTime: TimeSpan
    private var busyUntil = Instant.zero
    /// The work that was queued since ``periodStart``.
    private var work = TimeSpan.zero
    private var periodStart = Instant.zero

    package init(requestsPerSecond: Int) { requestTime = .seconds(1) / requestsPerSecond }

    /// Queues work, by default that of a request. Returns the time at which the work is done.
    @discardableResult
    package mutating func occupy(for span: TimeSpan? = nil, from now: Instant) -> Instant {
        busyUntil = max(busyUntil, now) + (span ?? requestTime)
        work = work + (span ?? requestTime)
        return busyUntil
    }

    /// Returns the busy share once in a second, as a server measures it, and nil in between.
    mutating func measureIfDue(now: Instant) -> Int? {
        let period = now.since(periodStart)
        guard period >= .seconds(1) else { return nil }
        periodStart = now
        return Int(exchange(&work, with: .zero).nanoseconds * 100 / period.nanoseconds)
    }
}
