internal import TenonCore

/// The way in which a leader sends entries to one follower.
package enum ReplicationState: UInt8, Sendable, Hashable {
    /// The leader sends one append at a time, to find the last entry that both logs share.
    case probe
    /// The leader streams appends, as far as the window allows.
    case replicate
    /// The follower needs trimmed entries, or all entries of a long log. The leader sends no
    /// entries until the follower has a snapshot.
    case snapshot
}

/// A leader's knowledge of one follower, with the appends in flight.
///
/// - Invariant: `match < next`.
struct Progress: Sendable {
    /// An append that the follower has not acknowledged yet.
    struct Inflight: Sendable {
        var last: LogIndex
        var bytes: Int
    }

    let member: Member
    /// The lag of the follower's node; see ``RoundTrips``.
    var lag = TimeSpan.zero
    private(set) var state = ReplicationState.probe
    /// The follower has the leader's log on disk through this index.
    private(set) var match = LogIndex.zero
    /// The last index that the follower had applied at its newest answer. The actual index can be
    /// higher, for example after a snapshot.
    private(set) var applied = LogIndex.zero
    /// The time at which ``match`` last rose.
    private(set) var advancedAt: Instant
    /// The index of the next entry to send.
    private(set) var next: LogIndex
    /// Whether a third node relays messages to the follower (Rule C8). Relayed messages arrive in
    /// any order, so the follower stays in state `probe`, with one append at a time.
    private(set) var isRelayed = false
    /// Whether the leader knows the last shared entry. Used in state `probe`.
    private var isAgreed = false
    /// The last index of the probe in flight; nil if the leader may send a probe.
    private(set) var probeEnd: LogIndex?
    /// The leader sends entries again when the follower has this index. Used in state `snapshot`.
    private var snapshotFloor = LogIndex.zero
    /// The last index through which the logs could agree, by the newest rejection or snapshot.
    var lastHint: LogIndex?
    /// The last entry of the snapshot that the follower receives, or has received from this leader.
    var snapshotIndex: LogIndex?
    /// Whether this leader has ever requested a snapshot for the follower.
    private(set) var wasOfferedSnapshot = false
    /// Appends in flight, oldest first.
    private(set) var inflight: [Inflight] = []
    private(set) var inflightBytes = 0
    /// Bytes of entries that the link to the follower can take until the node sets a new value.
    private(set) var linkSpace = Int.max
    /// The heartbeat round during which the last probe left. Answers to this round or an earlier
    /// round cannot show that the probe was lost.
    private(set) var sentRound: UInt64 = 0
    /// The newest heartbeat round that the follower has answered.
    private(set) var answeredRound: UInt64 = 0
    /// The newest round that confirms reads: a heartbeat round, or a shared round (Rule C15).
    private(set) var confirmedRound: UInt64 = 0
    /// Whether the heartbeats of the nodes speak for the follower (Rule C15).
    private(set) var isShared = false
    /// The start of the newest round trip: the time at which the answered heartbeat was *sent*
    /// (Rule C1). In an idle group, heartbeats between the nodes count (Rule C9).
    private(set) var heardAt: Instant
    /// The sending time of the newest heartbeat or shared round that the follower answered with a
    /// promise (Rule C3).
    private(set) var promisedAt = Instant.zero
    /// The sending time of the newest heartbeat of this term that the follower answered; zero
    /// before the first answer.
    private(set) var answeredAt = Instant.zero
    /// The question in the follower's newest answer (Rule S8).
    private(set) var closedQuestion: ClosedQuestion?
    /// The follower's wall clock, from its newest answer.
    private(set) var clock: PeerClock?
    /// Whether the follower's log was full at its newest answer.
    private(set) var isLogFull = false
    /// Whether slow flushes were the only cause of ``isLogFull``.
    private(set) var hasLogBacklog = false
    /// Whether the follower's disk was slow at its newest answer.
    private(set) var isDiskSlow = false
    /// Whether the last commit did not need this follower.
    var isSpare = false
    /// Whether the last confirmation of reads did not need this follower.
    var isSpareForReads = false
    /// Whether the leader's last attempt to send left no entry behind.
    var wasCurrent = false

    init(member: Member, next: LogIndex, now: Instant) {
        self.member = member
        self.next = next
        heardAt = now
        advancedAt = now
    }

    var replica: ReplicaID { member.replica }

