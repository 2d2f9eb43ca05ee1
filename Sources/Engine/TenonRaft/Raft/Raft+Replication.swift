package import TenonCore

/// A leader's side of replication: proposals, appends, heartbeats, and the answers of followers.
extension Raft {
    /// The configuration in force: the newest in the log, even if not committed (Rule C4).
    package var membership: Membership {
        isPlanted(.configurationActiveOnApply) ? history.membership(at: applied) : history.active
    }

    /// The number of ``membership``, without a copy of its lists.
    package var membershipNumber: Generation { membership.number }

    /// Returns the node of a member, without a copy of ``membership``; nil for other replicas.
    package func node(of replica: ReplicaID) -> NodeID? { membership.node(of: replica) }

    /// The newest configuration in the log, for the simulator's checks. Planted faults do not
    /// change this value.
    package var membershipInLog: Membership { history.active }

    func checkProposal(bytes: Int) throws(ProposalError) {
        guard role == .leader else { throw .notLeader(hint: leader) }
        // A witness leads only to hand over (Rule C7).
        guard leadership.transfer == nil, !leadership.isMuted, !isWitness else {
            throw .transferring
        }
        // A payload above the bound is accepted if nothing else is uncommitted. The node limits the
        // size of payloads.
        let sum = leadership.uncommittedBytes + bytes
        guard leadership.uncommittedBytes == 0 || sum <= configuration.uncommittedBytesMax else {
            throw .overloaded
        }
    }

    /// Proposes a configuration, which takes effect at once.
    ///
    /// - Throws: ``ProposalError``. `.configurationUnderWay` excludes two conflicts (section 4.1):
    ///   - With two changes in flight, a new leader could undo only one of them.
    ///   - Without a committed entry of its term, the leader's change could conflict with the
    ///     change of an older leader.
    mutating func proposeMembership(
        _ membership: Membership
    ) throws(ProposalError) -> LogIndex {
        let payload = membership.encoded()
        try checkProposal(bytes: payload.count)
        guard hasCommittedInTerm, history.activeIndex <= commit else {
            throw .configurationUnderWay
        }
        defer { checkInvariants() }
        return appendAsLeader(.configuration, payload, membership)
    }

    /// Appends an entry to the leader's log. ``takeReady()`` sends the entry before the leader's
    /// own disk has it.
    mutating func appendAsLeader(
        _ kind: EntryKind, _ payload: [UInt8], _ membership: Membership? = nil
    ) -> LogIndex {
        if kind != .noop { becomeBusy() }
        leadership.sharing.settleAt = nil
        countForThrift(kind, bytes: payload.count)
        let index = log.lastIndex.next
        log.append(Entry(index: index, term: term, kind: kind, payload: payload))
        leadership.uncommittedBytes += payload.count
        if let membership {
            history.append(membership, at: index)
            adoptMembershipAsLeader()
        }
        output.isReplicationDue = true
        return index
    }

    /// Tracks exactly the members of the configuration in force.
    mutating func adoptMembershipAsLeader() {
        let known = leadership.progress
        leadership.progress = membership.members.compactMap { member in
            if member.replica == configuration.replica { return nil }
            return known.first { $0.member == member }
                ?? Progress(member: member, next: log.lastIndex.next, now: clock)
        }
        noteLagsOfFollowers()
        output.isReplicationDue = true
    }

    // MARK: Sending

    /// Sends each follower the entries that it lacks, as far as the windows allow. A leader that
    /// has stopped its heartbeats sends nothing, because an append counts as a heartbeat.
    mutating func replicate(omittingSpare: Bool = false) {
        output.isReplicationDue = false
        if !omittingSpare { leadership.entryThrift.endPause() }
        guard !leadership.isMuted else { return }
        for position in leadership.progress.indices {
            if omittingSpare, leadership.progress[position].canWait { continue }
            replicate(to: position)
            leadership.progress[position].wasCurrent =
                leadership.progress[position].next > log.lastIndex
        }
    }

    private mutating func replicate(to position: Int) {
        while leadership.progress[position].maySend(last: log.lastIndex, configuration) {
            let next = leadership.progress[position].next
            guard let previousTerm = log.term(at: next.previous) else {
                return wantSnapshot(for: position)
            }
            if next.previous == .zero, prefersSnapshot(for: leadership.progress[position]) {
                reached(.snapshotInsteadOfLongLog)
                return wantSnapshot(for: position)
            }
            let space = min(configuration.messageBytesMax, leadership.progress[position].linkSpace)
            let entries = log.entries(from: next, through: log.lastIndex, bytesMax: space)
            leadership.progress[position].sent(
                count: entries.count, bytes: entries.reduce(0) { $0 + $1.encodedBytes },
                round: leadership.lastRound)
            let append = RaftMessage.Append(
                previous: LogPosition(index: next.previous, term: previousTerm), commit: commit,
                entries: entries)
            send(.append(append), to: leadership.progress[position].replica)
        }
    }

