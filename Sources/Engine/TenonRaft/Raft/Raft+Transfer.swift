package import TenonCore

/// Transfers of the leadership: on request, and when the leader stalls.
extension Raft {
    /// Begins to transfer the leadership to `target` (section 3.10).
    ///
    /// From now on, the leader refuses proposals. When the target has the whole log on disk, the
    /// leader tells the target to stand for election. If no election follows within an election
    /// timeout, the leader gives up, and accepts proposals again.
    ///
    /// - Throws: ``TransferError``. Only a voter that keeps up can take over (Rule C4). Any other
    ///   target would leave the group without a leader until the target has caught up.
    package mutating func transferLeadership(
        to target: ReplicaID, now: Instant
    ) throws(TransferError) {
        advanceClock(to: now)
        guard role == .leader else { throw .notLeader(hint: leader) }
        guard target != configuration.replica else { throw .alreadyLeader }
        guard membership.isVoter(target), let position = leadership.position(of: target) else {
            throw .notVoter
        }
        // A witness would only hand over to another voter (Rule C7).
        guard !leadership.progress[position].member.isWitness else { throw .witness }
        if let transfer = leadership.transfer { throw .underWay(to: transfer.target) }
        pauseSharing()
        becomeBusy()
        finishWaking()
        // Send the proposals of this turn first, so that they count as in flight.
        replicate()
        let progress = leadership.progress[position]
        guard isKeepingUp(progress), isPrompt(progress) else { throw .notCaughtUp }
        beginTransfer(to: target)
        checkInvariants()
    }

    /// Steps down without a successor, and lets the other voters stand for election first.
    package mutating func stepDown(now: Instant) {
        advanceClock(to: now)
        guard role == .leader else { return }
        becomeFollower(term)
        electionDeadline = electionDeadline + configuration.electionTimeoutMax * 2
        checkInvariants()
    }

    mutating func beginTransfer(to target: ReplicaID) {
        leadership.transfer = Transfer(
            target: target, deadline: clock + configuration.electionTimeoutMin + lag * 2 + slack)
        sendTimeoutNowIfDue()
    }

    /// Whether the follower has every entry on disk or in flight, and has answered within an
    /// election timeout.
    func isKeepingUp(_ progress: Progress) -> Bool {
        isSupplied(progress) && hasAnsweredLately(progress)
    }

    /// Whether the follower has answered within an election timeout.
    func hasAnsweredLately(_ progress: Progress) -> Bool {
        clock < progress.heardAt + configuration.electionTimeoutMin + progress.lag + slack
    }

    /// Whether the follower can take over from a leader that must not stay.
    ///
    /// A relayed follower never gets a stream of appends (Rule C8), so ``isKeepingUp(_:)`` is false
    /// for it. It can take over if it has the entries through `index` on disk.
    func canTakeOver(_ progress: Progress, ifRelayedThrough index: LogIndex) -> Bool {
        let hasRelayedLog =
            progress.isRelayed && progress.match >= index && hasAnsweredLately(progress)
        return (isKeepingUp(progress) || hasRelayedLog) && !progress.member.isWitness
    }

    /// Returns the candidate with the most entries on disk; nil if there is no candidate. A voter
    /// that did not take over before is asked again only if there is no other voter.
    func bestSuccessor(among candidates: [Progress]) -> ReplicaID? {
        let others = candidates.filter { $0.replica != leadership.lateTarget }
        return (others.isEmpty ? candidates : others)
            .max { ($0.match, $1.replica) < ($1.match, $0.replica) }?.replica
    }

    /// Whether the follower has written and applied everything that the log contained a moment ago.
    ///
    /// A follower that still writes old entries would block all proposals until the transfer is
    /// given up. A follower that still applies old entries would lead without answering any client.
    private func isPrompt(_ progress: Progress) -> Bool {
        let patience = configuration.electionTimeoutMin / 4
        let roundTrip = progress.clock?.roundTrip ?? .zero
        // A new leader has no record that is old enough, and uses its oldest record.
        let written = leadership.logEnds.last { $0.at + patience + roundTrip <= clock }
        guard
            progress.match >= (written ?? leadership.logEnds.first)?.index ?? log.lastIndex
        else { return false }
        // Applying takes longer than writing. The entry commits a round trip later. The next
        // heartbeats then tell the follower, which applies the entry and reports this.
        let applied = leadership.logEnds.last {
            $0.at + patience * 2 + roundTrip * 2 <= clock
        }
        return progress.applied >= min(applied?.index ?? .zero, commit)
    }

