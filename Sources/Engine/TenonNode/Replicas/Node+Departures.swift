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
extension Node {
    // MARK: Asking

    /// Asks the directory whether the replica is still a member, if the replica has not heard a
    /// leader for ``MemberWork/patience``.
    func askWhetherMember(_ tablet: Tablet, now: Instant) {
        // A new group that waits for its first election has no reason to doubt its members.
        let isNew = tablet.awaitsElection && tablet.raft.term == .zero
        guard tablet.raft.leader == nil, !isNew else {
            return tablet.contacts.nextQuestion = nil
        }
        guard let due = tablet.contacts.nextQuestion else {
            return tablet.contacts.nextQuestion = now + MemberWork.patience
        }
        guard now >= due else { return }
        tablet.contacts.nextQuestion = now + MemberWork.patience
        let membership = tablet.raft.membership
        let question = ClusterMessage.askMembership(
            tablet.id, tablet.replica, newest: membership.number)
        if cluster.leader != NodeID(0) {
            tell(question, to: cluster.leader)
        } else {
            // The directory's leader is unknown, so the replica soon tries again.
            tablet.contacts.nextQuestion = now + MemberWork.pause
        }
        // The replica's newest configuration may never have been committed. The directory does not
        // know such a configuration, so the replica also asks the members.
        guard tablet.raft.commit < tablet.raft.membershipIndex else { return }
        for member in membership.members where member.node != id { tell(question, to: member.node) }
    }

    // MARK: Answering

    /// Tells a replica that it was removed, if this node can prove the removal. A member gets no
    /// answer. The leader of the directory answers from the directory's records. The leader of the
    /// tablet answers from its own configuration.
    func answerMembership(
        of replica: ReplicaID, in id: TabletID, newest: Generation, on node: NodeID, now: Instant
    ) {
        if let tablet = scheduleTablet(id) {
            answerAsLeader(tablet, Member(replica: replica, node: node), newest, now: now)
        }
        guard let directory = ledDirectory, isDirectoryRead(directory),
            let absent = controller.configurationNumber(without: replica, in: id),
            absent >= newest || isPlanted(.removalUnproved)
        else { return }
        tell(.removeReplica(id, replica, provedBy: absent), to: node)
    }

    private func answerAsLeader(
        _ tablet: Tablet, _ member: Member, _ newest: Generation, now: Instant
    ) {
        guard let absent = configurationNumber(without: member, in: tablet),
            tablet.split.proposed == nil
        else { return }
        if absent >= newest { return tellRemoved(tablet.id, member, provedBy: absent) }
        // The replica knows a configuration that was never committed, and waits for a newer number.
        // So the leader proposes the same members again, under the next number.
        do throws(MembershipChangeError) {
            try tablet.raft.restateMembers(now: now)
            reached(.membersRestated)
            wantTurn()
        } catch {
            reached(.memberChangeDeferred)
        }
    }

    /// Handles a message from a replica that the tablet's configuration does not list. If this node
    /// leads the tablet, and the message asks for a vote, tells the replica that it was removed.
    ///
    /// - Returns: whether to ignore the message.
    func handleNonMember(_ message: RaftMessage, of tablet: Tablet, from node: NodeID) -> Bool {
        switch message.body {
        case .preVoteRequest, .voteRequest: break
        default: return false
        }
        let stranger = Member(replica: message.from, node: node)
        guard let absent = configurationNumber(without: stranger, in: tablet) else { return false }
        reached(.strangerReplicaAsked)
        tellRemoved(tablet.id, stranger, provedBy: absent)
        return true
    }

    /// Returns the number of the tablet's configuration, if this configuration proves that `member`
    /// was removed. Returns nil in these cases:
    ///
    /// - This node does not lead the tablet, or has not committed an entry of its own term. Only
    ///   after that entry does a leader know all earlier decisions.
    /// - The configuration is not committed, or lists the replica.
    /// - The configuration lists an earlier replica on the same node. The node would remove that
    ///   replica, too.
    private func configurationNumber(without member: Member, in tablet: Tablet) -> Generation? {
        let membership = tablet.raft.membership
        guard tablet.servesAsLeader, tablet.raft.commit >= tablet.raft.membershipIndex,
            !membership.contains(member.replica),
            !membership.members.contains(where: {
                $0.node == member.node && $0.replica < member.replica
            })
        else { return nil }
        return membership.number
    }

    /// Tells a node that its replica is no longer a member. `configuration` is the number of the
    /// committed configuration that proves the removal.
    func tellRemoved(_ tablet: TabletID, _ member: Member, provedBy configuration: Generation) {
        // If the replica is on this node, `tell` defers the message. So the tablet is not removed
        // during its own turn.
        tell(.removeReplica(tablet, member.replica, provedBy: configuration), to: member.node)
    }

    // MARK: Removing

    /// Handles the message that a replica is not a member of the committed configuration with this
    /// number.
    func take(
        removalOf replica: ReplicaID, from id: TabletID, provedBy configuration: Generation,
        saidBy node: NodeID, now: Instant
    ) {
        // A tombstone forbids all lower numbers, too. With an invented number, this node could never
        // get the tablet again (Docs/Design/Membership.md). A deleted tablet needs no more numbers.
        guard configuration == .last || isGivenOut(replica, in: id) else {
            return reached(.removalRefused)
        }
        remove(id, replica, provedBy: configuration, now: now)
        // A replica that knows a newer configuration stays, and must not be reported as removed.
        // This question tells the sender that its number may be too low.
        if let living = scheduleTablet(id), living.replica <= replica {
            let newest = living.raft.membership.number
            return tell(.askMembership(id, living.replica, newest: newest), to: node)
        }
        tell(.replicaRemoved(id, replica), to: node)
    }

    /// Whether this node knows that the directory has given out a replica number. The node's own
    /// replica proves this even if the node's copy of the directory is old.
    private func isGivenOut(_ replica: ReplicaID, in id: TabletID) -> Bool {
        if let living = tablets.peek(id), replica <= living.replica { return true }
        return cluster.descriptor(of: id).map { replica < $0.nextReplica } ?? false
    }
}

extension Tablet {
    /// Returns the number of the newest configuration that is known to be committed, if this
    /// configuration lists `member` and no other replica on its node; 0 otherwise. The number
    /// proves that an earlier replica on that node must go.
    func configurationNumber(naming member: Member) -> Generation {
        let membership = raft.membership(at: raft.commit)
        let there = membership.members.filter { $0.node == member.node }
        return there == [member] ? membership.number : .none
    }
}