    /// Whether new entries may wait for the end of a pause; see ``Thrift``.
    var canWait: Bool { isSpare && wasCurrent && state == .replicate }

    /// The last index that the follower has. Before the first answer, the leader assumes that the
    /// follower has everything before ``next``.
    var reached: LogIndex { match == .zero ? next.previous : match }

    /// The last index that the leader has sent to the follower.
    var sentThrough: LogIndex {
        switch state {
        case .probe: probeEnd ?? match
        case .replicate: next.previous
        case .snapshot: match
        }
    }

    /// Whether the leader may send an append now. `last` is the end of the leader's log.
    func maySend(last: LogIndex, _ bounds: Raft.Configuration) -> Bool {
        isDue(last: last, bounds) && (linkSpace > 0 || next > last)
    }

    /// Whether only a busy link keeps the follower from getting entries.
    func waitsForLink(last: LogIndex, _ bounds: Raft.Configuration) -> Bool {
        linkSpace <= 0 && next <= last && isDue(last: last, bounds)
    }

    /// Sets the bytes of entries that the link can take now.
    /// - Returns: whether entries that waited for the link can continue.
    mutating func take(linkSpace room: Int) -> Bool {
        defer { linkSpace = room }
        return linkSpace <= 0 && room > 0
    }

    private func isDue(last: LogIndex, _ bounds: Raft.Configuration) -> Bool {
        switch state {
        // Send a probe even without entries: its answer names the last shared entry.
        case .probe: probeEnd == nil && (!isAgreed || next <= last)
        case .replicate:
            next <= last && inflight.count < bounds.windowMessagesMax(lag: lag)
                && inflightBytes < bounds.windowBytesMax
        case .snapshot: false
        }
    }

    /// Records an append that left during heartbeat round `round`, with `count` entries from
    /// ``next`` on.
    mutating func sent(count: Int, bytes: Int, round: UInt64) {
        let end = next.advanced(by: count - 1)
        if state == .probe {
            probeEnd = end
            sentRound = round
        } else {
            next = end.next
        }
        if count > 0 {
            inflight.append(Inflight(last: end, bytes: bytes))
            inflightBytes += bytes
            if linkSpace != .max { linkSpace -= bytes }
        }
    }

    /// Records that the follower has the log on disk through `index`.
    mutating func accepted(_ index: LogIndex, now: Instant) {
        if index > match { advancedAt = now }
        match = max(match, index)
        next = max(next, match.next)
        agreed(through: index)
        // A slice of the array would make the removal copy the array.
        var count = 0
        while count < inflight.count, inflight[count].last <= match {
            inflightBytes -= inflight[count].bytes
            count += 1
        }
        inflight.removeFirst(count)
    }

    /// Records that both logs are equal through `index`, on disk or not. This ends the probing.
    mutating func agreed(through index: LogIndex) {
        switch state {
        case .replicate:
            return
        case .probe:
            guard index >= next.previous else { return }
            if isRelayed {
                guard index >= probeEnd ?? next.previous else { return }
                next = index.next
                probeEnd = nil
                isAgreed = true
                return
            }
            next = max(index, probeEnd ?? .zero).next
        case .snapshot:
            guard index >= snapshotFloor else { return }
            next = index.next
        }
        state = .replicate
        probeEnd = nil
    }

    /// Records a rejected append: the follower's log differs at index `rejected`. The logs may
    /// agree through `guess`.
    /// - Returns: whether the leader must probe again. Outdated rejections change nothing.
    mutating func rejected(_ rejected: LogIndex, guess: LogIndex) -> Bool {
        guard rejected > match else { return false }
        switch state {
        case .snapshot: return false
        case .probe where rejected != next.previous: return false
        case .replicate where rejected >= next: return false
        case .probe, .replicate: break
        }
        becomeProbe(next: max(match, min(guess, rejected.previous)).next, round: sentRound)
        return true
    }

    /// Probes again if a heartbeat answer shows that an append was lost.
    ///
    /// The answer describes the follower at the arrival of the heartbeat. An append that left after
    /// the start of that heartbeat round may still arrive.
    mutating func noticeLoss(_ answer: RaftMessage.HeartbeatAnswer, round: UInt64) {
        guard state != .snapshot, answer.round > sentRound, answer.received < answer.sentThrough
        else { return }
        becomeProbe(next: max(match, min(answer.received, next.previous)).next, round: round)
    }

