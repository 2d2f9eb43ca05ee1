import FoundationEssentials
import Glibc
package import TenonCore
import TenonLocalCluster

/// Watches the machine for pauses, from outside the nodes.
///
/// One thread only sleeps, and another thread also syncs a block. A late turn of either thread is a
/// pause. An injected fault stays inside its node, so the probe does not see the fault.
///
///     let probe = try PauseProbe(in: cluster.directory)
///     defer { probe.stop() }
///     …
///     let pauses = probe.pauses(since: start)
package final class PauseProbe: Sendable {
    private let log = Locked(PauseLog(start: DrillClock.now))
    private let isStopped = StopFlag()

    /// The size of the synced block.
    private static let blockBytes = 4_096

    /// Starts the threads, which run until ``stop()``.
    ///
    /// - Parameter folder: a folder on the file system of the nodes. The probe leaves no file there.
    /// - Throws: if the probe cannot create a file in the folder.
    package init(in folder: String) throws {
        let path = "\(folder)/.pause-probe-\(UUID().uuidString)"
        let file = unsafe open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else {
            let message = unsafe String(cString: strerror(errno))
            throw ClusterError.system(call: "create", path: path, message: message)
        }
        _ = unsafe unlink(path)
        BackgroundThread.run { self.watch(.scheduler) {} }
        BackgroundThread.run {
            let block = [UInt8](repeating: 1, count: PauseProbe.blockBytes)
            // A failed write is no pause, so the error excuses nothing.
            self.watch(.disk) {
                if unsafe pwrite(file, block, block.count, 0) > 0 { fdatasync(file) }
            }
            close(file)
        }
    }

    /// Ends the threads after their current turns.
    package func stop() { isStopped.set() }

    /// Returns the pauses that ended after `start`, or have not ended yet.
    package func pauses(since start: Instant) -> MachinePauses {
        log.withLock { $0.pauses(in: start..<DrillClock.now) }
    }

    private func watch(_ part: MachinePause.Part, turn: () -> Void) {
        while !isStopped.isSet {
            usleep(UInt32(PauseLog.sleep.nanoseconds / 1_000))
            turn()
            log.withLock { $0.noteTurn(of: part, at: DrillClock.now) }
        }
    }
}

/// Finds the pauses between the turns of a probe.
struct PauseLog: Sendable {
    private let start: Instant
    private var lastTurns: [MachinePause.Part: Instant] = [:]
    private var ended: [MachinePause] = []

    /// The sleep of each thread between two turns, which is not part of a pause.
    static let sleep = TimeSpan.milliseconds(20)
    /// The shortest delay of a turn that is a pause. Shorter delays are normal under load.
    static let pauseMin = TimeSpan.milliseconds(30)
    /// The largest number of recorded pauses. Further pauses excuse nothing.
    private static let pausesMax = 100_000

    /// Creates the log of a probe that starts at `start`.
    init(start: Instant) { self.start = start }

    /// Records that the thread for `part` has finished a turn.
    mutating func noteTurn(of part: MachinePause.Part, at now: Instant) {
        if let pause = pause(of: part, until: now), ended.count < PauseLog.pausesMax {
            ended.append(pause)
        }
        lastTurns[part] = now
    }

    /// Returns the pauses that overlap `period`, which ends now. An overdue turn counts too,
    /// because the caller can wake from a pause before the probe does.
    func pauses(in period: Range<Instant>) -> MachinePauses {
        let open = MachinePause.Part.allCases.compactMap { pause(of: $0, until: period.upperBound) }
        return MachinePauses((ended + open).filter { $0.period.overlaps(period) })
    }

    private func pause(of part: MachinePause.Part, until now: Instant) -> MachinePause? {
        let due = (lastTurns[part] ?? start) + PauseLog.sleep
        guard now.since(due) >= PauseLog.pauseMin else { return nil }
        return MachinePause(part: part, period: due..<now)
    }
}
