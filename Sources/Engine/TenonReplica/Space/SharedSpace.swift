package import TenonCore
import TenonLog
package import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
package import TenonRaft
import TenonStore
package import TenonWire

/// The space that the replicas of a node share: the log, the memory for writes, and the disk
/// (Rule L6).
///
/// This type sums up what the replicas use, tells each replica whether it may write, and asks
/// replicas to flush, trim and purge.
package final class SharedSpace {
    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    private let tablets: TabletTable
    private let census: ReplicaCensus
    var allowance: LogAllowance
    package private(set) var reserve: DiskReserve
    private var reclaiming: ReclaimQueue
    /// Each shortage has its own turns, so that neither waits behind the tablets of the other.
    private var (logTurns, memoryTurns) = (FlushTurns(), FlushTurns())
    /// The turns of tablets whose writes wait for memory. Followers that catch up can keep the
    /// memory full for long, and are larger.
    private var heldTurns = FlushTurns(widthMin: 16)
    private var compactions: CompactionTurns
    /// Whether some tablet may hold its writes for lack of memory.
    private var holdsForMemory = false
    private var paused = PausedFollowers()
    /// The number of equal parts into which the budgets are divided.
    private var parts = 0

    /// Begins with the whole budget of the configuration.
    package init(of tablets: TabletTable, _ census: ReplicaCensus, _ loop: NodeLoop, now: Instant) {
        self.tablets = tablets
        self.census = census
        self.loop = loop
        configuration = loop.configuration
        allowance = LogAllowance(memoryBytesMax: configuration.writeMemoryBytesMax)
        reserve = DiskReserve(configuration.store)
        reclaiming = ReclaimQueue(configuration, now: now)
        compactions = CompactionTurns(
            width: max(configuration.compactionTurns, configuration.laneWidths[.bulk]))
    }

    /// Whether the log takes only records that free space.
    package var isLogShort: Bool { allowance.shortage.isShort }
    /// Whether a node has no space for writes, and more than a backlog of flushes is the cause.
    package var isFull: Bool {
        reserve.isShort || allowance.shortage.isLasting && !allowance.shortage.isBacklog
    }
    /// The bytes of all memtables, and of all log entries in memory.
    package var writeMemoryBytes: Int { allowance.memory.bytes }

    /// Divides the log space for absent followers, and the scrubber's rate, equally among all
    /// tablets. The node calls this method when their number has changed.
    ///
    /// The number is rounded up to four binary digits. So of many tablets, a part is at most an
    /// eighth too small, and only a few of the changes visit all tablets.
    package func divideBudgets(adding new: Tablet? = nil) {
        let count = max(1, tablets.count)
        let step = 1 << max(0, Int.bitWidth - count.leadingZeroBitCount - 4)
        let rounded = (count + step - 1) / step * step
        let isNew = exchange(&parts, with: rounded) != rounded
        let watched = min(WatchWork.tabletBytesMax, configuration.writeMemoryBytesMax / 4 / parts)
        for tablet in isNew ? tablets.all : new.map({ [$0] }) ?? [] {
            tablet.trimmer.retainedBytes = configuration.retainedLogBytes / parts
            tablet.scrub.bytesPerSecond = configuration.scrubBytesPerSecond / parts
            tablet.reads.watches.recentBytesMax = watched
            tablet.reads.watches.spaceParts = parts
            tablet.storeWork.needsTurns = parts > compactions.width
        }
    }

    /// Sets the memory for writes, and whether the node exceeds its budget anyway (Rule Q7).
    package func limitMemory(to bytes: Int, isOverBudget: Bool) {
        allowance.memory.bytesMax = bytes
        allowance.memory.isOverBudget = isOverBudget
    }

    /// Updates the sums after the visit of a tablet, and tells the tablet whether it may write.
    ///
    /// - Parameter hasGrown: whether the tablet's log or store may have changed.
    package func note(_ tablet: Tablet, hasGrown: Bool) {
        noteUncommitted(of: tablet)
        guard hasGrown else { return }
        noteMemory(of: tablet)
        noteSpace(of: tablet)
    }

    /// Takes a removed replica out of the sums.
    package func forget(_ tablet: Tablet) {
        allowance.noteUncommitted(0, before: tablet.logShare.uncommittedBytes)
        allowance.memory.note(0, before: tablet.logShare.memoryBytes)
    }

    /// Looks at the log's space again, after all visits of a turn.
    package func endVisits(now: Instant) {
        allowance.endTurn()
        noteLogSpace(now: now)
    }

    /// Looks for a stalled disk, asks for flushes, and measures the disk.
    ///
    /// - Parameter slack: the time by which a busy node lengthens its timeouts (Rule C16).
    package func runUpkeep(slack: TimeSpan, now: Instant) {
        noteStall(bound: configuration.timers.stallBound + slack, now: now)
        wantFlushesForLogSpace(now: now)
        wantFlushesForMemory(now: now)
        endHoldsForMemory()
        paused.review(tablets, allowance.memory)
        runDiskUpkeep(now: now)
    }

    /// Begins to remove all garbage of `tablets` that lies below their history floors.
    package func purgeFully(_ tablets: [Tablet]) { reclaiming.purgeFully(tablets) }

    /// Stops the process if a sum differs from the parts that the tablets know.
    ///
    /// Runs after every turn in debug builds, and under the package trait `InvariantChecks`.
    package func checkSums() {
        #if INVARIANT_CHECKS
            allowance.checkUncommitted(of: tablets.all)
            let sum = tablets.all.reduce(0) { $0 + $1.logShare.memoryBytes }
            precondition(
                writeMemoryBytes == sum,
                "\(writeMemoryBytes) B for writes, but tablets have \(sum) B")
        #endif
    }

    // MARK: The log

    /// Flushes tablets in whose logs damage was found.
    ///
    /// The log copies old entries forward, and marks damaged entries as lost on the disk. The next
    /// start would repair them from other nodes (Rules L2 and L7). Until then, this process still
    /// has the entries in memory. After a flush, no replica needs them any more.
    ///
    /// Without the flush, the entries would occupy the oldest segments until the log is full for
    /// all tablets.
    package func noteLogDamage() {
        for id in loop.log.takeNewDamage() {
            guard let tablet = tablets.prepare(id) else { continue }
            reached(.logForwardingFoundDamage)
            tablet.trimmer.mode = .everything
            tablet.storeWork.wantFlush()
            loop.notice(
                .error, .logDamaged, tablet: id,
                "tablet \(id): its log is damaged on the disk: flushing what is in memory")
        }
    }

    /// Asks the tablets with entries in the oldest segment to flush and trim, if space gets short.
    ///
    /// Uncommitted entries can hold the oldest segment, and their commit needs log space. So if the
    /// shortage continues, the node asks all tablets that have entries.
    private func wantFlushesForLogSpace(now: Instant) {
        let status = loop.log.status
        guard status.wantsTrimming else { return }
        let mode = status.isNearlyFull ? LogTrimmer.Mode.everything : .forSpace
        var asked = status.oldestSegmentTablets.compactMap { tablets.peek($0) }
        if allowance.shortage.needsAllTablets(now: now) {
            asked += tablets.all.filter { $0.raft.payloadBytes > 0 }
        }
        let wanting = asked.filter { tablet in
            // A flush frees nothing while a follower lacks the flushed entries.
            if tablet.trimmer.isHeldForFollowers, !status.isNearlyFull { return false }
            // The request is repeated until the log is trimmed, because a snapshot can come between
            // a flush and its trim.
            return tablet.trimmer.mode != mode || !tablet.isFlushUnderWay
        }
        let waiting = wanting.filter(\.needsFlushTurn).map(\.id)
        let chosen = Set(logTurns.begin(among: waiting, now: now, isFlushing: isFlushing))
        for tablet in wanting { wantFlush(of: tablet, trimming: mode, ifAmong: chosen) }
    }

    private func isFlushing(_ id: TabletID) -> Bool {
        tablets.peek(id).map { $0.isFlushUnderWay && $0.needsFlushTurn } ?? false
    }

    /// Asks for a flush, if the tablet has a turn or needs none.
    private func wantFlush(
        of tablet: Tablet, trimming mode: LogTrimmer.Mode, ifAmong chosen: Set<TabletID>
    ) {
        if tablet.isFlushUnderWay { tablet.trimmer.mode = mode }
        guard chosen.contains(tablet.id) || !tablet.needsFlushTurn else { return }
        tablet.trimmer.mode = mode
        tablet.storeWork.wantFlush()
        tablets.touch(tablet)
    }

    // MARK: Memory for writes

    /// Updates the node's sum of memtables and entries, and tells the tablet whether to hold
    /// writes.
    private func noteMemory(of tablet: Tablet) {
        let bytes = tablet.store.memtableBytes + tablet.raft.payloadBytes
        allowance.memory.note(bytes, before: tablet.logShare.memoryBytes)
        tablet.logShare.memoryBytes = bytes
        let isFull =
            allowance.memory.isFull && allowance.memory.isLarge(bytes, among: tablets.count)
        let wasFull = exchange(&tablet.logShare.isMemoryFull, with: isFull)
        if isFull { holdsForMemory = true }
        if wasFull, !isFull, !tablet.pending.held.isEmpty { tablets.touch(tablet) }
    }

    /// Pauses a follower before it gets `append`, if the node lacks the memory (Rule Q7).
    package func note(_ append: RaftMessage.Append, for tablet: Tablet) {
        paused.note(append, for: tablet, allowance.memory, tabletCount: tablets.count)
    }

    /// Lets tablets write again, for which the flushes of other tablets have freed memory.
    private func endHoldsForMemory() {
        guard exchange(&holdsForMemory, with: false) else { return }
        for tablet in tablets.all where tablet.logShare.isMemoryFull { noteMemory(of: tablet) }
    }

    /// Asks the large tablets to flush and to trim, if all tablets together use too much memory.
    private func wantFlushesForMemory(now: Instant) {
        let memory = allowance.memory
        guard memory.wantsFlushes else { return }
        let wanting = tablets.all.filter {
            // A witness has no memtable, and Rule C7 decides which entries it keeps.
            memory.isLarge($0.logShare.memoryBytes, among: tablets.count) && !$0.isWitness
                && $0.store.canFreeze
        }
        let able = wanting.filter(\.needsFlushTurn)
        let sizes = able.map { ($0.id, $0.logShare.memoryBytes) }
        var chosen = Set(memoryTurns.begin(largestOf: sizes, now: now, isFlushing: isFlushing))
        let held = able.filter { !$0.pending.held.isEmpty && !chosen.contains($0.id) }.map(\.id)
        chosen.formUnion(heldTurns.begin(among: held, now: now, isFlushing: isFlushing))
        for tablet in wanting {
            let isUrgent = memory.isFull || tablet.trimmer.mode == .everything
            wantFlush(of: tablet, trimming: isUrgent ? .everything : .forSpace, ifAmong: chosen)
        }
    }

    // MARK: Space for writes

    /// Returns a refusal if this replica leads and the logs lack space for a write; nil otherwise.
    /// Deletes skip this check, because they free space (Rule L6).
    package func refusal(
        of command: Bytes, on tablet: Tablet, now: Instant
    ) -> Refusal? {
        guard tablet.raft.role == .leader, !Command.isDelete(command) else { return nil }
        // `noteLogSpace` visits all tablets, which takes too long for each write. So it runs only
        // after a change.
        if allowance.isShort(loop.log) != allowance.shortage.isShort { noteLogSpace(now: now) }
        var space = tablet.raft.logSpace
        if space != .here || allowance.memory.isOverBudget {
            if Command.isTransactionWithoutValues(command) {
                space = .here
            } else if space == .here, let refusal = memoryRefusal(on: tablet, now: now) {
                return refusal
            }
        }
        switch space {
        case .here: return hasShare(for: command.count, of: tablet) ? nil : Tablet.overloaded
        case .elsewhere: return Self.spaceElsewhere
        case .nowhere: return tablet.noLogSpace
        }
    }

    private static let spaceElsewhere = Refusal(
        .unavailable, "the log of this node is full: a node that has room is about to lead",
        retryAfterMilliseconds: 50)

    /// Returns a refusal for a tablet that has over an equal part of the exceeded replica memory
    /// (Rule Q7). A write per second passes, because only writes end sessions.
    private func memoryRefusal(on tablet: Tablet, now: Instant) -> Refusal? {
        let bytes = census.figures(of: tablet.id)?.replicaMemoryBytes ?? 0
        guard bytes > configuration.replicaMemoryBytes / tablets.count,
            !tablet.record.keyspace.isSystem, !isPlanted(.memoryExcessIgnored)
        else { return nil }
        guard now < tablet.logShare.nextWriteOverBudget else {
            tablet.logShare.nextWriteOverBudget = now + .seconds(1)
            return nil
        }
        return Refusal(
            .overloaded,
            "\(configuration.name) has used its memory budget: delete data, raise --memory-bytes, "
                + "or add nodes", retryAfterMilliseconds: 500)
    }

    /// Whether ``refusal(of:on:now:)`` would pass writes of `bytes` without a closer look.
    package func isAmple(for bytes: Int, on tablet: Tablet) -> Bool {
        !allowance.isOrWasShort(loop.log) && !allowance.memory.isOverBudget
            && tablet.raft.logSpace == .here && hasShare(for: bytes, of: tablet)
    }

    /// Counts writes that have passed all checks, until the turn ends.
    package func accept(_ bytes: Int) { allowance.accept(bytes) }

    /// Whether a write of `bytes` to `tablet` fits into the log beside all uncommitted entries and
    /// pending writes.
    func hasShare(for bytes: Int, of tablet: Tablet) -> Bool {
        allowance.admits(
            bytes, of: tablet.logShare.uncommittedBytes, loop.log.status,
            nodeCount: loop.cluster.directory.nodes.count)
    }

    /// Updates the node's sum of uncommitted entries and pending writes.
    func noteUncommitted(of tablet: Tablet) {
        let bytes = tablet.raft.proposedBytes + tablet.pending.countBytes()
        guard bytes != tablet.logShare.uncommittedBytes else { return }
        allowance.noteUncommitted(bytes, before: tablet.logShare.uncommittedBytes)
        tablet.logShare.uncommittedBytes = bytes
    }

    /// Tells the tablets whether the log has space. If the shortage lasts, followers tell their
    /// leaders, and leaders hand over to a node whose log has space (Rule L6).
    private func noteLogSpace(now: Instant) {
        guard allowance.isOrWasShort(loop.log) else { return }
        let before = allowance.shortage
        let canFlush =
            !loop.log.isDiskFull
            && !(allowance.isShort(loop.log) && tablets.all.contains { $0.storeWork.isFailing })
        guard allowance.update(loop.log, canFlush: canFlush, now: now) else { return }
        let shortage = allowance.shortage
        if shortage.isLasting, !before.isLasting {
            loop.notice(
                .error, .logFull,
                "the log is nearly full, and gets no room: only what frees space is taken until "
                    + "its tablets have flushed and trimmed")
        } else if before.isLasting, !shortage.isLasting {
            loop.notice(.info, .logFreed, "the log has room for writes again")
        }
        for tablet in tablets.all {
            tablet.logShare.isShort = shortage.isShort
            tablet.logShare.isBacklog = shortage.isBacklog
            noteSpace(of: tablet)
        }
        tablets.touchAll()
        tablets.checkLedRests()
    }

    /// Tells the tablet's Raft group whether this node lacks space for the tablet's writes.
    ///
    /// A full memtable that cannot be flushed counts as a full log. Otherwise, a large log would
    /// let the memtable grow beyond its arena (Rule L6).
    private func noteSpace(of tablet: Tablet) {
        // The directory may use the reserve, so that an operator can drop keyspaces and add nodes.
        let isDiskShort = reserve.isShort && tablet.id != .directory && !tablet.isWitness
        tablet.raft.isLogFull =
            allowance.shortage.isLasting || isDiskShort
            || tablet.storeWork.isFailing && tablet.store.isMemtableFull
        tablet.raft.reportsLogBacklog = allowance.shortage.isBacklog && !isDiskShort
    }

    /// Tells all tablets whether a write of the log has taken longer than the stall bound. Leaders
    /// then hand over, even if their groups wait for no write yet (Rule C1).
    private func noteStall(bound: TimeSpan, now: Instant) {
        guard loop.log.updateStall(now: now, bound: bound) else { return }
        reached(.diskStallNoted)
        for tablet in tablets.all { tablet.raft.isDiskStalled = loop.log.isStalled }
        tablets.touchAll()
        tablets.checkLedRests()
    }

    // MARK: The disk

    private func runDiskUpkeep(now: Instant) {
        reclaiming.beginRoundIfDue(of: tablets.all, now: now)
        guard reserve.beginMeasurementIfDue(logBytes: loop.log.status.bytesWritten, now: now) else {
            return
        }
        loop.start(.measureDisk, lane: .read) {
            [fileSystem = loop.fileSystem, dataDirectory = loop.dataDirectory] in
            do throws(FileError) {
                return .freeSpace(bytes: try fileSystem.freeBytes(at: dataDirectory))
            } catch {
                return .fileFailure(error)
            }
        }
    }

    /// Takes the free space of the disk from a job.
    package func diskMeasured(_ outcome: JobOutcome) {
        var needs = SpaceNeeds()
        for tablet in tablets.all {
            needs.add(tablet.store)
            tablet.store.space = reserve.space
            if tablet.store.awaitsSpace { tablets.touch(tablet) }
        }
        let wasShort = reserve.isShort
        let free: Int? = if case .freeSpace(let bytes) = outcome { bytes } else { nil }
        reserve.measured(freeBytes: free, needs)
        guard reserve.isShort != wasShort else { return }
        if wasShort {
            loop.notice(.info, .logFreed, "the disk has space for writes again")
        } else {
            loop.notice(
                .error, .logFull,
                "the disk has less than its reserve of \(reserve.bytes >> 20) MiB, so this "
                    + "node takes only reads and deletes: delete data, or enlarge the disk")
        }
        for tablet in tablets.all { noteSpace(of: tablet) }
        tablets.touchAll()
        tablets.checkLedRests()
    }

    /// Notes that a tablet waits for a turn to compact.
    package func queueCompaction(of tablet: Tablet) {
        if let urgency = tablet.store.waitingCompaction { compactions.add(tablet.id, urgency) }
    }

    /// Starts the compactions whose turn has come.
    package func continueCompactions(now: Instant, take: (TabletOutput, Tablet) -> Void) {
        for _ in 0..<compactions.width {
            let next = compactions.takeNext { tablets.peek($0)?.store.isCompacting == true }
            guard let next else { return }
            guard let tablet = tablets.peek(next) else { continue }
            var output = TabletOutput()
            tablet.startStoreWork(now: now, hasTurn: true, into: &output)
            guard !output.isEmpty else { continue }
            take(output, tablet)
            loop.wantTurn()
        }
        loop.wantTurn()
    }

    /// Starts the next flushes, surveys and purges. A flush that fails for lack of space delays
    /// none of them, because a purge may be its way out.
    package func continueReclaiming(take: (TabletOutput, Tablet) -> Void) {
        guard !reclaiming.isIdle else { return }
        reclaiming.noteEnds(in: tablets)
        for _ in 0..<ReclaimQueue.reviewsPerTurn {
            guard let id = reclaiming.takeNext() else { return }
            guard let tablet = tablets.peek(id) else { continue }
            // A review changes the figures of the garbage, also if no work follows.
            census.enqueue(tablet)
            guard tablet.problem == nil, !tablet.applying.isPaused,
                !tablet.storeWork.isReserved, !wouldCostTurn(of: tablet.store),
                let step = tablet.store.nextReclaimStep()
            else { continue }
            switch step {
            case .flush:
                tablet.storeWork.wantFlush()
                tablets.touch(tablet)
            case .run(let job):
                reclaiming.jobBegan(job.kind, of: id)
                take(tablet.output(running: job), tablet)
            }
            loop.wantTurn()
        }
        if reclaiming.hasNext { loop.wantTurn() }
    }

    /// Whether a purge could make a store miss the turn for which its writes wait. Without disk
    /// space, the purge comes first.
    private func wouldCostTurn(of store: Store) -> Bool {
        store.waitingCompaction == .pressing && !store.awaitsSpace && !reserve.isShort
    }
}
