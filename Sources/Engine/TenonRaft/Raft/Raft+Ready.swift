internal import TenonCore

/// The output of a group: each ``Ready``, and the messages that wait for a write.
extension Raft {
    /// Whether ``takeReady()`` would return any work.
    package var hasReady: Bool {
        hasUnwritten || commit > handedOut || isAnswerDue || !output.messages.isEmpty
            || !output.confirmedReads.isEmpty || !output.rejectedReads.isEmpty
            || !output.snapshotsWanted.isEmpty || output.announced != currentRole
            || (role == .leader && (output.isReplicationDue || isReadRoundDue))
            || (leader != nil && !following.gathering.isEmpty)
    }

    /// Returns all work for the caller. Issues a write ticket if there is something to write.
    package mutating func takeReady() -> Ready {
        if role == .leader {
            leaveJointConfiguration()
            if isReadRoundDue { startReadRound() }
            replicate(omittingSpare: pauseSpareFollowers())
        } else {
            requestGatheredReads()
            answerAppends()
        }
        var ready = Ready()
        takeWrites(into: &ready)
        takeCommitted(into: &ready)
        swap(&ready.messages, &output.messages)
        swap(&ready.confirmedReads, &output.confirmedReads)
        swap(&ready.rejectedReads, &output.rejectedReads)
        swap(&ready.snapshotsWanted, &output.snapshotsWanted)
        ready.sharedRound = output.sharedRound.take()
        if output.announced != currentRole {
            output.announced = currentRole
            ready.roleChange = currentRole
        }
        checkInvariants()
        return ready
    }

    /// The current role, term and leader.
    private var currentRole: RoleChange { RoleChange(role: role, term: term, leader: leader) }

    // MARK: Writes

    /// The hard state to write. Its commit index covers only entries that are already on disk.
    ///
    /// The node can write the hard state before the new entries of the same ticket. After a crash
    /// between these writes, the log still ends with the entries that the new entries replace. A
    /// higher commit index would commit these old entries.
    private var hardState: HardState {
        HardState(term: term, vote: vote, commit: min(commit, writes.durable))
    }

    /// Whether there is something to write. A new commit index alone is not worth a write, and
    /// waits for the next write.
    private var hasUnwritten: Bool {
        term != writtenHardState.term || vote != writtenHardState.vote
            || writes.nextUnwritten <= log.lastIndex || output.logReset != nil
            || !output.repaired.isEmpty
    }

    private mutating func takeWrites(into ready: inout Ready) {
        guard hasUnwritten else { return }
        ready.logReset = output.logReset
        output.logReset = nil
        swap(&ready.repaired, &output.repaired)
        let isNewVote = term != writtenHardState.term || vote != writtenHardState.vote
        if isNewVote || hardState.commit < writtenHardState.commit
            || isWorthRecording(commit: hardState.commit, after: writtenHardState.commit)
        {
            ready.hardState = hardState
            if isPlanted(.voteNotPersisted) { ready.hardState?.vote = .none }
            writtenHardState = hardState
            leadership.sharing.recordedAt = clock
        }
        ready.entries = log.entries(
            from: writes.nextUnwritten, through: log.lastIndex, bytesMax: .max)
        ready.ticket = writes.issue(end: log.lastIndex.next, now: clock)
    }

    private mutating func takeCommitted(into ready: inout Ready) {
        guard commit > handedOut else { return }
        ready.committed = log.entries(
            from: handedOut.next, through: commit, bytesMax: configuration.applyBytesMax)
        handedOut = handedOut.advanced(by: ready.committed.count)
    }

    /// The ticket that makes the current hard state and log durable.
    var coveringTicket: WriteTicket { hasUnwritten ? writes.lastIssued.next : writes.lastIssued }

    // MARK: Messages

    mutating func send(_ body: RaftMessage.Body, to receiver: ReplicaID) {
        output.messages.append(message(body, to: receiver))
    }

    /// Sends a message as soon as the current hard state and log are durable.
    mutating func sendOnceDurable(_ body: RaftMessage.Body, to receiver: ReplicaID) {
        let ticket = coveringTicket
        if ticket <= writes.lastPersisted {
            send(body, to: receiver)
        } else {
            output.held.append((ticket, message(body, to: receiver)))
        }
    }

    /// Sends the messages whose ticket is complete. Drops messages of earlier terms.
    mutating func releaseHeldMessages() {
        guard !output.held.isEmpty else { return }
        let free = output.held.prefix { $0.ticket <= writes.lastPersisted }
        output.messages += free.lazy.map(\.message).filter { $0.term == term }
        output.held.removeFirst(free.count)
    }

    func message(_ body: RaftMessage.Body, to receiver: ReplicaID) -> RaftMessage {
        RaftMessage(
            tablet: configuration.tablet, from: configuration.replica, to: receiver,
            epoch: configuration.epoch, term: term, body: body)
    }
}
