internal import TenonCore

/// A follower's side of replication: appends, heartbeats, and the answers to them.
extension Raft {
    /// Handles entries from the leader. A rejection leaves at once. An acknowledgement waits until
    /// the entries are durable (see ``answerAppends()``).
    mutating func receive(_ append: RaftMessage.Append, from sender: ReplicaID) {
        guard !dropsEntries || append.entries.isEmpty,
            let configurations = configurations(of: append)
        else { return }
        let end = append.previous.index.advanced(by: append.entries.count)
        // Committed entries are equal in both logs, so only the other entries are compared.
        // Committed entries can also lie before the base, where this log has no terms to compare.
        let known = max(0, append.previous.index.distance(to: commit))
        if known < append.entries.count || end >= commit {
            let previous =
                known == 0
                ? append.previous : LogPosition(index: commit, term: log.term(at: commit) ?? .zero)
            guard log.term(at: previous.index) == previous.term else {
                return reject(append, to: sender)
            }
            let new = append.entries.dropFirst(known)
            guard isPossible(new, after: previous) else { return reached(.wrongAppendIgnored) }
            take(new, configurations)
            following.matched = max(following.matched, end)
        }
        following.owesAnswer = true
        followCommit(of: append)
    }

    mutating func receive(_ heartbeat: RaftMessage.Heartbeat, from sender: ReplicaID) {
        advanceCommit(to: max(commit, min(heartbeat.commit, following.matched)))
        following.leaderClock = PeerClock(
            replica: sender, wallTime: heartbeat.wallTime, sampledAt: clock, roundTrip: nil)
        if let closed = heartbeat.closed { receive(closed) }
        heldInTwoSites = max(heldInTwoSites, heartbeat.heldInTwoSites)
        // While the replica drops entries, it reports no loss, so its leader waits as for a slow
        // disk. The first answer afterwards makes the leader send the entries again.
        let sent =
            dropsEntries ? min(heartbeat.sentThrough, following.matched) : heartbeat.sentThrough
        let answer = RaftMessage.HeartbeatAnswer(
            round: heartbeat.round, sentAt: heartbeat.sentAt, sentThrough: sent,
            wallTime: wallTime, received: following.matched, durable: durablyMatched,
            applied: applied, isLogFull: isLogFull, hasLogBacklog: reportsLogBacklog,
            isDiskSlow: isDiskSlow, isPromised: heartbeat.wantsPromise && isKnownAtStart,
            question: closedQuestion)
        if heartbeat.wantsPromise { givePromise() }
        send(.heartbeatAnswer(answer), to: sender)
        tellLoss(to: sender)
    }

    /// The last index that this replica may acknowledge: equal to the leader's log, and on disk.
    private var durablyMatched: LogIndex {
        isPlanted(.acknowledgedBeforeDurable)
            ? following.matched : min(following.matched, writes.durable)
    }

    /// Whether the leader waits for an acknowledgement. This is so after progress, and after a
    /// repeated append. The answer to a repeated append waits until all matching entries are
    /// durable.
    var isAnswerDue: Bool {
        guard role == .follower, leader != nil else { return false }
        return durablyMatched > following.acknowledged
            || (following.owesAnswer && writes.durable >= following.matched)
    }

    /// Acknowledges all appends with one message, as far as their entries are durable.
    mutating func answerAppends() {
        if let message = takeAcknowledgement() { output.messages.append(message) }
    }

    /// Returns the acknowledgement that the next ``Ready`` would contain; nil if none is due.
    package mutating func takeAcknowledgement() -> RaftMessage? {
        guard isAnswerDue, let leader else { return nil }
        following.acknowledged = durablyMatched
        following.owesAnswer = writes.durable < following.matched
        return message(.appendAccepted(match: durablyMatched), to: leader)
    }

    /// Rejects an append. The hint is the last position at which the logs may agree: the last entry
    /// whose term is not above the term that the leader named.
    private mutating func reject(_ append: RaftMessage.Append, to sender: ReplicaID) {
        reached(.appendRejected)
        let hint = log.lastPosition(atMost: append.previous.index, term: append.previous.term)
        send(.appendRejected(previous: append.previous.index, hint: hint), to: sender)
    }

    /// Whether the leader of this term can have `entries` after `previous`, which is in both logs.
    /// The leader's log contains every committed entry. Within its term, a leader changes no entry
    /// that it has sent.
    private func isPossible(_ entries: ArraySlice<Entry>, after previous: LogPosition) -> Bool {
        guard let first = entries.first else { return true }
        let conflict = entries.first { log.term(at: $0.index) != $0.term }
        return first.term >= previous.term && conflict.map { $0.index > following.matched } ?? true
    }

    /// Appends the new entries among `entries`. The entry before them is in both logs.
    private mutating func take(
        _ entries: ArraySlice<Entry>, _ configurations: [MembershipHistory.Element]
    ) {
        let conflict = entries.firstIndex { log.term(at: $0.index) != $0.term }
        guard
            let first = isPlanted(.committedSuffixTruncated) ? entries.indices.first : conflict
        else { return }
        let start = entries[first].index
        dropAside()
        if start <= log.lastIndex { truncate(from: start) }
        for entry in entries[first...] { log.append(entry) }
        for element in configurations where element.index >= start {
            history.append(element.membership, at: element.index)
        }
    }

    /// Removes entries of an earlier leader that never committed.
    private mutating func truncate(from index: LogIndex) {
        precondition(index > commit, "truncating at \(index), committed \(commit)")
        precondition(
            index > following.matched, "truncating at \(index), matched \(following.matched)")
        reached(.entriesTruncated)
        log.truncate(from: index)
        writes.truncate(from: index)
        _ = history.truncate(from: index)
    }

    /// Returns the configurations in an append. Returns nil if the entries cannot be part of a log
    /// of this term. The replica must then ignore the whole message.
    private func configurations(
        of append: RaftMessage.Append
    ) -> [MembershipHistory.Element]? {
        var last = append.previous
        var found: [MembershipHistory.Element] = []
        for entry in append.entries {
            guard entry.index == last.index.next, entry.term >= last.term else { return nil }
            if entry.kind == .configuration {
                do {
                    let membership = try Membership(payload: entry.payload)
                    found.append(.init(index: entry.index, membership: membership))
                } catch {
                    return nil
                }
            }
            last = entry.position
        }
        return last.term <= term ? found : nil
    }
}
