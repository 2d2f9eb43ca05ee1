internal import TenonCore

/// Counts work that reaches the event loop from another thread: connection attempts, which look up
/// host names, and tasks that release the inbox. The event loop must not stop before they end.
final class OutsideWork: Sendable {
    private struct State {
        var running = 0
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Locked(State())

    /// Counts new work.
    func begin() { state.withLock { $0.running += 1 } }

    /// Counts the success or failure of work.
    func end() { change { $0.running -= 1 } }

    /// Returns when no work is running. Only the client's one shutdown calls this method.
    func waitForAll() async {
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
