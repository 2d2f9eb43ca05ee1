internal import Glibc
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The tasks that wait for the calls of a ``Dispatch``.
///
/// Calls and results have many references, so both methods move them out of their arrays instead of
/// copying them.
struct WaitingTasks {
    /// A waiting task, the ID of its call, and the size, kind and start of the call.
    private struct Waiting {
        let id: RequestID
        let waiter: Waiter
        let byteCount: Int
        let kind: RequestKind
        /// Whether the task made the call on the thread of the event loop.
        let isOnLoop: Bool
        let startedAt: Instant
    }

    /// The number of resumed writers after which the loop sends their next calls. The nodes then
    /// replicate these calls while the other writers run (Docs/Design/Client.md).
    private static let writersPerSend = LoopExecutor.batchJobsMax

    private let metrics = ClientMetrics()
    /// By the slot of the call.
    private var waiting: [Waiting?] = []
    /// The number of calls that have begun, and whose tasks are not resumed yet.
    private(set) var count = 0

    /// Passes all calls and cancellations of `batch` to `dispatch`, and leaves the batch empty.
    mutating func start(_ batch: inout Inbox.Batch, in dispatch: inout Dispatch, at now: Instant) {
        let thread = pthread_self()
        count += batch.tickets.count
        var place = 0
        batch.calls.removeAll { call in
            let ticket = batch.tickets[place]
            place += 1
            let (byteCount, kind) = (call.byteCount, call.kind)
            let id = dispatch.submit(taking: &call, token: ticket.token, at: now)
            let slot = Dispatch.slot(of: id)
            while waiting.count <= slot { waiting.append(nil) }
            precondition(waiting[slot] == nil, "two calls in slot \(slot)")
            waiting[slot] = Waiting(
                id: id, waiter: ticket.waiter, byteCount: byteCount, kind: kind,
                isOnLoop: ticket.thread == thread, startedAt: now)
        }
        batch.tickets.removeAll(keepingCapacity: true)
        if !batch.cancelled.isEmpty { dispatch.cancel(exchange(&batch.cancelled, with: [])) }
    }

    /// Returns the size of the calls that have ended, and how many came from other threads.
    func measure(_ completions: [Dispatch.Completion]) -> (bytes: Int, fromOtherThreads: Int) {
        var (bytes, fromOtherThreads) = (0, 0)
        for place in completions.indices {
            guard let task = waiting[Dispatch.slot(of: completions[place].id)] else { continue }
            bytes += task.byteCount
            if !task.isOnLoop { fromOtherThreads += 1 }
        }
        return (bytes, fromOtherThreads)
    }

    private func prefetch(_ completions: [Dispatch.Completion]) {
        for place in completions.indices {
            waiting[Dispatch.slot(of: completions[place].id)]?.waiter.prefetchTask()
        }
        for place in completions.indices {
            waiting[Dispatch.slot(of: completions[place].id)]?.waiter.prefetchFrame()
        }
    }

    /// Resumes the tasks of the calls that have ended, and leaves `completions` empty.
    ///
    /// - Parameter scheduleSend: lets the event loop empty the inbox after the tasks so far.
    mutating func resume(
        _ completions: inout [Dispatch.Completion], at now: Instant, scheduleSend: () -> Void
    ) {
        var writes = 0
        count -= completions.count
        if completions.count > 1 { prefetch(completions) }
        for place in completions.indices {
            let id = completions[place].id
            guard let task = waiting[Dispatch.slot(of: id)].take(), task.id == id else {
                preconditionFailure("call \(id) ended and nobody waits for it")
            }
            let result = CallResult(exchange(&completions[place].result, with: .success(.done)))
            if metrics.isUsed { metrics.count(task.kind, result, after: now.since(task.startedAt)) }
            task.waiter.resume(result)
            guard task.isOnLoop, task.kind.isWrite else { continue }
            writes += 1
            if writes.isMultiple(of: WaitingTasks.writersPerSend) { scheduleSend() }
        }
        completions.removeAll(keepingCapacity: true)
    }
}
