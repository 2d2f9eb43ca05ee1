internal import NIOPosix
import TenonNode

/// The threads for a node's background jobs, one for each lane.
///
/// Flushes and compactions use a processor for seconds. At the priority of the event loop, they
/// would delay the loop and all clients by milliseconds at a time.
struct JobThreads: Sendable {
    private let readers = NIOThreadPool(numberOfThreads: 1)
    private let urgent = NIOThreadPool(numberOfThreads: 1)
    private let bulk = NIOThreadPool(numberOfThreads: 1)

    /// The niceness of a lane's thread, as in nice(2). If two threads want the same processor,
    /// niceness 5 gets a third of the time of niceness 0, and niceness 10 gets a tenth.
    private static func niceness(of lane: BackgroundJob.Lane) -> Int32 {
        switch lane {
        case .read: 0
        case .urgent: 5
        case .bulk: 10
        }
    }

    func start() {
        for lane in [BackgroundJob.Lane.read, .urgent, .bulk] {
            let pool = pool(of: lane)
            pool.start()
            pool.submit { _ in ProcessResources.setThreadNiceness(Self.niceness(of: lane)) }
        }
    }

    /// Runs `job` on the thread of its lane, then calls `done` on the same thread.
    func perform(_ job: BackgroundJob, _ done: @escaping @Sendable (JobOutcome) -> Void) {
        pool(of: job.lane).submit { state in
            guard state == .active else { return }
            done(job.perform())
        }
    }

    func stop() {
        for pool in [readers, urgent, bulk] { pool.shutdownGracefully { _ in } }
    }

    private func pool(of lane: BackgroundJob.Lane) -> NIOThreadPool {
        switch lane {
        case .read: readers
        case .urgent: urgent
        case .bulk: bulk
        }
    }
}
