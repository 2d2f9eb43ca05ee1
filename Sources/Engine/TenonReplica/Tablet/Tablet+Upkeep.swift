import TenonCore
import TenonKV
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonWire

extension Tablet {
    /// The time between two rounds of a leader's upkeep.
    static let upkeepInterval = TimeSpan.seconds(1)

    /// Runs the tablet's upkeep, if due. Upkeep is work that no event starts.
    ///
    /// - Parameter tabletCount: the number of tablets in the cluster, or of its GiB if larger.
    /// - Returns: whether the upkeep was due.
    func upkeepIfDue(
        now: Instant, time: WallTime?, tabletCount: Int, into output: inout TabletOutput
    ) -> Bool {
        guard now >= upkeepDeadline(horizon: now) else {
            skipUpkeep(now: now)
            return false
        }
        upkeep(now: now, time: time, tabletCount: tabletCount, into: &output)
        return true
    }

    /// Returns the time at which upkeep is due. Does not look for work that is due after `horizon`.
    private func upkeepDeadline(horizon: Instant) -> Instant {
        var due = scrubDeadline
        let check = times.lastCheck + TurnSchedule.upkeepInterval
        let round = times.lastUpkeep + Tablet.upkeepInterval
        if check <= horizon, hasWaiting { due = min(due, check) }
        if let idle = reads.watches.idleDeadline { due = min(due, idle) }
        due = min(due, reads.watches.aids.deadline)
        if round <= horizon, hasLeaderUpkeep { due = min(due, round) }
        return due
    }

    /// Whether upkeep must check requests, proposals or repairs that are waiting.
    private var hasWaiting: Bool {
        let isLeader = isLeader
        if isLeader, raft.lastPosition.index > raft.commit { return true }
        if reads.hasWaiting || !pending.held.isEmpty || health.isRepairing || health.isRebuilding {
            return true
        }
        if !pending.gate.isEmpty { return true }
        if proposals.isStuck || timestamps.isAhead || !transactions.queue.isEmpty { return true }
        return isLeader && raft.logSpace != .here
    }

    /// Whether the leader has upkeep to do every second. A quarantined leader hands over. A healthy
    /// leader raises the history floor and compares digests.
    private var hasLeaderUpkeep: Bool {
        guard raft.role == .leader else { return false }
        guard problem == nil else { return true }
        return servesAsLeader
            && (history.isBehind(machine.historyFloor, last: machine.lastVersion)
                && !keepsAllHistory
                || digests.isComparisonDue(applied: machine.appliedIndex))
    }

    /// Whether the replica's election is due, but waits in the node's queue (Rule C9).
    var awaitsElection: Bool { quiet.isQueued && raft.isElectionDue }

    /// The latest time for the next turn of this tablet, even if no event arrives.
    var nextDeadline: Instant { nextDeadline(horizon: .distantFuture) }

    /// Returns ``nextDeadline`` if it is not after `horizon`, and otherwise any later time.
    func nextDeadline(horizon: Instant) -> Instant {
        var due = upkeepDeadline(horizon: horizon)
        if needsTicks, !awaitsElection { due = min(due, raft.nextDeadline) }
        if let round = transactionDeadline { due = min(due, round) }
        if let page = digests.content.pauseEnd, page > times.lastTurn { due = min(due, page) }
        if let search = expiryDeadline { due = min(due, search) }
        if let question = contacts.nextQuestion { due = min(due, question) }
        if let retry = storeWork.retryDeadline(after: times.lastTurn) { due = min(due, retry) }
        return due
    }

    /// Whether the tablet has work that the next turn can do, without a further event or deadline.
    var hasWork: Bool {
        raft.hasReady || reads.hasGathered
            || (isDraftDue && servesAsLeader && times.agreed != nil && split.proposed == nil)
            || (!applying.isPaused && reads.hasServable(applied: machine.appliedIndex))
    }

    /// Whether this is an awake leader for which a copy of an entry on one more disk has made no
    /// work. Its next heartbeat brings a visit in any case.
    var onlyAwaitsCopies: Bool {
        raft.role == .leader && !raft.isResting && !hasWork && applying.isEmpty
            && pending.gate.isEmpty && pending.held.isEmpty && !trimmer.isHeldForFollowers
            && !agenda.hasChores
    }

    /// Whether this is an idle follower whose whole log is on disk, and which has nothing to apply.
    var onlyOwesAcknowledgement: Bool {
        raft.isResting && !agenda.isTouched && !agenda.hasChores && applying.isEmpty
            && raft.durableIndex == raft.lastPosition.index
    }

