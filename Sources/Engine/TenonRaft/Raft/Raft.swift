package import TenonCore

/// Consensus of one group, as a value: steps go in, one ``Ready`` comes out.
///
/// `Raft` does no I/O, and has no clock, thread or lock. Equal inputs and an equal seed give equal
/// results, so a whole group can be replayed and explored. The type is noncopyable: a replica has
/// one state, and reading a property copies nothing else. In each loop turn, the caller does this:
///
///     raft.step(message, now: now) … raft.propose(…) … raft.tick(now: now, wallTime: wall)
///     while raft.hasReady {
///         let ready = raft.takeReady()      // write, send, apply, answer reads
///     }
///     raft.persisted(ticket)                // when the write of `ready.ticket` is durable
///     raft.applied(through: index)          // when committed entries are applied
///     raft.trim(through: index)             // when the state machine has flushed them
///
/// The module page `TenonRaft.swift` lists the promises that a replica makes, and their conditions.
///
/// Source: Ongaro, "Consensus: Bridging Theory and Practice", 2014 ("the thesis"). Section numbers
/// in comments refer to the thesis.
package struct Raft: ~Copyable, Sendable {
    package let configuration: Configuration

    // State that survives a restart.

    package internal(set) var term: Term
    /// The replica that has this replica's vote in `term`; `ReplicaID.none` before the vote.
    var vote: ReplicaID
    var log: RaftLog
    var history: MembershipHistory
    /// The hard state in the newest ticket.
    var writtenHardState: HardState

    // State that a restart loses.

    package internal(set) var role = Role.follower
    /// The leader of `term`; nil while unknown.
    package internal(set) var leader: ReplicaID?
    package internal(set) var commit: LogIndex
    /// The last committed entry that a ``Ready`` has contained.
    var handedOut: LogIndex
    /// The last entry that the state machine has applied.
    package internal(set) var applied: LogIndex
    var writes: WriteTracker
    var stall = ApplyStall()
    /// Whether the node's log or the tablet's memtable lacks space, and waiting will not help (Rule
    /// L6). During a short shortage, the value is false. The node sets this value.
    package var isLogFull = false
    /// Whether this replica tells its leader that slow flushes are the only cause of ``isLogFull``.
    /// The node sets this value.
    package var reportsLogBacklog = false
    /// Whether this replica drops all appends with entries, because its node lacks memory (Rule
    /// Q7). The node sets this value.
    package var dropsEntries = false
    /// The priority of this replica in elections. The node sets this value. An election timeout
    /// that is already running does not change.
    package var priority = LeaderPriority.first
    /// Whether the leader of this group serves reads by lease (Rule C3). The node sets this value.
    package var usesLeases = false
    /// Whether all nodes know the promises of shared rounds. The node sets this value.
    package var mayShareLeases = false
    /// Whether nothing on this node waits for the next commit, so that an idle follower may collect
    /// commits (Rule C15). The caller sets it before an append.
    package var mayCollectCommits = false
    /// Until this time, the replica votes for no other leader (Rule C3). The replica has promised
    /// this to its leader, or may have done so before its start.
    var promisedUntil: Instant
    /// Set while acknowledged entries are missing (Rule L7).
    package internal(set) var lost: Lost?
    /// Whether a write of the node's log, for any group, has taken longer than the stall bound. The
    /// node sets this value.
    package var isDiskStalled = false
    /// The time since which the node's log waits for its disk, for any group; nil while the log
    /// does not wait. The node sets this value before each message.
    package var diskWaitsSince: Instant?
    /// Whether the group is idle, so that the nodes' heartbeats speak for the group (Rule C9). See
    /// ``rest()``.
    package internal(set) var isResting = false
    /// The latest time that a caller has reported, on the node's monotonic clock.
    var clock: Instant
    var wallTime = WallTime(milliseconds: 0)
    var random: SeededGenerator
    /// The time at which this replica stands for election, unless it hears a leader before.
    var electionDeadline: Instant
    /// The time at which the leader was last heard; nil if the replica waits for no leader.
    var leaderHeardAt: Instant?
    var election = Election()
    var succession = Succession()
    /// The round trips of this replica's node, as of the last turn.
    package internal(set) var roundTrips = RoundTrips()
    /// The time by which a lack of processor time lengthens the timeouts (Rule C16). No lease or
    /// promise uses the slack.
    var slack = TimeSpan.zero
    var following: Following
    var leadership = Leadership()
    /// The age of this replica's data (Rule S8).
    var closed = ClosedPoints()
    /// The site of each node, for the loss that the tablet must survive. A leader uses the sites to
    /// tell witnesses which entries they may drop (Rule C7). The node sets this value, which is
    /// empty while unknown.
    package var dataSites: [NodeID: SiteID] = [:]
    /// Voters with data in two sites have the committed log on disk through this index (Rule C7). A
    /// leader computes the index, and tells the witnesses. The index never falls, because these
    /// entries stay.
    package internal(set) var heldInTwoSites = LogIndex.zero
    /// A random number that differs between the starts of this replica.
    let startNonce: UInt64
    var output = Output()
    /// Always nil. A value with an existential stays at its address. Otherwise, the compiler would
    /// copy the whole value to the stack for each property that another module computes.
    private let anchor: (any Sendable)? = nil

    /// Creates a replica from its state on disk.
    ///
    /// - Parameter seed: must differ between the starts of a replica. The seed separates the
    ///   election timeouts of different replicas, and the read requests of different starts.
    /// - Throws: ``RestoreError`` if the recovered state is not a valid log. The caller must not
    ///   use any part of this state.
    package init(
        configuration: Configuration, restored: Restored, now: Instant, seed: UInt64
    ) throws(RestoreError) {
        do { try configuration.validate() } catch { throw .configuration(error) }
        let flushed = restored.flushed
        var restoredHistory = MembershipHistory(
            base: flushed.index, membership: restored.membership)
        // The last step that can throw: a noncopyable value cannot be given up half initialized.
        log = try restored.makeLog(&restoredHistory)
        history = restoredHistory
        self.configuration = configuration
        term = restored.hardState.term
        vote = restored.hardState.vote
        writtenHardState = restored.hardState
        writes = WriteTracker(durable: log.lastIndex)
        if log.term(at: flushed.index) != flushed.term {
            reached(.startAfterUnfinishedInstall)
            // The process crashed after the installation of a snapshot, but before the reset of the
            // log. So the log does not lead up to the state machine's data.
            log.reset(to: flushed)
            // No promise depends on the dropped entries: the snapshot has everything that counts.
            history = MembershipHistory(base: flushed.index, membership: restored.membership)
            writes.reset(to: flushed.index)
            output.logReset = flushed
        }
        if flushed.term > term {
            // After the same crash, the hard state can be older than the snapshot.
            term = flushed.term
            vote = .none
        }
        lost = restored.lost
        applied = flushed.index
        handedOut = applied
        commit = max(applied, min(restored.hardState.commit, log.lastIndex))
        clock = now
        random = SeededGenerator(seed: seed)
        startNonce = random.next()
        following = Following(matched: commit, firstBatch: startNonce)
        electionDeadline = now
        promisedUntil = Raft.promiseAtStart(term, restored, configuration, now: now)
        electionDeadline = now + randomElectionTimeout()
        output.announced = RoleChange(role: role, term: term, leader: nil)
        checkInvariants()
    }

    /// The state that a replica has on stable storage when it starts.
    package struct Restored: Sendable {
        package var hardState: HardState
        /// The log on disk starts after this position.
        package var base: LogPosition
        /// The entries on disk, from `base.index + 1` on.
        package var entries: [Entry]
        /// The last entry whose effect the state machine has on disk; not before `base`.
        /// ``Ready/committed`` returns later entries again.
        ///
        /// If the log does not lead up to this position, the process crashed right after the
        /// installation of a snapshot. The replica then drops the log. The caller must detect a
        /// damaged log before (Rule L2).
        package var flushed: LogPosition
        /// The configuration in force at `flushed`, from the same flush.
        package var membership: Membership
        /// The entries that the log has lost after `entries`.
        package var lost: Lost?
        /// Whether this replica has never run, and so has promised nothing (Rule C3). The replica's
        /// record must be durable: otherwise, a later start could make the same claim.
        package var hasPromisedNothing = false

        package init(
            hardState: HardState = HardState(), base: LogPosition = .zero, entries: [Entry] = [],
            flushed: LogPosition = .zero, membership: Membership
        ) {
            self.hardState = hardState
            self.base = base
            self.entries = entries
            self.flushed = flushed
            self.membership = membership
        }
    }
}

