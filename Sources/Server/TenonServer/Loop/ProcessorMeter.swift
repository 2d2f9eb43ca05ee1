import TenonCore
internal import TenonPlacement

/// Measures how near a node is to the end of its processor time (Rule D1).
///
/// Two things can bound a node: its single event loop, and the cores or the quota of its process.
/// The time in which other processes have the cores does not count, because further tablets on the
/// same machine would not win it back.
struct ProcessorMeter {
    /// The used time so far, in microseconds.
    struct Reading {
        /// The processor time of the event loop, and its waits for the workers.
        var loop: UInt64
        var process: UInt64
        var at: Instant

        /// Returns the larger of both shares since an earlier reading, in percent.
        ///
        /// - Parameter milliCores: the thousandths of cores that the process may use; 0 if unknown.
        func busyPercent(since earlier: Reading, milliCores: Int) -> Int {
            let span = max(1, at.since(earlier.at).nanoseconds / 1_000)
            let ofLoop = (loop - min(loop, earlier.loop)) * 100 / span
            let used = (process - min(process, earlier.process)) * 100_000 / span
            let ofProcess = milliCores > 0 ? used / UInt64(milliCores) : 0
            return Int(min(100, max(ofLoop, ofProcess)))
        }

        /// Whether the process has used up a quota below one core, of which the loop has needed much.
        func isQuotaContested(since earlier: Reading, milliCores: Int) -> Bool {
            guard (1..<1_000).contains(milliCores) else { return false }
            var ofLoop = self
            ofLoop.process = earlier.process + loop - min(loop, earlier.loop)
            let percent = busyPercent(since: earlier, milliCores: milliCores)
            return LoadReport.isFull(at: percent, wasFull: false)
                && ofLoop.busyPercent(since: earlier, milliCores: milliCores)
                    >= LoadReport.workingPercent
        }
    }

    private let workers: WorkerThreads?
    private let milliCores = Locked(UsableCores().thousandths)
    private var readings = Cadence(.seconds(1))
    /// The quota of a container can change while it runs.
    private var quotaRounds = Cadence(.seconds(10))
    private var last: Reading?
    private var glances = Cadence(.milliseconds(200))
    private var lastGlance: Reading?
    /// The quota in thousandths of a core, if it was contested at the last look; otherwise nil.
    private(set) var contestedMilliCores: Int?

    init(workers: WorkerThreads?) { self.workers = workers }

    /// The thousandths of cores that the process may use; 0 if unknown.
    var usableMilliCores: Int { milliCores.withLock { $0 } }

    /// Returns the busy share once in a second, and nil in between. Only the loop may call this.
    mutating func measureIfDue(now: Instant) -> Int? {
        guard readings.beginIfDue(now: now) else { return nil }
        let reading = reading(at: now)
        defer { last = reading }
        guard let last else { return nil }
        if quotaRounds.beginIfDue(now: now) {
            // The files of control groups can block, so the loop does not read them.
            Task.detached { [milliCores] in
                let usable = UsableCores().thousandths
                milliCores.withLock { $0 = usable }
            }
        }
        return reading.busyPercent(since: last, milliCores: usableMilliCores)
    }

    /// Looks five times in a second whether the node has been full since the last look.
    mutating func findsSurge(now: Instant) -> Bool {
        guard glances.beginIfDue(now: now) else { return false }
        let reading = reading(at: now)
        defer { lastGlance = reading }
        guard let lastGlance else { return false }
        let quota = usableMilliCores
        let percent = reading.busyPercent(since: lastGlance, milliCores: quota)
        contestedMilliCores =
            reading.isQuotaContested(since: lastGlance, milliCores: quota) ? quota : nil
        return LoadReport.isFull(at: percent, wasFull: false)
    }

    private func reading(at now: Instant) -> Reading {
        Reading(
            loop: ProcessResources.threadCPUMicroseconds + (workers?.awaitedMicroseconds ?? 0),
            process: ProcessResources.cpuMicroseconds(), at: now)
    }
}
