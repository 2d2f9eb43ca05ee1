package import TenonCore
import TenonDirectory
import TenonLog
import TenonRaft
import TenonWire

extension Node {
    /// Does the work that the events since the last turn made possible. Returns the work for the
    /// server, such as frames to send, log writes and jobs.
    package func turn(now: Instant, wallTime: WallTime) -> Effects {
        let areRoundsDue = schedule.beginTurn(now: now)
        monitor.requests.now = now
        monitor.vitals.beginTurn(now: now)
        let time = readClock(now: now, wallTime: wallTime)
        continueInquiries(now: now)
        if isFormed {
            if areRoundsDue {
                runMemberRound(now: now)
                runDirectoryRound(now: now)
                spreadRules(now: now)
            }
            resumeAfterLinks()
            requeueHeldReads(now: now)
            startQueuedRequests(now: now)
            visitTablets(now: now, wallTime: wallTime, time: time)
        }
        allowance.endTurn()
        noteLogSpace(now: now)
        runUpkeep(now: now)
        updateSnapshots(now: now)
        continueReclaiming()
        if let holder = tablets.largeEntries.grant() {
            tablets.touch(holder)
            wantTurn()
        }
        if log.mayHaveWork(now: now) { effects.logWork = log.takeWork(now: now) }
        if isFormed {
            continueHeartbeats(now: now)
            if monitor.vitals.isStrained { heartbeats.hurry() }
            monitor.vitals.expectTurn(by: heartbeats.pace.next, now: now)
            callWaitingElections()
            continueRelays(now: now)
        }
        continueAudit(now: now)
        collectOutput(now: now)
        tablets.checkUntouched()
        allowance.checkUncommitted(of: tablets.all)
        rests.checkElections(of: tablets.all)
        return exchange(&effects, with: Effects())
    }

    /// Visits the tablets that have work.
    ///
    /// - Parameters:
    ///   - wallTime: the time of this node's own clock, which is used only in heartbeats.
    ///   - time: the agreed time; nil while unknown (Rule S2).
    private func visitTablets(now: Instant, wallTime: WallTime, time: WallTime?) {
        let visited = tablets.takeTouched(now: now)
        if let workers, workers.mayHelp(withTablets: visited.count) {
            for first in stride(from: 0, to: visited.count, by: TabletWorkers.groupMax) {
                let group = visited[first...].prefix(TabletWorkers.groupMax)
                // An election counts only from the end of its visit (Rule C9).
                guard rests.electionCount + group.count <= Node.electionsMax else {
                    for tablet in group { visit(tablet, now: now, wallTime: wallTime, time: time) }
                    continue
                }
                for tablet in group {
                    var output = tablet.takeRequestOutput()
                    beginVisit(of: tablet, now: now, wallTime: wallTime, time: time, into: &output)
                    // The next tablet must see the space that these messages leave on the links.
                    pass(output, of: tablet, now: now)
                }
                workers.run(group, clients: clients.memory)
                for tablet in group {
                    var output = tablet.takeRequestOutput()
                    endVisit(of: tablet, now: now, time: time, into: &output)
                }
            }
        } else {
            for tablet in visited { visit(tablet, now: now, wallTime: wallTime, time: time) }
        }
        tablets.recycle(visited)
    }

    /// Visits a tablet without workers.
    private func visit(_ tablet: Tablet, now: Instant, wallTime: WallTime, time: WallTime?) {
        var output = tablet.takeRequestOutput()
        beginVisit(of: tablet, now: now, wallTime: wallTime, time: time, into: &output)
        endVisit(of: tablet, now: now, time: time, into: &output)
    }

    /// Runs a tablet's timers and its Raft group.
    private func beginVisit(
        of tablet: Tablet, now: Instant, wallTime: WallTime, time: WallTime?,
        into output: inout TabletOutput
    ) {
        tablet.raft.note(now: now)
        tablet.raft.note(heartbeats.roundTrips)
        tablet.times.newestAcceptable = clock.newestAcceptable
        if tablet.expiry.rulesVersion != access.copy.rules.version {
            tablet.expiry.follow(access.copy, in: tablet.record.keyspace)
        }
        noteRelays(tablet)
        noteLinkSpace(tablet)
        if tablet.needsTicks, tablet.raft.nextDeadline <= now,
            !tablet.raft.isElectionDue || admitElection(of: tablet, now: now)
        {
            tablet.raft.tick(now: now, wallTime: wallTime)
        }
        if tablet.upkeepIfDue(now: now, time: time, into: &output) {
            runUpkeep(of: tablet, now: now)
        }
        openGate(of: tablet, now: now, into: &output)
        tablet.beginTurn(time: time, now: now, into: &output)
    }

