package import TenonCore

/// The processor of a machine that serves a fixed number of requests per second. Further requests
/// wait in a queue before they reach the node.
package struct HostCapacity: Sendable {
    /// The processor time for a message of a client.
    package let requestTime: TimeSpan
    private var busyUntil = Instant.zero

    package init(requestsPerSecond: Int) { requestTime = .seconds(1) / requestsPerSecond }

    /// Queues work, by default that of a request. Returns the time at which the work is done.
    @discardableResult
    package mutating func occupy(for span: TimeSpan? = nil, from now: Instant) -> Instant {
        busyUntil = max(busyUntil, now) + (span ?? requestTime)
        return busyUntil
    }
}
