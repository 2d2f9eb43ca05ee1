package import TenonCore
import TenonLog
import TenonRaft
import TenonWire

extension Node {
    /// Does the work that the events since the last turn made possible. Returns the work for the
    /// server, such as frames to send, log writes and jobs.
    package func turn(now: Instant, wallTime: WallTime) -> Effects {
        schedule.wantsTurn = false
        monitor.requests.now = now
        let time = readClock(now: now, wallTime: wallTime)
        continueInquiries(now: now)
        if isFormed {
            runMemberRound(now: now)
            runDirectoryRound(now: now)
            spreadRules(now: now)
            resumeAfterLinks()
            requeueHeldReads(now: now)
            for tablet in tablets.takeTouched(now: now) {
                finish(tablet, now: now, wallTime: wallTime, time: time)
            }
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
        effects.logWork = log.takeWork(now: now)
        if isFormed {
            continueHeartbeats(now: now)
            callWaitingElections()
            continueRelays(now: now)
        }
        continueAudit(now: now)
        collectOutput()
        tablets.checkUntouched()
        allowance.checkUncommitted(of: tablets.all)
        rests.checkElections(of: tablets.all)
        let ordered = effects
        effects = Effects()
        return ordered
    }

    /// Ends the turn of one tablet.
    ///
    /// - Parameters:
    ///   - wallTime: the time of this node's own clock, which is used only in heartbeats.
    ///   - time: the agreed time; nil while unknown (Rule S2).
    private func finish(_ tablet: Tablet, now: Instant, wallTime: WallTime, time: WallTime?) {
        var output = tablet.takeRequestOutput()
        tablet.raft.note(now: now)
        tablet.times.newestAcceptable = clock.newestAcceptable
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
        tablet.finishTurn(time: time, now: now, into: &output)
        tablet.startStoreWork(now: now, into: &output)
        tablet.continueContentDigest(into: &output)
        take(output, of: tablet)
        for message in output.transactionMessages { send(message, now: now) }
        awaitLinks(tablet)
        noteUncommitted(of: tablet)
        noteMemory(of: tablet)
        noteSpace(of: tablet)
        tellHistoryHoldsToNewMembers(of: tablet, now: now)
        noteRest(tablet, now: now)
        askWhetherMember(tablet, now: now)
        observe(tablet)
        tablets.largeEntries.note(tablet)
        tablets.setTimer(of: tablet)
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
            perform(reminders, now: now)
        }
        guard isFormed, schedule.beginUpkeepIfDue(now: now) else { return }
        updateClock(now: now)
        askAboutPeers()
        closeStalledClients(now: now)
        noteStall(now: now)
        wantFlushesForLogSpace(now: now)
        wantFlushesForMemory()
        runDiskUpkeep(now: now)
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
        var next = schedule.nextDeadline(isFormed: isFormed)
        if isFormed {
            if let due = tablets.nextDeadline { next = min(next, due) }
            next = min(next, heartbeatDeadline)
        }
        return min(next, log.nextDeadline)
    }

    private func collectOutput() {
        effects.clientOutput += clients.takeOutput()
        for (node, stream, bytes) in peers.takeFrames(logPosition: log.status.lastBatch) {
            effects.peerOutput.append((node, stream, bytes))
        }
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
