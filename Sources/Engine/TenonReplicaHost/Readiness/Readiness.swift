package import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonWire

/// Decides when a starting node has caught up, and whether it reaches a majority (Rule C12).
package final class Readiness {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable
    private let census: ReplicaCensus

    /// The number of replicas that the node had at its start.
    private let replicasAtStart: Int
    private var awaited = AwaitedReplicas()
    private var assigned = AssignedReplicas()
    private var contact = QuorumContact()
    private var nodeReturn = NodeReturn()

    init(_ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ census: ReplicaCensus) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
        self.census = census
        replicasAtStart = tablets.count
    }

    /// Returns the reason why the replicas of this node are not ready; nil if they are.
    package func unreadyReason(now: Instant) -> String? {
        guard contact.isRecent(now: now) else { return "the node has reached no majority for 3 s" }
        guard isCatchingUp(now: now) else { return nil }
        let example = assigned.awaited.map { ": tablet \($0) is missing, damaged or behind" }
        return "the node's replicas are catching up after its start" + (example ?? "")
    }

    /// Whether this node may still lack writes from before its start.
    private func isCatchingUp(now: Instant) -> Bool {
        isKnownBehind(now: now) || !assigned.isOver && !isPlanted(.assignedReplicasIgnored)
    }

    /// Whether the leaders have shown that a replica is behind, or have had no time to do so.
    private func isKnownBehind(now: Instant) -> Bool {
        !hasHeardLeaders(now: now) || census.catchingUpCount > 0 || !awaited.isEmpty
    }

    /// Whether the leaders have had time to tell this node which replicas are behind or missing.
    private func hasHeardLeaders(now: Instant) -> Bool {
        let queueing = Elections.spread(of: replicasAtStart)
        // An order to create a replica waits for its interval, and then for a turn of the leader.
        let ordering = TimeSpan(
            nanoseconds: MemberChanges.spreadInterval.nanoseconds
                + TurnSchedule.upkeepInterval.nanoseconds)
        return contact.began(
            atLeast: max(loop.configuration.timers.electionMin, queueing, ordering)
                + peers.heartbeats.roundTrips.longestLag * 2, before: now)
    }

    /// Makes a node that is catching up wait for a new voter, too. The voter's tablet may have
    /// begun while the node was down. A ready node stays ready.
    func awaitIfCatchingUp(_ record: ReplicaRecord, now: Instant) {
        guard isCatchingUp(now: now), record.membership.isVoter(record.replica) else { return }
        awaited.note(record.tablet, now: now)
        tablets.peek(record.tablet)?.perform(.awaitCatchUp)
    }

    /// Makes a starting node wait for the directory that a peer has.
    package func awaitDirectory(_ version: Timestamp, now: Instant) {
        if !hasHeardLeaders(now: now) { assigned.note(announced: version) }
    }

    /// Ends the wait for a new replica, which could not be opened.
    func endWait(for tablet: TabletID) { awaited.forget(tablet) }

    /// Takes the state of a replica that the census has counted.
    package func note(_ tablet: Tablet, now: Instant) {
        let status = tablet.status
        contact.note(status.quorumHeardAt)
        if !status.isBehindSinceStart {
            awaited.forget(tablet.id)
        } else if status.knowsLeader {
            awaited.note(tablet.id, now: now)
        }
    }

    /// Updates the contact with a majority, and the replicas to wait for. Runs at each upkeep.
    package func runRound(now: Instant) {
        awaited.expire(now: now)
        noteContact(now: now)
        reviewAssignedReplicas(now: now)
        guard contact.isRecent(within: NodeReturn.absenceMin, now: now) else { return }
        nodeReturn.noteContact(hasBacklog: census.backlogCount > 0, now: now)
    }

    /// Asks the directory's leader for no leaderships, while this node catches up after a return.
    package func reportBacklog(now: Instant) {
        guard census.backlogCount > 0, nodeReturn.isUnderWay(now: now),
            loop.cluster.versionInForce >= .safeDefaults
        else { return }
        peers.tell(.catchingUp, to: loop.cluster.leader)
    }

    private func reviewAssignedReplicas(now: Instant) {
        guard !assigned.isOver, contact.isRecent(now: now), !isKnownBehind(now: now)
        else { return }
        let reachable = Set(
            loop.cluster.directory.nodes.map(\.id).filter(peers.isReachable))
        // A node that is cut off itself knows nothing about the majorities of its tablets.
        let isCutOff = reachable.count == 1
        assigned.review(
            of: loop.id, in: loop.cluster.directory,
            isReachable: { isCutOff || reachable.contains($0) },
            hasCaughtUp: { id, replica in
                tablets.peek(id).map {
                    $0.replica >= replica && $0.problem == nil && $0.status.hasCaughtUp
                } ?? false
            })
    }

    private func noteContact(now: Instant) {
        let answers = peers.heartbeats.peers.compactMap {
            $0.via == nil ? $0.pulse.answeredAt : now
        }
        let newestFirst = [now] + answers.sorted(by: >)
        let majority = (peers.heartbeats.peers.count + 1) / 2 + 1
        if newestFirst.count >= majority { contact.note(newestFirst[majority - 1]) }
        if census.restingInGroupCount > 0 { contact.note(answers.max()) }
    }
}
