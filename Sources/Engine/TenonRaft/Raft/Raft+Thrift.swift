internal import TenonCore

/// Thrifty replication: a busy leader sends at once only to the followers of its last quorum.
///
/// The other followers are *spare*. They get the entries of a pause in one append, and write them
/// with one sync. If a commit is late, the pause ends, and a spare follower can take the place of
/// the slow member. No rule for quorums changes: the pause acts like a slower network.
///
/// With many groups, few entries of one group fall into a short pause. So a group that shares its
/// heartbeats (Rule C15) pauses until its next tick.
extension Raft {
    /// The number of commits that a short pause should span.
    private static let commitsPerPause = 32

    /// Whether the group consists of near voters with data, and nothing about it changes.
    ///
    /// A witness would win each race, and leave the leader with the only current data.
    private var allowsThrift: Bool {
        roundTrips.isEmpty && leadership.transfer == nil && history.isPlain
    }

    // MARK: Entries

    private var hasLongPauses: Bool { sharesHeartbeats && configuration.spareDelay > .zero }

    /// The bounds of a short pause, and of the wait for a late commit.
    private var pauseBounds: ClosedRange<TimeSpan> {
        let least = configuration.spareDelay
        return least...(least > .zero ? max(least, ownInterval) : least)
    }

    private var shortPause: TimeSpan {
        leadership.commits.span(ofCommits: Raft.commitsPerPause, within: pauseBounds)
    }

    /// The time at which a pause ends, because the quorum has not answered.
    private var lateCommit: Instant { leadership.commits.deadline(within: pauseBounds) }

    /// The time at which the spare followers need their entries; nil if they lack none.
    var pauseEnd: Instant? { leadership.entryThrift.pauseEnd.map { min($0, lateCommit) } }

    mutating func countForThrift(_ kind: EntryKind, bytes: Int) {
        if hasLongPauses {
            leadership.entryThrift.count(
                now: clock, delay: tickInterval, streakMin: Thrift.longStreakMin)
        } else {
            leadership.entryThrift.count(now: clock, delay: shortPause)
        }
        leadership.commits.proposed(now: clock)
        leadership.entryThrift.count(bytes: bytes)
        if kind != .commands { leadership.entryThrift.endStreak() }
    }

    /// Begins or continues a pause of the spare followers. Returns false if they get entries now.
    mutating func pauseSpareFollowers() -> Bool {
        let last = log.lastIndex
        guard leadership.entryThrift.isDense, allowsThrift, clock < lateCommit,
            leadership.progress.indices.contains(where: {
                leadership.progress[$0].next <= last && leadership.progress[$0].canWait
            })
        else { return false }
        let latest = hasLongPauses ? leadership.tickDeadline : clock + shortPause
        return leadership.entryThrift.pause(now: clock, until: latest)
    }

    /// Whether the follower has every entry on disk or in flight, except those of a pause.
    func isSupplied(_ progress: Progress) -> Bool {
        progress.state == .replicate && progress.next > log.lastIndex
            || progress.canWait && leadership.entryThrift.pauseEnd != nil
    }

    /// Notes which followers the last commit did not need.
    mutating func noteSpareFollowers() {
        leadership.commits.committed(now: clock, isComplete: commit == log.lastIndex)
        for position in leadership.progress.indices {
            leadership.progress[position].isSpare = leadership.progress[position].match < commit
        }
    }

    /// Ends the pause, because a follower needs the newest entries for a read.
    mutating func supplySpareFollowers() {
        leadership.entryThrift.endStreak()
        if leadership.entryThrift.pauseEnd != nil { output.isReplicationDue = true }
    }

    // MARK: Reads

    /// Starts the heartbeat round that confirms the gathered reads.
    mutating func startReadRound() {
        let delay = configuration.spareDelay
        // A lease with the promises of all followers survives the loss of one.
        let hasSpare = allowsThrift && !usesLeases
        if sharesHeartbeats { return startSharedRound(hasSpare: delay > .zero && hasSpare) }
        leadership.readThrift.count(now: clock, delay: delay)
        let isThrifty = leadership.readThrift.pause(now: clock, until: clock + delay) && hasSpare
        broadcastHeartbeat(omittingSpare: isThrifty)
        // If this round finds no quorum, a round with all followers comes soon.
        if isThrifty { leadership.heartbeatDeadline = clock + delay }
    }

    /// Notes which followers the confirmation of a round did not need.
    mutating func noteSpareFollowers(ofRound round: UInt64) {
        for position in leadership.progress.indices {
            leadership.progress[position].isSpareForReads =
                leadership.progress[position].confirmedRound < round
        }
    }
}
