package import TenonCore
import TenonKV
import TenonPeerWire
import TenonRaft
import TenonWire

/// The nodes of replicas that have sent messages to this replica.
///
/// If this replica is new or was away for a long time, its configuration may lack the senders. The
/// replica must still be able to answer them.
struct ReplicaContacts {
    private static let countMax = 64
    private var known: [Member] = []
    /// The time at which this replica asks whether it is still a member; nil while the tablet has a
    /// leader.
    var nextQuestion: Instant?

    mutating func note(_ replica: ReplicaID, on node: NodeID) {
        guard !known.contains(Member(replica: replica, node: node)) else { return }
        known.removeAll { $0.replica == replica }
        if known.count >= ReplicaContacts.countMax { known.removeFirst() }
        known.append(Member(replica: replica, node: node))
    }

    func node(of replica: ReplicaID) -> NodeID? {
        known.first { $0.replica == replica }?.node
    }
}

/// The members that a tablet should have, and the acknowledgements that each commit should
/// need.
package struct MemberTarget {
    var voters: [Member]
    /// Members that should stay learners.
    var learners: [Member]
    package internal(set) var acknowledgement: Acknowledgement

    /// Creates a target.
    package init(voters: [Member], learners: [Member], acknowledgement: Acknowledgement) {
        self.voters = voters
        self.learners = learners
        self.acknowledgement = acknowledgement
    }
}

extension TabletCommand {
    /// The node's steps for the members of a tablet (Rule C5).
    package enum Members {
        /// Takes the next step towards a target. Succeeds if the work has ended.
        case advance(towards: MemberTarget, now: Instant)
        /// Drops the acknowledgement rule in the configuration of this number (Rule C13).
        case liftAcknowledgement(as: Generation, now: Instant)
        /// Proposes the same members again, under the next number.
        case restate(now: Instant)
        /// Succeeds if the replica should ask now whether it is still a member.
        case beginQuestion(now: Instant)
        /// Lets the replica ask again, because its question had no receiver.
        case repeatQuestion(at: Instant)
    }
}

extension Tablet {
    func perform(members step: TabletCommand.Members) -> Bool {
        switch step {
        case .advance(let target, let now): return advanceMembers(towards: target, now: now)
        case .liftAcknowledgement(let number, let now):
            raft.liftAcknowledgement(as: number, now: now)
        case .restate(let now): return restateMembers(now: now)
        case .beginQuestion(let now): return beginMembershipQuestion(now: now)
        case .repeatQuestion(let time): contacts.nextQuestion = time
        }
        return true
    }

    /// Whether the node has a voter with data. Only these voters count for a majority when replicas
    /// are compared (Rule S5).
    func hasVoter(on node: NodeID) -> Bool {
        raft.membership.incoming.contains { $0.node == node && !$0.isWitness }
    }

    /// Handles a committed configuration. The directory gets a report, and the leader informs each
    /// removed member.
    func configurationCommitted(at index: LogIndex, into output: inout TabletOutput) {
        output.isReportDue = true
        guard raft.role == .leader else { return }
        let after = raft.membership(at: index)
        let before = raft.membership(at: index.previous).members
        for member in before where !after.members.contains(member) {
            output.departed.append((member, by: after.number))
        }
    }

    /// Takes the next step towards the members in `target`. The first step changes the learners,
    /// which then include the new voters. The second step changes the voters and the
    /// acknowledgement rule.
    ///
    /// - Returns: whether the work has ended, because the target is reached or not allowed. The
    ///   leader then reports its members to the directory.
    func advanceMembers(towards target: MemberTarget, now: Instant) -> Bool {
        let membership = raft.membership
        let voters = target.voters
        let acknowledgement = target.acknowledgement
        guard servesAsLeader, !membership.isJoint, split.proposed == nil else { return false }
        if membership.incoming == voters, membership.learners == target.learners,
            membership.acknowledgement == acknowledgement
        {
            return true
        }
        // With this rule, the loss of one voter could stop all writes. A change of the rule is also
        // a write, so the rule could not be replaced.
        guard acknowledgement.standsLossOfOne || acknowledgement == membership.acknowledgement
        else {
            reached(.acknowledgementRefused)
            return true
        }
        let coming = voters.filter { !membership.incoming.contains($0) }
        let staying = target.learners.filter { !coming.contains($0) }
        // A node has at most one replica of a tablet. A second replica would replace the first,
        // whose acknowledgements may have committed entries. The directory can request such a
        // replica while it does not know of the first.
        let isTaken = (coming + staying).contains { new in
            membership.incoming.contains { $0.node == new.node }
        }
        guard !isTaken || isPlanted(.replicaAddedUnderOldID) else {
            reached(.secondReplicaOnNodeRefused)
            return true
        }
        do {
            let learners = (coming + staying).inOrder
            if membership.learners != learners {
                try raft.changeMembers(voters: membership.incoming, learners: learners, now: now)
            } else if acknowledgement.rule == membership.acknowledgement.rule
                || raft.canCommit(by: acknowledgement, among: voters)
            {
                try raft.changeMembers(
                    voters: voters, learners: staying, acknowledgement: acknowledgement, now: now)
            }
        } catch {
            // A change is under way, or a learner has not caught up. The next round tries again.
            reached(.memberChangeDeferred)
        }
        return false
    }

    // MARK: Removed members

    /// Time without a leader after which a replica asks whether it is still a member.
    static let membershipPatience = TimeSpan.seconds(3)

    /// Whether the replica should ask now whether it is still a member. Returning true starts the
    /// wait anew.
    func beginMembershipQuestion(now: Instant) -> Bool {
        // A new group that waits for its first election has no reason to doubt its members.
        let isNew = awaitsElection && raft.term == .zero
        guard raft.leader == nil, !isNew else {
            contacts.nextQuestion = nil
            return false
        }
        let due = contacts.nextQuestion
        if let due, now < due { return false }
        contacts.nextQuestion = now + Tablet.membershipPatience
        return due != nil
    }

    /// Returns the number of the tablet's configuration, if this configuration proves that `member`
    /// was removed. Returns nil in these cases:
    ///
    /// - This node does not lead the tablet, or has not committed an entry of its own term. Only
    ///   after that entry does a leader know all earlier decisions.
    /// - The configuration is not committed, or lists the replica.
    /// - The configuration lists an earlier replica on the same node. The node would remove that
    ///   replica, too.
    func configurationNumber(without member: Member) -> Generation? {
        let membership = raft.membership
        guard servesAsLeader, raft.commit >= raft.membershipIndex,
            !membership.contains(member.replica),
            !membership.members.contains(where: {
                $0.node == member.node && $0.replica < member.replica
            })
        else { return nil }
        return membership.number
    }

    /// Proposes the same members again, under the next number. Returns whether it has.
    func restateMembers(now: Instant) -> Bool {
        do throws(MembershipChangeError) {
            try raft.restateMembers(now: now)
            reached(.membersRestated)
            return true
        } catch {
            reached(.memberChangeDeferred)
            return false
        }
    }
}
