import TenonCore

/// Independent tasks, and a wait for the last of them.
///
/// A task group would be too slow, because a group searches all its children whenever a child ends.
/// While a cluster does not answer, an open loop has tens of thousands of tasks.
///
/// Nothing cancels these tasks. Each task must end by itself, like a call with a timeout.
final class RunningTasks: Sendable {
    private struct State {
        var running = 0
        var waiter: CheckedContinuation<Void, Never>?
    }

    private let state = Locked(State())

    /// Starts a task.
    func start(_ body: @escaping @Sendable () async -> Void) {
        state.withLock { $0.running += 1 }
        Task {
            await body()
            ended()
        }
    }

    /// Waits until no task runs. Only a single caller may wait, and no task may start meanwhile.
    func drain() async {
        await withCheckedContinuation { continuation in
            let isIdle = state.withLock { state in
                precondition(state.waiter == nil, "two wait for the same tasks")
                guard state.running > 0 else { return true }
                state.waiter = continuation
                return false
            }
            if isIdle { continuation.resume() }
        }
    }

    private func ended() {
        let waiter = state.withLock { state in
            state.running -= 1
            guard state.running == 0 else { return nil as CheckedContinuation<Void, Never>? }
            return state.waiter.take()
        }
        waiter?.resume()
    }
}
