internal import TenonCore

/// The wait for the epochs of all endpoints, after a client's only link is welcomed (Rule C14).
///
/// Nodes that a recovery has given up can still serve together, and may answer first. So the
/// client sends nothing until each endpoint has welcomed it, has failed, or has used up its time.
struct RollCall {
    /// The silence bounds for an endpoint whose socket is open. A welcome takes three round trips.
    private static let boundsOfGreeting = 3

    /// The time of the first welcome; nil while no roll call is under way.
    private var start: Instant?
    /// The connections that were being opened at the start.
    private var awaited: [(link: Int, incarnation: Int)] = []
    /// The time at which the most urgent call stops waiting.
    private var latestEnd = Instant.distantFuture

    /// Whether calls must wait.
    var isUnderWay: Bool { start != nil }

    /// Begins to wait for the program's endpoints that are being opened.
    mutating func begin(among links: [Link], at now: Instant) {
        awaited = links.indices.filter { links[$0].isGiven && links[$0].isOpening }
            .map { ($0, links[$0].incarnation) }
        (start, latestEnd) = (awaited.isEmpty ? nil : now, .distantFuture)
    }

    /// Leaves a call half of its time, so that a dead endpoint fails no call.
    mutating func hurry(for deadline: Instant) {
        guard let start else { return }
        latestEnd = min(latestEnd, start + deadline.since(start) / 2)
    }

    /// Returns the time until which the silent endpoints may answer. Nil ends the roll call.
    mutating func remainingWait(among links: [Link], bound: TimeSpan, at now: Instant) -> Instant? {
        guard let start else { return nil }
        var end = start
        for (link, incarnation) in awaited where links[link].incarnation == incarnation {
            switch links[link].state {
            case .connecting: end = max(end, start + bound)
            case .greeting: end = max(end, start + bound * Self.boundsOfGreeting)
            case .idle, .ready, .resting: break
            }
        }
        end = min(end, latestEnd)
        if end <= now { self = RollCall() }
        return end <= now ? nil : end
    }
}
