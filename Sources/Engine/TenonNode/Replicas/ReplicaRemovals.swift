import TenonCore
import TenonDirectory
import TenonRaft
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
final class ReplicaRemovals: NodeComponent {
    // MARK: Asking

    /// Time after which a replica asks again, if this node did not know the directory's leader.
    private static let pause = TimeSpan.milliseconds(500)

    /// Asks the directory whether a replica that has long heard no leader is still a member.
    func askWhetherMember(_ tablet: Tablet, now: Instant) {
        if !tablet.isLogWhole, logicInForce >= .combining, !isPlanted(.removalTrustsRecords) {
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
            tablet.repeatMembershipQuestion(at: now + Self.pause)
        }
        // The replica's newest configuration may never have been committed. The directory does not
        // know such a configuration, so the replica also asks the members.
        guard !tablet.isMembershipCommitted else { return }
        for member in membership.members where member.node != id {
            peers.tell(question, to: member.node)
        }
    }

    // MARK: Answering

    /// Tells a replica that it was removed, if this node can prove the removal. A member gets no
    /// answer. The leader of the directory answers from the directory's records. The leader of the
    /// tablet answers from its own configuration.
    func answerMembership(
        of replica: ReplicaID, in id: TabletID, newest: Generation, on node: NodeID, now: Instant
    ) {
        if let tablet = tablets.prepare(id) {
            answerAsLeader(tablet, Member(replica: replica, node: node), newest, now: now)
        }
        guard let directory = owner.directory.led, owner.directory.isRead(directory),
            let absent = owner.control.controller.configurationNumber(without: replica, in: id),
            absent >= newest || isPlanted(.removalUnproved)
        else { return }
        peers.tell(.removeReplica(id, replica, provedBy: absent), to: node)
    }

    private func answerAsLeader(
        _ tablet: Tablet, _ member: Member, _ newest: Generation, now: Instant
    ) {
        guard let absent = tablet.configurationNumber(without: member), !tablet.isSplitProposed
        else { return }
        if absent >= newest || newest == .last {
            return tellRemoved(tablet.id, member, provedBy: absent)
        }
        // The replica knows a configuration that was never committed, and waits for a newer number.
        // So the leader proposes the same members again, under the next number.
        if tablet.restateMembers(now: now) { wantTurn() }
    }

    /// Tells a node that its replica is no longer a member. `configuration` is the number of the
    /// committed configuration that proves the removal.
    func tellRemoved(_ tablet: TabletID, _ member: Member, provedBy configuration: Generation) {
        // If the replica is on this node, `tell` defers the message. So the tablet is not removed
        // during its own turn.
        peers.tell(.removeReplica(tablet, member.replica, provedBy: configuration), to: member.node)
    }

    // MARK: Removing

    /// Handles the message that a replica is not a member of the committed configuration with this
    /// number.
    func take(
        removalOf replica: ReplicaID, from id: TabletID, provedBy configuration: Generation,
        saidBy node: NodeID, now: Instant
    ) {
        // A tombstone forbids all lower numbers, too. With an invented number, this node could
        // never get the tablet again (Docs/Design/Membership.md). A deleted tablet needs no more
        // numbers.
        guard configuration == .last || isGivenOut(replica, in: id) else {
            return reached(.removalRefused)
        }
        owner.replicas.remove(id, replica, provedBy: configuration, now: now)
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
