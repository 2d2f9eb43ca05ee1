import TenonCore
import TenonRaft
import TenonWire

/// Visits the replicas that have work, and passes their output to the other parts of the node.
final class TabletVisits: NodeComponent {
    /// Nil if the event loop does all work of a turn.
    private let workers: TabletWorkers?
    private let idle: IdleGroups
    private let holds: HoldSpread
    private let removals: ReplicaRemovals
    private let snapshots: Snapshots
    /// The output of ``appended(to:now:)``, which is empty between its calls.
    private var appendOutput = TabletOutput()

    /// The state of the node that all visits of a turn share.
    private struct Turn {
        let (now, wallTime, time): (Instant, WallTime, WallTime?)
        let roundTrips: RoundTrips
        let slack: TimeSpan
    }

    /// - Parameter workers: nil if the caller's thread does all work of a turn.
    init(
        _ parts: SharedParts, workers: (any Workers)?, _ idle: IdleGroups, _ holds: HoldSpread,
        _ removals: ReplicaRemovals, _ snapshots: Snapshots
    ) {
        let threshold = parts.loop.configuration.workerThreshold
        self.workers = workers.map { TabletWorkers($0, threshold: threshold) }
        (self.idle, self.holds, self.removals, self.snapshots) = (idle, holds, removals, snapshots)
        super.init(parts)
    }

    /// Visits the tablets that have work.
    ///
    /// - Parameters:
    ///   - wallTime: the time of this node's own clock, which is used only in heartbeats.
    ///   - time: the agreed time; nil while unknown (Rule S2).
    func run(now: Instant, wallTime: WallTime, time: WallTime?) {
        let visited = tablets.takeTouched(now: now)
        if tablets.hasTouched { wantTurn() }
        guard !visited.isEmpty else { return }
        let turn = Turn(
            now: now, wallTime: wallTime, time: time, roundTrips: peers.roundTrips,
            slack: peers.heartbeats.slack)
        if let workers, workers.mayHelp(withTablets: visited.count) {
            for first in stride(from: 0, to: visited.count, by: TabletWorkers.groupMax) {
                let group = visited[first...].prefix(TabletWorkers.groupMax)
                // An election counts only from the end of its visit (Rule C9).
                guard elections.count + group.count <= Elections.countMax else {
                    visit(group, in: turn)
                    continue
                }
                for tablet in group {
                    var output = tablet.takeRequestOutput()
                    beginVisit(of: tablet, in: turn, into: &output)
                    // The next tablet must see the space that these messages leave on the links.
                    pass(output, of: tablet, now: now)
                }
                workers.run(group, clients: gate.memory)
                for tablet in group {
                    var output = tablet.takeRequestOutput()
                    endVisit(of: tablet, now: now, time: time, into: &output)
                }
            }
        } else {
            visit(visited[...], in: turn)
        }
        tablets.recycle(consume visited)
    }

    /// Continues after a follower has taken an append. If the entries only need to be written, the
    /// tablet gets no visit.
    func appended(to tablet: Tablet, now: Instant) {
        guard tablet.onlyHasNewEntries else { return tablets.prepareForTraffic(tablet) }
        takeEntries(of: tablet, now: now, through: &appendOutput)
        peers.heartbeats.hurry()
        if tablet.hasChores { tablets.prepare(tablet) }
    }

    private func takeEntries(of tablet: Tablet, now: Instant, through output: inout TabletOutput) {
        tablet.takeReadies(now: now, into: &output)
        take(output, of: tablet)
        output.removeAll()
    }

    /// Visits tablets without workers.
    private func visit(_ group: ArraySlice<Tablet>, in turn: Turn) {
        var output = TabletOutput()
        for tablet in group {
            output.removeAll()
            tablet.moveRequestOutput(to: &output)
            if tablet.hasOnlyGets {
                serveGets(of: tablet, in: turn, into: &output)
            } else {
                beginVisit(of: tablet, in: turn, into: &output)
                endVisit(of: tablet, now: turn.now, time: turn.time, into: &output)
            }
        }
    }

    /// The short visit of a tablet that only gets have touched.
    private func serveGets(of tablet: Tablet, in turn: Turn, into output: inout TabletOutput) {
        let (now, time) = (turn.now, turn.time)
        tablet.observe(access, clock, turn.roundTrips, slack: turn.slack, now: now)
        tablet.serveGets(time: time, now: now, into: &output)
        pass(output, of: tablet, now: now)
        peers.heartbeats.hurry()
        if census.noteVisit(of: tablet) { owner.monitor.countHandOver(of: tablet) }
        tablets.endVisit(of: tablet)
    }

