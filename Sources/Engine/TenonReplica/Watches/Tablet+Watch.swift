import TenonCore
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonStore
import TenonWaiting
import TenonWire

/// Answers the requests of watches with the changes up to the closed version (Rule S11).
///
///     request ─▶ recent changes ──────┬─▶ changes: answer
///                  │ too old          └─▶ none: waits for a change, at most 5 s
///                  └─▶ scan of the store ─▶ answer
extension Tablet {
    /// The number of steps of scans in one turn (Rule S9).
    private static let catchUpStepsPerTurn = 4

    /// Answers a request, or keeps it until there is something to report.
    func serve(_ request: WatchRequest, of read: PendingRead, into output: inout TabletOutput) {
        // The watch may have waited since before a restore began (Rule D2).
        if let refusal = settings.gate.refusal {
            return answer(read.waiter, .refusal(refusal), into: &output)
        }
        let interval = request.interval
        guard interval.clipped(to: machine.bounds) == interval else {
            return answer(read.waiter, .refusal(Refusal(ReadError.outsideTablet)), into: &output)
        }
        // In a watch over several tablets, many requests in a row may be for an answer at once.
        if request.mayWait || request.asksForPartners || request.reaching != nil {
            reads.watches.requested(at: times.lastTurn, lastVersion: machine.lastVersion)
        }
        let after = request.after ?? machine.readFloor(in: request.interval)
        let closed = watchedVersion(in: interval)
        reads.watches.visits += reads.watches.recent?.visits(after: after) ?? 0
        let batch =
            after >= closed
            ? ChangeBatch(through: after)
            : reads.watches.recent?.batch(in: interval, after: after, through: closed)
        guard let batch else { return reads.watches.behind.append(read) }
        guard batch.changes.isEmpty, !batch.isCut, request.mayWait else {
            let result = makeAnswer(batch, to: read)
            var read = read
            return answer(&read, with: result, into: &output)
        }
        var waiting = read.advanced(to: batch.through)
        output.replies.leaveWindow(&waiting.waiter)
        if closed < machine.lastVersion { return reads.awaitLocks(waiting) }
        reads.watches.waiting.add(waiting, for: interval)
    }

    /// Returns the answer with a batch, and with its partners if the client asks (Rule D5).
    private func makeAnswer(_ batch: ChangeBatch, to read: PendingRead) -> Answer {
        guard case .watch(let request) = read.question, request.asksForPartners else {
            return .changes(batch)
        }
        // No transaction is open at a split, so each closed version is at least that of the split.
        let closed = machine.closedVersion(in: request.interval)
        var batch = batch
        batch.partners = transactions.partners.sharing(
            batch, of: Participant(tablet: id, generation: machine.generation),
            keysHeldSince: max(closed, machine.merge.lastVersion))
        return .changes(batch)
    }

    private func watchedVersion(in interval: KeyInterval) -> Timestamp {
        isPlanted(.watchPassesOpen) ? machine.lastVersion : machine.closedVersion(in: interval)
    }

    /// Keeps the changes of the entry that was just applied, and wakes their watches.
    func noteChanges() {
        guard let oldest = machine.changes.lazy.map(\.version).min() else { return }
        let bytesMax = reads.watches.recentBytesMax
        reads.watches.recent?.append(machine.changes, bytesMax: bytesMax)
        for read in reads.watches.waiting.take(touchedBy: machine.changes) {
            wake(read, unchangedThrough: oldest.previous)
        }
    }

    /// Serves a waiting request again. No applied entry has changed its range up to `version`.
    private func wake(_ read: PendingRead, unchangedThrough version: Timestamp) {
        guard case .watch(let request) = read.question else { return }
        reads.enqueue(read.advanced(to: min(version, watchedVersion(in: request.interval))).woken)
    }

    /// Ends the waits that have lasted long enough. Their clients get an empty batch.
    ///
    /// A client learns of its progress only from an answer. If the wait took the whole retention,
    /// a lost connection would leave the client behind the history floor.
    func endWatchWaits(now: Instant) {
        var waitMax = WatchRequest.waitMax
        if let retention = history.retention, !isPlanted(.watchWaitsBeyondRetention) {
            waitMax = min(waitMax, retention / 4)
        }
        func isDue(_ read: PendingRead) -> Bool {
            guard case .watch(let request) = read.question, request.mayWait else { return false }
            return now >= read.endOfWait(atMost: waitMax)
        }
        reads.watches.waiting.waitMax = waitMax
        if !applying.isPaused {
            for read in reads.watches.waiting.take(dueAt: now, where: isDue) {
                wake(read.withoutWait, unchangedThrough: machine.lastVersion)
            }
        }
        for read in reads.takeLocked(where: isDue) { reads.enqueue(read.withoutWait.woken) }
        reads.watches.aids.removeIdle(isDiskShort: store.space.isShort, now: now)
        guard let idle = reads.watches.idleDeadline, now >= idle else { return }
        restartWatches()
    }

    /// Drops the recent changes, and serves all waiting requests again. After a snapshot, the
    /// replica has changes that it has never applied.
    func restartWatches() {
        reads.watches.recent = nil
        reads.watches.aids = BacklogAids()
        let all = reads.watches.waiting.removeAll() + reads.watches.removeLagging()
        for read in all { reads.enqueue(read) }
    }

    // MARK: Behind the recent changes

