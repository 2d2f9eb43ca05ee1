/// Waits for states that nothing announces, such as a change of the directory or of a leader.
///
/// Each function tries at least once, and throws if its task is cancelled.
package enum Polling {
    /// Returns the first value that `look` finds within `limit`; nil if there is none.
    package static func value<Value>(
        within limit: Duration, every pause: Duration = .milliseconds(50),
        _ look: () async throws -> Value?
    ) async throws -> Value? {
        let deadline = ContinuousClock.now + limit
        while true {
            if let value = try await look() { return value }
            guard ContinuousClock.now < deadline else { return nil }
            try await Task.sleep(for: pause)
        }
    }

    /// Returns whether `condition` comes to hold within `limit`.
    @discardableResult
    package static func holds(
        within limit: Duration, every pause: Duration = .milliseconds(50),
        _ condition: () async throws -> Bool
    ) async throws -> Bool {
        try await value(within: limit, every: pause) { try await condition() ? true : nil } ?? false
    }

    /// Repeats `attempt` after each error that `isPassing` accepts. After `limit`, throws the error.
    package static func retrying<Value>(
        within limit: Duration, every pause: Duration = .milliseconds(50),
        after isPassing: (any Error) -> Bool, _ attempt: () async throws -> Value
    ) async throws -> Value {
        let deadline = ContinuousClock.now + limit
        while true {
            do {
                return try await attempt()
            } catch  where isPassing(error) && ContinuousClock.now < deadline {
                try await Task.sleep(for: pause)
            }
        }
    }
}
