package import TenonCore

/// Changes of a group's members, in safe steps (Rule C4).
///
/// - A change of learners is a single entry, because it affects no majority.
/// - A change of voters goes through a joint configuration, in which the old and the new voters
///   decide together. When the joint configuration is committed, the leader proposes the new voters
///   alone.
/// - Any leader ends a joint configuration that it finds. A leader that is not among the new voters
///   first hands over to one of them.
/// - A change of the acknowledgement rule (Rule C6) also goes through a joint configuration, with
///   the same voters on both sides. Both rules apply until the end, so no write relies on a rule
///   that may be revoked.
///
/// Source: Ongaro's thesis, section 4.3; learners first: section 4.2.1.
extension Raft {
    /// Changes the members of the group to `voters` and `learners`.
    ///
    /// A new voter must be a learner that has caught up. A new voter with an empty log could leave
    /// the group without a majority until the log is complete. For the same reason, a voter
    /// leaves only if enough of the others have caught up.
    ///
    /// - Parameters:
    ///   - voters: the new voters, in rising order of replica, not empty.
    ///   - learners: the new learners, in rising order of replica. Old voters can be among them.
    ///   - acknowledgement: the rule that commits must meet among `voters`. nil keeps the current
    ///     rule. If that rule needs sites, the voters must stay the same.
    /// - Returns: the index of the entry that begins the change. ``membership`` shows the progress.
    /// - Throws: ``MembershipChangeError``. The members are then unchanged.
    @discardableResult
    package mutating func changeMembers(
        voters: [Member], learners: [Member], acknowledgement: Acknowledgement? = nil,
        now: Instant
    ) throws(MembershipChangeError) -> LogIndex {
        advanceClock(to: now)
        let current = membership
        guard role == .leader else { throw .proposal(.notLeader(hint: leader)) }
        guard !current.isJoint else { throw .proposal(.configurationUnderWay) }
        guard
            acknowledgement != nil || voters == current.incoming
                || current.acknowledgement == .majority
        else { throw .malformed(.malformed("voters without their sites")) }
        let acknowledgement = acknowledgement ?? current.acknowledgement
        let isJoint =
            voters != current.incoming || acknowledgement != current.acknowledgement
        guard isJoint || learners != current.learners else { throw .noChange }
        for voter in voters where !current.incoming.contains(voter) {
            guard isCaughtUp(voter) else { throw .notCaughtUp(voter.replica) }
        }
        leadership.awaitedCopy = missingCopy(among: voters)
        if let lagging = leadership.awaitedCopy { throw .notCaughtUp(lagging) }
        let next: Membership
        do {
            next = try Membership(
                incoming: voters, outgoing: isJoint ? current.incoming : [], learners: learners,
                number: current.number.next, acknowledgement: acknowledgement,
                outgoingAcknowledgement: isJoint ? current.acknowledgement : .majority)
        } catch {
            throw .malformed(error)
        }
        if voters != current.incoming, let lagging = awaitedVoter(of: next) {
            throw .notCaughtUp(lagging)
        }
        do { return try proposeMembership(next) } catch { throw .proposal(error) }
    }

    /// Returns a lagging voter for which all writes would wait under `next`; nil if there is none.
    private func awaitedVoter(of next: Membership) -> ReplicaID? {
        guard hasCommittedInTerm else { return nil }
        var lagging = leadership.progress.filter {
            // A voter whose disk hangs still answers, and takes entries.
            next.incoming.contains($0.member) && $0.match < commit
                && (!isKeepingUp($0) || $0.isDiskSlow)
        }.map(\.replica)
        if writes.durable < commit, isDiskSlow { lagging.append(configuration.replica) }
        return next.canCommit { !lagging.contains($0) } ? nil : lagging.first
    }

    /// Proposes the current members again, as a configuration with the next number.
    ///
    /// The log of a removed replica can contain a configuration with this number that never
    /// committed. Only a committed configuration with the same or a higher number proves the
    /// removal to this replica.
    ///
    /// - Throws: ``MembershipChangeError``. The members are then unchanged.
    package mutating func restateMembers(now: Instant) throws(MembershipChangeError) {
        advanceClock(to: now)
        guard role == .leader else { throw .proposal(.notLeader(hint: leader)) }
        guard !membership.isJoint else { throw .proposal(.configurationUnderWay) }
        do { _ = try proposeMembership(restated) } catch { throw .proposal(error) }
    }

