internal import TenonCore

/// Counts the connections that are being opened. Their event loop must not stop before they end,
/// because the look-up of a host name answers from another thread.
final class ConnectionAttempts: Sendable {
    private struct State {
        var running = 0
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Locked(State())

    /// Counts a new attempt.
    func begin() { state.withLock { $0.running += 1 } }

    /// Counts the success or failure of an attempt.
    func end() { change { $0.running -= 1 } }

    /// Returns when no attempt is running. Only the client's one shutdown calls this method.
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
