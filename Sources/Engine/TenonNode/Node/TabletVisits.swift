import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWaiting
import TenonWire

/// Visits the replicas that have work, and passes their events to the other parts of the node.
final class TabletVisits {
    private let loop: NodeLoop
    private let peers: Peers
    private let gate: RequestGate
    private let host: ReplicaHost
    private let tablets: TabletTable
    private let transactions: TransactionRouter
    private let monitor: NodeMonitor
    private let facts: NodeFacts
    /// Nil if the event loop does all work of a turn.
    private let workers: TabletWorkers?
    /// The output of ``appended(to:now:through:)``, which is empty between its calls.
    private var appendOutput = TabletOutput()
    /// An empty list that keeps its memory between the visits of different turns.
    private var spareReplies = Replies()
    /// The work of this turn's visits so far, and its bound, in commands.
    private var work = 0
    private let workMax: Int

    /// - Parameter workers: nil if the caller's thread does all work of a turn.
    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ host: ReplicaHost,
        _ transactions: TransactionRouter, _ monitor: NodeMonitor, workers: (any Workers)?
    ) {
        self.loop = loop
        self.peers = peers
        self.gate = gate
        self.host = host
        tablets = host.tablets
        workMax = loop.configuration.turnBounds.work
        self.transactions = transactions
        self.monitor = monitor
        facts = NodeFacts(peers, gate.access, host.snapshots.incoming)
        self.workers = workers.map {
            TabletWorkers($0, threshold: loop.configuration.workerThreshold)
        }
    }

    // MARK: Events

    /// Passes a message from a replica on `node` to the replica of the same tablet here.
    func step(_ message: RaftMessage, from node: NodeID, now: Instant) {
        // Before the cluster is formed, no replica votes (Rule I1).
        guard peers.isFormed else { return }
        guard let tablet = tablets.peek(message.tablet) else {
            return host.splits.keepEarlyPreVote(message, from: node)
        }

        // Entries and their acknowledgements often need no visit. Any other message does.
        var isCopy = false
        var isAppend = false
        switch message.body {
        case .appendAccepted where !tablet.isResting: isCopy = true
        case .append(let append):
            isAppend = true
            host.space.note(append, for: tablet)
        default: tablets.prepare(tablet)
        }

        let removal = tablet.step(message, from: node, in: loop, now: now) {
            host.idle.wake(tablet, now: now)
        }
        if let removal {
            let stranger = Member(replica: message.from, node: node)
            host.removals.tellRemoved(tablet.id, stranger, provedBy: removal)
        }
        if isCopy { tablets.noteCopy(of: tablet, now: now) }
        if isAppend { appended(to: tablet, now: now, through: &appendOutput) }
    }

    /// Continues after a follower has taken an append. If the entries only need to be written, the
    /// tablet gets no visit.
    private func appended(to tablet: Tablet, now: Instant, through output: inout TabletOutput) {
        guard tablet.takeEntries(now: now, into: &output) else {
            return tablets.prepareForTraffic(tablet)
        }
        pass(output, of: tablet, now: now)
        output.removeAll()
        peers.heartbeats.hurry()
        if tablet.hasChores { tablets.prepare(tablet) }
    }

    /// Passes the outcome of a background job to its replica.
    func finished(_ job: TabletJob, _ outcome: JobOutcome, of tablet: Tablet, now: Instant) {
        var output = TabletOutput()
        output.swapReplies(with: &spareReplies)
        tablet.finished(job, outcome, now: now, into: &output)
        pass(output, of: tablet, now: now)
        output.swapReplies(with: &spareReplies)
        spareReplies.removeAll()
    }

    // MARK: Visits

    /// Visits the tablets that have work, until their work reaches the bound of a turn (Rule S9).
    ///
    /// - Parameter wallTime: the time of this node's own clock, which is used only in heartbeats.
    func run(now: Instant, wallTime: WallTime) {
        let visited = tablets.takeTouched(now: now)
        if tablets.hasTouched { loop.wantTurn() }
        guard !visited.isEmpty else { return }
        let turn = Turn(
            of: loop, now: now, wallTime: wallTime, roundTrips: peers.roundTrips,
            slack: peers.heartbeats.slack, rulesVersion: gate.access.copy.rules.version)
        var output = TabletOutput()
        output.swapReplies(with: &spareReplies)
        let helpers = workers?.mayHelp(withTablets: visited.count) == true ? workers : nil
        var next = 0
        work = 0
        while next < visited.count, work < workMax {
            if let helpers {
                let group = visited[next...].prefix(TabletWorkers.groupMax)
                visit(group, with: helpers, in: turn, through: &output)
                next += group.count
            } else {
                visit(.whole, of: visited[next], in: turn, through: &output)
                next += 1
            }
        }
        if next < visited.count {
            tablets.postpone(visited[next...])
            loop.wantTurn()
        }
        output.swapReplies(with: &spareReplies)
        tablets.recycle(consume visited)
    }

    /// Visits tablets side by side. Workers apply the entries and run the reads between the two
    /// parts of each visit.
    private func visit(
        _ group: ArraySlice<Tablet>, with workers: TabletWorkers, in turn: Turn,
        through output: inout TabletOutput
    ) {
        // An election counts only from the end of its visit (Rule C9).
        guard host.elections.count + group.count <= Elections.countMax else {
            for tablet in group { visit(.whole, of: tablet, in: turn, through: &output) }
            return
        }
        for tablet in group { visit(.opening, of: tablet, in: turn, through: &output) }
        workers.run(group, clients: gate.memory) { gate.deliver($0) }
        for tablet in group { visit(.closing, of: tablet, in: turn, through: &output) }
    }

    /// Visits a tablet, and passes its output on before the next visit. So the next tablet sees
    /// the space that these messages leave on the links.
    private func visit(
        _ part: Visit, of tablet: Tablet, in turn: Turn, through output: inout TabletOutput
    ) {
        let now = turn.now
        tablet.visit(part, in: turn, among: facts, into: &output) {
            host.idle.shareHeartbeats(of: tablet, now: now)
            return host.elections.mayTick(tablet, now: now) { host.idle.isThere($0, now: now) }
        }
        pass(output, of: tablet, now: now)
        work += output.work
        if part != .opening { endVisit(of: tablet, with: output, now: now) }
        output.removeAll()
    }

    /// Notes the new state of a tablet, and schedules its next visit.
    private func endVisit(of tablet: Tablet, with output: TabletOutput, now: Instant) {
        if output.hasServedOnlyGets {
            peers.heartbeats.hurry()
        } else {
            noteChanges(of: tablet, with: output, now: now)
        }
        if host.census.noteVisit(of: tablet) { monitor.countHandOver(of: tablet) }
        tablets.endVisit(of: tablet)
    }

    private func noteChanges(of tablet: Tablet, with output: TabletOutput, now: Instant) {
        if !output.busyLinks.isEmpty {
            for node in output.busyLinks { peers.wait(tablet.id, for: node) }
        }
        let hasChores = tablet.hasChores
        let hasApplied = output.hasApplied
        host.space.note(tablet, hasGrown: hasChores || hasApplied || !output.tickets.isEmpty)
        if hasChores || hasApplied {
            loop.clock.observe(committed: tablet.status.lastVersion.wallTime, now: now)
        }

        // Members, elections and idle groups change only in a visit with chores.
        if hasChores { host.holds.tellNewMembers(of: tablet, now: now) }
        if hasChores || tablet.isLeader && !tablet.sharesHeartbeats {
            host.idle.note(tablet, now: now)
        } else {
            peers.heartbeats.hurry()
        }
        if hasChores, tablet.perform(.members(.beginQuestion(now: now))) {
            host.removals.askWhetherMember(tablet, now: now)
        }
        if tablet.id == .directory { loop.schedule.wantRounds() }
    }

    // MARK: Output

    /// Passes the output of a replica to the components that it concerns.
    private func pass(_ output: TabletOutput, of tablet: Tablet, now: Instant) {
        let hasEvents = output.hasEvents
        if hasEvents { host.repairs.take(output, of: tablet) }
        host.outputs.pass(output, of: tablet)
        if output.isReportDue { host.members.reportDue(of: tablet) }
        if hasEvents { passEvents(in: output, of: tablet) }
        for message in output.transactionMessages { transactions.send(message, now: now) }
    }

    private func passEvents(in output: TabletOutput, of tablet: Tablet) {
        host.snapshots.take(output, of: tablet.id)
        if output.isSnapshotInstallFailed { host.snapshots.incoming.installFailed(tablet) }
        if output.isSplitDone { host.splits.splitDone(of: tablet) }
        if output.isNewTabletDue { host.splits.continueNewTablet(of: tablet) }
        for (member, configuration) in output.departed {
            host.removals.tellRemoved(tablet.id, member, provedBy: configuration)
        }
        if output.isContentDigestDone { host.comparisons.contentDigestDone(tablet) }
    }
}
