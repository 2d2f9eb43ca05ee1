internal import Dispatch
import TenonCore
internal import TenonNodeLoop
internal import TenonStore

/// Spreads a long job of a lane over time, while the event loop competes for a processor quota.
///
/// Niceness has no effect under a quota, because a job runs on an idle core, and uses up the quota
/// there. So a flush would halve the node's speed for seconds, and all calls would gather at it.
/// Only a job that has its lane to itself pauses, so no other job waits for a pause.
final class SlicePace: Sendable {
    /// The longest pause, in microseconds.
    private static let pauseMax: UInt64 = 500_000

    private struct State {
        var milliCores: Int?
        /// The number of jobs that wait or run.
        var jobs = 0
        /// Ends the present pause.
        var wake: DispatchSemaphore?
    }

    private let parts: Int
    private let state = Locked(State())

    /// Creates the pace of a lane that gets one of this many parts of the quota.
    init(parts: Int) { self.parts = parts }

    /// Returns the pause after a slice, in microseconds.
    ///
    /// - Parameter work: the processor time of the slice, in microseconds.
    func pause(after work: UInt64, milliCores: Int) -> UInt64 {
        min(Self.pauseMax, work * UInt64(parts * 1_000 / milliCores - 1))
    }

    /// Sets the contested quota, in thousandths of a core below 1,000; nil ends all pauses.
    func share(milliCores: Int?) {
        state.withLock {
            $0.milliCores = milliCores
            if milliCores == nil { $0.wake.take()?.signal() }
        }
    }

    /// Notes a job that will call ``run(_:mayPause:)``.
    func noteArrival() {
        state.withLock {
            $0.jobs += 1
            $0.wake.take()?.signal()
        }
    }

    /// Runs a job. If it is a slice of an unfinished flush or compaction, a pause may follow.
    func run(_ perform: () -> JobOutcome, mayPause: Bool) -> JobOutcome {
        defer { state.withLock { $0.jobs -= 1 } }
        let start = ProcessResources.threadCPUMicroseconds
        let outcome = perform()
        guard mayPause, case .storeSlice(let job, .more) = outcome, job.kind.isUpkeep else {
            return outcome
        }
        let wake = DispatchSemaphore(value: 0)
        let quota = state.withLock { state in
            guard state.jobs == 1, state.milliCores != nil else { return Int?.none }
            state.wake = wake
            return state.milliCores
        }
        guard let quota else { return outcome }
        let work = ProcessResources.threadCPUMicroseconds - start
        _ = wake.wait(
            timeout: .now() + .microseconds(Int(pause(after: work, milliCores: quota))))
        return outcome
    }
}

extension StoreJobKind {
    /// Whether the job only keeps its store in shape, and makes no copy that somebody waits for.
    fileprivate var isUpkeep: Bool {
        switch self {
        case .flush, .compaction, .survey, .purge: true
        case .split, .checkpoint, .snapshotInstall: false
        }
    }
}
