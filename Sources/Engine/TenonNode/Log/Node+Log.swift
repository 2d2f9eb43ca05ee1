package import TenonCore
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// The node's writes to its log, and the space that is left in the log (Rule L6).
extension Node {
    /// Takes the result of a write that the log thread has ended.
    package func logFinished(_ result: LogResult, now: Instant) {
        observe(result, now: now)
        let outcome = log.finished(result, now: now)
        noteLogDamage()
        switch outcome {
        case .written(let completions, let hasSpaceAgain):
            if hasSpaceAgain { notice(.info, .logFreed, "the log has room again") }
            for completion in completions { recordsDurable(completion, now: now) }
        case .full(let isFirst):
            guard isFirst else { return }
            reached(.logWasFull)
            notice(
                .error, .logFull,
                "the log is full: writes wait until its tablets have flushed and trimmed")
        case .failed(let failure): effects.halt = "the log cannot be written: \(failure)"
        }
    }

    private func recordsDurable(_ completion: RecordBatch.Completion, now: Instant) {
        switch completion.event {
        case .persisted(let write):
            guard let tablet = tablets.peek(completion.tablet) else { return }
            tablet.raft.note(now: now)
            tablet.raft.persisted(write)
            noteCopy(of: tablet, now: now)
        case .replicaRemoved: removeFolder(ofReplicaIn: completion.tablet)
        case .newTabletRecorded: newTabletRecorded(of: completion.tablet)
        }
    }

    /// Flushes tablets in whose logs damage was found.
    ///
    /// The log copies old entries forward, and marks damaged entries as lost on the disk. The next
    /// start would repair them from other nodes (Rules L2 and L7). Until then, this process still
    /// has the entries in memory. After a flush, no replica needs them any more.
    ///
    /// Without the flush, the entries would occupy the oldest segments until the log is full for
    /// all tablets.
    private func noteLogDamage() {
        for id in log.takeNewDamage() {
            guard let tablet = scheduleTablet(id) else { continue }
            reached(.logForwardingFoundDamage)
            tablet.trimmer.mode = .everything
            tablet.storeWork.wantFlush()
            notice(
                .error, .logDamaged, tablet: id,
                "tablet \(id): its log is damaged on the disk: flushing what is in memory")
        }
    }

    /// Asks the tablets with entries in the oldest segment to flush and trim, if space gets short.
    ///
    /// Uncommitted entries can hold the oldest segment, and their commit needs log space. So if the
    /// shortage continues, the node asks all tablets that have entries.
    func wantFlushesForLogSpace(now: Instant) {
        let status = log.status
        guard status.wantsTrimming else { return }
        let mode = status.isNearlyFull ? LogTrimmer.Mode.everything : .forSpace
        var asked = status.oldestSegmentTablets.compactMap { tablets.peek($0) }
        if allowance.shortage.needsAllTablets(now: now) {
            asked += tablets.all.filter { $0.raft.payloadBytes > 0 }
        }
        for tablet in asked {
            // A flush frees nothing while a follower lacks the flushed entries.
            if tablet.trimmer.isHeldForFollowers, !status.isNearlyFull { continue }
            // The request is repeated until the log is trimmed, because a snapshot can come between
            // a flush and its trim.
            let isUnderWay = tablet.storeWork.isFlushWanted || !tablet.store.canFreeze
            if tablet.trimmer.mode == mode, isUnderWay { continue }
            tablet.trimmer.mode = mode
            tablet.storeWork.wantFlush()
            tablets.touch(tablet)
        }
    }

    // MARK: Memory for writes

    /// Updates the node's sum of memtables and entries, and tells the tablet whether to hold
    /// writes.
    func noteMemory(of tablet: Tablet) {
        let bytes = tablet.store.memtableBytes + tablet.raft.payloadBytes
        allowance.memory.note(bytes, before: tablet.logShare.memoryBytes)
        tablet.logShare.memoryBytes = bytes
        tablet.logShare.isMemoryFull =
            allowance.memory.isFull && allowance.memory.isLarge(bytes, among: tablets.count)
    }

    /// Asks the large tablets to flush and to trim, if all tablets together use too much memory.
    func wantFlushesForMemory() {
        let memory = allowance.memory
        guard memory.wantsFlushes else { return }
        for tablet in tablets.all
        where memory.isLarge(tablet.logShare.memoryBytes, among: tablets.count) {
            // A witness has no memtable, and Rule C7 decides which entries it keeps.
            guard !tablet.isWitness, tablet.store.canFreeze else { continue }
            if tablet.trimmer.mode == .usual { tablet.trimmer.mode = .forSpace }
            if memory.isFull { tablet.trimmer.mode = .everything }
            tablet.storeWork.wantFlush()
            tablets.touch(tablet)
        }
    }

    // MARK: Space for writes

    /// Whether a write of `bytes` to `tablet` fits into the log beside all uncommitted entries and
    /// pending writes.
    func hasShare(for bytes: Int, of tablet: Tablet) -> Bool {
        allowance.admits(
            bytes, of: tablet.logShare.uncommittedBytes, log.status,
            nodeCount: cluster.directory.nodes.count)
    }

