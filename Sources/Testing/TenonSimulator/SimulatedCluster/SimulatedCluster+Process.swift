internal import TenonCore
internal import TenonDataDirectory
internal import TenonLog
internal import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings
internal import TenonWire

/// Starts nodes and performs the effects of their turns. `NodeDriver` in TenonServer does the same
/// on a real machine.
extension SimulatedCluster {
    /// Starts the process of a host from the content of its disk.
    ///
    /// - Returns: whether the process started. If not, ``SimulatedHost/endReason`` has the problem.
    @discardableResult
    package func start(_ node: Int) -> Bool {
        let host = host(node)
        precondition(host.process == nil, "\(host.name) runs already")
        host.endReason = nil
        host.hasEndedAsRemoved = false
        host.isDark = false
        do {
            host.process = try open(host)
        } catch {
            if dieInWrite(host) { return false }
            host.endReason = "\(error)"
            host.disk.crashProcess()
            return false
        }
        guard let process = host.process else { return false }
        startCount += 1
        observer?.started(host)
        want(turnOf: process)
        for link in links where link.from === host { dial(link) }
        for link in links where link.to === host {
            // The connection belongs to the earlier process.
            breakLink(link, "reset by a restarted process", isReset: true)
        }
        return true
    }

    package func startAll() {
        for host in hosts where !host.isRunning && host.nodeID != NodeID(0) {
            start(Int(host.id.rawValue))
        }
    }

    private func open(_ host: SimulatedHost) throws -> SimulatedProcess {
        let configuration = configuration(of: host)
        try configuration.validate()
        let folder = try openFolder(of: host)
        let (log, recovery) = try Log.open(
            fileSystem: host.disk, directory: folder.logDirectory, configuration: options.log,
            keyring: folder.keys?.logKeyring)
        observer?.opened(host, recovery)
        // The server fills the reserve with zeros in small steps. Here, the whole reserve exists
        // from the start.
        if options.isLogReserved { while try log.prepareAhead() {} }
        let start = try NodeStart(
            configuration: configuration, folder: folder, fileSystem: host.disk,
            recovery: recovery, logStatus: log.status, seed: generator.next(),
            now: host.clock.local(at: now))
        host.notices += start.notices
        let workers =
            options.threads > 1 ? ShuffledWorkers(seed: options.workerSeed, disk: host.disk) : nil
        let node = Node(start: start, now: host.clock.local(at: now), workers: workers)
        return SimulatedProcess(host: host, node: node, log: log, folder: folder)
    }

    // MARK: Turns

    func want(turnOf process: SimulatedProcess) {
        guard !process.isTurnScheduled else { return }
        process.isTurnScheduled = true
        schedule(after: options.turnDelay, for: process) { [unowned self] in
            process.isTurnScheduled = false
            turn(process)
        }
    }

    /// Returns the busy share that a server would report before a turn; nil for no report.
    private func busyPercent(of host: SimulatedHost) -> Int? {
        guard let span = options.fullSpan else { return host.capacity?.measureIfDue(now: now) }
        // The nodes change at different times.
        let time = now.since(.zero) + span * host.number / 3
        return (time.nanoseconds / span.nanoseconds).isMultiple(of: 2) ? 100 : 0
    }

    private func turn(_ process: SimulatedProcess) {
        if let percent = busyPercent(of: process.host) {
            // Every other node that alternates has a quota, and so rests longer between rounds.
            let hasQuota = options.fullSpan != nil && process.host.number.isMultiple(of: 2)
            process.node.observe(busyPercent: percent, milliCores: hasQuota ? 100 : 1_000)
        }
        let effects = process.node.turn(
            now: process.host.clock.local(at: now), wallTime: wallTime(of: process.host))
        observer?.turned(process.host, effects)
        if let node = process.host.node { chronicle.noteTurn(of: node) }
        afterTurn?(process.host)
        perform(effects, of: process)
        guard process.host.process === process else { return }
        if process.node.wantsAnotherTurn { want(turnOf: process) }
        setTimer(process)
    }

    private func setTimer(_ process: SimulatedProcess) {
        let deadline = process.host.clock.moment(at: process.node.nextDeadline)
        let due = max(deadline, now + .milliseconds(1))
        guard due < process.timerDue else { return }
        process.timerDue = due
        schedule(at: due, for: process) { [unowned self] in
            // An earlier timer has replaced this timer.
            guard process.timerDue == due else { return }
            process.timerDue = .distantFuture
            want(turnOf: process)
        }
    }

    // MARK: Effects

    private func perform(_ effects: Effects, of process: SimulatedProcess) {
        process.host.notices += effects.notices
        for operation in effects.slowOperations {
            process.host.slowOperations = process.host.slowOperations.suffix(15) + [operation]
        }
        if let reason = effects.halt {
            process.host.hasEndedAsRemoved = effects.isRemoved
            return halt(process, reason)
        }
        if let work = effects.logWork { start(work, process) }
        for output in effects.peerOutput {
            let isUninformed = hosts.contains { $0.missesRules && $0.nodeID == output.node }
            if isUninformed, SimulatedCluster.containsRules(output.bytes) { continue }
            send(output.bytes, from: process.host, to: output.node, output.stream)
        }
        for output in effects.clientOutput {
            process.clientLinks[output.connection]?.sendToClient(output.bytes)
        }
        for job in effects.jobs { add(job, process) }
        if let events = effects.auditEvents { process.host.auditBatches.append(events) }
        for (connection, _) in effects.clientsToClose {
            process.clientLinks[connection]?.closeByNode()
        }
        for (peer, reason) in effects.peersToClose {
            for link in links where link.from.nodeID == peer && link.to === process.host {
                breakLink(link, reason, isReset: true)
            }
        }
    }