    /// Runs a tablet's timers and its Raft group.
    private func beginVisit(of tablet: Tablet, in turn: Turn, into output: inout TabletOutput) {
        let (id, now, time) = (tablet.id, turn.now, turn.time)
        tablet.observe(access, clock, turn.roundTrips, slack: turn.slack, now: now)
        if tablet.hasChores {
            runTimers(of: tablet, now: now, wallTime: turn.wallTime, time: time, into: &output)
        } else {
            tablet.skipUpkeep(now: now)
        }
        tablet.releaseGatedWrites(bytesMax: Peers.linkBytesMax, now: now, into: &output) {
            // A relay takes one append at a time, so its link says nothing about the follower.
            peers.entryRelay(to: $0) == nil
                ? peers.freeBytes(for: id, to: $0) : Limits.entryBytesMax
        }
        tablet.beginTurn(time: time, now: now, into: &output)
        tablet.noteLinks(
            relaysAny: peers.relaysAny, isRelayed: { peers.entryRelay(to: $0) != nil },
            freeBytes: { peers.freeBytes(for: id, to: peers.entryRelay(to: $0) ?? $0) ?? .max })
        tablet.takeReadies(now: now, into: &output)
    }

    private func runTimers(
        of tablet: Tablet, now: Instant, wallTime: WallTime, time: WallTime?,
        into output: inout TabletOutput
    ) {
        if tablet.isTickDue(now: now) {
            idle.shareHeartbeats(of: tablet, now: now)
            tablet.tick(now: now, wallTime: wallTime) {
                elections.admit(tablet, now: now) { idle.isThere($0, now: now) }
            }
        }
        let count = cluster.directory.tablets.count
        guard tablet.upkeepIfDue(now: now, time: time, tabletCount: count, into: &output) else {
            return
        }
        owner.repairs.runUpkeep(of: tablet, now: now)
        tablet.stepDownIfUntimely(latest: clock.agreed.latestByClocks(at: now), now: now)
    }

    /// Does the work of a tablet that no worker has done, and notes the tablet's new state.
    private func endVisit(
        of tablet: Tablet, now: Instant, time: WallTime?, into output: inout TabletOutput
    ) {
        tablet.finishTurn(time: time, now: now, into: &output)
        pass(output, of: tablet, now: now)
        for node in tablet.nodesBehindBusyLinks { peers.wait(tablet.id, for: node) }
        let hasChores = tablet.hasChores
        space.note(tablet, hasGrown: hasChores || output.hasApplied || !output.tickets.isEmpty)
        if hasChores || output.hasApplied, logicInForce >= .combining {
            clock.observe(committed: tablet.lastVersion.wallTime, now: now)
        }
        if hasChores { holds.tellNewMembers(of: tablet, now: now) }
        if hasChores || tablet.isLeader && !tablet.sharesHeartbeats {
            idle.note(tablet, now: now)
        } else {
            peers.heartbeats.hurry()
        }
        if hasChores, tablet.beginMembershipQuestion(now: now) {
            removals.askWhetherMember(tablet, now: now)
        }
        if census.noteVisit(of: tablet) { owner.monitor.countHandOver(of: tablet) }
        tablets.endVisit(of: tablet)
        if tablet.id == .directory { loop.schedule.wantRounds() }
    }

    private func pass(_ output: TabletOutput, of tablet: Tablet, now: Instant) {
        take(output, of: tablet)
        for message in output.transactionMessages { owner.transactions.send(message, now: now) }
    }

    /// Takes the output of a tablet: records, messages, jobs and requests to the node.
    func take(_ output: TabletOutput, of tablet: Tablet) {
        output.check(isOf: tablet)
        if !output.records.isEmpty || !output.tickets.isEmpty {
            loop.log.append(output.records, completing: output.tickets)
        }
        for message in output.messages {
            guard let node = tablet.node(of: message.to) else { continue }
            if case .voteAnswer(granted: true) = message.body {
                holds.tell(candidate: node, of: tablet)
            }
            if peers.send(message, to: node) {
                tablets.peek(message.tablet)?.noteHeartbeatPassed(to: message.to)
            }
        }
        if let round = output.sharedRound { owner.readRounds.add(round, of: tablet) }
        for (node, message) in output.nodeMessages { peers.send(message, to: node) }
        for job in output.jobs {
            // A split also fills the folder of the new tablet.
            loop.start(
                .tablet(tablet.id, tablet.replica, job.purpose), lane: job.lane,
                alsoUsing: job.lane == .read ? nil : tablets.peek(tablet.id)?.storeInMaking?.tablet,
                perform: job.perform)
        }
        if !output.touched.isEmpty { gate.noteOutput(of: output.touched) }
        if !output.notices.isEmpty { loop.effects.notices += output.notices }
        for stretch in output.trimmed { snapshots.archive.take(stretch, of: tablet) }
        snapshots.take(output, of: tablet.id)
        if output.isSnapshotInstallFailed { snapshots.incoming.installFailed(tablet) }
        if output.isReportDue { owner.members.reportDue(of: tablet) }
        if output.isSplitDone { owner.splits.splitDone(of: tablet) }
        if output.isNewTabletDue { owner.splits.continueNewTablet(of: tablet) }
        for (member, configuration) in output.departed {
            removals.tellRemoved(tablet.id, member, provedBy: configuration)
        }
        if output.isContentDigestDone { owner.comparisons.contentDigestDone(tablet) }
        if output.wantsCompaction { space.queueCompaction(of: tablet) }
        if output.wantsTurn {
            wantTurn()
            tablets.touch(tablet)
        }
        if let halt = output.halt { loop.effects.halt = halt }
    }
}
