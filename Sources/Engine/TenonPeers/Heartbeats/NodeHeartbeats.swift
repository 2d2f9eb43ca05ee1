package import TenonCore
import TenonNodeSettings
package import TenonPeerWire
package import TenonRaft

/// The heartbeats between this node and its peers, the routes to the peers, and the idle groups
/// that two nodes share.
///
/// A method with the parameter `waking` adds the idle groups that the node must check.
package struct NodeHeartbeats {
    /// The heartbeat state of a peer.
    package struct Peer {
        package let node: NodeID
        package internal(set) var pulse = PeerPulse()
        /// The idle groups that this node leads and the peer follows.
        package internal(set) var leading = QuietSet()
        /// The idle groups that the peer leads and this node follows.
        package internal(set) var following = QuietFollowing()
        /// The node that relays consensus messages to the peer (Rule C8); nil for the direct route.
        package internal(set) var via: NodeID?
        /// The bytes that this node may still relay for the peer.
        var relayBudget = RelayBudget()
        /// The time of the last heartbeat to the peer.
        fileprivate var sentAt = Instant.zero
        /// The last heartbeat before a round that left the peer out.
        fileprivate var pauseStart: Instant?
        /// Whether the node has had work with the peer since that heartbeat.
        fileprivate var hasWork = false

        fileprivate var hasAnswered: Bool { pulse.answeredAt == sentAt }
        /// Whether the heartbeats of an idle node suffice. They must speak for no group, because a
        /// busy node is more often late than an idle one.
        fileprivate var mayPause: Bool { hasAnswered && !hasWork && leading.isEmpty }
    }

    private let boot: BootNumber
    package private(set) var peers: [Peer]
    package private(set) var pace: HeartbeatPace
    /// The round trips of the routes to the peers, as of the last heartbeat (Rule C1).
    package private(set) var roundTrips = RoundTrips()
    private var delays = SlackMeter()
    /// The latest time of the next turn, as the last turn knew it. A ``hurry()`` since is no delay.
    private var plannedTurn = Instant.zero

    /// The silence after which a peer's distance lengthens no timer.
    private static let distanceLife = TimeSpan.seconds(5)
    /// The number of peers from which heartbeats take a notable part of a node's time.
    private static let savingPeersMin = 4

    init(boot: BootNumber, others: [NodeID], timers: NodeConfiguration.Timers) {
        self.boot = boot
        pace = HeartbeatPace(timers)
        peers = others.sorted().map { Peer(node: $0) }
    }

    package subscript(node: NodeID) -> Peer? { index(of: node).map { peers[$0] } }

    private func index(of node: NodeID) -> Int? { peers.indices.first { peers[$0].node == node } }

    /// Whether every peer has answered its last heartbeat.
    private var isAnswered: Bool { peers.indices.allSatisfy { peers[$0].hasAnswered } }

    /// Whether any peer must be told of a change of the idle groups.
    var hasUnsentChanges: Bool { peers.indices.contains { peers[$0].leading.hasUnsentChanges } }

    /// Whether all groups of this node are idle, and no peer owes an answer.
    var isIdle: Bool { pace.isSlow && isAnswered }

    /// Updates the peers after nodes joined or left the cluster.
    /// - Returns: the tablets whose groups may have to wake.
    mutating func setOthers(_ others: [NodeID]) -> [TabletID] {
        var affected: [TabletID] = []
        for position in peers.indices where !others.contains(peers[position].node) {
            affected += peers[position].following.giveUp() + peers[position].leading.tablets
        }
        peers.removeAll { !others.contains($0.node) }
        for node in others where index(of: node) == nil { peers.append(Peer(node: node)) }
        peers.sort { $0.node < $1.node }
        return affected
    }

    // MARK: Heartbeats

    /// Returns the time of the next heartbeat, or an earlier time at which a peer counts as silent.
    func nextDeadline(patience: TimeSpan) -> Instant {
        var due = min(pace.next, plannedTurn)
        for index in peers.indices {
            due = min(due, peers[index].following.deadline(after: patience) ?? due)
            if peers[index].pulse.wasFresh {
                due = min(due, peers[index].pulse.expiry(bound: patience))
            }
        }
        return due
    }

    /// The time by which a lack of processor time lengthens all timeouts (Rule C16).
    package var slack: TimeSpan { delays.slack }

    /// Returns a measured duration without the part that this node's own loop may have caused.
    package func withoutOwnDelay(_ span: TimeSpan) -> TimeSpan {
        span.less(delays.ownDelay)
    }

    /// Updates the ``slack`` of a node with this number of replicas.
    package mutating func beginTurn(replicas: Int, now: Instant) {
        delays.beginTurn(due: plannedTurn, replicas: replicas, now: now)
    }

    /// Returns the age of a round trip with a peer at which the node looks for a relay (Rule C8).
    private func relayAfter(_ index: Int, now: Instant) -> TimeSpan {
        pace.relayAfter(now: now, pauseStart: peers[index].pauseStart) + slack
    }

    private func isDirect(_ index: Int, now: Instant) -> Bool {
        peers[index].pulse.isFresh(now: now, bound: relayAfter(index, now: now))
    }

    /// Whether the round trips with `node` are so recent that it needs no relay.
    func isDirect(to node: NodeID, now: Instant) -> Bool {
        index(of: node).map { isDirect($0, now: now) } ?? false
    }

    /// Notes that `node` needs the next heartbeat, because the two nodes work together.
    mutating func noteWork(with node: NodeID) {
        if let position = index(of: node) { peers[position].hasWork = true }
    }

    /// Shortens the current pause to the normal interval, because the node is not idle.
    package mutating func hurry() { pace.hurry() }
    /// Makes a heartbeat due at once.
    package mutating func sendSoon() { pace.sendSoon() }

    /// Whether the node must send ``round(now:)``. A result of true begins the next pause.
    ///
    /// - Parameter isFull: whether the node lacks processor time.
    package mutating func beginRoundIfDue(isFull: Bool, now: Instant, wallTime: WallTime) -> Bool {
        defer { plannedTurn = pace.nextTurn(now: now) }
        let isMissingAnswer = pace.areAnswersDue(now: now) && !isAnswered
        guard isMissingAnswer || now >= pace.next else { return false }
        measureRoutes(isFull: isFull, now: now)
        // The answers of distant peers are old when they arrive, so they leave no time to spare.
        let saves = peers.count >= Self.savingPeersMin && roundTrips.isEmpty
        let isForAll = chooseReceivers(allowingPauses: saves && now < pace.nextForAll, now: now)
        pace.sent(now: now, wallTime: wallTime, isHalved: saves && isFull, isForAll: isForAll)
        if isMissingAnswer { pace.hurry() }
        return true
    }

    /// Marks the peers that get the heartbeat of this round. Returns whether all do.
    private mutating func chooseReceivers(allowingPauses: Bool, now: Instant) -> Bool {
        var isForAll = true
        for index in peers.indices {
            if allowingPauses, peers[index].mayPause {
                peers[index].pauseStart = peers[index].sentAt
                isForAll = false
            } else {
                peers[index].sentAt = now
                peers[index].hasWork = false
            }
        }
        return isForAll
    }

    /// Whether the last round was for all peers.
    package var isRoundForAll: Bool { peers.indices.allSatisfy { peers[$0].sentAt == pace.last } }

    private mutating func measureRoutes(isFull: Bool, now: Instant) {
        roundTrips = RoundTrips()
        for index in peers.indices {
            var span = peers[index].pulse.distance.roundTrip
            if let relay = peers[index].via.flatMap({ self[$0] }) {
                // The relay's own way to the peer is hardly longer than a way through this node.
                span = span + relay.pulse.distance.roundTrip * 2
            } else if !peers[index].pulse.isFresh(now: now, bound: Self.distanceLife) {
                continue
            } else if isFull, peers[index].pulse.distance.mayBeNear(now: now) {
                continue
            }
            roundTrips.add(span, to: peers[index].node)
        }
    }

    /// Whether `node` has missed several heartbeats, and no relay reaches it.
    package func isSilent(_ node: NodeID, now: Instant) -> Bool {
        !isDirect(to: node, now: now) && via(node) == nil
    }

    /// Returns a heartbeat for each peer of the last round.
    package func round(now: Instant) -> [(to: NodeID, heartbeat: NodeHeartbeat)] {
        let reaches = peers.indices.filter { isDirect($0, now: now) }.map { peers[$0].node }
        return peers.compactMap { peer in
            guard peer.sentAt == pace.last else { return nil }
            let heartbeat = NodeHeartbeat(
                boot: boot, peerBoot: peer.pulse.boot, sentAt: now, set: peer.leading.number,
                reaches: reaches)
            return (peer.node, heartbeat)
        }
    }

    /// Notes a heartbeat, and returns its answer; nil for a stranger or an earlier boot.
    package mutating func answer(
        _ heartbeat: NodeHeartbeat, from node: NodeID, now: Instant, waking: inout FIFO<TabletID>
    ) -> NodeHeartbeatAnswer? {
        guard let index = meet(heartbeat.boot, of: node, waking: &waking) else { return nil }
        peers[index].pulse.told(heartbeat.reaches, now: now)
        peers[index].pulse.isAiling = heartbeat.isAiling
        peers[index].pulse.isClockDoubtful = heartbeat.isClockDoubtful
        // After a restart of this node, the peer may still speak for groups that this boot does
        // not know.
        if heartbeat.peerBoot == boot { peers[index].following.heard(heartbeat, now: now) }
        return NodeHeartbeatAnswer(
            boot: boot, peerBoot: heartbeat.boot, sentAt: heartbeat.sentAt, namedSet: heartbeat.set,
            heldSet: peers[index].following.number, left: peers[index].following.left)
    }

    /// Notes the answer to a heartbeat.
    /// - Returns: the groups that may now become idle here, and the groups that the peer has left;
    ///   nil if the answer is outdated.
    package mutating func heard(
        _ answer: NodeHeartbeatAnswer, from node: NodeID, now: Instant, waking: inout FIFO<TabletID>
    ) -> (confirmed: [TabletID], left: [TabletID])? {
        guard answer.peerBoot == boot, let index = meet(answer.boot, of: node, waking: &waking),
            peers[index].pulse.answered(sentAt: answer.sentAt, now: now)
        else { return nil }
        delays.note(answerDelay: now.since(answer.sentAt + peers[index].pulse.distance.roundTrip))
        let confirmed = peers[index].leading.answered(held: answer.heldSet, named: answer.namedSet)
        return (confirmed, answer.left.filter { peers[index].leading.isHeld($0) })
    }

    /// Notes the boot of a peer. A new boot has forgotten all idle groups.
    /// - Returns: the peer's place; nil for a stranger or an earlier boot.
    private mutating func meet(
        _ boot: BootNumber, of node: NodeID, waking: inout FIFO<TabletID>
    ) -> Int? {
        guard let position = index(of: node), boot >= peers[position].pulse.boot else { return nil }
        peers[position].pulse.boot = boot
        waking.append(contentsOf: peers[position].following.meet(boot))
        waking.append(contentsOf: peers[position].leading.meet(boot))
        return position
    }

    /// Whether a peer has found its own wall clock wrong, now or a short time ago.
    package func isClockDoubtful(on node: NodeID) -> Bool {
        self[node]?.pulse.isClockDoubtful ?? false
    }

    // MARK: Idle groups

    /// Finds the peers that have fallen silent, or answer again.
    /// - Parameter led: returns the idle groups that this node leads.
    /// - Returns: the peers that have fallen silent.
    package mutating func checkSilence(
        patience: TimeSpan, now: Instant, waking: inout FIFO<TabletID>, led: () -> [TabletID]
    ) -> [NodeID] {
        var lost: [NodeID] = []
        for index in peers.indices {
            if let deadline = peers[index].following.deadline(after: patience), now >= deadline {
                reached(.quietGroupsWokenBySilence)
                waking.append(contentsOf: peers[index].following.giveUp())
            }
            let isFresh = peers[index].pulse.isFresh(now: now, bound: patience)
            guard isFresh != peers[index].pulse.wasFresh else { continue }
            peers[index].pulse.wasFresh = isFresh
            // Groups that became idle while the peer was unreachable must wake, so that the peer
            // gets the entries that it lacks.
            let set = peers[index].leading
            waking.append(contentsOf: isFresh ? led().filter { !set.contains($0) } : set.tablets)
            if !isFresh { lost.append(peers[index].node) }
        }
        return lost
    }

    /// Sends the changes of the sets that this node leads.
    mutating func sendChanges(epoch: Epoch, over links: inout PeerLinks) {
        for index in peers.indices where peers[index].leading.hasUnsentChanges {
            guard links[peers[index].node]?.isUp == true,
                let change = peers[index].leading.takeChange(boot: boot, epoch: epoch)
            else { continue }
            links.send(.quietChange(change), to: peers[index].node)
        }
    }

    /// Applies a change of the set that a peer leads.
    package mutating func apply(
        _ change: QuietChange, from node: NodeID, now: Instant, waking: inout FIFO<TabletID>
    ) -> QuietFollowing.Action {
        guard change.peerBoot == boot, let index = meet(change.boot, of: node, waking: &waking)
        else { return .none }
        return peers[index].following.apply(change, now: now)
    }

    /// Adds a group that is led here to the set for `node`, or renews its position.
    package mutating func announce(_ group: QuietGroup, to node: NodeID) {
        guard let position = index(of: node) else { return }
        if let told = peers[position].leading.point(of: group.tablet) {
            guard told != group.point else { return }
            if told.term == group.point.term { return peers[position].leading.renew(group) }
            peers[position].leading.leave(group.tablet)
        }
        peers[position].leading.join(group)
    }

    /// Removes a group from all sets that this node leads.
    package mutating func withdraw(_ tablet: TabletID) {
        for index in peers.indices { peers[index].leading.leave(tablet) }
    }

    /// Removes a group from the set for `node`.
    package mutating func withdraw(_ tablet: TabletID, from node: NodeID) {
        if let position = index(of: node) { peers[position].leading.leave(tablet) }
    }

    /// Whether a group that is led here is in the set for `node`, confirmed or not.
    package func isAnnounced(_ tablet: TabletID, to node: NodeID) -> Bool {
        index(of: node).map { peers[$0].leading.contains(tablet) } ?? false
    }

    /// Returns the start of the newest round trip that speaks for a group that is led here; nil
    /// unless `node` holds the group.
    package func heardAt(_ tablet: TabletID, on node: NodeID) -> Instant? {
        guard let position = index(of: node), peers[position].leading.isHeld(tablet) else {
            return nil
        }
        return peers[position].pulse.answeredAt
    }

    /// Notes that a group of `node` is not idle here.
    package mutating func stopFollowing(_ tablet: TabletID, under node: NodeID) {
        if let position = index(of: node) { peers[position].following.leave(tablet) }
    }

    /// Removes a group from all sets.
    package mutating func forget(_ tablet: TabletID) {
        withdraw(tablet)
        for index in peers.indices { peers[index].following.leave(tablet) }
    }

    // MARK: Routes

    /// Takes bytes from the budget for the messages of `node`. Returns false if it is too small.
    mutating func takeRelayBudget(_ bytes: Int, of node: NodeID, now: Instant) -> Bool {
        index(of: node).map { peers[$0].relayBudget.take(bytes, now: now) } ?? false
    }

    /// Whether a round trip to `node` began less than `bound` and its lag ago.
    package func isFresh(_ node: NodeID, now: Instant, bound: TimeSpan) -> Bool {
        index(of: node).map { peers[$0].pulse.isFresh(now: now, bound: bound) } ?? false
    }

    /// Whether the last heartbeat of `peer` reported a direct route to `node`.
    func isLinked(_ peer: NodeID, to node: NodeID) -> Bool {
        index(of: peer).map { peers[$0].pulse.reaches.contains(node) } ?? false
    }

    /// Returns the node that relays messages to `node`; nil for the direct route.
    package func via(_ node: NodeID) -> NodeID? { index(of: node).flatMap { peers[$0].via } }
    /// Whether messages to any peer are relayed.
    var relaysAny: Bool { peers.indices.contains { peers[$0].via != nil } }

    /// Chooses the route to each peer.
    ///
    /// The route is direct while the peer has recent round trips. Otherwise, the relay is the node
    /// with the lowest number that has recent round trips with both ends. Without such a node, the
    /// route is direct as well.
    ///
    /// - Returns: whether any route has changed.
    mutating func findWays(now: Instant) -> Bool {
        var isNew = false
        for index in peers.indices {
            let relay = isDirect(index, now: now) ? nil : relay(to: peers[index].node, now: now)
            if relay != nil, peers[index].via == nil { reached(.messagesRelayed) }
            if relay != peers[index].via { isNew = true }
            peers[index].via = relay
        }
        return isNew
    }

    private func relay(to target: NodeID, now: Instant) -> NodeID? {
        peers.indices.first {
            isDirect($0, now: now)
                && peers[$0].pulse.reaches(target, now: now, bound: relayAfter($0, now: now))
        }.map { peers[$0].node }
    }

    /// Returns the peers with recent round trips, in ascending order.
    package func fresh(now: Instant, bound: TimeSpan) -> [NodeID] {
        var nodes: [NodeID] = []
        nodes.reserveCapacity(peers.count)
        for index in peers.indices where peers[index].pulse.isFresh(now: now, bound: bound) {
            nodes.append(peers[index].node)
        }
        return nodes
    }
}