extension Raft.Restored {
    /// Returns the log, and adds its configurations to `history`. Checks each entry against the
    /// previous entry.
    fileprivate func makeLog(
        _ history: inout MembershipHistory
    ) throws(RestoreError) -> RaftLog {
        let greatest = max(base.greatestNumber, flushed.greatestNumber, hardState.term.rawValue)
        guard greatest < Limits.numberBound else { throw .outOfRange }
        guard base.index <= flushed.index else {
            throw .trimmedPastFlush(base: base.index, flushed: flushed.index)
        }
        var log = RaftLog(base: base)
        for entry in entries {
            guard entry.index == log.lastIndex.next else {
                throw .gap(expected: log.lastIndex.next, found: entry.index)
            }
            guard entry.term >= log.last.term else {
                throw .termOutOfOrder(index: entry.index, term: entry.term)
            }
            if entry.kind == .configuration, entry.index > flushed.index {
                do {
                    history.append(try Membership(payload: entry.payload), at: entry.index)
                } catch {
                    throw .configurationEntry(index: entry.index, error)
                }
            }
            log.append(entry)
        }
        guard log.last.term <= hardState.term else {
            throw .termOutOfOrder(index: log.lastIndex, term: log.last.term)
        }
        return log
    }
}

/// The events that a caller reports to a replica.
extension Raft {
    /// Reports the current time. The caller calls this method at ``nextDeadline`` or earlier.
    package mutating func tick(now: Instant, wallTime: WallTime) {
        advanceClock(to: now)
        self.wallTime = wallTime
        expireFollowerReads()
        if role == .leader {
            tickAsLeader()
        } else if !isResting, clock >= electionDue {
            if isPlanted(.silentLeaderKept), leader != nil {
                electionDeadline = clock + randomElectionTimeout()
            } else {
                startPreVote()
            }
        }
        checkInvariants()
    }

