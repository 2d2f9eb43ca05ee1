import TenonCore
import TenonKV
import TenonRaft
import TenonWire

/// The check of a leader's entries by their versions (Rule S2).
extension Tablet {
    /// The largest distance between two versions that still counts as a logical step. A millisecond
    /// has this many versions.
    private static let logicalStepsMax: UInt64 = 1 << 16

    /// Returns `append` without the first entry whose version is too far ahead of `latest`, and
    /// without all entries after this entry.
    ///
    /// The effect is as if these entries had not arrived. The leader sends them again, and the
    /// agreed clock may have reached their versions by then.
    ///
    /// The voter also keeps such an entry out of its log. An entry that is in the log, but not
    /// acknowledged, would block all later entries of the tablet. Committed entries pass, because
    /// they no longer depend on this replica.
    ///
    /// - Parameter knowsTime: false after a start, when a refusal says nothing about a clock.
    func timely(
        _ append: RaftMessage.Append, notAfter latest: Timestamp,
        knowsTime: @autoclosure () -> Bool = true, now: Instant
    ) -> RaftMessage.Append {
        var last: Timestamp?
        for (index, entry) in append.entries.enumerated() where entry.kind == .commands {
            guard let stamps = CommandBatch.stamps(of: entry.payload) else { continue }
            let isTimely =
                stamps.last <= latest || entry.index <= append.commit
                || raft.term(at: entry.index) == entry.term
                || isLogicalStep(to: stamps.last, from: last ?? lastTimestamp(before: entry.index))
            guard isTimely else {
                return withhold(append, from: index, at: stamps.last, warns: knowsTime(), now: now)
            }
            last = stamps.last
        }
        return append
    }

    private func isLogicalStep(to timestamp: Timestamp, from last: Timestamp) -> Bool {
        timestamp <= last || timestamp.rawValue - last.rawValue <= Tablet.logicalStepsMax
    }

    /// Returns the version of the last command before `index`, from the log or from the state
    /// machine.
    func lastTimestamp(before index: LogIndex) -> Timestamp {
        // While the store is rebuilt, the log can begin long after the last applied entry.
        let start = max(machine.appliedIndex, raft.basePosition.index)
        var position = min(index, raft.lastPosition.index.next)
        while position > start.next {
            position = position.previous
            if let entry = raft.entry(at: position), entry.kind == .commands,
                let stamps = CommandBatch.stamps(of: entry.payload)
            {
                return stamps.last
            }
        }
        return machine.lastVersion
    }

    private func withhold(
        _ append: RaftMessage.Append, from index: Int, at timestamp: Timestamp, warns: Bool,
        now: Instant
    ) -> RaftMessage.Append {
        reached(.untimelyEntryWithheld)
        var taken = append
        taken.entries = Array(append.entries[..<index])
        if warns, timestamps.refused(now: now) {
            requestOutput.notices.append(
                Notice(
                    .warning, .entryUntimely, tablet: id,
                    "tablet \(id): entry \(append.entries[index].index) has a time "
                        + "(\(timestamp.wallTime.milliseconds) ms) more than 500 ms ahead of the "
                        + "agreed one: not acknowledged"))
        }
        return taken
    }

    /// Steps down if this leader's versions stay so far ahead of the clocks that no voter accepts
    /// its entries. A new leader continues without these entries.
    func stepDownIfUntimely(latest: Timestamp, now: Instant) {
        let isUntimely =
            raft.role == .leader && raft.lastPosition.index > raft.commit && isLogAhead(of: latest)
        guard timestamps.note(isAhead: isUntimely, now: now) else { return }
        reached(.untimelyLeaderSteppedDown)
        raft.stepDown(now: now)
    }

    /// Whether the last version in the log is above `latest`, and is no logical step.
    ///
    /// After a restart, ``clock`` does not know the entries that are not applied yet.
    private func isLogAhead(of latest: Timestamp) -> Bool {
        let last = lastTimestamp(before: raft.lastPosition.index.next)
        return last > latest && !isLogicalStep(to: last, from: machine.lastVersion)
    }
}
