import TenonCore
import TenonDirectory
import TenonKV
import TenonRaft
import TenonWire

/// Heartbeats between nodes, which also speak for the nodes' idle groups (Rule C9).
extension Node {
    /// The age up to which a round trip speaks for idle groups: from one to four election timeouts.
    ///
    /// A single late heartbeat wakes all idle groups. With thousands of groups, their elections
    /// would delay the next heartbeats too. So the node waits as long as these elections would take.
    private var patience: TimeSpan {
        let least = configuration.timers.electionMin
        return min(max(least, Node.electionSpread(of: tablets.count)), least * 4)
    }

    /// Time without work after which a group may become idle. A change to idle and back costs about
    /// two heartbeats of the group.
    private var quietDelay: TimeSpan {
        configuration.timers.heartbeat * 4 + heartbeats.roundTrips.longestLag * 2
    }

    /// The number of idle groups that one turn checks.
    private static let wakesPerTurnMax = 256
    /// Time for which a group stays awake after a follower has refused to be idle.
    private static let declinedDelay = TimeSpan.seconds(2)

    /// Whether a recent round trip proves that `node` is alive (Rule C1).
    func isFresh(_ node: NodeID, now: Instant) -> Bool {
        heartbeats.isFresh(node, now: now, bound: configuration.timers.electionMin)
    }

    /// Whether the heartbeats between this node and `node` speak for their idle groups.
    func isHeard(_ node: NodeID, now: Instant) -> Bool {
        heartbeats.isFresh(node, now: now, bound: patience)
    }

    /// Whether `node` can be reached, directly or through a relay. A member behind a relay keeps
    /// its group awake, because only direct heartbeats speak for idle groups.
    private func isThere(_ node: NodeID, now: Instant) -> Bool {
        isHeard(node, now: now) || heartbeats.via(node) != nil
    }

    // MARK: In each turn

    /// Checks which peers are silent, and wakes the groups that must not stay idle. Sends changes
    /// of the sets of idle groups, and heartbeats if they are due.
    func continueHeartbeats(now: Instant) {
        let lost = heartbeats.checkSilence(patience: patience, now: now, waking: &rests) {
            tablets.all.filter { $0.raft.isResting && $0.raft.role == .leader }.map(\.id)
        }
        if !lost.isEmpty {
            let orphans = tablets.all.filter { !$0.raft.isResting && lost.contains($0.leaderNode) }
            for tablet in orphans { hastenElection(of: tablet, among: orphans.count, now: now) }
        }
        checkRests(now: now)
        heartbeats.sendChanges(epoch: identity.epoch, over: &peers)
        guard heartbeats.beginRoundIfDue(now: now, wallTime: clock.ownTime) else { return }
        peers.beat(now: now, wallTime: clock.ownTime)
        schedule.expectHeartbeat(at: heartbeats.pace.next)
        for (node, var heartbeat) in heartbeats.round(now: now) {
            heartbeat.isAiling = isAiling(id)
            heartbeat.isClockDoubtful = clock.isDoubtful(now: now)
            peers.send(.nodeHeartbeat(heartbeat), to: node)
        }
        sendRegularMessages(dueBy: heartbeats.pace.next + configuration.timers.heartbeat, now: now)
    }

    /// Sends the messages of each second early, so that they share the frames of the heartbeats.
    private func sendRegularMessages(dueBy horizon: Instant, now: Instant) {
        if clock.beginQuestion(ifDueBy: horizon, now: now) { askForClocks(now: now) }
        if let message = access.copy.takeAnnouncement(ifDueBy: horizon, now: now) {
            for link in peers.links { tell(.access(message), to: link.node) }
        }
    }

