package import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonWire

/// Removal of replicas that are no longer members of their tablet.
///
/// A removal message carries the number of a committed configuration that does not list the
/// replica. If the replica's own log has a newer configuration, the replica stays (Rule C4).
///
/// So no message removes a current voter. In short (Docs/Design/Membership.md has the full
/// argument):
///
/// 1. The numbers of replicas and configurations only rise.
/// 2. A learner becomes a voter only when the configuration in force is durable in its log. This
///    configuration already lists the replica.
/// 3. A committed configuration without a current voter is from before its membership. So the
///    number of that configuration is too low, and the replica stays.
package final class ReplicaRemovals {
    private let loop: NodeLoop
    private let cluster: ClusterView
    private let peers: Peers
    private let tablets: TabletTable
    private let replicas: ReplicaLifeCycle

    // MARK: Asking

    /// Time after which a replica asks again, if this node did not know the directory's leader.
    private static let pause = TimeSpan.milliseconds(500)

    init(_ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ replicas: ReplicaLifeCycle) {
        self.loop = loop
        cluster = loop.cluster
        self.peers = peers
        self.tablets = tablets
        self.replicas = replicas
    }

    /// Asks the directory whether a replica that has long heard no leader is still a member.
    package func askWhetherMember(_ tablet: Tablet, now: Instant) {
        if !tablet.status.isLogWhole, !isPlanted(.removalTrustsRecords) {
            // The lost entries can hold any configuration, so the directory's record proves
            // nothing. Only the tablet's leader answers this number (Rule R5).
            for node in cluster.directory.nodes {
                peers.tell(.askMembership(tablet.id, tablet.replica, newest: .last), to: node.id)
            }
            return
        }
        let membership = tablet.membership
        let question = ClusterMessage.askMembership(
            tablet.id, tablet.replica, newest: membership.number)
        if cluster.leader != NodeID(0) {
            peers.tell(question, to: cluster.leader)
        } else {
            // The directory's leader is unknown, so the replica soon tries again.
            tablet.perform(.members(.repeatQuestion(at: now + Self.pause)))
        }
        // The replica's newest configuration may never have been committed. The directory does not
        // know such a configuration, so the replica also asks the members.
        guard !tablet.status.isMembershipCommitted else { return }
        for member in membership.members where member.node != loop.id {
            peers.tell(question, to: member.node)
        }
    }

    // MARK: Answering

    /// Tells a replica that it was removed, if this node leads the tablet and can prove the removal.
    /// A member gets no answer. The directory's leader answers as well, from its own records.
    package func answerMembership(
        of member: Member, in id: TabletID, newest: Generation, now: Instant
    ) {
        guard let tablet = tablets.prepare(id),
            let absent = tablet.status.proofOfRemoval(of: member)
        else { return }
        if absent >= newest || newest == .last {
            return tellRemoved(tablet.id, member, provedBy: absent)
        }
        // The replica knows a configuration that was never committed, and waits for a newer number.
        // So the leader proposes the same members again, under the next number.
        if tablet.perform(.members(.restate(now: now))) { loop.wantTurn() }
    }

    /// Tells a node that its replica is no longer a member. `configuration` is the number of the
    /// committed configuration that proves the removal.
    package func tellRemoved(
        _ tablet: TabletID, _ member: Member, provedBy configuration: Generation
    ) {
        // If the replica is on this node, `tell` defers the message. So the tablet is not removed
        // during its own turn.
        peers.tell(.removeReplica(tablet, member.replica, provedBy: configuration), to: member.node)
    }

    // MARK: Removing

    /// Handles the message that a replica is not a member of the committed configuration with this
    /// number.
    package func take(
        removalOf replica: ReplicaID, from id: TabletID, provedBy configuration: Generation,
        saidBy node: NodeID, now: Instant
    ) {
        // A tombstone forbids all lower numbers, too. With an invented number, this node could
        // never get the tablet again (Docs/Design/Membership.md). A deleted tablet needs no more
        // numbers.
        guard configuration == .last || isGivenOut(replica, in: id) else {
            return reached(.removalRefused)
        }
        replicas.remove(id, replica, provedBy: configuration, now: now)
        // A replica that knows a newer configuration stays, and must not be reported as removed.
        // This question tells the sender that its number may be too low.
        if let living = tablets.prepare(id), living.replica <= replica {
            let newest = living.membership.number
            return peers.tell(.askMembership(id, living.replica, newest: newest), to: node)
        }
        peers.tell(.replicaRemoved(id, replica), to: node)
    }

    /// Whether this node knows that the directory has given out a replica number. The node's own
    /// replica proves this even if the node's copy of the directory is old.
    private func isGivenOut(_ replica: ReplicaID, in id: TabletID) -> Bool {
        if let living = tablets.peek(id), replica <= living.replica { return true }
        return cluster.descriptor(of: id).map { replica < $0.nextReplica } ?? false
    }
}
