import TenonCore
import TenonKV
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

extension Tablet {
    /// The report on the tablet that its leader sends to the directory (Rule C5).
    var report: TabletDescriptor {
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
    func advanceMembers(towards target: MemberWork.Target, now: Instant) -> Bool {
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
}
