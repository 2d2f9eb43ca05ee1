package import TenonCore

/// Linearizable reads without a log entry (Rule C2; section 6.4).
///
/// 1. A read joins the next heartbeat round. Its read index is the commit index at the start of
///    this round.
/// 2. A quorum answers this round or a later round. So no later leader had committed an entry when
///    the round started.
/// 3. So a state machine that has applied the read index is new enough.
///
/// Reads start a round of their own only if no round with other reads is in flight. Otherwise, they
/// wait until that round ends, or until the next regular heartbeat.
extension Raft {
    /// Requests the index that this replica must apply before it serves the read.
    ///
    /// A later ``Ready`` confirms or rejects the read. A follower asks its leader.
    ///
    /// - Parameter now: the time, taken after the arrival of the read. A lease must hold at this
    ///   time.
    package mutating func requestRead(_ token: ReadToken, now: Instant) {
        advanceClock(to: now)
        if let index = leaseIndex {
            output.confirmedReads.append(ConfirmedRead(token: token, index: index))
            if sharesHeartbeats {
                renewSharedLease()
            } else if isResting, clock >= leadership.heartbeatDeadline, lag > .zero {
                // Little of a lease is left after a long round trip, so reads renew it early.
                broadcastHeartbeat()
            }
        } else if role == .leader {
            queue(.local(token))
        } else if leader != nil, pendingFollowerReads < configuration.pendingReadsMax {
            following.gathering.append(token)
        } else {
            output.rejectedReads.append(token)
        }
    }

    /// Whether this replica leads, and has committed an entry of its own term. Before that, the
    /// leader does not know which older entries are committed, and confirms no reads (section 6.4).
    package var hasCommittedInTerm: Bool {
        role == .leader && log.term(at: commit) == term
    }

    // MARK: Leader

    /// Whether the gathered reads can start a heartbeat round.
    var isReadRoundDue: Bool {
        leadership.reads.hasGathered && (sharesHeartbeats || !leadership.reads.isRoundUnderWay)
            && hasCommittedInTerm && !leadership.isMuted
    }

    /// Confirms each read whose heartbeat round a quorum has answered.
    mutating func confirmReads() {
        guard leadership.reads.isRoundUnderWay else { return }
        let round = membership.quorumValue { voter in
            if voter == configuration.replica || isPlanted(.readIndexWithoutQuorum)
                || isPlanted(.isolatedLeaderServes)
            {
                return leadership.lastRound
            }
            guard let position = leadership.position(of: voter) else { return 0 }
            return leadership.progress[position].confirmedRound
        }
        let confirmed = leadership.reads.takeConfirmed(through: round)
        if !confirmed.isEmpty, !sharesHeartbeats { noteSpareFollowers(ofRound: round) }
        for (read, index) in confirmed {
            switch read {
            case .local(let token):
                output.confirmedReads.append(ConfirmedRead(token: token, index: index))
            case .remote(let follower, let batch):
                send(.readAnswer(batch: batch, index: index), to: follower)
            }
        }
    }

    mutating func receiveReadRequest(_ batch: UInt64, from follower: ReplicaID) {
        guard role == .leader, leadership.position(of: follower) != nil else {
            return send(.readAnswer(batch: batch, index: nil), to: follower)
        }
        supplySpareFollowers()
        pauseSharing()
        if let index = leaseIndex {
            return send(.readAnswer(batch: batch, index: index), to: follower)
        }
        queue(.remote(follower, batch: batch))
    }

    private mutating func queue(_ read: ReadQueue.Read) {
        if leadership.reads.count < configuration.pendingReadsMax {
            return leadership.reads.append(read)
        }
        switch read {
        case .local(let token): output.rejectedReads.append(token)
        case .remote(let follower, let batch):
            send(.readAnswer(batch: batch, index: nil), to: follower)
        }
    }

    // MARK: Follower

    /// Sends the leader one request for all reads that were gathered in this turn.
    mutating func requestGatheredReads() {
        guard let leader, !following.gathering.isEmpty else { return }
        let batch = ReadBatch(
            number: following.nextBatch, tokens: following.gathering,
            deadline: clock + configuration.electionTimeoutMin + lag * 2)
        following.nextBatch &+= 1
        following.gathering = []
        following.batches.append(batch)
        send(.readRequest(batch: batch.number), to: leader)
    }