    /// The latest time for the next call of ``tick(now:wallTime:)``.
    package var nextDeadline: Instant {
        // A round for reads is also a heartbeat round, and postpones the next heartbeat.
        // `tickDeadline` does not move, so a leader checks its own disk even under constant reads.
        var own = isResting ? Instant.distantFuture : electionDue
        if role == .leader {
            own = isResting ? heartbeatDue : min(heartbeatDue, leadership.tickDeadline)
        }
        if let pauseEnd { own = min(own, pauseEnd) }
        return min(own, following.batches.first?.deadline ?? .distantFuture)
    }

    /// Handles a message. Drops messages for another tablet, replica or epoch (Rule I3).
    package mutating func step(_ message: RaftMessage, now: Instant) {
        advanceClock(to: now)
        guard message.tablet == configuration.tablet, message.to == configuration.replica,
            message.epoch == configuration.epoch || isPlanted(.epochFenceOff),
            message.from != configuration.replica
        else { return }
        if isResting, endsRest(message) {
            if role == .leader { becomeBusy() } else { wake(now: now) { _ in nil } }
        }
        if agreeOnTerm(with: message) { dispatch(message) }
        checkInvariants()
    }

    /// Appends an entry to the leader's log.
    ///
    /// - Returns: the index of the entry. The proposal is committed when ``Ready/committed``
    ///   contains an entry with this index *and the current term*. An entry with another term has
    ///   replaced the proposal.
    /// - Throws: ``ProposalError``. The entry is then in no log.
    package mutating func propose(
        _ kind: EntryKind, _ payload: [UInt8]
    ) throws(ProposalError) -> LogIndex {
        precondition(kind != .configuration, "configurations go through proposeMembership")
        try checkProposal(bytes: payload.count)
        defer { checkInvariants() }
        renewSharedLease()
        return appendAsLeader(kind, payload)
    }

    /// Reports that the write of `ticket`, and all earlier writes, are on stable storage.
    package mutating func persisted(_ ticket: WriteTicket) {
        writes.complete(ticket, now: clock)
        noteWhole()
        releaseHeldMessages()
        switch role {
        case .candidate: countOwnVote()
        case .leader: advanceCommitAsLeader(ignoringSites: isPlanted(.ownWriteIgnoresSites))
        case .follower, .preCandidate: break
        }
        checkInvariants()
    }

    /// Reports that the state machine has applied all entries through `index`.
    package mutating func applied(through index: LogIndex) {
        precondition(index <= handedOut, "applied \(index) of \(handedOut) handed out")
        applied = max(applied, index)
        stall.note(applied: applied, commit: commit, now: clock)
        if isPlanted(.configurationActiveOnApply), role == .leader { adoptMembershipAsLeader() }
        checkInvariants()
    }

    private mutating func dispatch(_ message: RaftMessage) {
        let sender = message.from
        switch message.body {
        case .preVoteRequest(let last): answerPreVote(from: sender, last: last)
        case .preVoteAnswer(let granted):
            if role == .preCandidate { count(granted, from: sender) }
        case .voteRequest(let last, _): answerVote(from: sender, last: last)
        case .voteAnswer(let granted): if role == .candidate { count(granted, from: sender) }
        case .append(let append): receive(append, from: sender)
        case .appendAccepted(let match): receiveAccepted(match, from: sender)
        case .appendRejected(let previous, let hint):
            receiveRejected(previous, hint: hint, from: sender)
        case .heartbeat(let heartbeat): receive(heartbeat, from: sender)
        case .heartbeatAnswer(let answer): receive(answer, from: sender)
        case .timeoutNow: receiveTimeoutNow(from: sender)
        case .readRequest(let batch): receiveReadRequest(batch, from: sender)
        case .readAnswer(let batch, let index): receiveReadAnswer(batch, index, from: sender)
        case .lostEntries(let match): receiveLoss(after: match, from: sender)
        case .newerTerm: break  // agreeOnTerm has already handled this case
        }
    }

    /// Advances the clock. Callers can report times in any order, but the clock never goes back.
    mutating func advanceClock(to now: Instant) { clock = max(clock, now) }
}
