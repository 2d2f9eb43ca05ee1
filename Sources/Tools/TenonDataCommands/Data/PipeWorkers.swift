import TenonCore

/// The tasks that run the requests of `tenon pipe`. One task starts all jobs, and waits for them.
///
/// A task for each request would cost more than the request. Also, a task group searches all its
/// children for each one that ends.
final class PipeWorkers: Sendable {
    typealias Job = @Sendable () async -> Void

    private struct State {
        var running = 0
        var idle: [CheckedContinuation<Job?, Never>] = []
        /// The task that waits until fewer than `bound` jobs run.
        var starter: (bound: Int, continuation: CheckedContinuation<Void, Never>)?
    }

    private let executor: any TaskExecutor
    private let state = Locked(State())

    init(on executor: any TaskExecutor) { self.executor = executor }

    /// Waits until fewer than `bound` jobs run.
    func waitForFewer(than bound: Int) async {
        guard state.withLock({ $0.running >= bound }) else { return }
        await withCheckedContinuation { continuation in
            state.withLock { state in
                guard state.running >= bound else { return continuation.resume() }
                state.starter = (bound, continuation)
            }
        }
    }

    /// Gives a job to an idle worker, or to a new one.
    func start(_ job: @escaping Job) {
        let idle = state.withLock { state in
            state.running += 1
            return state.idle.popLast()
        }
        if let idle { return idle.resume(returning: job) }
        Task(executorPreference: executor) {
            var next: Job? = job
            while let job = next {
                await job()
                next = await self.nextJob()
            }
        }
    }

    /// Waits for all jobs, and ends the workers.
    func finish() async {
        await waitForFewer(than: 1)
        for worker in state.withLock({ exchange(&$0.idle, with: []) }) {
            worker.resume(returning: nil)
        }
    }

    private func nextJob() async -> Job? {
        await withCheckedContinuation { worker in
            let starter = state.withLock { state in
                state.running -= 1
                state.idle.append(worker)
                return state.running < state.starter?.bound ?? 0 ? state.starter.take() : nil
            }
            starter?.continuation.resume()
        }
    }
}