    /// Wakes the groups that must not stay idle. After the loss of a node, these can be thousands
    /// of groups. So each turn checks only some of them, and other work continues in between.
    private func checkRests(now: Instant) {
        for _ in 0..<min(rests.count, Node.wakesPerTurnMax) {
            let id = rests.removeFirst()
            guard let tablet = tablets.peek(id), tablet.raft.isResting,
                !mayRest(tablet, now: now)
            else { continue }
            wake(tablet, now: now)
            hastenElection(of: tablet, among: 1, now: now)
            tablet.raft.deferElection(within: Node.electionSpread(of: rests.count))
        }
        if !rests.isEmpty { wantTurn() }
    }

    /// Spares a replica its random timeout, if the leader's node and all better placed voters are
    /// silent (Rule C1). `count` groups do so together.
    private func hastenElection(of tablet: Tablet, among count: Int, now: Instant) {
        func isSilent(_ node: NodeID) -> Bool { heartbeats.isSilent(node, now: now) }
        guard tablet.raft.role == .follower, [.first, .remote].contains(tablet.raft.priority),
            isSilent(tablet.leaderNode), canBeElected(tablet, now: now),
            !cluster.homes.isRemote(id, tablet.id, ignoring: isSilent)
        else { return }
        tablet.raft.note(now: now)
        tablet.raft.hastenElection(spread: Node.electionSpread(of: count))
        tablets.touch(tablet)
        wantTurn()
    }

    private func mayRest(_ tablet: Tablet, now: Instant) -> Bool {
        if tablet.raft.role != .leader {
            return heartbeats[tablet.leaderNode]?.following.contains(tablet.id) ?? false
        }
        return !allowance.shortage.isShort && !stopping.isUnderWay && !log.isStalled
            && tablet.raft.hasQuorum { holds(tablet, $0, now: now) }
            && othersThere(of: tablet, now: now).allSatisfy { holds(tablet, $0, now: now) }
    }

    /// Whether `node` has confirmed that the group is idle, and has answered a recent heartbeat.
    private func holds(_ tablet: Tablet, _ node: NodeID, now: Instant) -> Bool {
        heartbeats[node]?.leading.isHeld(tablet.id) == true && isHeard(node, now: now)
    }

    private func othersThere(of tablet: Tablet, now: Instant) -> [NodeID] {
        tablet.raft.membership.members.map(\.node)
            .filter { $0 != id && isThere($0, now: now) }
    }

    var heartbeatDeadline: Instant { heartbeats.nextDeadline(patience: patience) }

    // MARK: Messages

    func heard(_ heartbeat: NodeHeartbeat, from node: NodeID, now: Instant) {
        let answer = heartbeats.answer(heartbeat, from: node, now: now, waking: &rests)
        if let answer { peers.send(.nodeHeartbeatAnswer(answer), to: node) }
    }

    func heard(_ answer: NodeHeartbeatAnswer, from node: NodeID, now: Instant) {
        guard let news = heartbeats.heard(answer, from: node, now: now, waking: &rests) else {
            return
        }
        observe(roundTrip: now.since(answer.sentAt), to: node, now: now)
        peers.note(roundTrip: now.since(answer.sentAt), to: node)
        for id in news.confirmed {
            if let tablet = tablets.peek(id), !tablet.raft.isResting { tablets.touch(tablet) }
        }
        for id in news.left {
            reached(.quietGroupLeftByFollower)
            guard let tablet = tablets.peek(id) else { continue }
            tablet.quiet.decline(until: now + Node.declinedDelay)
            withdraw(tablet, now: now)
        }
    }

    func apply(_ change: QuietChange, from node: NodeID, now: Instant) {
        guard change.epoch == identity.epoch else { return }
        let action = heartbeats.apply(change, from: node, now: now, waking: &rests)
        guard case .take(let rest, let wake) = action else { return }
        for id in wake { if let tablet = tablets.peek(id) { self.wake(tablet, now: now) } }
        for group in rest { self.rest(group, under: node, now: now) }
    }