    /// Updates the node's sum of uncommitted entries and pending writes.
    func noteUncommitted(of tablet: Tablet) {
        let bytes = tablet.raft.proposedBytes + tablet.pending.bytes
        guard bytes != tablet.logShare.uncommittedBytes else { return }
        allowance.noteUncommitted(bytes, before: tablet.logShare.uncommittedBytes)
        tablet.logShare.uncommittedBytes = bytes
    }

    /// Tells the tablets whether the log has space. If the shortage lasts, followers tell their
    /// leaders, and leaders hand over to a node whose log has space (Rule L6).
    func noteLogSpace(now: Instant) {
        let before = allowance.shortage
        let canFlush =
            !log.isDiskFull
            && !(allowance.isShort(log) && tablets.all.contains { $0.storeWork.isFailing })
        guard allowance.update(log, canFlush: canFlush, now: now) else { return }
        let shortage = allowance.shortage
        if shortage.isLasting, !before.isLasting {
            notice(
                .error, .logFull,
                "the log is nearly full, and gets no room: only what frees space is taken until "
                    + "its tablets have flushed and trimmed")
        } else if before.isLasting, !shortage.isLasting {
            notice(.info, .logFreed, "the log has room for writes again")
        }
        for tablet in tablets.all {
            tablet.logShare.isShort = shortage.isShort
            tablet.logShare.isBacklog = shortage.isBacklog
            noteSpace(of: tablet)
        }
        tablets.touchAll()
        checkLedRests()
    }

    /// Tells the tablet's Raft group whether this node lacks space for the tablet's writes.
    ///
    /// A full memtable that cannot be flushed counts as a full log. Otherwise, a large log would
    /// let the memtable grow beyond its arena (Rule L6).
    func noteSpace(of tablet: Tablet) {
        // The directory may use the reserve, so that an operator can drop keyspaces and add nodes.
        let isDiskShort = disk.reserve.isShort && tablet.id != .directory && !tablet.isWitness
        tablet.raft.isLogFull =
            allowance.shortage.isLasting || isDiskShort
            || tablet.storeWork.isFailing && tablet.store.isMemtableFull
        // A program of release 0.1.0 cannot read this report (Rule U1).
        tablet.raft.reportsLogBacklog =
            allowance.shortage.isBacklog && !isDiskShort && logicInForce >= .backups
    }

    /// Tells all tablets whether a write of the log has taken longer than the stall bound. Leaders
    /// then hand over, even if their groups wait for no write yet (Rule C1).
    func noteStall(now: Instant) {
        guard log.updateStall(now: now, bound: configuration.timers.stallBound) else { return }
        reached(.diskStallNoted)
        for tablet in tablets.all { tablet.raft.isDiskStalled = log.isStalled }
        tablets.touchAll()
        checkLedRests()
    }
}

/// Carries out the decisions of ``DiskSpace``.
extension Node {
    func runDiskUpkeep(now: Instant) {
        disk.reclaiming.beginRoundIfDue(of: tablets.all, now: now)
        guard disk.reserve.beginMeasurementIfDue(logBytes: log.status.bytesWritten, now: now) else {
            return
        }
        start(.measureDisk, lane: .read) { [fileSystem = opening.fileSystem, dataFolder] in
            do throws(FileError) {
                return .freeSpace(bytes: try fileSystem.freeBytes(at: dataFolder))
            } catch {
                return .fileFailure(error)
            }
        }
    }

    func diskMeasured(_ outcome: JobOutcome) {
        var needs = SpaceNeeds()
        for tablet in tablets.all {
            needs.add(tablet.store)
            tablet.store.space = disk.reserve.space
            if tablet.store.awaitsSpace { tablets.touch(tablet) }
        }
        let wasShort = disk.reserve.isShort
        let free: Int? = if case .freeSpace(let bytes) = outcome { bytes } else { nil }
        disk.reserve.measured(freeBytes: free, needs)
        guard disk.reserve.isShort != wasShort else { return }
        if wasShort {
            notice(.info, .logFreed, "the disk has space for writes again")
        } else {
            notice(
                .error, .logFull,
                "the disk has less than its reserve of \(disk.reserve.bytes >> 20) MiB, so this "
                    + "node takes only reads and deletes: delete data, or enlarge the disk")
        }
        for tablet in tablets.all { noteSpace(of: tablet) }
        tablets.touchAll()
        checkLedRests()
    }

    /// Starts the next flushes, surveys and purges. A flush that fails for lack of space delays none
    /// of them, because a purge may be its way out.
    func continueReclaiming() {
        guard !disk.reclaiming.isIdle else { return }
        disk.reclaiming.noteEnds(in: tablets)
        for _ in 0..<ReclaimQueue.reviewsPerTurn {
            guard let id = disk.reclaiming.takeNext() else { return }
            guard let tablet = tablets.peek(id) else { continue }
            // A review changes the figures of the garbage, also if no work follows.
            monitor.census.enqueue(tablet)
            guard tablet.problem == nil, !tablet.applying.isPaused,
                !tablet.storeWork.isReserved, let step = tablet.store.nextReclaimStep()
            else { continue }
            switch step {
            case .flush:
                tablet.storeWork.wantFlush()
                tablets.touch(tablet)
            case .run(let job):
                disk.reclaiming.jobBegan(of: id)
                with(tablet) { tablet.run(job, into: &$0) }
            }
            wantTurn()
        }
        if disk.reclaiming.hasNext { wantTurn() }
    }
}
