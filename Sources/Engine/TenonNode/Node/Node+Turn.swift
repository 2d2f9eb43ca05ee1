package import TenonCore
import TenonDirectory

/// A turn of the event loop.
extension Node {
    /// Does the work that the events since the last turn made possible. Returns the work for the
    /// server, such as frames to send, log writes and jobs.
    ///
    /// Each phase makes work for later phases. Work for an earlier phase asks for another turn.
    ///
    /// 1. `takeTime`: all later phases use one agreed time. Frames that an inquiry has held back
    ///    count as events of this turn.
    /// 2. `runControlPlane`: it proposes entries and changes members, and the visits send them.
    /// 3. `runReplicas`: requests that have waited enter their tablets before the visits, so that
    ///    they share the entries and the read rounds of this turn.
    /// 4. `runUpkeep`: only after the visits does the node know how much space is left, and which
    ///    replicas need snapshots.
    /// 5. `collectOutput`: all records share one log write, and all messages one frame for each
    ///    peer. Heartbeats come here, because they name the groups that have just become idle.
    package func turn(now: Instant, wallTime: WallTime) -> Effects {
        let areRoundsDue = loop.schedule.beginTurn(now: now)
        takeTime(now: now, wallTime: wallTime)
        if isFormed {
            if areRoundsDue { runControlPlane(now: now) }
            runReplicas(now: now, wallTime: wallTime)
        }
        runUpkeep(now: now)
        collectOutput(now: now)
        tablets.checkUntouched()
        space.checkSums()
        elections.checkCount()
        return exchange(&loop.effects, with: Effects())
    }

    private func takeTime(now: Instant, wallTime: WallTime) {
        gate.meter.now = now
        health.beginTurn(now: now)
        if isFormed { peers.heartbeats.beginTurn(replicas: tablets.count, now: now) }
        time.read(wallTime, now: now)
        peers.continueInquiries(now: now)
    }

    private func runControlPlane(now: Instant) {
        router.takeOwnMessages(now: now)
        splits.update(now: now)
        merges.continueAll(now: now)
        members.requestMissingReplicas(now: now)
        splits.requestBySize(now: now)
        if members.runRoundIfDue(now: now) { router.takeOwnMessages(now: now) }
        directory.runRound(now: now)
        orders.resume(now: now)
        rules.spread(now: now)
    }

    private func runReplicas(now: Instant, wallTime: WallTime) {
        for id in peers.takeResumed() { _ = tablets.schedule(id) }
        requests.resumeWaiting(now: now)
        visits.run(now: now, wallTime: wallTime, time: clock.time)
    }

    private func runUpkeep(now: Instant) {
        space.endVisits(now: now)
        orders.endVisits()
        if !isFormed, loop.schedule.beginReminderIfDue(now: now) {
            peers.continueFormation(now: now)
        }
        if isFormed, loop.schedule.beginUpkeepIfDue(now: now) {
            time.update(now: now)
            peers.askAboutPeers()
            gate.closeStalledClients(now: now)
            requests.runUpkeep(now: now)
            orders.runUpkeep(now: now)
            snapshots.notePressure(now: now)
            snapshots.archive.runUpkeep(now: now)
            space.runUpkeep(slack: peers.heartbeats.slack, now: now)
            keys.runRound(now: now)
            monitor.runRound(now: now)
        }
        snapshots.update(now: now)
        space.continueCompactions(now: now) { visits.carryOut($0, of: $1) }
        space.continueReclaiming { visits.carryOut($0, of: $1) }
        if tablets.grantLargeEntry() { loop.wantTurn() }
    }

    private func collectOutput(now: Instant) {
        if loop.log.mayHaveWork(now: now) { loop.effects.logWork = loop.log.takeWork(now: now) }
        if isFormed {
            readRounds.send(now: now)
            idle.continueHeartbeats(now: now)
            health.endTurn(now: now)
            elections.callWaiting()
            if peers.continueRelays(now: now) { idle.routesChanged(now: now) }
        }
        gate.endTurn(now: now)
        peers.endTurn(now: now)
    }

    /// Whether another turn should follow at once, because work is left.
    package var wantsAnotherTurn: Bool {
        loop.schedule.wantsTurn || gate.memory.canServeHeldReads || gate.admission.wantsTurn
    }

    /// The latest time of the next turn, even if no event occurs.
    package var nextDeadline: Instant {
        let (isFormed, hasSnapshots) = (isFormed, !snapshots.isEmpty)
        let isIdle =
            peers.isIdle && !hasSnapshots && !gate.admission.hasWaiting
            && (cluster.leader != id || control.isCalm)
        var next = loop.schedule.nextDeadline(isFormed: isFormed, isIdle: isIdle)
        if isFormed {
            if let due = tablets.nextDeadline { next = min(next, due) }
            next = min(min(next, idle.nextDeadline), gate.admission.nextDeadline)
            next = min(next, readRounds.nextDeadline)
        }
        if hasSnapshots { next = min(next, snapshots.pace.nextDeadline) }
        return min(next, loop.log.nextDeadline)
    }
}
