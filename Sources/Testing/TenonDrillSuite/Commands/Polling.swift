/// Waits for states that nothing announces.
enum Polling {
    /// Returns whether `condition` comes to hold within `limit`. Throws if the task is cancelled.
    static func holds(
        within limit: Duration, every pause: Duration = .milliseconds(50),
        _ condition: () async throws -> Bool
    ) async throws -> Bool {
        let deadline = ContinuousClock.now + limit
        while try await !condition() {
            guard ContinuousClock.now < deadline else { return false }
            try await Task.sleep(for: pause)
        }
        return true
    }
}