    /// Does the work of a tablet that no worker has done, and notes the tablet's new state.
    private func endVisit(
        of tablet: Tablet, now: Instant, time: WallTime?, into output: inout TabletOutput
    ) {
        tablet.finishTurn(time: time, now: now, into: &output)
        tablet.startStoreWork(now: now, into: &output)
        tablet.continueContentDigest(into: &output)
        pass(output, of: tablet, now: now)
        awaitLinks(tablet)
        noteUncommitted(of: tablet)
        noteMemory(of: tablet)
        noteSpace(of: tablet)
        noteTime(of: tablet, now: now)
        tellHistoryHoldsToNewMembers(of: tablet, now: now)
        noteRest(tablet, now: now)
        askWhetherMember(tablet, now: now)
        observe(tablet)
        tablets.largeEntries.note(tablet)
        tablets.setTimer(of: tablet)
        if tablet.id == .directory { schedule.wantRounds() }
        if tablet.raft.isResting { tablet.reads.releaseSpare() }
    }

    private func pass(_ output: TabletOutput, of tablet: Tablet, now: Instant) {
        take(output, of: tablet)
        for message in output.transactionMessages { send(message, now: now) }
    }

    /// Does the node's part of a tablet's upkeep.
    private func runUpkeep(of tablet: Tablet, now: Instant) {
        requestLostEntries(of: tablet, now: now)
        requestSnapshot(of: tablet, now: now)
        tablet.stepDownIfUntimely(latest: clock.agreed.latestByClocks(at: now), now: now)
    }

    private func runUpkeep(now: Instant) {
        if !isFormed, schedule.beginReminderIfDue(now: now) {
            let reminders = formation.reminders()
            if !reminders.isEmpty { reached(.formationRepeated) }
            perform(reminders + formation.tick(now: now), now: now)
        }
        guard isFormed, schedule.beginUpkeepIfDue(now: now) else { return }
        updateClock(now: now)
        askAboutPeers()
        closeStalledClients(now: now)
        runOverloadRound(now: now)
        noteStall(now: now)
        wantFlushesForLogSpace(now: now)
        wantFlushesForMemory()
        runDiskUpkeep(now: now)
        runKeyRound(now: now)
        runMonitorRound(now: now)
    }

    private func updateSnapshots(now: Instant) {
        let requests = snapshots.takeRequests()
        for id in requests.installed {
            if let tablet = scheduleTablet(id) { snapshotInstalled(tablet, now: now) }
        }
        for (key, manifest) in requests.checkpoints {
            checkpointMade(manifest, for: key, now: now)
        }
        for (id, follower) in requests.wanted {
            if let tablet = scheduleTablet(id) { snapshotWanted(tablet, by: follower, now: now) }
        }
        continueSnapshots(now: now)
    }

    /// The latest time of the next turn, even if no event occurs.
    package var nextDeadline: Instant {
        let isIdle =
            heartbeats.isIdle && snapshots.isEmpty && !admission.hasWaiting
            && (cluster.leader != id || controller.isCalm)
        var next = schedule.nextDeadline(isFormed: isFormed, isIdle: isIdle)
        if isFormed {
            if let due = tablets.nextDeadline { next = min(next, due) }
            next = min(min(next, heartbeatDeadline), admission.nextDeadline)
        }
        if !snapshots.isEmpty { next = min(next, snapshots.pace.nextDeadline) }
        return min(next, log.nextDeadline)
    }

    private func collectOutput(now: Instant) {
        effects.clientOutput = clients.takeOutput()
        peers.takeFrames(logPosition: log.promisedPosition, now: now, into: &effects)
        if peers.canResume { wantTurn() }
        let dropped = peers.takeDroppedAsTooLong()
        if dropped > 0 {
            reached(.messageTooLongDropped)
            notice(
                .error, .messageDropped,
                "\(dropped) messages to other nodes were too long to be sent: please report"
            )
        }
    }
}