    /// Records the current end of the log, for as long as ``isPrompt(_:)`` needs the record.
    private mutating func noteLogEnd() {
        let span = configuration.electionTimeoutMin + lag * 2
        leadership.logEnds.append((at: clock, index: log.lastIndex))
        let outdated = leadership.logEnds.dropFirst().prefix { $0.at + span <= clock }
        leadership.logEnds.removeFirst(outdated.count)
    }

    /// Tells the target to stand for election, as soon as the target has the whole log on disk.
    mutating func sendTimeoutNowIfDue() {
        guard let transfer = leadership.transfer, !transfer.isSent,
            let position = leadership.position(of: transfer.target),
            leadership.progress[position].match == log.lastIndex
        else { return }
        leadership.transfer?.isSent = true
        leadership.hasOrderedElection = true
        if isPlanted(.transferTargetNotTold) { return }
        send(.timeoutNow, to: transfer.target)
    }

    /// Stands for election at once, on request of the leader. There is no pre-vote, because the
    /// other voters have just heard the leader and would refuse.
    mutating func receiveTimeoutNow(from sender: ReplicaID) {
        // With a stalled disk, the replica could not save its own vote, and would only depose its
        // leader.
        guard role == .follower, sender == leader, isVoter, isWhole, !isLogStalled else { return }
        startElection(isTransfer: true)
    }

    // MARK: Time

    mutating func tickAsLeader() {
        if let pauseEnd, clock >= pauseEnd {
            replicate()
            if clock < nextDeadline { return }
        }
        leadership.tickDeadline = clock + tickInterval
        if isResting {
            if clock >= heartbeatDue { broadcastHeartbeat() }
            return
        }
        finishWaking()
        noteLogEnd()
        if stepDownWithoutQuorum() { return }
        endLateTransfer()
        handOverFromWitness()
        handOverWhenStalled()
        leaveJointConfiguration()
        leaveSettlingToNode()
        if clock >= heartbeatDue {
            // Repeat the request at each heartbeat, because messages can be lost.
            leadership.transfer?.isSent = false
            broadcastHeartbeat()
            sendTimeoutNowIfDue()
        }
    }

    private mutating func endLateTransfer() {
        guard let transfer = leadership.transfer, clock >= transfer.deadline else { return }
        reached(.transferLate)
        leadership.lateTarget = transfer.target
        leadership.transfer = nil
        // No replica took over from this stalled leader, so let the others elect a leader.
        if isStalled { muteForOthers() }
    }

    /// Looks for a successor if this leader stalls (Rule C1) or its log is full (Rule L6).
    ///
    /// A leader stalls if its oldest write or its oldest unapplied commit is too old. A single
    /// voter has no successor, and stays.
    private mutating func handOverWhenStalled() {
        if isPlanted(.stalledLeaderStays) { return }
        if !isStalled || isLogFull {
            leadership.stalledAloneAt = nil
            unmute()
        }
        guard isStalled || isLogFull, !leadership.isMuted, leadership.transfer == nil,
            !otherVotersProgress.isEmpty
        else { return }
        // If all nodes share a busy disk or host, the leadership would only move from node to node.
        let isNew = clock.since(leadership.electedAt) < configuration.stallBound * 4
        if isNew, leadership.isHandedOver, !isLogFull { return reached(.newLeaderStaysWhenStalled) }
        replicate()
        if let successor {
            reached(.leaderHandsOverWhenStalled)
            leadership.stalledAloneAt = nil
            beginTransfer(to: successor)
        } else if isStalled {
            // Wait for the stall bound again before the heartbeats stop. If all nodes share a busy
            // disk or host, their stalls end together.
            let since = leadership.stalledAloneAt ?? clock
            leadership.stalledAloneAt = since
            if clock.since(since) >= configuration.stallBound { muteForOthers() }
        }
    }

    /// Stops the heartbeats, so that the other voters elect a leader. The leader continues in these
    /// cases:
    /// - So many logs are full that no quorum has space. The leader then still serves reads
    ///   (Rule L6).
    /// - This leader's log is full. A follower with log space catches up, and then gets the
    ///   leadership.
    /// - All state machines stall at the same entry, or all disks stall at the same time.
    private mutating func muteForOthers() {
        guard !isLogFull, quorumHasRoom,
            otherVotersProgress.contains(where: { hasPassedStall($0) && !$0.isDiskSlow })
        else { return }
        reached(.leaderMutedWhenStalled)
        leadership.isMuted = true
    }