    private func halt(_ process: SimulatedProcess, _ reason: String) {
        process.host.endReason = reason
        // If the fence cannot be saved, the node learns of the recovery again from the next peer,
        // as in the server.
        try? process.node.recordFence()
        end(process.host, keeping: nil)
    }

    /// Ends the process if the disk has just crashed in the middle of an operation. Returns whether
    /// this was the case.
    private func dieInWrite(_ host: SimulatedHost) -> Bool {
        guard host.disk.isCrashed else { return false }
        end(host, keeping: host.survivalInWrite)
        return true
    }

    private func start(_ work: LogWork, _ process: SimulatedProcess) {
        let delay = draw(options.logDelay)
        process.logWork = work
        observer?.logBegins(work, on: process.host)
        let begin = max(now + process.host.logSlowness, process.host.diskStallsUntil) + delay / 2
        schedule(at: begin, for: process) { [unowned self] in
            process.logWork = nil
            let result = SimulatedCluster.run(work, on: process.log)
            if dieInWrite(process.host) { return }
            observer?.logEnded(work, on: process.host, result)
            schedule(after: delay / 2, for: process) { [unowned self] in
                process.node.logFinished(result, now: process.host.clock.local(at: now))
                want(turnOf: process)
            }
        }
    }

    static func run(_ work: LogWork, on log: Log) -> LogResult {
        do throws(LogError) {
            switch work {
            case .append(let records): try log.append(records)
            case .seal: try log.sealIfNeeded()
            case .rekey(let keyring):
                log.use(keyring)
                _ = try log.rekeyStep()
            }
            return LogResult(failure: nil, status: log.status, needsSeal: log.needsSeal)
        } catch {
            return LogResult(failure: error, status: log.status, needsSeal: log.needsSeal)
        }
    }

    private func add(_ job: BackgroundJob, _ process: SimulatedProcess) {
        let width = process.node.configuration.laneWidths[job.lane]
        guard width > 1 else { return start(job, process) }
        process.wideLanes[job.lane, default: JobLane(width: width)].add(job)
        startJobs(of: job.lane, process)
    }

    /// Each job takes a random time, so jobs with different keys overtake each other.
    private func startJobs(of lane: BackgroundJob.Lane, _ process: SimulatedProcess) {
        while let job = process.wideLanes[lane]?.takeNext() { start(job, process) }
    }

    private func start(_ job: BackgroundJob, _ process: SimulatedProcess) {
        let laneFree = process.laneFree[job.lane] ?? .zero
        let begin = max(now, laneFree, process.host.diskStallsUntil)
        let isWriting = job.lane != .read
        let slowDelay = isWriting && !areDisksFast ? options.bulkDelay : nil
        var end = begin + draw(slowDelay ?? options.jobDelay)
        if process.wideLanes[job.lane] == nil {
            process.laneFree[job.lane] = end
        } else if !areDisksFast, generator.below(8) == 0 {
            // The job's thread loses its core, so that many later jobs can overtake the job.
            end = end + draw(.zero...(.milliseconds(isWriting ? 200 : 10)))
        }
        if slowDelay != nil { process.slowJobs.append(job) }
        schedule(at: end, for: process) { [unowned self] in
            if slowDelay != nil {
                guard !areDisksFast else { return }  // `makeDisksFast` has started the job again.
                process.slowJobs.removeAll { $0.id == job.id }
            }
            guard isWriting, process.heldWritingJobs != nil else { return run(job, process) }
            process.heldWritingJobs?.append { [unowned self] in run(job, process) }
        }
    }

    /// Ends the slowness of all disks, also for the jobs that already wait in their lanes.
    ///
    /// A slow disk is a fault. With many tablets, the waiting jobs would extend this fault by many
    /// seconds.
    package func makeDisksFast() {
        areDisksFast = true
        for process in hosts.compactMap(\.process) {
            let jobs = process.slowJobs
            process.slowJobs = []
            for job in jobs { process.laneFree[job.lane] = nil }
            for job in jobs { start(job, process) }
        }
    }

    private func run(_ job: BackgroundJob, _ process: SimulatedProcess) {
        if process.wideLanes[job.lane] != nil { process.host.disk.changedPaths = [] }
        let outcome = job.perform()
        if let paths = process.host.disk.changedPaths.take() {
            observer?.ran(job, changing: paths, on: process.host)
        }
        if dieInWrite(process.host) { return }
        process.wideLanes[job.lane]?.finish(job)
        startJobs(of: job.lane, process)
        process.node.jobFinished(job.id, outcome, now: process.host.clock.local(at: now))
        want(turnOf: process)
    }

    /// Holds back all jobs that write files, as if the disk were slow for flushes and snapshots.
    package func holdWritingJobs(of node: Int) { host(node).process?.heldWritingJobs = [] }

    /// Runs the jobs that ``holdWritingJobs(of:)`` has held back, in their order.
    package func releaseWritingJobs(of node: Int) {
        guard let process = host(node).process, let jobs = process.heldWritingJobs else { return }
        process.heldWritingJobs = nil
        for job in jobs where host(node).process === process { job() }
    }
}
