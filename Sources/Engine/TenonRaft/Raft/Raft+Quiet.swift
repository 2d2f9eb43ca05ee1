package import TenonCore

/// Idle groups (Rule C9), which *rest* in the source.
///
/// The leader of an idle group sends no heartbeats, and the followers expect none. Instead, the
/// heartbeats between the nodes speak for all idle groups together. The node decides when a replica
/// becomes idle, and when it must wake. Any event that matters also wakes the group.
///
/// This affects only liveness. Votes, commits and reads follow the same rules as always. A read
/// starts a heartbeat round, which the followers answer without waking.
extension Raft {
    /// The state in which a group can become idle.
    package struct RestPoint: Hashable, Sendable {
        package var leader: ReplicaID
        package var term: Term
        /// A committed entry of `term`; the last entry if the leader is idle. Two logs with this
        /// entry are equal up to the entry.
        package var commit: LogIndex

        package init(leader: ReplicaID, term: Term, commit: LogIndex) {
            self.leader = leader
            self.term = term
            self.commit = commit
        }
    }

    /// The time since which the leader has had no work; nil on other replicas.
    ///
    /// The time is zero for a new leader without requests, so its group becomes idle at once when
    /// all members have the first entry. When thousands of groups elect leaders together, the first
    /// groups then send no heartbeats that would delay the others.
    package var idleSince: Instant? { role == .leader ? leadership.busyAt : nil }

    /// Whether this replica was elected less than an election timeout ago, and has had no request
    /// yet. Such a group becomes idle as soon as all members have the first entry.
    package func isNew(now: Instant) -> Bool {
        role == .leader && leadership.busyAt == .zero && !isResting
            && now.since(leadership.electedAt) < configuration.electionTimeoutMin + lag
    }

    /// Returns the state in which the group can become idle. Returns nil if work is in flight, if a
    /// member on a reachable node lacks entries, or if this replica does not lead.
    ///
    /// A member on an unreachable node does not keep the group awake, because the leader sends it
    /// nothing. When that node returns, the leader's node wakes the group.
    ///
    /// - Parameter isHere: whether a node is reachable.
    package func restPoint(isHere: (NodeID) -> Bool) -> RestPoint? {
        guard hasCommittedInTerm, !isWitness, isWhole, commit == log.lastIndex, applied == commit,
            writes.durable == log.lastIndex, leadership.transfer == nil,
            leadership.reads.count == 0, !leadership.isMuted, !isLogFull, !isStalled,
            !membership.isJoint, output.held.isEmpty
        else { return nil }
        for progress in leadership.progress where isHere(progress.member.node) {
            guard progress.state == .replicate, progress.match == log.lastIndex,
                !progress.isLogFull
            else { return nil }
        }
        guard hasQuorum(on: isHere), areWitnessesTold(isHere: isHere) else { return nil }
        return RestPoint(leader: configuration.replica, term: term, commit: commit)
    }

    /// Whether this replica and the voters on nodes for which `isHere` returns true are a quorum.
    package func hasQuorum(on isHere: (NodeID) -> Bool) -> Bool {
        membership.hasQuorum { voter in
            if voter == configuration.replica { return true }
            guard let position = leadership.position(of: voter) else { return false }
            return isHere(leadership.progress[position].member.node)
        }
    }

    /// Makes the group idle on its leader. Before the call, every reachable member must have
    /// confirmed the ``RestPoint``.
    package mutating func rest() {
        precondition(role == .leader && commit == log.lastIndex, "a rest with work under way")
        leadership.sharing.settleAt = nil
        isResting = true
        for position in leadership.progress.indices { leadership.progress[position].rested() }
        checkInvariants()
    }

