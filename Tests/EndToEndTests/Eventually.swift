import Foundation

/// The one place of the tests that asks again and again: for what happens in other processes,
/// which nobody can await.
enum Eventually {
    /// Returns as soon as `condition` holds; false when it does not by the deadline.
    static func holds(
        within limit: Duration = Patience.time, _ condition: () async throws -> Bool
    ) async rethrows -> Bool {
        let deadline = ContinuousClock.now + limit
        while true {
            if try await condition() { return true }
            guard ContinuousClock.now < deadline, !Task.isCancelled else { return false }
            try? await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Repeats `attempt` with twice the seconds until it returns true; false beyond ``Patience``.
    ///
    /// Some tests must act within a lease or a timeout, and then wait for its end. A fixed span
    /// would fail on a slow machine, or waste the time of a fast one.
    static func holds(
        doublingSeconds first: Int, _ attempt: (Int) async throws -> Bool
    ) async rethrows -> Bool {
        var seconds = first
        while seconds <= Patience.seconds, !Task.isCancelled {
            if try await attempt(seconds) { return true }
            seconds *= 2
        }
        return false
    }
}
