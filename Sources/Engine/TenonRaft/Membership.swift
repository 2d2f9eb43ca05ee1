package import TenonCore

/// The voters and learners of a group, as a configuration entry of its log lists them.
///
/// Usually, `outgoing` is empty. During a change of voters, the configuration is *joint*: every
/// decision needs a majority of the incoming voters and a majority of the outgoing voters. Source:
/// Ongaro's thesis, section 4.3.
///
/// The initializer checks these invariants:
/// - Each list is in strictly rising order of replica, and `incoming` is not empty.
/// - Each replica is on only one node.
/// - No incoming voter is a learner. An outgoing voter can be a learner, and becomes a learner when
///   the joint configuration ends.
/// - A replica is a witness in all lists or in none. Each set of voters has a member with data
///   (Rule C7).
/// - Each acknowledgement rule fits its voters. Without outgoing voters, their rule is a plain
///   majority.
package struct Membership: Hashable, Sendable {
    /// The voters. In a joint configuration, the new voters.
    package let incoming: [Member]
    /// The old voters in a joint configuration; otherwise empty.
    package let outgoing: [Member]
    /// Members that receive the log but do not vote.
    package let learners: [Member]
    /// The number of the configuration, which increases with every change.
    package let number: Generation
    /// The rule that commits must meet among the incoming voters, beside their majority (Rule C6).
    package let acknowledgement: Acknowledgement
    /// The rule for the outgoing voters. A joint configuration applies both rules.
    package let outgoingAcknowledgement: Acknowledgement

    /// The largest length of each list.
    package static let membersMax = [Member].countMax

    /// Creates a membership from its lists.
    ///
    /// - Throws: `DecodingError.malformed` or `.tooLong` if the lists break an invariant.
    package init(
        incoming: [Member], outgoing: [Member] = [], learners: [Member] = [],
        number: Generation = .first, acknowledgement: Acknowledgement = .majority,
        outgoingAcknowledgement: Acknowledgement = .majority
    ) throws(DecodingError) {
        self.incoming = incoming
        self.outgoing = outgoing
        self.learners = learners
        self.number = number
        self.acknowledgement = acknowledgement
        self.outgoingAcknowledgement = outgoingAcknowledgement
        try validate()
    }

    /// Whether two sets of voters decide together.
    package var isJoint: Bool { !outgoing.isEmpty }

    /// All members without duplicates, in rising order of replica.
    package var members: [Member] {
        var all = incoming
        for member in outgoing + learners where !all.contains(member) { all.append(member) }
        return all.sorted { $0.replica < $1.replica }
    }

    /// Returns the node of a member, or nil if `replica` is not a member.
    package func node(of replica: ReplicaID) -> NodeID? {
        func node(in list: [Member]) -> NodeID? { list.first { $0.replica == replica }?.node }
        return node(in: incoming) ?? node(in: outgoing) ?? node(in: learners)
    }

    /// Whether `replica` is among the members.
    package func contains(_ replica: ReplicaID) -> Bool { node(of: replica) != nil }

    /// Whether `replica` votes, as an incoming or an outgoing voter.
    package func isVoter(_ replica: ReplicaID) -> Bool {
        incoming.contains { $0.replica == replica } || outgoing.contains { $0.replica == replica }
    }

    /// Whether `replica` is a member without data (Rule C7).
    package func isWitness(_ replica: ReplicaID) -> Bool {
        func isNamed(_ list: [Member]) -> Bool {
            list.contains { $0.isWitness && $0.replica == replica }
        }
        return isNamed(incoming) || isNamed(outgoing) || isNamed(learners)
    }

    private func validate() throws(DecodingError) {
        guard !incoming.isEmpty else { throw .malformed("a group without voters") }
        for voters in [incoming, outgoing] where !voters.isEmpty && voters.withData.isEmpty {
            throw .malformed("voters none of which has data")
        }
        for list in [incoming, outgoing, learners] {
            guard list.count <= Membership.membersMax else {
                throw .tooLong(
                    field: "members", count: list.count, bound: Membership.membersMax)
            }
            guard list.first?.replica != ReplicaID.none else { throw .malformed("replica 0") }
            for (left, right) in zip(list, list.dropFirst())
            where left.replica >= right.replica {
                throw .malformed("members out of order")
            }
        }
        for learner in learners where incoming.contains(where: { $0.replica == learner.replica }) {
            throw .malformed("a voter that is a learner")
        }
        guard acknowledgement.fits(voters: incoming.count),
            outgoing.isEmpty
                ? outgoingAcknowledgement == .majority
                : outgoingAcknowledgement.fits(voters: outgoing.count)
        else { throw .malformed("sites that are not those of the voters") }
        let everyone = members
        for (left, right) in zip(everyone, everyone.dropFirst())
        where left.replica == right.replica {
            throw .malformed("a replica on two nodes, or in two roles")
        }
    }
}
