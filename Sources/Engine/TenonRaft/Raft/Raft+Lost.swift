package import TenonCore

/// Repair of a replica whose disk lost acknowledged entries (Rule L7).
///
/// The replica starts with the log before the first lost entry. Until the repair ends, it neither
/// votes nor stands for election, because its log is shorter than it has promised. The entries can
/// return in two ways:
///
/// - From a leader: the leader was elected without this replica, so the leader has every committed
///   entry.
/// - From any other replica, if there is no leader, for example after several replicas lost
///   entries. Both replicas must have the same entry after the gap. Logs that agree at an entry
///   also agree before this entry (log matching; section 3.5). Both replicas must also have the
///   same entry before the gap, because a leader may have replaced the entries there.
extension Raft {
    /// The extent of the loss.
    package struct Lost: Hashable, Sendable {
        /// The end of the log before the loss. The term has no meaning if the entry was not the
        /// last entry of its write.
        package var last: LogPosition
        /// The replica's term before the loss. No lost entry has a newer term.
        package var term: Term
        /// The intact entries after the first lost entry, in order.
        package var aside: [Entry]

        package init(last: LogPosition, term: Term, aside: [Entry] = []) {
            self.last = last
            self.term = term
            self.aside = aside
        }
    }

    /// A request for the entries after `previous` through `anchor`. A replica can answer if its log
    /// has both positions.
    package struct LostRange: Hashable, Sendable {
        package var previous: LogPosition
        package var anchor: LogPosition

        package init(previous: LogPosition, anchor: LogPosition) {
            self.previous = previous
            self.anchor = anchor
        }

        /// The index of the first requested entry.
        package var first: LogIndex { previous.index.next }
    }

    /// Whether no acknowledged entry is missing. Only then may the replica vote or stand for
    /// election.
    package var isWhole: Bool { lost == nil }

    /// The next missing entries; nil if no entry is missing.
    package var lostRange: LostRange? {
        guard let lost else { return nil }
        guard log.lastIndex < lost.last.index else { return nil }
        return LostRange(previous: log.last, anchor: lost.aside.first?.position ?? lost.last)
    }

    /// Returns entries for another replica that has lost them. Returns nil if this log does not
    /// contain both positions of the range. Returns an empty array if the entries are already
    /// trimmed.
    package func entries(for range: LostRange, bytesMax: Int) -> [Entry]? {
        guard range.previous.index < range.anchor.index,
            log.term(at: range.anchor.index) == range.anchor.term
        else { return nil }
        guard range.previous.index >= log.base.index else { return [] }
        guard log.term(at: range.previous.index) == range.previous.term else { return nil }
        return log.entries(from: range.first, through: range.anchor.index, bytesMax: bytesMax)
    }

    /// Adds the entries that another replica sent for `range`. Ignores entries that do not continue
    /// this log, or arrive too late.
    package mutating func restore(_ entries: [Entry], for range: LostRange, now: Instant) {
        advanceClock(to: now)
        guard lost != nil, range == lostRange, role != .leader,
            writes.nextUnwritten == log.lastIndex.next
        else { return }
        for entry in entries {
            guard let lost, entry.index == log.lastIndex.next, entry.index <= lost.last.index,
                entry.term >= log.last.term, entry.term <= range.anchor.term,
                entry.index < range.anchor.index || entry.term == range.anchor.term,
                entry.position != lost.aside.first?.position
            else { break }
            guard appendRepaired(entry) else { break }
            output.repaired.append(entry)
        }
        takeAside()
        if !output.repaired.isEmpty { writes.noteRepaired(end: log.lastIndex.next) }
        checkInvariants()
    }

    /// Adds the intact entries that now follow without a gap.
    private mutating func takeAside() {
        while let entry = lost?.aside.first, entry.index == log.lastIndex.next,
            entry.term >= log.last.term, appendRepaired(entry)
        {
            lost?.aside.removeFirst()
        }
    }

    private mutating func appendRepaired(_ entry: Entry) -> Bool {
        if entry.kind == .configuration {
            do {
                history.append(try Membership(payload: entry.payload), at: entry.index)
            } catch {
                return false
            }
        }
        log.append(entry)
        return true
    }

    /// Ends the repair if no acknowledged entry is missing any more. Either condition is enough:
    /// - The log is durable through its old end.
    /// - The log has a durable entry whose term is newer than every lost entry. The leader of this
    ///   term had every committed entry, and its log precedes this entry.
    mutating func noteWhole() {
        guard let lost else { return }
        let durable = log.term(at: writes.durable) ?? .zero
        guard writes.durable >= lost.last.index || durable > lost.term else { return }
        reached(.lostEntriesRestored)
        self.lost = nil
    }

    /// Forgets the intact entries after the gap, because the leader's entries or a snapshot replace
    /// them.
    mutating func dropAside() {
        guard lost?.aside.isEmpty == false else { return }
        lost?.aside = []
    }

    /// Tells the leader about the loss, because the leader still counts on the lost entries.
    mutating func tellLoss(to leader: ReplicaID) {
        guard lost != nil else { return }
        send(.lostEntries(after: following.matched), to: leader)
    }

    mutating func receiveLoss(after match: LogIndex, from follower: ReplicaID) {
        guard role == .leader, let position = leadership.position(of: follower),
            leadership.progress[position].match > match
        else { return }
        reached(.followerLostEntries)
        leadership.progress[position].lost(after: match, round: leadership.lastRound)
        output.isReplicationDue = true
    }
}