    private func rest(_ group: QuietGroup, under node: NodeID, now: Instant) {
        let tablet = tablets.schedule(group.tablet)
        let isResting =
            tablet.map { tablet in
                tablet.replica == group.receiver && tablet.takesMessages
                    && tablet.node(of: group.point.leader) == node
                    && tablet.raft.rest(at: group.point, now: now)
            } ?? false
        if isResting, let tablet {
            if let other = tablet.quiet.rest(under: node) {
                heartbeats.stopFollowing(tablet.id, under: other)
            }
        } else {
            heartbeats.stopFollowing(group.tablet, under: node)
        }
    }

    // MARK: Many groups at once

    /// The number of elections that may be under way on this node. If many tablets lose their
    /// leaders at once, the other tablets wait, so that the elections end in time. The votes of
    /// simultaneous elections share a sync (Rule C9).
    static let electionsMax = 128

    /// The time over which `count` groups spread their elections, if they lose their leaders
    /// together.
    static func electionSpread(of count: Int) -> TimeSpan { .microseconds(200 * count) }
    /// The number of tablets from which a node spreads its elections.
    private static let spreadGroupsMin = 64

    /// Spreads the elections of all groups after the node's start, or after the formation of the
    /// cluster. The order is random, and differs between the nodes.
    func spreadElections(now: Instant) {
        guard tablets.count >= Node.spreadGroupsMin else { return }
        let span = max(configuration.timers.electionMax, Node.electionSpread(of: tablets.count))
        for tablet in tablets.all {
            tablets.touch(tablet)
            tablet.raft.note(now: now)
            tablet.raft.deferElection(within: span)
        }
    }

    /// Whether this replica can reach enough voters to be elected. Otherwise, its election lasts
    /// until voters return, and must not keep other groups from their elections.
    private func canBeElected(_ tablet: Tablet, now: Instant) -> Bool {
        tablet.needsTicks
            && tablet.raft.membership.hasQuorum { voter in
                voter == tablet.replica
                    || tablet.node(of: voter).map { isThere($0, now: now) } ?? false
            }
    }

    /// Whether a replica whose election is due may stand now. Otherwise, the replica waits.
    ///
    /// Overloaded nodes answer late, and seem absent. So the elections that seem hopeless have a
    /// bound of their own. Otherwise, thousands of them would keep the nodes overloaded for good.
    func admitElection(of tablet: Tablet, now: Instant) -> Bool {
        // A candidate that counts may repeat its requests, because links may have been down.
        if tablet.record.keyspace.isSystem || tablet.quiet.isElecting { return true }
        let period = configuration.timers.electionMin
        guard !tablet.quiet.isQueued, rests.electionCount < Node.electionsMax else {
            if !tablet.quiet.isQueued { rests.queueElection(of: tablet.id) }
            tablet.quiet.isQueued = true
            // Reads at a follower end only in ticks, so this replica keeps a timer.
            if tablet.reads.hasWaiting { tablet.raft.deferElection(within: period) }
            return false
        }
        if canBeElected(tablet, now: now)
            || rests.admitDoubtfulElection(atMost: Node.electionsMax, per: period, now: now)
        {
            return true
        }
        tablet.raft.deferElection(within: max(period, Node.electionSpread(of: tablets.count)))
        return false
    }

    /// Lets the next turn visit as many waiting replicas as elections may begin.
    ///
    /// A waiting replica has no timer. With timers, thousands of replicas would ask again in every
    /// second, and their visits would leave no time for the elections.
    func callWaitingElections() {
        var free = Node.electionsMax - rests.electionCount
        while free > 0, let id = rests.takeWaitingElection() {
            guard let tablet = tablets.peek(id) else { continue }
            tablet.quiet.isQueued = false
            // Most replicas have heard a leader meanwhile.
            guard tablet.raft.isElectionDue else { continue }
            tablets.touch(tablet)
            wantTurn()
            free -= 1
        }
    }