    mutating func receiveReadAnswer(
        _ number: UInt64, _ index: LogIndex?, from sender: ReplicaID
    ) {
        guard sender == leader,
            let position = following.batches.firstIndex(where: { $0.number == number })
        else { return reached(.staleReadAnswerDropped) }
        let tokens = following.batches.remove(at: position).tokens
        guard let index else {
            reached(.followerReadRefused)
            return output.rejectedReads += tokens
        }
        output.confirmedReads += tokens.map { ConfirmedRead(token: $0, index: index) }
        // The leader has committed this index, so the follower need not wait for the next
        // heartbeat.
        advanceCommit(to: max(commit, min(index, following.matched)))
    }

    /// Rejects reads whose request is older than an election timeout, because messages can be lost.
    mutating func expireFollowerReads() {
        let late = following.batches.prefix { $0.deadline <= clock }
        if !late.isEmpty { reached(.followerReadExpired) }
        for batch in late { output.rejectedReads += batch.tokens }
        following.batches.removeFirst(late.count)
    }

    /// Rejects all waiting reads, because there is no leader to ask.
    mutating func rejectFollowerReads() {
        for batch in following.batches { output.rejectedReads += batch.tokens }
        output.rejectedReads += following.gathering
        following.batches = []
        following.gathering = []
    }

    private var pendingFollowerReads: Int {
        following.batches.reduce(following.gathering.count) { $0 + $1.tokens.count }
    }
}

/// The reads that wait for confirmation by a leader, in order of arrival.
struct ReadQueue: Sendable {
    enum Read: Sendable {
        case local(ReadToken)
        /// All reads of a single request from a follower.
        case remote(ReplicaID, batch: UInt64)
    }

    /// Reads that share a heartbeat round.
    private struct Round: Sendable {
        var number: UInt64
        var index: LogIndex
        var reads: [Read]
        /// The time at which a leader with shared heartbeats repeats the round.
        var retryAt: Instant
    }

    private var gathering: [Read] = []
    private var rounds: [Round] = []
    private(set) var count = 0

    var isRoundUnderWay: Bool { !rounds.isEmpty }
    var hasGathered: Bool { !gathering.isEmpty }
    /// The time at which the oldest round is overdue; the distant future without a round.
    var retryAt: Instant { rounds.isEmpty ? .distantFuture : rounds[0].retryAt }

    /// Notes that a heartbeat repeats all rounds.
    mutating func repeated(until time: Instant) {
        for place in rounds.indices { rounds[place].retryAt = time }
    }

    mutating func append(_ read: Read) {
        count += 1
        if isPlanted(.readJoinsSentRound), !rounds.isEmpty {
            return rounds[rounds.count - 1].reads.append(read)
        }
        gathering.append(read)
    }

    /// Assigns all gathered reads to the round that starts now. Later reads must wait for another
    /// round.
    mutating func startRound(_ number: UInt64, index: LogIndex, retryAt: Instant) {
        guard !gathering.isEmpty else { return }
        rounds.append(Round(number: number, index: index, reads: gathering, retryAt: retryAt))
        gathering = []
    }

    /// Removes the reads of all rounds through `number`, and returns each read with its read index.
    mutating func takeConfirmed(through number: UInt64) -> [(Read, LogIndex)] {
        let done = rounds.firstIndex { $0.number > number } ?? rounds.count
        var confirmed: [(Read, LogIndex)] = []
        for place in 0..<done {
            for read in rounds[place].reads { confirmed.append((read, rounds[place].index)) }
        }
        rounds.removeFirst(done)
        count -= confirmed.count
        return confirmed
    }

    /// Removes all reads, and returns the tokens of this replica's own reads. Followers learn of
    /// the end of the leadership by themselves.
    mutating func takeLocalTokens() -> [ReadToken] {
        let all = rounds.flatMap(\.reads) + gathering
        self = ReadQueue()
        return all.compactMap { read in
            if case .local(let token) = read { token } else { nil }
        }
    }
}