    /// Records that the heartbeat of `round` has passed appends on their way.
    mutating func passed(by round: UInt64) { sentRound = round }

    /// Records that the follower has lost its entries after `index` (Rule L7).
    mutating func lost(after index: LogIndex, round: UInt64) {
        guard index < match else { return }
        match = index
        guard state != .snapshot else { return }
        becomeProbe(next: index.next, round: round)
    }

    mutating func becomeProbe(next: LogIndex, round: UInt64) {
        state = .probe
        self.next = next
        sentRound = round
        probeEnd = nil
        isAgreed = false
        inflight.removeAll(keepingCapacity: true)
        inflightBytes = 0
    }

    /// Sets whether a third node relays messages to the follower (Rule C8). After a change,
    /// messages in flight may be lost or late, so the leader probes again.
    /// - Returns: whether the route has changed.
    mutating func take(relay: Bool, round: UInt64) -> Bool {
        guard relay != isRelayed else { return false }
        isRelayed = relay
        if state != .snapshot { restart(round: round) }
        return true
    }

    /// Forgets the appends in flight, because the connection is gone.
    mutating func restart(round: UInt64) { becomeProbe(next: match.next, round: round) }

    /// Stops sending entries until the follower has a snapshot. The leader's log starts after
    /// `base`, so the snapshot must reach `base`. An empty log never ends the wait.
    mutating func becomeSnapshot(base: LogIndex) {
        becomeProbe(next: match.next, round: sentRound)
        state = .snapshot
        snapshotFloor = max(base, LogIndex(1))
        wasOfferedSnapshot = true
    }

    /// Ends the wait for a snapshot, and probes again. `index` is the snapshot's position, or nil
    /// if no snapshot arrived.
    ///
    /// After a failure, the leader first waits for the answer to a heartbeat that left after
    /// `round`. So the leader does not flood a follower that cannot take snapshots.
    mutating func snapshotEnded(at index: LogIndex?, round: UInt64) {
        guard state == .snapshot else { return }
        becomeProbe(next: max(match, index ?? match).next, round: round)
        guard let index else {
            probeEnd = match.next
            return snapshotIndex = nil
        }
        // The follower's acknowledgement can come later than this report.
        lastHint = index
    }

    /// Records that the group becomes idle. The follower knows that its whole log is committed, and
    /// sends no more answers until the group wakes.
    mutating func rested() { applied = match }

    /// Records a round trip to the follower's node that began at `moment`. In an idle group, such a
    /// round trip counts for the follower (Rule C9).
    mutating func heard(at moment: Instant) { heardAt = max(heardAt, moment) }

    /// Records that the follower was in the leader's term after the start of `round`.
    mutating func confirmed(round: UInt64) { confirmedRound = max(confirmedRound, round) }

    /// Records a promise that the follower has given after `moment`.
    mutating func promised(at moment: Instant) { promisedAt = max(promisedAt, moment) }

    /// Records how the follower is heard.
    /// - Returns: whether the follower can do without the heartbeats of its group.
    mutating func take(_ contact: Raft.Contact, now: Instant) -> Bool {
        let wasShared = exchange(&isShared, with: false)
        switch contact {
        case .absent: return true
        case .own:
            // The first heartbeat of the group needs time for its answer.
            if wasShared { heard(at: now) }
            return false
        case .shared(let moment):
            isShared = true
            heard(at: min(moment, now))
            return state == .replicate && !isLogFull && !member.isWitness
        }
    }

    /// Records the answer to a heartbeat, which arrived at `now`. An older answer changes nothing.
    mutating func heard(_ answer: RaftMessage.HeartbeatAnswer, now: Instant) {
        guard answer.round > answeredRound else { return }
        answeredRound = answer.round
        confirmed(round: answer.round)
        heardAt = max(heardAt, min(answer.sentAt, now))
        answeredAt = max(answeredAt, min(answer.sentAt, now))
        closedQuestion = answer.question
        applied = answer.applied
        if answer.isPromised { promised(at: min(answer.sentAt, now)) }
        isLogFull = answer.isLogFull
        hasLogBacklog = answer.hasLogBacklog
        isDiskSlow = answer.isDiskSlow
        clock = PeerClock(
            replica: replica, wallTime: answer.wallTime, sampledAt: now,
            roundTrip: now.since(answer.sentAt))
    }
}
