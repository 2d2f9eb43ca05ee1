package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft
package import TenonWire

/// The members of a tablet, as its replica reports them to the directory and to other nodes.
extension TabletStatus {
    /// The report on the tablet that its leader sends to the directory (Rule C5).
    ///
    /// A report contains the members and the key range of the same moment. So it is nil until this
    /// leader has applied the newest configuration.
    package var report: TabletDescriptor? {
        guard tablet.servesAsLeader, tablet.machine.appliedIndex >= tablet.raft.membershipIndex
        else { return nil }
        let membership = tablet.raft.membership
        let voters =
            membership.incoming
            + membership.outgoing.filter {
                !membership.incoming.contains($0)
            }
        return TabletDescriptor(
            id: tablet.id, keyspace: tablet.record.keyspace, generation: tablet.generation,
            lower: tablet.machine.bounds.lower, upper: tablet.machine.bounds.upper,
            leader: tablet.leaderNode,
            configuration: membership.number,
            voters: voters.inOrder,
            learners: membership.learners.filter { !voters.contains($0) },
            isJoint: membership.isJoint,
            acknowledgement: membership.isJoint
                ? Self.acknowledgementUnderWay(membership, voters: voters.count)
                : membership.acknowledgement)
    }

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

    /// The orders that create the replicas of learners which have never answered this leader.
    package var ordersForLearners: [(node: NodeID, order: ClusterMessage)] {
        tablet.raft.followers.filter {
            $0.roundTrip == nil && tablet.raft.membership.learners.contains($0.member)
        }
        .map { order(creating: $0.member) }
    }

    /// The orders that create the replicas which silent members may lack; nil if all members have
    /// answered this leader.
    package var ordersForSilentMembers: [(node: NodeID, order: ClusterMessage)]? {
        let silent = tablet.raft.followers.filter { $0.roundTrip == nil && $0.match == .zero }
        return silent.isEmpty ? nil : silent.map(\.member).filter(mayLackReplica).map(order)
    }

    private func order(creating member: Member) -> (node: NodeID, order: ClusterMessage) {
        var new = tablet.record
        new.replica = member.replica
        new.isWitness = member.isWitness
        new.membership = tablet.raft.oldestMembership
        return (member.node, .createReplica(new, provedBy: configurationNumber(naming: member)))
    }

    /// Whether a member may lack its replica: a learner, or a voter of the oldest configuration
    /// that this leader knows. Any later voter was a learner before, so its replica exists.
    ///
    /// After a trim, the oldest known configuration also contains former learners. So only the
    /// check on the member's node prevents a second replica with the same number.
    private func mayLackReplica(_ member: Member) -> Bool {
        if tablet.raft.membership.learners.contains(member) { return true }
        return tablet.raft.oldestMembership.isVoter(member.replica)
            && !isPlanted(.missingVoterNotTold)
    }

    /// Returns the number of the newest configuration that is known to be committed, if this
    /// configuration lists `member` and no other replica on its node; 0 otherwise. The number
    /// proves that an earlier replica on that node must go.
    private func configurationNumber(naming member: Member) -> Generation {
        let membership = tablet.raft.membership(at: tablet.raft.commit)
        let there = membership.members.filter { $0.node == member.node }
        return there == [member] ? membership.number : .none
    }

    /// Whether the log has lost no entry. Otherwise, the newest configuration is unknown.
    package var isLogWhole: Bool { tablet.raft.isWhole }
    /// Whether this replica knows that its newest configuration is committed.
    package var isMembershipCommitted: Bool { tablet.raft.commit >= tablet.raft.membershipIndex }

    /// Returns the number of a committed configuration that proves the removal of `member`. Nil if
    /// this replica cannot prove it, or has proposed a split.
    package func proofOfRemoval(of member: Member) -> Generation? {
        tablet.split.proposed == nil ? tablet.configurationNumber(without: member) : nil
    }

    /// Whether `voter` was the last target of a transfer that this leader has given up.
    package func wasLate(_ voter: Member) -> Bool { tablet.raft.lateTarget == voter.replica }
}
