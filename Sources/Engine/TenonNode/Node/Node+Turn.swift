import TenonControl
package import TenonCore
import TenonDirectory
package import TenonNodeLoop
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWaiting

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
        let isFormed = isFormed
        if isFormed {
            if areRoundsDue { runControlPlane(now: now) }
            runReplicas(now: now, wallTime: wallTime)
        }
        runUpkeep(isFormed: isFormed, now: now)
        collectOutput(isFormed: isFormed, now: now)
        tablets.checkUntouched()
        host.space.checkSums()
        host.elections.checkCount()
        return exchange(&loop.effects, with: Effects())
    }

    private func takeTime(now: Instant, wallTime: WallTime) {
        gate.meter.now = now
        control.health.beginTurn(now: now)
        if isFormed { peers.heartbeats.beginTurn(replicas: tablets.count, now: now) }
        control.time.read(wallTime, now: now)
        peers.continueInquiries(to: router, now: now)
        peers.tellNews(to: router, now: now)
    }

    private func runControlPlane(now: Instant) {
        router.takeOwnMessages(now: now)
        host.splits.update(now: now)
        host.merges.continueAll(now: now)
        host.members.requestMissingReplicas(now: now)
        host.splits.requestBySize(now: now)
        if host.members.beginRoundIfDue(now: now) {
            control.leadership.follow(control.health.lookIfDue(now: now), now: now)
            host.floors.raiseFloors()
            host.readiness.reportBacklog(now: now)
            requests.reportLoad(now: now)
            host.members.endRound(now: now)
            router.takeOwnMessages(now: now)
        }

        // The controller and the orders decide on the newest content of tablet 1.
        control.directory.read()
        control.plane.runRound(now: now)
        control.directory.save(now: now)
        control.orders.resume(now: now) { requests.runAgain($0, for: $1, now: now) }
        control.rules.spread(now: now)
    }

    private func runReplicas(now: Instant, wallTime: WallTime) {
        if tablets.continueRenewal() { loop.wantTurn() }
        for id in peers.takeResumed() { _ = tablets.schedule(id) }
        requests.resumeWaiting(now: now)
        visits.run(now: now, wallTime: wallTime)
    }

    private func runUpkeep(isFormed: Bool, now: Instant) {
        host.space.endVisits(now: now)
        control.orders.endVisits()
        if !isFormed, loop.schedule.beginReminderIfDue(now: now) {
            peers.continueFormation(now: now)
        }
        if isFormed, loop.schedule.beginUpkeepIfDue(now: now) {
            control.time.update(now: now)
            peers.askAboutPeers()
            gate.closeStalledClients(now: now)
            requests.runUpkeep(now: now)
            control.orders.runUpkeep(now: now)
            host.snapshots.runUpkeep(now: now)
            host.space.runUpkeep(slack: peers.heartbeats.slack, now: now)
            control.keys.runRound(now: now)
            monitor.runRound(now: now)
        }
        host.snapshots.update(now: now) { host.splits.watch($0) }
        host.space.continueCompactions(now: now) { host.outputs.carryOut($0, of: $1) }
        host.space.continueReclaiming { host.outputs.carryOut($0, of: $1) }
        if tablets.grantLargeEntry() { loop.wantTurn() }
    }

    private func collectOutput(isFormed: Bool, now: Instant) {
        if loop.log.mayHaveWork(now: now) { loop.effects.logWork = loop.log.takeWork(now: now) }
        if isFormed {
            host.readRounds.send(now: now)
            host.idle.continueHeartbeats(isAiling: control.health.isAiling(id), now: now)
            control.health.endTurn(now: now)
            host.elections.callWaiting()
            if peers.continueRelays(now: now) { host.idle.routesChanged(now: now) }
        }
        gate.endTurn(now: now)
        peers.endTurn(now: now)
    }

    /// Whether another turn should follow at once, because work is left.
    package var wantsAnotherTurn: Bool {
        loop.schedule.wantsTurn || gate.canServeHeldReads || gate.admission.wantsTurn
    }

    /// The latest time of the next turn, even if no event occurs.
    package var nextDeadline: Instant {
        let isFormed = isFormed
        let hasSnapshots = !host.snapshots.isEmpty
        let isIdle =
            peers.isIdle && !hasSnapshots && !gate.admission.hasWaiting
            && (cluster.leader != id || control.replica.isCalm)
        var next = loop.schedule.nextDeadline(isFormed: isFormed, isIdle: isIdle)
        if isFormed {
            if let due = tablets.nextDeadline { next = min(next, due) }
            next = min(min(next, host.idle.nextDeadline), gate.admission.nextDeadline)
            next = min(next, host.readRounds.nextDeadline)
        }
        if hasSnapshots { next = min(next, host.snapshots.pace.nextDeadline) }
        return min(next, loop.log.nextDeadline)
    }
}
