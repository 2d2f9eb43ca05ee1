package import NIOCore
internal import TenonCore

/// Runs tasks on an event loop, in the order in which they become ready.
///
/// A task of the event loop costs an allocation and two queues, so each runs a batch of jobs.
package final class LoopExecutor: TaskExecutor {
    /// The largest number of jobs that run without other work of the event loop in between.
    static let batchJobsMax = 128

    private struct Queue {
        /// Each batch gets one call of `runBatch`. Only the last batch may be incomplete.
        var batches: [[UnownedJob]] = []
        /// The empty memory of an earlier batch.
        var spare: [UnownedJob] = []
    }

    private let loop: any EventLoop
    private let queue = Locked(Queue())

    package init(_ loop: any EventLoop) { self.loop = loop }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let beginsBatch = queue.withLock { queue in
            let isFull = queue.batches.last.map { $0.count == LoopExecutor.batchJobsMax } ?? true
            if isFull { queue.batches.append(exchange(&queue.spare, with: [])) }
            queue.batches[queue.batches.count - 1].append(job)
            return isFull
        }
        if beginsBatch { loop.execute { self.runBatch() } }
    }

    /// Calls `body` on the event loop, and then runs the jobs that it has made ready. This saves a
    /// task of the event loop. If older jobs wait, the new ones follow them as usual.
    func runJobs(after body: () -> Void) {
        let isFirst = queue.withLock { queue in
            guard queue.batches.isEmpty else { return false }
            queue.batches.append(exchange(&queue.spare, with: []))
            return true
        }
        body()
        if isFirst { runBatch() }
    }

    private func runBatch() {
        var jobs = queue.withLock { $0.batches.removeFirst() }
        let executor = unsafe asUnownedTaskExecutor()
        for job in jobs { unsafe job.runSynchronously(on: executor) }
        jobs.removeAll(keepingCapacity: true)
        queue.withLock { [jobs] in $0.spare = jobs }
    }
}
