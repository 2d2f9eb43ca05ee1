package import TenonCore
import TenonKV
package import TenonNodeBase
import TenonRaft
package import TenonWire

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
        (self.voters, self.learners, self.acknowledgement) = (voters, learners, acknowledgement)
    }
}

extension Tablet {
    /// The report on the tablet that its leader sends to the directory (Rule C5).
    package var report: TabletDescriptor {
        let membership = raft.membership
        let voters =
            membership.incoming
            + membership.outgoing.filter {
                !membership.incoming.contains($0)
            }
        return TabletDescriptor(
            id: id, keyspace: record.keyspace, generation: generation,
            lower: machine.bounds.lower, upper: machine.bounds.upper, leader: leaderNode,
            configuration: membership.number,
            voters: voters.inOrder,
            learners: membership.learners.filter { !voters.contains($0) },
            isJoint: membership.isJoint,
            acknowledgement: membership.isJoint
                ? Tablet.acknowledgementUnderWay(membership, voters: voters.count)
                : membership.acknowledgement)
    }

    /// Whether this leader can report. A report contains the members and the key range of the same
    /// moment, so it waits until the newest configuration is applied.
    package var canReport: Bool { servesAsLeader && machine.appliedIndex >= raft.membershipIndex }

    /// Returns the acknowledgement rule that the leader reports during a joint configuration.
    ///
    /// The old and the new voters have a rule each, and both rules apply. The report contains the
    /// stricter rule. The report omits the sites, because the two rules number them differently.
    private static func acknowledgementUnderWay(
        _ membership: Membership, voters count: Int
    ) -> Acknowledgement {
        let rules = [membership.acknowledgement.rule, membership.outgoingAcknowledgement.rule]
        let rule = rules.max { $0.rawValue < $1.rawValue } ?? .majority
        return Acknowledgement(rule, sites: Array(repeating: .unknown, count: count))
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
    package func advanceMembers(towards target: MemberTarget, now: Instant) -> Bool {
        let membership = raft.membership
        let (voters, acknowledgement) = (target.voters, target.acknowledgement)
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

    /// Drops the acknowledgement rule in the configuration `number`, as an operator has ordered
    /// (Rule C13).
    package func liftAcknowledgement(as number: Generation, now: Instant) {
        raft.liftAcknowledgement(as: number, now: now)
    }

    // MARK: Members without a replica

    /// The orders that create the replicas of learners which have never answered this leader.
    package var ordersForLearners: [(node: NodeID, order: ClusterMessage)] {
        raft.followers.filter {
            $0.roundTrip == nil && raft.membership.learners.contains($0.member)
        }
        .map { order(creating: $0.member) }
    }

    /// The orders that create the replicas which silent members may lack; nil if all members have
    /// answered this leader.
    package var ordersForSilentMembers: [(node: NodeID, order: ClusterMessage)]? {
        let silent = raft.followers.filter { $0.roundTrip == nil && $0.match == .zero }
        return silent.isEmpty ? nil : silent.map(\.member).filter(mayLackReplica).map(order)
    }

    private func order(creating member: Member) -> (node: NodeID, order: ClusterMessage) {
        var new = record
        (new.replica, new.isWitness) = (member.replica, member.isWitness)
        new.membership = raft.oldestMembership
        return (member.node, .createReplica(new, provedBy: configurationNumber(naming: member)))
    }

    /// Whether a member may lack its replica: a learner, or a voter of the oldest configuration
    /// that this leader knows. Any later voter was a learner before, so its replica exists.
    ///
    /// After a trim, the oldest known configuration also contains former learners. So only the
    /// check on the member's node prevents a second replica with the same number.
    private func mayLackReplica(_ member: Member) -> Bool {
        if raft.membership.learners.contains(member) { return true }
        return raft.oldestMembership.isVoter(member.replica)
            && !isPlanted(.missingVoterNotTold)
    }

    /// Returns the number of the newest configuration that is known to be committed, if this
    /// configuration lists `member` and no other replica on its node; 0 otherwise. The number
    /// proves that an earlier replica on that node must go.
    private func configurationNumber(naming member: Member) -> Generation {
        let membership = raft.membership(at: raft.commit)
        let there = membership.members.filter { $0.node == member.node }
        return there == [member] ? membership.number : .none
    }

    // MARK: Removed members

    /// Time without a leader after which a replica asks whether it is still a member.
    static let membershipPatience = TimeSpan.seconds(3)

    /// Whether the replica should ask now whether it is still a member. Returning true starts the
    /// wait anew.
    package func beginMembershipQuestion(now: Instant) -> Bool {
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

    /// Lets the replica ask again at `time`, because its question had no receiver.
    package func repeatMembershipQuestion(at time: Instant) { contacts.nextQuestion = time }

    /// Whether the log has lost no entry. Otherwise, the newest configuration is unknown.
    package var isLogWhole: Bool { raft.isWhole }
    /// Whether this replica knows that its newest configuration is committed.
    package var isMembershipCommitted: Bool { raft.commit >= raft.membershipIndex }

    /// Returns the number of the tablet's configuration, if this configuration proves that `member`
    /// was removed. Returns nil in these cases:
    ///
    /// - This node does not lead the tablet, or has not committed an entry of its own term. Only
    ///   after that entry does a leader know all earlier decisions.
    /// - The configuration is not committed, or lists the replica.
    /// - The configuration lists an earlier replica on the same node. The node would remove that
    ///   replica, too.
    package func configurationNumber(without member: Member) -> Generation? {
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
    package func restateMembers(now: Instant) -> Bool {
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