    /// The voter that can best take over from a leader that stalls or has a full log; nil if there
    /// is none.
    ///
    /// There is no successor if so many logs are full that no quorum has space. Votes need log
    /// space like entries, so an election would only end the current leadership.
    private var successor: ReplicaID? {
        guard quorumHasRoom else { return nil }
        let candidates = otherVotersProgress.filter {
            isKeepingUp($0) && isGoingOn($0) && hasPassedStall($0) && hasFastDisk($0)
                && !$0.isLogFull && !$0.member.isWitness
        }
        return bestSuccessor(among: candidates)
    }

    /// Whether the follower's disk makes progress: the follower has every entry, or has
    /// acknowledged new entries recently. A follower that stalls, too, would only hand the
    /// leadership back.
    private func isGoingOn(_ progress: Progress) -> Bool {
        progress.match == log.lastIndex
            || clock < progress.advancedAt + configuration.stallBound / 2 + progress.lag
    }

    /// Whether the follower reported recently that its disk is not slow. The followers of an idle
    /// group send no reports, so their last report may be old.
    private func hasFastDisk(_ progress: Progress) -> Bool {
        !progress.isDiskSlow
            && clock < progress.answeredAt + configuration.electionTimeoutMin + progress.lag
    }

    /// Whether the follower has applied the entry at which this leader's state machine stalls.
    /// Always true for other stalls.
    ///
    /// A slow entry, such as a split, is slow on every replica with data. Without this check, the
    /// leadership would only move from node to node.
    private func hasPassedStall(_ progress: Progress) -> Bool {
        guard !isLogStalled, isStalled, let owed = stall.index else { return true }
        return !progress.member.isWitness && progress.applied >= owed
    }

    private var quorumHasRoom: Bool { membership.hasQuorum { hasRoom($0) } }

    /// Whether enough logs have space for a commit, which can need more than a quorum (Rule C6).
    private var commitHasRoom: Bool { membership.canCommit { hasRoom($0) } }

    private func hasRoom(_ voter: ReplicaID) -> Bool {
        if voter == configuration.replica { return !isLogFull }
        guard let position = leadership.position(of: voter) else { return false }
        return !leadership.progress[position].isLogFull
    }

    /// The place where the group has log space for more entries, as far as the leader knows
    /// (Rule L6).
    package var logSpace: LogSpace {
        guard isLogFull || leadership.progress.contains(where: \.isLogFull) else { return .here }
        guard commitHasRoom else { return .nowhere }
        guard isLogFull else { return .here }
        return successor == nil ? .nowhere : .elsewhere
    }

    /// Whether this leader's log has space, and a commit will have space when slow followers have
    /// flushed. No full disk then stops the group (Rule L6).
    package var hasSpaceAfterBacklogs: Bool {
        !isLogFull
            && membership.canCommit { voter in
                hasRoom(voter)
                    || leadership.progress.contains { $0.replica == voter && $0.hasLogBacklog }
            }
    }

    private mutating func unmute() {
        guard leadership.isMuted else { return }
        leadership.isMuted = false
        output.isReplicationDue = true
    }

    /// Whether this replica stalls: for the stall bound, its writes have waited for the disk, or a
    /// committed entry has waited to be applied.
    package var isStalled: Bool { isLogStalled || isOverdue(stall.since) }

    /// Whether writes are in flight, and none has ended for the stall bound.
    var isLogStalled: Bool { isDiskStalled || isOverdue(writes.waitingSince) }

    /// Whether this replica's disk is too slow to take over from a leader with a stalled disk. The
    /// bound is short: when several disks stall together, the first leader that gives up already
    /// knows of the others.
    var isDiskSlow: Bool {
        let bound = configuration.stallBound / 4
        return isDiskStalled || isOverdue(writes.waitingSince, by: bound)
            || isOverdue(diskWaitsSince, by: bound)
    }

    private func isOverdue(_ start: Instant?, by bound: TimeSpan? = nil) -> Bool {
        guard let start else { return false }
        return clock.since(start) > (bound ?? configuration.stallBound) + slack
    }

    private var otherVotersProgress: [Progress] {
        leadership.progress.filter { membership.isVoter($0.replica) }
    }
}