    /// Starts a heartbeat round, which also confirms the waiting reads.
    mutating func broadcastHeartbeat(omittingSpare: Bool = false) {
        leadership.heartbeatDeadline = clock + ownInterval
        guard !leadership.isMuted else { return }
        leadership.lastRound += 1
        leadership.sharing.settleAt = nil
        if hasCommittedInTerm, leadership.reads.count > 0 {
            leadership.reads.repeated(until: clock + roundPatience)
            leadership.reads.startRound(
                leadership.lastRound, index: commit, retryAt: clock + roundPatience)
        }
        let closed = closeRound()
        noteHeldInTwoSites()
        for progress in leadership.progress where !(omittingSpare && progress.isSpareForReads) {
            let heartbeat = RaftMessage.Heartbeat(
                round: leadership.lastRound, sentAt: clock, wallTime: wallTime,
                commit: min(progress.match, commit), sentThrough: progress.sentThrough,
                wantsPromise: usesLeases, closed: closedAnswer(to: progress, closed),
                heldInTwoSites: progress.member.isWitness ? heldInTwoSites : .zero)
            send(.heartbeat(heartbeat), to: progress.replica)
        }
        // A single voter waits for no answers.
        confirmReads()
    }

    /// Tells the leader which nodes it reaches only through a relay (Rule C8). The leader sends one
    /// append at a time to the followers on these nodes. Other replicas and idle leaders ignore the
    /// call.
    package mutating func noteRelays(_ isRelayed: (NodeID) -> Bool) {
        guard role == .leader, !isResting else { return }
        for position in leadership.progress.indices {
            let node = leadership.progress[position].member.node
            if leadership.progress[position].take(
                relay: isRelayed(node), round: leadership.lastRound)
            {
                output.isReplicationDue = true
            }
        }
        checkInvariants()
    }

    /// Tells the leader how many bytes of entries the links to its followers' nodes can take now.
    /// The caller does this before each ``takeReady()``. Without this call, the links have no
    /// limit.
    package mutating func noteLinkSpace(_ room: (NodeID) -> Int) {
        guard role == .leader else { return }
        for position in leadership.progress.indices {
            let node = leadership.progress[position].member.node
            if leadership.progress[position].take(linkSpace: room(node)) {
                output.isReplicationDue = true
            }
        }
    }

    /// Whether this leader has entries that it has not sent to every follower, apart from those
    /// that wait for the end of a pause.
    package var hasUnsentEntries: Bool {
        let (last, isPaused) = (log.lastIndex, leadership.entryThrift.pauseEnd != nil)
        return leadership.progress.indices.contains {
            leadership.progress[$0].next <= last && !(isPaused && leadership.progress[$0].canWait)
        }
    }

    /// The nodes of followers that lack entries only because their links are busy. Empty for an
    /// idle group, which checks the links again after waking.
    package var nodesBehindBusyLinks: [NodeID] {
        guard role == .leader, !leadership.isMuted, !isResting else { return [] }
        guard leadership.progress.contains(where: { $0.linkSpace <= 0 }) else { return [] }
        return leadership.progress.filter { $0.waitsForLink(last: log.lastIndex, configuration) }
            .map(\.member.node)
    }

    /// Tells the leader that its last heartbeat to `follower` may arrive before earlier appends.
    /// The answer then does not show that these appends are lost.
    package mutating func noteHeartbeatPassed(to follower: ReplicaID) {
        guard role == .leader, let position = leadership.position(of: follower) else { return }
        leadership.progress[position].passed(by: leadership.lastRound)
    }

    /// Returns the bytes of new entries that could leave now for enough followers to commit.
    /// Returns nil if too few followers take entries at all, so that links are not the obstacle.
    ///
    /// - Parameter space: the bytes that the link to a node takes; nil if the link is down.
    package func spaceForCommit(_ space: (NodeID) -> Int?) -> Int? {
        guard role == .leader else { return nil }
        let bytes = membership.commitValue { voter -> Int in
            guard let position = leadership.position(of: voter) else { return .max }
            let progress = leadership.progress[position]
            guard progress.state != .snapshot, !progress.isLogFull,
                var left = space(progress.member.node)
            else { return -1 }
            var index = log.lastIndex
            // This bounds the loop for a follower that is far behind.
            if progress.sentThrough.distance(to: index) > 1_024 { return 0 }
            while left > 0, index > max(progress.sentThrough, log.base.index) {
                left -= log[index].encodedBytes
                index = index.previous
            }
            return max(0, left)
        }
        return bytes.flatMap { $0 < 0 ? nil : $0 }
    }

    // MARK: Answers

