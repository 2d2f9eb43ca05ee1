package import TenonCore
internal import TenonDispatch
internal import TenonWire

extension TenonClient {
    /// The source of this client's time and random numbers.
    var surroundings: Surroundings { loop.surroundings }

    /// The current time, on the clock of all deadlines.
    var now: Instant { loop.surroundings.now }

    /// Returns the time until `deadline`.
    func timeLeft(until deadline: Instant) -> Duration {
        .nanoseconds(deadline.since(now).nanoseconds)
    }

    /// Returns the cluster's time, and waits until a node has stated it.
    @inline(__always)
    func clusterTime(_ deadline: Instant) async throws(TenonError) -> Timestamp {
        while true {
            let time = loop.clusterTime
            guard time == .zero else { return time }
            try await surroundings.pause(.milliseconds(20))
            _ = try await describe(deadline: deadline)
        }
    }

    /// Returns the cluster's time for a tool.
    package func wallTime(timeout: Duration? = nil) async throws(TenonError) -> WallTime {
        try await clusterTime(deadline(after: timeout)).wallTime
    }
}