    /// Drops the acknowledgement rules, by a configuration that a plain majority commits (Rule C13).
    /// Does nothing if the group has reached `number`, so a late call cannot lift a restored rule.
    ///
    /// All voters stay, so this entry changes no majority, and need not wait for earlier changes.
    package mutating func liftAcknowledgement(as number: Generation, now: Instant) {
        advanceClock(to: now)
        let kept = isPlanted(.liftTakesCommittedVoters) ? membership(at: commit) : membership
        guard role == .leader, leadership.transfer == nil, !leadership.isMuted,
            membership.number < number || isPlanted(.liftRepeated) && membership.number > number,
            let lifted = try? Membership(
                incoming: kept.incoming, outgoing: isPlanted(.liftEndsJoint) ? [] : kept.outgoing,
                learners: kept.learners, number: number)
        else { return }
        if membership.acknowledgement != .majority { reached(.acknowledgementLifted) }
        _ = appendAsLeader(.configuration, lifted.encoded(), lifted)
        checkInvariants()
    }

    /// Whether the voters that have caught up can commit by `acknowledgement`. A stricter rule
    /// would otherwise stop all writes until a second site has caught up.
    package func canCommit(by acknowledgement: Acknowledgement, among voters: [Member]) -> Bool {
        let next = try? Membership(incoming: voters, acknowledgement: acknowledgement)
        let current = voters.filter { $0.replica == configuration.replica || isCaughtUp($0) }
        return next?.canCommit(current.map(\.replica).contains) ?? false
    }

    /// Whether `member` has every entry on disk or in flight, and has the configuration in force on
    /// disk.
    ///
    /// Without that configuration on disk, a new voter could lose power and forget that it is a
    /// member. The group would then lack a voter, because no node creates a voter again with the
    /// same number (Rule I3).
    ///
    /// A new voter must also have the entries that witnesses may have dropped (Rule C7), because it
    /// can replace a voter that has them.
    package func isCaughtUp(_ member: Member) -> Bool {
        guard let position = leadership.position(of: member.replica) else { return false }
        let progress = leadership.progress[position]
        return progress.member == member && progress.match >= history.activeIndex
            && isKeepingUp(progress) && hasEntriesOfWitnesses(progress)
    }

    /// Ends a committed joint configuration: proposes the new voters alone, or hands over if this
    /// replica is not among them. Runs at each tick and before each ``Ready``.
    mutating func leaveJointConfiguration() {
        guard role == .leader, membership.isJoint, hasCommittedInTerm,
            history.activeIndex <= commit, leadership.transfer == nil, !leadership.isMuted
        else { return }
        guard membership.incoming.contains(where: { $0.replica == configuration.replica }) else {
            return handOverToIncomingVoter()
        }
        reached(.jointConfigurationEnded)
        _ = appendAsLeader(.configuration, restated.encoded(), restated)
    }

    /// The current voters and learners, as a configuration with the next number. The old voters of
    /// a joint configuration are left out, which ends the change.
    private var restated: Membership {
        do {
            return try Membership(
                incoming: membership.incoming, learners: membership.learners,
                number: membership.number.next,
                acknowledgement: membership.acknowledgement)
        } catch {
            preconditionFailure("a half of a configuration is none: \(error)")
        }
    }

    /// Under steady writes, a relayed voter never has the last entry. The transfer stops the
    /// proposals, so the committed entries are enough to begin it.
    private mutating func handOverToIncomingVoter() {
        let candidates = leadership.progress.filter { progress in
            membership.incoming.contains(progress.member) && !progress.isLogFull
                && canTakeOver(progress, ifRelayedThrough: commit)
        }
        guard let best = bestSuccessor(among: candidates) else { return }
        reached(.leaderThatGoesHandsOver)
        beginTransfer(to: best)
    }
}