    mutating func receiveAccepted(_ match: LogIndex, from follower: ReplicaID) {
        guard role == .leader, match <= log.lastIndex,
            let position = leadership.position(of: follower)
        else { return }
        accept(match, at: position)
        // Most acknowledgements that commit nothing leave the leader without work.
        if !isSupplied(leadership.progress[position]) || !history.isPlain {
            output.isReplicationDue = true
        }
    }

    mutating func receiveRejected(
        _ previous: LogIndex, hint: LogPosition, from follower: ReplicaID
    ) {
        guard role == .leader, let position = leadership.position(of: follower) else { return }
        // Leader and follower both skip whole terms. So the search takes one round trip for each
        // term in which the logs differ, not for each entry (section 3.5).
        leadership.progress[position].lastHint = hint.index
        let guess = log.lastPosition(atMost: hint.index, term: hint.term)
        if leadership.progress[position].rejected(previous, guess: guess.index) {
            output.isReplicationDue = true
        }
    }

    mutating func receive(_ answer: RaftMessage.HeartbeatAnswer, from follower: ReplicaID) {
        guard role == .leader, answer.round <= leadership.lastRound,
            answer.durable <= answer.received, answer.applied <= answer.received,
            answer.received <= log.lastIndex,
            let position = leadership.position(of: follower)
        else { return }
        leadership.progress[position].heard(answer, now: clock)
        accept(answer.durable, at: position)
        leadership.progress[position].agreed(through: answer.received)
        leadership.progress[position].noticeLoss(answer, round: leadership.lastRound)
        output.isReplicationDue = true
        confirmReads()
    }

    private mutating func accept(_ match: LogIndex, at position: Int) {
        if match == log.lastIndex, match > leadership.progress[position].match { settleSoon() }
        leadership.progress[position].accepted(match, now: clock)
        advanceCommitAsLeader()
        handOverFromWitness()
        sendTimeoutNowIfDue()
    }

    /// Commits the entries that a quorum has on disk. If the configuration asks for two sites,
    /// voters in two sites must have the entries (Rule C6). This also holds for a new leader's
    /// first entry. Until that entry commits, the leader confirms no reads.
    ///
    /// The leader counts copies only for entries of its own term. Earlier entries commit together
    /// with such an entry (section 3.6.2, figure 3.7). By themselves, earlier entries could still
    /// be replaced, even if a quorum has them.
    ///
    /// - Parameter ignoringSites: true only for a planted fault.
    mutating func advanceCommitAsLeader(ignoringSites: Bool = false) {
        let slowest =
            isPlanted(.slowestVoterCounts) ? leadership.progress.map(\.match).min() : nil
        let commitable = membership.commitValue(ignoringSites: ignoringSites) { voter in
            if let slowest { return min(slowest, writes.durable) }
            if voter == configuration.replica { return writes.durable }
            guard let position = leadership.position(of: voter) else { return .zero }
            return leadership.progress[position].match
        }
        guard let reached = commitable else { return }
        let isOwnTerm = log.term(at: reached) == term || isPlanted(.oldTermCommittedByCounting)
        guard reached > commit, isOwnTerm else { return }
        for index in commit.next.rawValue...reached.rawValue {
            leadership.uncommittedBytes -= log[LogIndex(index)].payload.count
        }
        advanceCommit(to: reached)
        settleSoon()
        noteSpareFollowers()
    }

    /// Raises the commit index, which never falls.
    mutating func advanceCommit(to index: LogIndex) {
        precondition(
            index >= commit && index <= log.lastIndex,
            "commit from \(commit) to \(index) in a log that ends at \(log.lastIndex)")
        commit = index
        stall.note(applied: applied, commit: commit, now: clock)
    }

    /// A description of the leader's followers, for messages.
    package var followerSummary: String {
        leadership.progress.map {
            "replica \($0.replica): \($0.state), match \($0.match), next \($0.next), room "
                + ($0.linkSpace == .max ? "any" : "\($0.linkSpace)")
                + ", probe \($0.probeEnd.map { "\($0)" } ?? "none")"
        }.joined(separator: ", ")
    }

    /// Payload bytes of the uncommitted entries in this leader's log, including entries of earlier
    /// terms.
    package var proposedBytes: Int { role == .leader ? leadership.uncommittedBytes : 0 }

    /// Payload bytes of the entries after the commit index.
    /// - Complexity: O(number of these entries).
    package var uncommittedBytes: Int { payloadBytes(after: commit) }

    /// Payload bytes of the entries that the state machine has not applied yet.
    /// - Complexity: O(number of these entries).
    package var unappliedBytes: Int { payloadBytes(after: max(applied, log.base.index)) }

    private func payloadBytes(after index: LogIndex) -> Int {
        guard index < log.lastIndex else { return 0 }
        return (index.next.rawValue...log.lastIndex.rawValue).reduce(0) {
            $0 + log[LogIndex($1)].payload.count
        }
    }
}