    /// Updates the number of elections under way, which ``electionsMax`` bounds.
    ///
    /// An election still counts after the new leader has won. The count ends when the group is
    /// announced as idle, gets a request, or has had this leader for an election timeout. So new
    /// elections begin only as fast as the nodes and disks complete earlier elections.
    ///
    /// An election without a leader stops counting after two election timeouts. Replicas on
    /// reachable nodes may be unable to vote, and must not keep other groups from their elections.
    private func noteElecting(_ tablet: Tablet, now: Instant) {
        let isCandidate = tablet.raft.role == .preCandidate || tablet.raft.role == .candidate
        let isOpen = tablet.quiet.noteCandidate(
            isCandidate && canBeElected(tablet, now: now), now: now,
            bound: configuration.timers.electionMax * 2 + heartbeats.roundTrips.longestLag * 2)
        let isNewLeader = tablet.raft.isNew(now: now) && !tablet.quiet.isAnnounced
        rests.countElections(tablet.quiet.setElecting(isOpen || isNewLeader))
    }

    // MARK: Idle groups

    /// Wakes an idle group on this replica. Tells the group when this node last heard the other
    /// members' nodes.
    func wake(_ tablet: Tablet, now: Instant) {
        tablets.touch(tablet)
        let isLeader = tablet.raft.role == .leader
        tablet.raft.wake(now: now) { node in
            guard let peer = heartbeats[node] else { return nil }
            guard isLeader else { return peer.following.heardAt }
            return peer.leading.isHeld(tablet.id) ? peer.pulse.answeredAt : nil
        }
    }

    /// Schedules a check of all idle groups that are led here.
    func checkLedRests() {
        for tablet in tablets.all where tablet.raft.isResting && tablet.raft.role == .leader {
            rests.append(tablet.id)
        }
    }

    /// Updates the tablet's part in the sets of idle groups, at the end of the tablet's turn.
    ///
    /// A leader without work announces its group to the members' nodes. The group becomes idle when
    /// these nodes have confirmed the announcement. A group with work leaves the sets, and the
    /// other nodes wake their replicas.
    func noteRest(_ tablet: Tablet, now: Instant) {
        defer {
            noteElecting(tablet, now: now)
            if !tablet.raft.isResting || tablet.tally.hasRequests { heartbeats.hurry() }
        }
        if let node = tablet.quiet.restsUnder, !tablet.raft.isResting || tablet.leaderNode != node {
            tablet.quiet.endRest()
            heartbeats.stopFollowing(tablet.id, under: node)
        }
        let isLeader = tablet.raft.role == .leader && tablet.problem == nil && !stopping.isUnderWay
        guard isLeader, let idleSince = tablet.raft.idleSince,
            now >= max(idleSince + quietDelay, tablet.quiet.notBefore) || tablet.raft.isResting,
            !allowance.shortage.isShort, !tablet.raft.isLogFull, !log.isStalled
        else { return withdraw(tablet, now: now) }
        guard !tablet.raft.isResting else { return }
        guard let point = tablet.raft.restPoint(isHere: { isThere($0, now: now) }) else {
            return withdraw(tablet, now: now)
        }
        announce(tablet, at: point, now: now)
        // The other nodes confirm the announcement later, and the group becomes idle in a later
        // turn. Without other nodes, the group becomes idle now.
        if mayRest(tablet, now: now) { tablet.raft.rest() }
    }

    private func announce(_ tablet: Tablet, at point: Raft.RestPoint, now: Instant) {
        for member in tablet.raft.membership.members
        where member.node != id && isHeard(member.node, now: now) {
            let group = QuietGroup(tablet: tablet.id, receiver: member.replica, point: point)
            heartbeats.announce(group, to: member.node)
            tablet.quiet.announce()
        }
    }

    /// Removes a tablet from all sets of idle groups, because its replica is being removed from
    /// this node.
    func forgetIdleState(of tablet: Tablet) {
        rests.countElections(tablet.quiet.setElecting(false))
        tablet.quiet = QuietState()
        heartbeats.forget(tablet.id)
    }

