internal import TenonCore
internal import TenonRaft

/// The facts about a tablet that all replicas must agree on.
///
/// The checker collects these facts from all replicas during the whole run, and compares each new
/// fact with the earlier facts.
struct TabletTruth {
    /// The content of the entry with one index and term.
    struct KnownEntry {
        var term: Term
        var digest: UInt64
        /// The term of the previous entry; nil while unknown.
        var previousTerm: Term?
    }

    /// All entries that any replica ever wrote, by index.
    private var entries: [[KnownEntry]]
    /// The terms of the committed entries, by index from 0.
    private(set) var committed: [Term]
    /// The term in which a replica first reported each entry as committed, by index. The terms
    /// never decrease.
    private var committedIn: [Term]
    /// The time at which a replica first reported each entry as committed, by index. The times
    /// never decrease. Zero for entries from before the tablet's log began.
    private var committedAt: [Instant]
    /// The log digest after each entry, by index; nil while unknown.
    private var digests: [UInt64?]
    /// The newest version that any replica has applied, and its index.
    var newest: (index: LogIndex, version: Timestamp)
    /// The newest configuration that any replica reported as committed; nil before the first
    /// report.
    private(set) var membership: Membership?
    /// Each committed rule of acknowledgement, and the commit index at which it was first reported.
    private var rules: [(since: LogIndex, rule: AcknowledgementRule)] = []
    private var leaders: [Term: ReplicaID] = [:]
    private var votes: [Ballot: ReplicaID] = [:]

    private struct Ballot: Hashable {
        var term: Term
        var voter: ReplicaID
    }

    /// The facts about a new tablet. Its log begins after `birth`, and its versions are above
    /// `version`.
    init(birth: LogPosition = .zero, version: Timestamp = .zero) {
        let count = Int(birth.index.rawValue) + 1
        entries = Array(repeating: [], count: count)
        committed = Array(repeating: birth.term, count: count)
        committedIn = committed
        committedAt = Array(repeating: .zero, count: count)
        digests = Array(repeating: nil, count: count)
        newest = (birth.index, version)
    }

    var lastCommitted: LogIndex { LogIndex(UInt64(committed.count - 1)) }

    /// The term of the committed entry at `index`; nil if no entry is committed there.
    func committedTerm(at index: LogIndex) -> Term? {
        index <= lastCommitted ? committed[Int(index.rawValue)] : nil
    }

    /// Notes an entry that a replica writes.
    ///
    /// - Returns: the contradiction to an earlier fact; nil if there is none.
    mutating func note(_ entry: Entry, after previousTerm: Term?) -> String? {
        let place = Int(entry.index.rawValue)
        while entries.count <= place { entries.append([]) }
        let digest = TabletTruth.digest(of: entry)
        guard let known = entries[place].firstIndex(where: { $0.term == entry.term }) else {
            entries[place].append(
                KnownEntry(term: entry.term, digest: digest, previousTerm: previousTerm))
            return nil
        }
        if entries[place][known].digest != digest {
            return "entry \(entry.index) of term \(entry.term) has two contents"
        }
        guard let previousTerm else { return nil }
        guard let knownTerm = entries[place][known].previousTerm else {
            entries[place][known].previousTerm = previousTerm
            return nil
        }
        return knownTerm == previousTerm
            ? nil
            : "entry \(entry.index) of term \(entry.term) follows one of term \(previousTerm) "
                + "here and of term \(knownTerm) there"
    }

    /// Whether any replica wrote an entry with this index, term and content.
    func knows(_ entry: Entry) -> Bool {
        let place = Int(entry.index.rawValue)
        guard place < entries.count else { return false }
        return entries[place].contains {
            $0.term == entry.term && $0.digest == TabletTruth.digest(of: entry)
        }
    }

    private static func digest(of entry: Entry) -> UInt64 {
        var digest = Digest(value: UInt64(entry.kind.rawValue))
        digest.combine(entry.payload)
        return digest.value
    }

    /// Notes that the entry after the last committed entry is committed.
    mutating func commitNext(_ term: Term, in current: Term, at now: Instant) {
        committed.append(term)
        committedAt.append(now)
        committedIn.append(max(current, committedIn[committedIn.count - 1]))
    }

    /// Notes a committed configuration.
    mutating func note(committed other: Membership) {
        guard other.number > membership?.number ?? Generation(0) else { return }
        membership = other
        rules.append((lastCommitted, other.acknowledgement.rule))
    }

    /// The last rule that was reported as committed before the entry at `index`; nil without one.
    func rule(before index: LogIndex) -> AcknowledgementRule? {
        rules.last { $0.since < index }?.rule
    }

    /// The last entry that was committed in a term before `term`. Every leader of `term` must have
    /// this entry.
    ///
    /// Delayed votes can elect a leader after newer terms have begun. This leader need not have the
    /// entries of the newer terms.
    func lastCommitted(before term: Term) -> LogIndex {
        LogIndex(UInt64((committedIn.lastIndex { $0 < term } ?? 0)))
    }

    /// The last entry that a replica reported as committed before `moment`.
    func lastCommitted(before moment: Instant) -> LogIndex {
        LogIndex(UInt64(committedAt.lastIndex { $0 < moment } ?? 0))
    }

    /// Notes the log digest after the entry at `index`.
    ///
    /// - Returns: the contradiction to an earlier digest; nil if there is none.
    mutating func note(digest: UInt64, at index: LogIndex) -> String? {
        let place = Int(index.rawValue)
        while digests.count <= place { digests.append(nil) }
        guard let known = digests[place] else {
            digests[place] = digest
            return nil
        }
        return known == digest
            ? nil
            : "at \(index) the log digest is \(hexadecimal(digest, digits: 16)), elsewhere "
                + hexadecimal(known, digits: 16)
    }

    /// Notes a leader, and returns another leader of the same term if there was one.
    mutating func note(leader: ReplicaID, of term: Term) -> ReplicaID? {
        defer { leaders[term] = leader }
        return leaders[term].flatMap { $0 == leader ? nil : $0 }
    }

    /// Notes a vote, and returns another vote of the same voter in the same term if there was one.
    mutating func note(
        vote candidate: ReplicaID, by voter: ReplicaID, in term: Term
    ) -> ReplicaID? {
        let ballot = Ballot(term: term, voter: voter)
        defer { votes[ballot] = candidate }
        return votes[ballot].flatMap { $0 == candidate ? nil : $0 }
    }

    /// Whether the checker has seen `voter` vote for `candidate` in `term`.
    func hasVoted(_ voter: ReplicaID, for candidate: ReplicaID, in term: Term) -> Bool {
        votes[Ballot(term: term, voter: voter)] == candidate
    }
}
