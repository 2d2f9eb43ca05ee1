package import TenonCore

/// The reason why a replica cannot start from its recovered state. The caller must quarantine the
/// replica (Rule L2).
package enum RestoreError: Error, Equatable, Sendable {
    /// A setting is invalid.
    case configuration(ConfigurationError)
    /// Entry `expected` is missing: entry `found` is in its place.
    case gap(expected: LogIndex, found: LogIndex)
    /// The term of an entry is below the previous entry's term, or above the hard state's term.
    case termOutOfOrder(index: LogIndex, term: Term)
    /// A configuration entry cannot be decoded.
    case configurationEntry(index: LogIndex, DecodingError)
    /// An index or a term is so high that no group ever reaches it (`Limits.numberBound`).
    case outOfRange
    /// The log was trimmed past the last entry that the state machine has flushed (Rule L5).
    case trimmedPastFlush(base: LogIndex, flushed: LogIndex)
}

/// The reason why a leader refuses a proposal. The proposal is not in the log, and never will be.
package enum ProposalError: Error, Hashable, Sendable {
    /// This replica does not lead. Repeat the proposal at the leader, if `hint` names a replica.
    case notLeader(hint: ReplicaID?)
    /// Too many bytes wait for their commit. Try again later.
    case overloaded
    /// The leader is about to be replaced. Try again soon, at the new leader.
    case transferring
    /// An earlier configuration is not committed yet, or the leader has not committed an entry of
    /// its own term (Rule C4). Try again later.
    case configurationUnderWay
}

/// The reason why a change of members did not begin. The members are unchanged.
package enum MembershipChangeError: Error, Equatable, Sendable {
    /// The leader refused the proposal. `.configurationUnderWay` means that an earlier change has
    /// not ended.
    case proposal(ProposalError)
    /// The group already has these members.
    case noChange
    /// A new voter is not a learner yet, or lags. Or a voter that stays lacks entries of a voter
    /// that leaves (Rule C7). Try again later.
    case notCaughtUp(ReplicaID)
    /// The lists do not form a valid ``Membership``.
    case malformed(DecodingError)
}

/// The reason why a leader does not hand over. The leader stays.
package enum TransferError: Error, Hashable, Sendable {
    /// This replica does not lead. Ask the leader, if `hint` names a replica.
    case notLeader(hint: ReplicaID?)
    /// The target is not a voter of this group.
    case notVoter
    /// The target is a witness, which leads only if no other voter can.
    case witness
    /// The target already leads.
    case alreadyLeader
    /// An earlier transfer has not ended.
    case underWay(to: ReplicaID)
    /// The target lags, or has not answered for an election timeout. Choose another voter.
    case notCaughtUp
}
