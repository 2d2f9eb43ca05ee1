import NIOCore

/// Passes jobs from one event loop to another, in batches and in order.
///
/// A batch leaves when the source has read all its ready sockets, so no job waits for a timer. The
/// target wakes once for a batch, and its client sends the batch to a node in one write.
///
/// `@unchecked Sendable`: only `source` uses the variable.
final class Handover: @unchecked Sendable {
    /// The size at which a batch leaves early, so that both loops work at the same time.
    static let jobsMax = 64

    private let source: any EventLoop
    private let target: any EventLoop
    private var jobs: [@Sendable () -> Void] = []

    init(from source: any EventLoop, to target: any EventLoop) {
        self.source = source
        self.target = target
    }

    /// Runs `job` on the target. A job from another thread than the source joins no batch.
    ///
    /// - Parameter endsBatch: whether the batch leaves at once, because the job holds much memory.
    func pass(endsBatch: Bool = false, _ job: @escaping @Sendable () -> Void) {
        guard source.inEventLoop else { return target.execute(job) }
        if jobs.isEmpty { source.execute { self.flush() } }
        jobs.append(job)
        if endsBatch || jobs.count == Self.jobsMax { flush() }
    }

    private func flush() {
        guard !jobs.isEmpty else { return }
        let batch = exchange(&jobs, with: [])
        target.execute { for job in batch { job() } }
    }
}