    /// Whether the present visit has moved no deadline forward: an idle follower has only taken
    /// entries.
    var keepsDeadlines: Bool {
        !agenda.hasChores && raft.role == .follower && raft.isResting && !servesClients
            && !timestamps.isAhead
    }

    /// Whether clients have lately used this replica, or wait for it.
    var servesClients: Bool { tally.hasRequests || reads.hasWaiting || reads.watches.recent != nil }

    /// Whether this is an idle follower whose new entries only need their way to the log.
    var onlyHasNewEntries: Bool {
        raft.onlyHasNewEntries && !agenda.isTouched && keepsDeadlines
    }

    /// Whether the present visit must do more than move requests and entries on.
    package var hasChores: Bool { agenda.hasChores }

    /// Notes a visit without upkeep. No timer was due, so an overdue check had no request to look
    /// at, and the requests of this visit need none yet.
    func skipUpkeep(now: Instant) {
        if now >= times.lastCheck + TurnSchedule.upkeepInterval { times.lastCheck = now }
    }

    /// Refuses requests that have waited too long, and starts the next slice of the scrubber.
    ///
    /// Every second, a leader also raises the history floor (Rule S4), and asks the other replicas
    /// for their log digests (Rule S5).
    private func upkeep(
        now: Instant, time: WallTime?, tabletCount: Int, into output: inout TabletOutput
    ) {
        times.lastCheck = now
        endWatchWaits(now: now)
        for read in reads.removeExpired(now: now) {
            reached(.readExpiredInTablet)
            answer(
                read.waiter,
                .refusal(Tablet.readExpired),
                into: &output)
        }
        refuseReadsWhileBehind(now: now, into: &output)
        refuseExpiredWrites(now: now, into: &output)
        refuseLockedWrites(now: now, into: &output)
        giveUpStuckProposals(now: now, into: &output)
        scrubNext(now: now, into: &output)
        guard now.since(times.lastUpkeep) >= Tablet.upkeepInterval else { return }
        times.lastUpkeep = now
        // A quarantined leader can serve no client, so another voter should lead.
        if problem != nil, raft.role == .leader { handOver(now: now) }
        guard servesAsLeader else { return }
        if let time { raiseHistoryFloor(at: time, tabletCount: tabletCount) }
        if digests.isComparisonDue(applied: machine.appliedIndex) { askForDigests(into: &output) }
    }

    /// The longest time for which an open transaction holds the history floor back. Without this
    /// bound, the outage of one tablet would fill the disks of other tablets.
    private static let transactionHoldMax = TimeSpan.seconds(3_600)

    private func raiseHistoryFloor(at time: WallTime, tabletCount: Int) {
        guard machine.merge.plan == nil, times.lastTurn >= history.pausedUntil else { return }
        guard knowsHolds, !keepsAllHistory else { return }
        let seamed = machine.merge.seams.floorMax(
            forMergesAfter: Timestamp(time).earlier(by: history.retention ?? .zero))
        let held = max(
            machine.closedVersion(in: machine.bounds),
            Timestamp(time).earlier(by: Tablet.transactionHoldMax))
        // A full disk needs its garbage removed.
        let digested = raft.isLogFull ? nil : digests.content.heldVersion(now: times.lastTurn)
        let floor = history.next(
            after: machine.historyFloor,
            last: min(machine.lastVersion, held, seamed, digested ?? .newest), at: time,
            now: times.lastTurn,
            scanRetention: configuration.scanRetention(tabletCount: tabletCount))
        if let floor { proposeUpkeep(.raiseHistoryFloor(to: floor)) }
    }

    private func askForDigests(into output: inout TabletOutput) {
        digests.compared(at: machine.appliedIndex)
        let report = DigestReport(
            tablet: id, index: machine.appliedIndex, digest: machine.logDigest.value)
        for member in raft.membership.members.withData where member.replica != replica {
            output.nodeMessages.append((member.node, .logDigest(report, isQuestion: true)))
        }
    }

    /// Digests the next page of the tablet's content, if a digest is under way.
    func continueContentDigest(into output: inout TabletOutput) {
        guard !applying.isPaused, problem == nil else { return }
        switch digests.content.step(machine, now: times.lastTurn) {
        case .needs(let read):
            output.jobs.append((.digestBlocks, .read, BackgroundJob.loading(read)))
        case .more: output.wantsTurn = true
        case .done: output.isContentDigestDone = true
        case .idle: break
        }
    }
}
