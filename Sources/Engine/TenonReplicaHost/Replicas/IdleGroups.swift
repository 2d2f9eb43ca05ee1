package import TenonCore
import TenonDataDirectory
import TenonDirectory
import TenonNodeLoop
import TenonNodeSettings
package import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonRequestGate

/// Heartbeats between nodes, which also speak for the nodes' idle groups (Rule C9). On a node with
/// many replicas or too little processor time, they speak for groups with work, too (Rule C15).
package final class IdleGroups {
    private let loop: NodeLoop
    private let timers: NodeConfiguration.Timers
    private let peers: Peers
    private let access: AccessCheck
    private let tablets: TabletTable
    private let space: SharedSpace
    private let elections: Elections

    init(
        _ loop: NodeLoop, _ peers: Peers, _ access: AccessCheck, _ tablets: TabletTable,
        _ space: SharedSpace, _ elections: Elections
    ) {
        self.loop = loop
        timers = loop.configuration.timers
        self.peers = peers
        self.access = access
        self.tablets = tablets
        self.space = space
        self.elections = elections
    }

    /// The age up to which a round trip speaks for idle groups: from one to four election timeouts,
    /// and the slack of a busy node (Rule C16).
    ///
    /// A single late heartbeat wakes all idle groups. With thousands of groups, their elections
    /// would delay the next heartbeats too. So the node waits as long as these elections would
    /// take.
    private var patience: TimeSpan { basePatience + peers.heartbeats.slack }

    private var basePatience: TimeSpan {
        let least = timers.electionMin
        return min(max(least, Elections.spread(of: tablets.count)), least * 4)
    }

    /// Time without work after which a group may become idle. A change to idle and back costs about
    /// two heartbeats of the group.
    private var quietDelay: TimeSpan {
        timers.heartbeat * 4 + peers.roundTrips.longestLag * 2
    }

    /// The number of idle groups that one turn checks.
    private static let wakesPerTurnMax = 256
    /// Time for which a group stays awake after a follower has refused to be idle.
    private static let declinedDelay = TimeSpan.seconds(2)

    /// Whether the heartbeats between this node and `node` speak for their idle groups.
    package func isHeard(_ node: NodeID, now: Instant) -> Bool {
        peers.heartbeats.isFresh(node, now: now, bound: patience)
    }

    /// Whether `node` can be reached, directly or through a relay. A member behind a relay keeps
    /// its group awake, because only direct heartbeats speak for idle groups.
    package func isThere(_ node: NodeID, now: Instant) -> Bool {
        isHeard(node, now: now) || peers.heartbeats.via(node) != nil
    }

    // MARK: In each turn

    /// Checks which peers are silent, and wakes the groups that must not stay idle. Sends changes
    /// of the sets of idle groups, and heartbeats if they are due.
    ///
    /// - Parameter isAiling: whether this node has predicted its own failure.
    package func continueHeartbeats(isAiling: @autoclosure () -> Bool, now: Instant) {
        let lost = peers.heartbeats.checkSilence(
            patience: patience, now: now, waking: &tablets.restChecks
        ) {
            tablets.all.filter { $0.isResting && $0.isLeader }.map(\.id)
        }
        if !lost.isEmpty {
            let orphans = tablets.all.filter { !$0.isResting && lost.contains($0.leaderNode) }
            for tablet in orphans { hastenElection(of: tablet, among: orphans.count, now: now) }
        }
        checkRests(now: now)
        peers.sendIdleChanges()
        guard
            peers.heartbeats.beginRoundIfDue(
                isFull: loop.isFull, now: now, wallTime: loop.clock.ownTime)
        else { return }
        peers.beat(now: now)
        loop.schedule.expectHeartbeat(at: peers.heartbeats.pace.next)
        for (node, var heartbeat) in peers.heartbeats.round(now: now) {
            heartbeat.isAiling = isAiling()
            heartbeat.isClockDoubtful = loop.clock.isDoubtful(now: now)
            peers.send(.nodeHeartbeat(heartbeat), to: node)
        }
        guard peers.heartbeats.isRoundForAll else { return }
        sendRegularMessages(dueBy: peers.heartbeats.pace.next + timers.heartbeat, now: now)
    }

    /// Sends the messages of each second early, so that they share the frames of the heartbeats.
    private func sendRegularMessages(dueBy horizon: Instant, now: Instant) {
        if loop.clock.beginQuestion(ifDueBy: horizon, now: now) {
            peers.sendToAll(.clockQuestion(askedAt: now))
        }
        if let message = access.copy.takeAnnouncement(ifDueBy: horizon, now: now) {
            peers.sendToAll(.cluster(.access(message)))
        }
    }

    /// Wakes the groups that must not stay idle. After the loss of a node, these can be thousands
    /// of groups. So each turn checks only some of them, and other work continues in between.
    private func checkRests(now: Instant) {
        for _ in 0..<min(tablets.restChecks.count, Self.wakesPerTurnMax) {
            let id = tablets.restChecks.removeFirst()
            guard let tablet = tablets.peek(id), tablet.isResting,
                !mayRest(tablet, now: now)
            else { continue }
            wake(tablet, now: now)
            hastenElection(of: tablet, among: 1, now: now)
            elections.spread(tablet, among: tablets.restChecks.count)
        }
        if !tablets.restChecks.isEmpty { loop.wantTurn() }
    }

    /// Spares a replica its random timeout, if the leader's node and all better placed voters are
    /// silent (Rule C1). `count` groups do so together.
    private func hastenElection(of tablet: Tablet, among count: Int, now: Instant) {
        func isSilent(_ node: NodeID) -> Bool { peers.heartbeats.isSilent(node, now: now) }
        guard isSilent(tablet.leaderNode) else { return }
        elections.hasten(
            tablet, among: count, now: now, isThere: { isThere($0, now: now) },
            isFirst: { !loop.cluster.isRemote(loop.id, tablet.id, ignoring: isSilent) })
    }

    /// Follows the change of a route. Leaders must learn which followers are behind a relay, and
    /// such followers keep their groups awake.
    package func routesChanged(now: Instant) {
        // A late heartbeat still speaks for idle groups. Visits to thousands of these groups would
        // delay the next heartbeat too.
        let concernsIdleGroups = peers.heartbeats.peers.contains { !isHeard($0.node, now: now) }
        for tablet in tablets.all where tablet.isLeader {
            if !tablet.isResting {
                tablets.touch(tablet)
            } else if concernsIdleGroups {
                tablets.restChecks.append(tablet.id)
            }
        }
        loop.wantTurn()
    }

    private var mayLeadIdleGroups: Bool {
        !space.isLogShort && !loop.isStopping && !loop.log.isStalled
    }

    private func mayRest(_ tablet: Tablet, now: Instant) -> Bool {
        if !tablet.isLeader {
            return peers.heartbeats[tablet.leaderNode]?.following.contains(tablet.id) ?? false
        }
        return mayLeadIdleGroups && tablet.hasQuorum { holds(tablet, $0, now: now) }
            && tablet.membership.members.allSatisfy {
                $0.node == loop.id || holds(tablet, $0.node, now: now)
                    || !isThere($0.node, now: now)
            }
    }

    /// Whether `node` has confirmed that the group is idle, and has answered a recent heartbeat.
    private func holds(_ tablet: Tablet, _ node: NodeID, now: Instant) -> Bool {
        peers.heartbeats.heardAt(tablet.id, on: node) != nil && isHeard(node, now: now)
    }

    /// The time of the next heartbeat, or of the next check for silence.
    package var nextDeadline: Instant { peers.nextDeadline(patience: patience) }

    // MARK: Messages

    /// Answers the heartbeat of a peer.
    package func heard(_ heartbeat: NodeHeartbeat, from node: NodeID, now: Instant) {
        let answer = peers.heartbeats.answer(
            heartbeat, from: node, now: now, waking: &tablets.restChecks)
        if let answer { peers.send(.nodeHeartbeatAnswer(answer), to: node) }
    }

    /// Follows the answer to a heartbeat, which confirms or refuses idle groups.
    ///
    /// - Returns: false if the answer is outdated.
    package func heard(_ answer: NodeHeartbeatAnswer, from node: NodeID, now: Instant) -> Bool {
        guard
            let news = peers.heartbeats.heard(
                answer, from: node, now: now, waking: &tablets.restChecks)
        else { return false }
        peers.note(roundTrip: now.since(answer.sentAt), to: node)
        for id in news.confirmed {
            if let tablet = tablets.peek(id), !tablet.isResting, !tablet.sharesHeartbeats {
                tablets.touch(tablet)
            }
        }
        for id in news.left {
            reached(.quietGroupLeftByFollower)
            guard let tablet = tablets.peek(id) else { continue }
            tablet.perform(.rest(.stayAwake(until: now + Self.declinedDelay)))
            withdraw(tablet, now: now)
        }
        return true
    }

    /// Lets the groups that a peer leads rest or wake.
    package func apply(_ change: QuietChange, from node: NodeID, now: Instant) {
        guard change.epoch == peers.identity.epoch else { return }
        let action = peers.heartbeats.apply(
            change, from: node, now: now, waking: &tablets.restChecks)
        guard case .take(let rest, let wake) = action else { return }
        for id in wake { if let tablet = tablets.peek(id) { self.wake(tablet, now: now) } }
        for group in rest { self.rest(group, under: node, now: now) }
    }

    private func rest(_ group: QuietGroup, under node: NodeID, now: Instant) {
        guard let tablet = tablets.peek(group.tablet) else {
            return peers.heartbeats.stopFollowing(group.tablet, under: node)
        }
        let wasResting = tablet.isResting
        guard let former = tablet.rest(as: group, under: node, now: now) else {
            // An idle follower has only learnt of a commit.
            return wasResting ? tablets.prepareForTraffic(tablet) : tablets.touch(tablet)
        }
        tablets.touch(tablet)
        // Outside of the set, nothing would wake a follower that has refused the announcement.
        if former == node, !tablet.isLeader { wake(tablet, now: now) }
        peers.heartbeats.stopFollowing(group.tablet, under: former)
    }

    // MARK: Idle groups

    /// Wakes an idle group on this replica. Tells the group when this node last heard the other
    /// members' nodes.
    package func wake(_ tablet: Tablet, now: Instant) {
        tablets.touch(tablet)
        let isLeader = tablet.isLeader
        tablet.wake(now: now) { node in
            isLeader
                ? peers.heartbeats.heardAt(tablet.id, on: node)
                : peers.heartbeats[node]?.following.heardAt
        }
    }

    /// Updates the tablet's part in the sets of idle groups, at the end of the tablet's turn.
    ///
    /// A leader without work announces its group to the members' nodes. The group becomes idle when
    /// these nodes have confirmed the announcement. A group with work leaves the sets, and the
    /// other nodes wake their replicas, unless the group may share the heartbeats of the nodes.
    package func note(_ tablet: Tablet, now: Instant) {
        defer {
            elections.note(tablet, lag: peers.roundTrips.longestLag, now: now) {
                isThere($0, now: now)
            }
            if tablet.status.isActive { peers.heartbeats.hurry() }
        }
        if let node = tablet.takeEndedRest() {
            peers.heartbeats.stopFollowing(tablet.id, under: node)
        }
        guard tablet.isLeader, mayLeadIdleGroups else {
            // Followers of a leader that has stepped down would wait for it forever.
            if tablet.isLeader || !isPlanted(.formerLeaderStaysShared) {
                withdraw(tablet, now: now)
            }
            return
        }
        let isIdle = tablet.status.isIdle(for: quietDelay, now: now)
        if isIdle, tablet.isResting { return }
        guard isIdle, let point = tablet.status.restPoint(isHere: { isThere($0, now: now) }) else {
            if tablet.status.isAnnounced, !mayShare(tablet, now: now) { withdraw(tablet, now: now) }
            return
        }
        announce(tablet, at: point, now: now)
        // The other nodes confirm a first announcement later, and the group becomes idle in a later
        // turn. Without other nodes, the group becomes idle now.
        guard mayRest(tablet, now: now) else { return }
        tablet.perform(.rest(.begin))
        if mayShare(tablet, now: now) { tellContacts(to: tablet, now: now) }
    }

    // MARK: Groups with work

    private func mayShare(_ tablet: Tablet, now: Instant) -> Bool {
        (tablets.count >= loop.configuration.sharedHeartbeatsFrom || loop.isFull)
            && tablet.status.mayShareHeartbeats(now: now) && mayLeadIdleGroups
    }

    /// Lets the heartbeats of the nodes speak for an awake leader, before its tick (Rule C15).
    package func shareHeartbeats(of tablet: Tablet, now: Instant) {
        guard tablet.isLeader, !tablet.isResting, mayShare(tablet, now: now) else { return }
        for member in tablet.membership.members
        where member.node != loop.id && !peers.heartbeats.isAnnounced(tablet.id, to: member.node) {
            guard isHeard(member.node, now: now),
                let point = tablet.status.workPoint(for: member.replica)
            else { continue }
            announce(tablet, at: point, to: member)
        }
        tellContacts(to: tablet, now: now)
    }

    private func tellContacts(to tablet: Tablet, now: Instant) {
        guard tablet.status.isAnnounced else { return }
        // The leader waits as long as the followers do.
        let grace = TimeSpan(
            nanoseconds: basePatience.nanoseconds - timers.electionMin.nanoseconds)
        tablet.share(now: now) { node in
            if isHeard(node, now: now), let heard = peers.heartbeats.heardAt(tablet.id, on: node) {
                return .shared(heard + grace)
            }
            return isThere(node, now: now) ? .own : .absent
        }
        if tablet.sharesHeartbeats, !tablet.isResting { reached(.heartbeatsShared) }
    }

    // MARK: The sets

    private func announce(_ tablet: Tablet, at point: Raft.RestPoint, now: Instant) {
        for member in tablet.membership.members where member.node != loop.id {
            if isHeard(member.node, now: now) {
                announce(tablet, at: point, to: member)
            } else if !isPlanted(.absentFollowerStaysShared) {
                // The member may lack entries. Outside of the set, its return wakes the group.
                peers.heartbeats.withdraw(tablet.id, from: member.node)
            }
        }
    }

    private func announce(_ tablet: Tablet, at point: Raft.RestPoint, to member: Member) {
        let group = QuietGroup(tablet: tablet.id, receiver: member.replica, point: point)
        peers.heartbeats.announce(group, to: member.node)
        tablet.perform(.rest(.announce))
    }

    /// Removes a tablet from all sets of idle groups, because its replica is being removed from
    /// this node.
    func forget(_ tablet: Tablet) {
        elections.forget(tablet)
        peers.heartbeats.forget(tablet.id)
    }

    /// Removes a group that is led here from all sets of idle groups, and wakes the group.
    private func withdraw(_ tablet: Tablet, now: Instant) {
        guard tablet.perform(.rest(.withdraw)) else { return }
        if tablet.isResting, tablet.isLeader { wake(tablet, now: now) }
        if tablet.sharesHeartbeats {
            tablets.touch(tablet)
            tablet.share(now: now) { _ in .own }
        }
        peers.heartbeats.withdraw(tablet.id)
    }
}
