internal import Dispatch
internal import NIOPosix
import TenonCore
import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings

/// The threads for a node's background jobs. Each lane has threads of its own.
///
/// Flushes and compactions use a processor for seconds. At the priority of the event loop, they
/// would delay the loop and all clients by milliseconds at a time.
struct JobThreads: Sendable {
    private let readers: LaneThreads
    private let urgent: LaneThreads
    private let bulk: LaneThreads
    private let urgentPace = SlicePace(parts: 6)
    private let bulkPace = SlicePace(parts: 10)

    init(_ widths: LaneWidths) {
        readers = LaneThreads(count: widths[.read])
        urgent = LaneThreads(count: widths[.urgent])
        bulk = LaneThreads(count: widths[.bulk])
    }

    /// Starts the threads. If two threads want the same processor, niceness 5 gets a third of the
    /// time of niceness 0, and niceness 10 gets a tenth.
    func start() {
        readers.start(as: .read, niceness: 0)
        urgent.start(as: .flush, niceness: 5)
        bulk.start(as: .compaction, niceness: 10)
    }

    /// Limits flushes and compactions to their shares of a quota; nil ends the limit.
    func share(milliCores: Int?) {
        for pace in [urgentPace, bulkPace] { pace.share(milliCores: milliCores) }
    }

    /// Runs `job` on a thread of its lane, then calls `done` on the same thread.
    ///
    /// - Parameter mayPause: whether `done` may come late, to slow a flush or a compaction down.
    func perform(
        _ job: BackgroundJob, mayPause: Bool = false,
        _ done: @escaping @Sendable (JobOutcome) -> Void
    ) {
        let pace = job.lane == .urgent ? urgentPace : job.lane == .bulk ? bulkPace : nil
        pace?.noteArrival()
        // `done` is part of the job, so the outcomes for a key also arrive in order.
        var reporting = job
        reporting.perform = {
            done(pace?.run(job.perform, mayPause: mayPause) ?? job.perform())
            return .done
        }
        switch job.lane {
        case .read: readers.add(reporting)
        case .urgent: urgent.add(reporting)
        case .bulk: bulk.add(reporting)
        // A service that hangs must not occupy the shared pool, which may have a single thread.
        case .service: DispatchQueue.global().async { done(job.perform()) }
        }
    }

    /// Blocks until the earlier jobs for the node's own files have ended. False after `seconds`.
    func awaitNodeFiles(seconds: Int) -> Bool {
        let ended = DispatchSemaphore(value: 0)
        let last = BackgroundJob(id: JobID(.max), lane: .urgent, keys: [.node]) { .done }
        perform(last) { _ in ended.signal() }
        return ended.wait(timeout: .now() + .seconds(seconds)) == .success
    }

    func stop() {
        for lane in [readers, urgent, bulk] { lane.stop() }
    }
}

/// Runs the jobs that a ``JobLane`` releases, each on a free thread.
private final class LaneThreads: Sendable {
    private let threads: [NIOThreadPool]
    private let state: Locked<(lane: JobLane, free: [NIOThreadPool])>

    init(count: Int) {
        threads = (0..<count).map { _ in NIOThreadPool(numberOfThreads: 1) }
        state = Locked((JobLane(width: count), threads))
    }

    func start(as name: ThreadName, niceness: Int32) {
        for thread in threads {
            thread.start()
            thread.submit { state in
                guard state == .active else { return }
                name.adopt()
                ProcessResources.setThreadNiceness(niceness)
            }
        }
    }

    func add(_ job: BackgroundJob) {
        state.withLock { $0.lane.add(job) }
        dispatch()
    }

    func stop() {
        for thread in threads { thread.shutdownGracefully { _ in } }
    }

    private func dispatch() {
        while let (job, thread) = takeNext() {
            thread.submit { if $0 == .active { self.run(job, on: thread) } }
        }
    }

    private func takeNext() -> (BackgroundJob, NIOThreadPool)? {
        state.withLock { state in
            guard let job = state.lane.takeNext() else { return nil }
            return (job, state.free.removeLast())
        }
    }

    private func run(_ job: BackgroundJob, on thread: NIOThreadPool) {
        _ = job.perform()
        state.withLock {
            $0.lane.finish(job)
            $0.free.append(thread)
        }
        dispatch()
    }
}
