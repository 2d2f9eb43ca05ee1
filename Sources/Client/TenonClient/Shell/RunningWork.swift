internal import TenonCore

/// Counts independent work, and waits for its end.
///
/// The event loop of a client must not stop before its connection attempts, and before the tasks
/// that release its inbox.
package final class RunningWork: Sendable {
    private struct State {
        var running = 0
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Locked(State())

    package init() {}

    /// Counts new work.
    package func begin() { state.withLock { $0.running += 1 } }

    /// Counts the success or failure of work.
    package func end() { change { $0.running -= 1 } }

    /// Returns when no work is running. Only a single caller may wait.
    package func waitForAll() async {
        await withCheckedContinuation { waiter in change { $0.waiter = waiter } }
    }

    private func change(_ body: @Sendable (inout State) -> Void) {
        let waiter = state.withLock { state in
            body(&state)
            return state.running == 0 ? state.waiter.take() : nil
        }
        waiter?.resume()
    }
}