    /// Makes the group idle on a follower. The call has the effect of a heartbeat from the leader
    /// in `point`.
    ///
    /// - Returns: whether the group is idle here now. If the follower's log does not contain
    ///   `point`, the follower stays awake, but has still heard the leader.
    package mutating func rest(at point: RestPoint, now: Instant) -> Bool {
        advanceClock(to: now)
        guard point.term >= term, point.leader != configuration.replica,
            point.term.rawValue - term.rawValue <= Raft.termStepMax,
            mayLead(point.leader, in: point.term)
        else { return false }
        hearLeader(point.leader, term: point.term)
        defer { checkInvariants() }
        // A replica that lost entries must tell its leader with each heartbeat answer (Rule L7).
        guard isWhole else { return false }
        // Logs with an entry of equal index and term are equal up to there (section 3.5).
        guard point.commit <= commit || log.term(at: point.commit) == point.term else {
            return false
        }
        following.matched = max(following.matched, point.commit)
        advanceCommit(to: max(commit, point.commit))
        isResting = true
        return true
    }

    /// Wakes the group on this replica. Changes nothing if the group is not idle.
    ///
    /// - Parameter heardAt: returns the start of the newest round trip to a node that spoke for
    ///   this group; nil if there was none.
    package mutating func wake(now: Instant, heardAt: (NodeID) -> Instant?) {
        guard isResting else { return }
        advanceClock(to: now)
        if role == .leader {
            for position in leadership.progress.indices {
                let node = leadership.progress[position].member.node
                if let moment = heardAt(node) { leadership.progress[position].heard(at: moment) }
            }
            leadership.sharing.isActive = false
            endRest()
        } else {
            if let moment = leader.flatMap({ membership.node(of: $0) }).flatMap(heardAt) {
                leaderHeardAt = max(leaderHeardAt ?? moment, moment)
            }
            isResting = false
            electionDeadline = (leaderHeardAt ?? clock) + randomElectionTimeout()
        }
        checkInvariants()
    }

    /// Sets the clock of a group, which gets no ticks while idle. Otherwise, a write after the idle
    /// time would at once seem as old as the idle time.
    package mutating func note(now: Instant) { advanceClock(to: now) }

    /// Whether this replica will stand for election at the next tick, because it has heard no
    /// leader.
    package var isElectionDue: Bool {
        role != .leader && !isResting && electionDue <= clock
    }

    /// Postpones this replica's election by a random part of `span`. When thousands of groups lose
    /// their leaders at the same moment, they then elect leaders after each other (Rule C9).
    package mutating func deferElection(within span: TimeSpan) {
        guard role != .leader, span > .zero else { return }
        electionDeadline = max(electionDeadline, clock) + randomSpan(below: span)
    }

    /// Whether `message` must wake this replica before the replica handles the message. In the
    /// current term, heartbeats, their answers and reads do not wake the replica, unless a
    /// heartbeat shows missing entries. Entries wake the replica only if it has no space (Rule
    /// C15).
    package func endsRest(_ message: RaftMessage) -> Bool {
        if message.term != term { return message.term > term }
        return switch message.body {
        case .heartbeat(let heartbeat):
            message.from != leader || heartbeat.sentThrough > log.lastIndex
        case .append: message.from != leader || isLogFull
        case .heartbeatAnswer, .appendAccepted, .preVoteAnswer, .voteAnswer: false
        // The leader confirms the reads of followers by a heartbeat round, which wakes no replica.
        case .readRequest, .readAnswer: false
        default: true
        }
    }

    private mutating func endRest() {
        isResting = false
        leadership.heartbeatDeadline = clock
    }

    /// Records that the leader has work, and wakes the group.
    ///
    /// An idle leader has not heard its followers lately, which is no reason to step down. The next
    /// tick counts all followers as heard, because the nodes' heartbeats spoke for them. This must
    /// wait for the tick, because an idle group does not know the current time.
    mutating func becomeBusy() {
        leadership.busyAt = clock
        guard isResting else { return }
        endRest()
        guard sharesHeartbeats else { return leadership.isWaking = true }
        leadership.tickDeadline = clock + tickInterval
        for position in leadership.progress.indices where leadership.progress[position].isShared {
            leadership.progress[position].heard(at: clock)
        }
    }

    /// Counts all followers as heard, at the first tick after ``becomeBusy()``.
    mutating func finishWaking() {
        guard leadership.isWaking else { return }
        leadership.isWaking = false
        leadership.busyAt = clock
        for position in leadership.progress.indices {
            leadership.progress[position].heard(at: clock)
        }
    }
}
