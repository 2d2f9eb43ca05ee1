package import TenonCore

/// The beginning of the log: trimming, and snapshots for followers that need trimmed entries.
extension Raft {
    /// Removes the entries through `index`, which the state machine has flushed. The log keeps the
    /// term and the configuration at `index`.
    ///
    /// - Precondition: everything through `index` is applied and durable in the log (Rule L5).
    package mutating func trim(through index: LogIndex) {
        guard index > log.base.index else { return }
        precondition(
            index <= applied && index <= writes.durable,
            "trimming through \(index), applied \(applied), durable \(writes.durable)")
        log.trim(through: index)
        history.trim(through: index)
        checkInvariants()
    }

    /// Continues the log after a durable snapshot that has replaced the state machine's data.
    ///
    /// If the log contains `position`, later entries stay, because the replica may have
    /// acknowledged them. Otherwise, the replica drops the whole log, also on disk
    /// (``Ready/logReset``). It acknowledges the snapshot when the reset is durable.
    ///
    /// - Parameter membership: the configuration in force at `position`.
    /// - Returns: false if everything through `position` is already committed here. Nothing has
    ///   changed then.
    package mutating func installSnapshot(
        at position: LogPosition, membership: Membership, now: Instant
    ) -> Bool {
        advanceClock(to: now)
        let isNewer = position.index > commit || isPlanted(.snapshotOverNewerEntries)
        guard isNewer else {
            reached(.snapshotTooLateForLog)
            return false
        }
        // Even a leader can get a snapshot. Either another replica has deposed this leader without
        // its knowledge, or this leader does not know yet that its entries are committed.
        if position.term > term || role == .leader {
            reached(.snapshotEndedLeadership)
            becomeFollower(max(term, position.term))
        }
        let isContinued =
            log.term(at: position.index) == position.term && !isPlanted(.snapshotOverNewerEntries)
        reached(isContinued ? .snapshotContinuesLog : .snapshotReplacesLog)
        if isContinued {
            log.trim(through: position.index)
            history.trim(through: position.index)
        } else {
            log.reset(to: position)
            history = MembershipHistory(base: position.index, membership: membership)
        }
        // Entries through `position` that no ticket contains yet would leave a gap on disk.
        if !isContinued || writes.nextUnwritten <= position.index {
            writes.reset(to: position.index)
            output.logReset = position
        }
        dropAside()
        commit = position.index
        applied = position.index
        handedOut = position.index
        stall = ApplyStall()
        following.matched =
            isContinued ? max(following.matched, position.index) : position.index
        following.owesAnswer = true
        checkInvariants()
        return true
    }

    /// Continues the log after a snapshot at `position`, because the state machine's own data was
    /// lost (Rule L7). The log contains `position`, and ``Ready/committed`` returns later entries
    /// again.
    ///
    /// - Returns: false if the log cannot continue after `position`. Nothing has changed then.
    package mutating func rewind(
        to position: LogPosition, membership: Membership, now: Instant
    ) -> Bool {
        advanceClock(to: now)
        guard role != .leader, position.index <= commit, position.index >= log.base.index,
            log.term(at: position.index) == position.term
        else { return false }
        guard let rewound = membershipHistory(after: position.index, membership) else {
            return false
        }
        history = rewound
        handedOut = position.index
        applied = position.index
        stall = ApplyStall()
        checkInvariants()
        return true
    }

    /// Returns the configurations of the log after a snapshot at `index`; nil if one of them is
    /// malformed.
    ///
    /// ``history`` does not have all of them (Rule C4). Its first configuration comes from the last
    /// flush before the start, which can be after `index`. Without a flush, it comes from the
    /// replica's record, which can be outdated.
    private func membershipHistory(
        after index: LogIndex, _ membership: Membership
    ) -> MembershipHistory? {
        var history = MembershipHistory(base: index, membership: membership)
        var next = index.next
        while next <= log.lastIndex {
            let entry = log[next]
            if entry.kind == .configuration {
                do throws(DecodingError) {
                    history.append(try Membership(payload: entry.payload), at: next)
                } catch {
                    return nil
                }
            }
            next = next.next
        }
        return history
    }

    /// Learns from the leader's snapshot that the entry at `position` is committed. If this log has
    /// the same entry, all earlier entries are committed, too. The replica then applies them,
    /// although the snapshot would skip them.
    ///
    /// Only the current leader is a safe source. Its log has every entry that was committed before
    /// its term, so this leader may count the replica's copy. With a snapshot from another replica,
    /// a leader of an older term could count the copy for its own, different entry at this index.
    package mutating func learnCommitted(
        _ position: LogPosition, from sender: ReplicaID, now: Instant
    ) {
        advanceClock(to: now)
        guard role == .follower, leader == sender, position.index > commit,
            log.term(at: position.index) == position.term
        else { return }
        following.matched = max(following.matched, position.index)
        advanceCommit(to: position.index)
        checkInvariants()
    }

    /// Reports that `replica` has installed a snapshot at `index`, or will soon. The leader then
    /// probes for the entries that the follower lacks.
    package mutating func snapshotInstalled(by replica: ReplicaID, at index: LogIndex) {
        endSnapshot(to: replica, at: min(index, log.lastIndex))
    }

    /// Reports that a snapshot did not arrive. The leader requests another snapshot when the
    /// follower answers again.
    package mutating func snapshotFailed(to replica: ReplicaID) {
        endSnapshot(to: replica, at: nil)
    }

    private mutating func endSnapshot(to replica: ReplicaID, at index: LogIndex?) {
        guard role == .leader, let position = leadership.position(of: replica) else { return }
        leadership.progress[position].snapshotEnded(at: index, round: leadership.lastRound)
        output.isReplicationDue = true
        checkInvariants()
    }

    /// Whether a member without entries should get a snapshot, although the log has all entries
    /// (Docs/Design/Membership.md).
    ///
    /// Only learners wait for such a snapshot, because commits may depend on a voter. If the
    /// snapshot fails, the learner gets the entries.
    func prefersSnapshot(for progress: Progress) -> Bool {
        log.payloadBytes > configuration.replayBytesMax && !membership.isVoter(progress.replica)
            && !progress.wasOfferedSnapshot && !progress.isRelayed && !progress.member.isWitness
    }

    /// Requests a snapshot for a follower, which gets no entries meanwhile.
    mutating func wantSnapshot(for position: Int) {
        leadership.progress[position].becomeSnapshot(base: log.base.index)
        output.snapshotsWanted.append(leadership.progress[position].replica)
    }
}

extension Raft {
    /// The last index that all followers have, except for followers that need a snapshot. nil if
    /// this replica does not lead, or if all followers need a snapshot.
    package var followersHave: LogIndex? {
        guard role == .leader else { return nil }
        let reached = leadership.progress.compactMap { progress in
            progress.state == .snapshot ? nil : progress.reached
        }
        return reached.filter { $0 >= log.base.index }.min()
    }

    /// Returns the last position through which ``trim(through:)`` may trim; nil if nothing can be
    /// trimmed.
    ///
    /// - Parameters:
    ///   - flushed: the last index that the store has on disk.
    ///   - bytes: payload bytes to keep for followers that lag.
    ///   - entriesMax: the largest number of entries to trim at a time.
    package func trimPoint(
        notAbove flushed: LogIndex, keepingBytes bytes: Int, entriesMax: Int = .max
    ) -> LogPosition? {
        log.trimPoint(
            notAbove: min(flushed, applied, writes.durable), keepingBytes: bytes,
            entriesMax: entriesMax)
    }
}