    /// Runs the next steps of the scans for requests that are behind.
    func continueCatchUps(into output: inout TabletOutput) {
        guard reads.watches.hasLagging else { return }
        for _ in 0..<Tablet.catchUpStepsPerTurn {
            if reads.watches.catchUp == nil { beginCatchUp(into: &output) }
            guard reads.watches.catchUp?.isWaiting == false,
                var catchUp = exchange(&reads.watches.catchUp, with: nil)
            else { return }
            guard catchUp.countMemory() else {
                hold(catchUp.read, into: &output)
                continue
            }
            switch catchUp.scan.step(machine, blocks: catchUp.blocks) {
            case .needs(let job):
                catchUp.spoolJob = start(job, into: &output)
                reads.watches.catchUp = catchUp
            case .scanned(.needs(let read)):
                catchUp.isLoading = true
                reads.watches.catchUp = catchUp
                output.jobs.append((.watchBlocks, .read, BackgroundJob.loading(read)))
            case .scanned(.more):
                catchUp.blocks = PinnedBlocks()
                reads.watches.catchUp = catchUp
            case .scanned(.done(let batch)):
                reads.watches.aids.keep(from: catchUp.scan, after: batch, now: times.lastTurn)
                finish(catchUp.read, with: batch, into: &output)
            case .scanned(.historyGone(let floor)):
                let refusal = Refusal(ReadError.historyGone(floor: floor))
                answer(catchUp.read.waiter, .refusal(refusal), into: &output)
            }
        }
        output.wantsTurn = true
    }

    private func beginCatchUp(into output: inout TabletOutput) {
        while reads.watches.catchUp == nil, !reads.watches.behind.isEmpty {
            let read = reads.watches.takeNextBehind()
            guard case .watch(let request) = read.question else { continue }
            guard read.deadline >= times.lastTurn, read.waiter.client.isOpen else {
                answer(read.waiter, .refusal(Tablet.readExpired), into: &output)
                continue
            }
            let after = request.after ?? machine.readFloor(in: request.interval)
            let closed = watchedVersion(in: request.interval)
            guard after < closed else {
                answer(
                    read.waiter, makeAnswer(ChangeBatch(through: after), to: read), into: &output)
                continue
            }
            reached(.watchReadsStore)
            let aids = reads.watches.aids.aids(
                for: request.interval, after: after,
                diskBytesMax: store.space.bytesForScratchFiles / reads.watches.spaceParts)
            let scan = BacklogScan(
                of: machine, interval: request.interval, after: after, through: closed, aids: aids,
                batchBytes: configuration.turnBounds.backlogBytes)
            reads.watches.catchUp = WatchWork.CatchUp(read: read, scan: scan)
        }
    }

    private func finish(
        _ read: PendingRead, with batch: ChangeBatch, into output: inout TabletOutput
    ) {
        if let refusal = settings.gate.refusal {
            return answer(read.waiter, .refusal(refusal), into: &output)
        }
        guard accepts(rulesVersion: read.waiter.rulesVersion) else {
            return answer(read.waiter, .refusal(.rulesOutdated), into: &output)
        }
        var read = read
        let result = makeAnswer(batch, to: read)
        guard read.claimMemory(result.valueBytes) else { return hold(read, into: &output) }
        answer(&read, with: result, into: &output)
    }

    /// Starts a job on a spool, and returns its number.
    private func start(_ job: SpoolJob, into output: inout TabletOutput) -> UInt64 {
        reads.watches.spoolJobs += 1
        // A write is long work, and must not overtake the removal of the store's folder.
        let lane: BackgroundJob.Lane = if case .write = job { .bulk } else { .read }
        output.jobs.append((.watchSpool(reads.watches.spoolJobs), lane, { .spooled(job.run()) }))
        return reads.watches.spoolJobs
    }

    /// Continues the scan after a job on its spool.
    func resumeCatchUp(
        afterJob number: UInt64, _ outcome: SpoolJob.Outcome, into output: inout TabletOutput
    ) {
        guard reads.watches.catchUp?.spoolJob == number else { return }
        reads.watches.catchUp?.spoolJob = nil
        reads.watches.catchUp?.scan.resume(after: outcome, machine)
        guard case .failed(let error) = outcome else { return }
        let text = "tablet \(id): a watch catches up slowly, without its temporary file: \(error)"
        output.notices.append(Notice(.warning, .fileFailed, tablet: id, text))
    }

    /// Continues the scan after a job has loaded its missing blocks.
    func resumeCatchUp(with loaded: LoadedBlocks) {
        reads.watches.catchUp?.blocks.add(loaded)
        reads.watches.catchUp?.isLoading = false
    }
}

extension WatchRequest {
    var interval: KeyInterval { KeyInterval(lower: from, upper: to) }
}

extension PendingRead {
    /// Returns the request of a watch whose range has no change up to `version`.
    fileprivate func advanced(to version: Timestamp) -> PendingRead {
        changingWatch { $0.after = max($0.after ?? .zero, version) }
    }

    fileprivate var withoutWait: PendingRead { changingWatch { $0.mayWait = false } }

    /// The request after its wait. The wait does not count as latency.
    fileprivate var woken: PendingRead {
        var read = self
        read.waiter.arrivedAt = waiter.meter.now
        return read
    }

    private func changingWatch(_ change: (inout WatchRequest) -> Void) -> PendingRead {
        guard case .watch(var request) = question else { return self }
        change(&request)
        var read = self
        read.question = .watch(request)
        return read
    }
}