    /// Removes a group that is led here from all sets of idle groups, and wakes the group.
    private func withdraw(_ tablet: Tablet, now: Instant) {
        guard tablet.quiet.withdraw() else { return }
        if tablet.raft.isResting, tablet.raft.role == .leader { wake(tablet, now: now) }
        heartbeats.withdraw(tablet.id)
    }
}

/// The exchange of clock readings between nodes, and the reactions of this node (Rule S2).
extension Node {
    /// Returns the agreed time for the turn; nil while unknown.
    func readClock(now: Instant, wallTime: WallTime) -> WallTime? {
        clock.observe(wallTime, now: now)
        noteClockState()
        if clock.read(now: now) { tellClientsTime(now: now) }
        return clock.time
    }

    /// Asks the other nodes for their clocks, and hands over this node's leaderships if its clock
    /// is wrong. Runs at each upkeep.
    func updateClock(now: Instant) {
        clock.tick(members: identity.withoutLost(cluster.directory.nodes).map(\.id), now: now) {
            tablets.all.contains { $0.leaderNode != NodeID(0) }
        }
        noteClockState()
        if clock.isQuestionDue(now: now) { askForClocks(now: now) }
        guard clock.isHandOverDue(now: now) else { return }
        let led = tablets.all.filter { $0.raft.role == .leader }
        guard !led.isEmpty else { return }
        // If one node got all tablets, the directory would move some of them a second time.
        var loads: [NodeID: Int] = [:]
        for tablet in tablets.all { loads[tablet.leaderNode, default: 0] += 1 }
        for tablet in led {
            wake(tablet, now: now)
            tablet.handOver(now: now, loads: loads) { self.clock.agreed.isRight($0, at: now) }
            if let successor = tablet.raft.transferTarget.flatMap(tablet.node) {
                loads[successor, default: 0] += 1
            }
        }
        reached(.clockHandedOver)
        counters.clockHandOvers += 1
        clock.handedOver(now: now)
        wantTurn()
    }

    /// Shows the clock the last version that a tablet has applied.
    func noteTime(of tablet: Tablet, now: Instant) {
        guard logicInForce >= .combining else { return }
        clock.observe(committed: tablet.machine.lastVersion.wallTime, now: now)
    }

    func askForClocks(now: Instant) {
        for link in peers.links { peers.send(.clockQuestion(askedAt: now), to: link.node) }
    }

    func clockAsked(by node: NodeID, askedAt: Instant, now: Instant) {
        var answer = clock.agreed.answer(toQuestionAt: askedAt, now: now)
        if logicInForce < .combining { answer.ahead = nil }
        peers.send(.clockAnswer(answer), to: node)
    }

    func clockAnswered(_ answer: ClockAnswer, by node: NodeID, now: Instant) {
        clock.heard(answer, from: node, now: now)
        noteClockState()
    }

    /// Accepts the time that the clocks show now, on behalf of an operator.
    func acceptClock(now: Instant) -> Answer {
        guard clock.accept(now: now) else {
            return clock.agreed.state.isKnown ? .done : .refusal(Node.tooFewClocks)
        }
        notice(.warning, .clockRunning, "an operator accepted the clocks' new time")
        noteClockState()
        wantTurn()
        return .done
    }

    private static let tooFewClocks = Refusal(
        .unavailable, "this node still waits for the clocks of other nodes: start more nodes",
        retryAfterMilliseconds: 200)

    /// Tells the tablets and the operator if the state of the clock has changed.
    private func noteClockState() {
        guard let before = clock.takeChange() else { return }
        let state = clock.agreed.state
        // Writes may have waited for the time.
        if state.isKnown != before.isKnown { tablets.touchAll() }
        if state.isOwnClockWrong != before.isOwnClockWrong {
            applyLeaderPriority()
            // The successors must know the reason before the directory asks them to hand back.
            if state.isOwnClockWrong { heartbeats.sendSoon() }
        }
        if state.isStopped, !before.isStopped { counters.clockStops += 1 }
        effects.notices += clock.notices(since: before)
    }
}
