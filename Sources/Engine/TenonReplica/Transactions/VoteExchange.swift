import TenonCore
import TenonKV
import TenonNodeBase

/// The work of a tablet's leader that ends transactions over tablets (Rule S10).
///
/// The exchange takes the events of the tablet's log and the messages of other leaders. It returns
/// messages, and steps for the log:
///
///     voted ──▶ asks for the other votes ──all yes──▶ step commit ──▶ committed
///                      │ a no                                            │ all have it
///                      ▼                                                 ▼
///                 step abort                                        step forget
///
/// All state can be rebuilt from the log, so a new leader starts with a new exchange.
///
/// - Invariant: The exchange decides each open transaction at most once.
struct VoteExchange {
    /// The time between two checks for unanswered messages, and before the first repetition.
    static let roundInterval = TimeSpan.milliseconds(100)
    /// The time after which a missing vote is demanded. The client may have died.
    static let patience = TimeSpan.seconds(1)
    /// The number of fast repetitions. Later repetitions come every ``patience``.
    private static let fastRepetitions: UInt8 = 20
    /// The number of messages of one round, above which further repetitions wait (Rule S9).
    private static let messagesPerRoundMax = 4_096

    /// An open transaction, or a remembered commit.
    private struct Entry {
        let header: TransactionHeader
        /// The tablet's own vote, or the commit.
        var own: Decision
        var isCommitted = false
        /// All votes so far.
        var votes: Decision
        /// The participants whose vote is missing. After the commit: that may lack the commit.
        var missing: ParticipantSet
        /// The participants that are known to have the commit.
        var confirmed: ParticipantSet = []
        var since: Instant
        var sentAt: Instant
        var repetition: UInt8 = 0
        var isDemanded = false
        /// Whether a participant was deleted before its vote arrived. The transaction then aborts,
        /// but only when all others have answered without a commit (Rule C10).
        var hasLostVote = false
        /// Whether the step that ends the present stage is on its way to the log.
        var isDecided = false

        var standing: TransactionMessage.Standing { isCommitted ? .committed(own) : .yes(own) }

        /// Takes the statement of another participant. Returns the step that it decides.
        mutating func take(_ standing: TransactionMessage.Standing, from sender: ParticipantSet)
            -> CommitStep?
        {
            switch (standing, isCommitted) {
            case (.committed, true), (.gone, true): missing.subtract(sender)
            case (.committed(let decision), false):
                confirmed.formUnion(sender)
                return decide(.commit(header.id, decision.joined(with: own)))
            case (.yes(let vote), false):
                votes = votes.joined(with: vote)
                return count(sender)
            case (.deleted, false):
                if isPlanted(.lostVoteCountsAsNo) { return decide(.abort(header.id)) }
                hasLostVote = hasLostVote || !missing.isDisjoint(with: sender)
                return count(sender)
            case (.no, false): return decide(.abort(header.id))
            case (.yes, true), (.no, true), (.gone, false), (.deleted, true): break
            }
            return nil
        }

        private mutating func count(_ voter: ParticipantSet) -> CommitStep? {
            missing.subtract(voter)
            guard missing.isEmpty else { return nil }
            return decide(hasLostVote ? .abort(header.id) : .commit(header.id, votes))
        }

        private mutating func decide(_ step: CommitStep) -> CommitStep? {
            exchange(&isDecided, with: true) ? nil : step
        }
    }

    private let tablet: TabletID
    private var entries = SlotTable<TransactionID, Entry>()
    private var messages: [TransactionMessage] = []
    private var steps: [CommitStep] = []
    /// Transactions whose `refuse` is on its way to the log.
    private var refusing: Set<TransactionID> = []
    /// Transactions whose part the node has refused lately. They get no second of patience.
    private var turnedAway: Set<TransactionID> = []
    private var lastRound = Instant.zero
    private var nextForgetting = Instant.zero
    /// Participants that do not answer. New transactions with them would only lock further keys.
    private(set) var silent: Set<TabletID> = []

    init(tablet: TabletID) { self.tablet = tablet }

    var hasMessages: Bool { !messages.isEmpty }
    /// Whether there is nothing to repeat, to propose or to send.
    var isIdle: Bool { entries.isEmpty && steps.isEmpty && messages.isEmpty }

    /// The time of the next call of ``runRound(now:)``; nil without work.
    var nextRound: Instant? {
        entries.isEmpty && steps.isEmpty ? nil : lastRound + VoteExchange.roundInterval
    }

    // MARK: The own log

    /// Takes an event of an applied entry.
    mutating func note(_ event: TransactionEvent, now: Instant) {
        switch event {
        case .voted(let header, let vote):
            if !refusing.isEmpty { refusing.remove(header.id) }
            let entry = makeEntry(header, vote, now: now)
            entries.remove(header.id)
            entries.findOrAdd(header.id, entry)
            send(entry.standing, header, to: entry.missing, demand: .answer)
        case .committed(let header, let decision):
            var entry = makeEntry(header, decision, now: now)
            entry.isCommitted = true
            send(entry.standing, header, to: entry.missing, demand: .none)
            let slot = entries.findOrAdd(header.id, entry)
            entry.missing.subtract(entries[slot].confirmed)
            entries[slot] = entry
            if isPlanted(.commitForgottenEarly) { forget(header.id) }
        case .declined(let header), .aborted(let header):
            refusing.remove(header.id)
            entries.remove(header.id)
            send(.no, header, to: others(in: header), demand: .none)
        }
        if entries.isEmpty { silent = [] }
    }

    private func makeEntry(_ header: TransactionHeader, _ own: Decision, now: Instant) -> Entry {
        Entry(
            header: header, own: own, votes: own, missing: others(in: header), since: now,
            sentAt: now)
    }

    private func others(in header: TransactionHeader) -> ParticipantSet {
        ParticipantSet(of: header) { $0 != tablet }
    }

    // MARK: Other participants

    /// Takes a message of another participant.
    ///
    /// - Parameters:
    ///   - lastVersion: the version of the last applied command.
    ///   - isPastVoting: whether the applied entries prove that the tablet casts no further vote.
    mutating func receive(
        _ message: TransactionMessage, lastVersion: Timestamp, isPastVoting: @autoclosure () -> Bool
    ) {
        precondition(message.to == tablet, "a message for tablet \(message.to) reaches \(tablet)")
        if !silent.isEmpty { silent.remove(message.from) }
        let known = entries.slot(of: message.header.id)
        if let known, entries[known].header.participants == message.header.participants {
            let sender = ParticipantSet(of: message.header) { $0 == message.from }
            if let step = entries[known].take(message.standing, from: sender) {
                steps.append(step)
            }
            let own = entries[known].standing
            // A sender that has the commit does not need this tablet's vote.
            if case .committed = message.standing, case .yes = own { return }
            return answer(message, own)
        }
        switch message.standing {
        case .yes where known != nil || isPastVoting(): answer(message, .no)
        case .yes where message.demand == .vote: refuse(message)
        case .yes where message.repetition > 0 && turnedAway.contains(message.header.id):
            refuse(message)
        // The tablet's own vote is not above the commit's version. So the tablet has applied its
        // vote, and has ended the transaction.
        case .committed(let decision) where lastVersion >= decision.version:
            reached(.commitReportedGone)
            answer(message, .gone)
        case .yes, .committed, .no, .gone, .deleted: break
        }
    }

    /// Notes whether the node has refused or accepted the part of a transaction (Rule Q6).
    mutating func note(partOf id: TransactionID, isRefused: Bool) {
        if turnedAway.count >= VoteExchange.messagesPerRoundMax { turnedAway = [] }
        if isRefused { turnedAway.insert(id) } else if !turnedAway.isEmpty { turnedAway.remove(id) }
    }

    /// Returns the time since which a transaction is open under this leader.
    func start(of id: TransactionID) -> Instant? { entries.slot(of: id).map { entries[$0].since } }

    private mutating func refuse(_ message: TransactionMessage) {
        if isPlanted(.refusedInMemory) { return answer(message, .no) }
        if refusing.insert(message.header.id).inserted { steps.append(.refuse(message.header)) }
    }

    /// Demands the missing votes of an open transaction at once, because an older transaction waits
    /// for its locks. If the two wait for each other, this transaction gets a no vote.
    mutating func demandVotes(for id: TransactionID) {
        guard let slot = entries.slot(of: id) else { return }
        var entry = entries[slot]
        guard !entry.isCommitted, !entry.isDecided, !entry.isDemanded else { return }
        reached(.voteDemanded)
        entry.isDemanded = true
        entries[slot] = entry
        send(entry.standing, entry.header, to: entry.missing, demand: .vote)
    }

    private mutating func answer(_ question: TransactionMessage, _ own: TransactionMessage.Standing)
    {
        guard question.demand != .none else { return }
        send(
            own, question.header, to: ParticipantSet(of: question.header) { $0 == question.from },
            demand: .none,
            repetition: question.repetition)
    }

    private mutating func send(
        _ standing: TransactionMessage.Standing, _ header: TransactionHeader,
        to receivers: ParticipantSet, demand: TransactionMessage.Demand, repetition: UInt8 = 0
    ) {
        receivers.forEachTablet(of: header) { receiver in
            messages.append(
                TransactionMessage(
                    header: header, from: tablet, to: receiver, standing: standing, demand: demand,
                    repetition: repetition))
        }
    }

    // MARK: Time

    /// Repeats unanswered messages, and forgets commits once per second. Does nothing before
    /// ``nextRound``.
    ///
    /// - Parameter lag: the lag of the most distant node. An answer needs a commit and a round trip.
    /// - Complexity: O(entries).
    mutating func runRound(now: Instant, lag: TimeSpan = .zero) {
        guard let nextRound, now >= nextRound else { return }
        lastRound = now
        silent = []
        var due: [(sentAt: Instant, id: TransactionID)] = []
        for slot in entries.slots where !entries[slot].missing.isEmpty && !entries[slot].isDecided {
            let entry = entries[slot]
            let isFast = entry.repetition < VoteExchange.fastRepetitions
            let interval = isFast ? VoteExchange.roundInterval : VoteExchange.patience
            if now.since(entry.sentAt) >= interval, now.since(entry.since) >= lag * 3 {
                due.append((entry.sentAt, entry.header.id))
            }
            if !isFast, !entry.isCommitted {
                entry.missing.forEachTablet(of: entry.header) { silent.insert($0) }
            }
        }
        for (_, id) in due.sorted(by: <) where messages.count < VoteExchange.messagesPerRoundMax {
            repeatMessage(of: id, now: now, patience: VoteExchange.patience + lag * 4)
        }
        guard now >= nextForgetting else { return }
        nextForgetting = now + VoteExchange.patience
        // A `refuse` has no event if the session's time is still ahead. The next demand repeats it.
        refusing = []
        forgetConfirmed()
    }

    /// Forgets the commits that all other participants have.
    mutating func forgetConfirmed() {
        let confirmed = entries.slots.compactMap {
            entries[$0].isCommitted && entries[$0].missing.isEmpty ? entries.key(at: $0) : nil
        }
        for id in confirmed.sorted() { forget(id) }
    }

    private mutating func repeatMessage(of id: TransactionID, now: Instant, patience: TimeSpan) {
        guard let slot = entries.slot(of: id) else { return }
        var entry = entries[slot]
        if now.since(entry.since) >= patience, !isPlanted(.deadClientAwaited) {
            entry.isDemanded = true
        }
        entry.sentAt = now
        entry.repetition = entry.repetition == .max ? Self.fastRepetitions : entry.repetition + 1
        entries[slot] = entry
        send(
            entry.standing, entry.header, to: entry.missing,
            demand: entry.isDemanded ? .vote : .answer, repetition: entry.repetition)
    }

    private mutating func forget(_ id: TransactionID) {
        entries.remove(id)
        steps.append(.forget(id))
    }

    // MARK: Results

    mutating func takeMessages() -> [TransactionMessage] { exchange(&messages, with: []) }

    /// Removes and returns the next steps for the log, at most `countMax`.
    ///
    /// - Parameter latest: the highest version at which the tablet may commit now (Rule S2). Later
    ///   commits wait.
    mutating func takeSteps(notAfter latest: Timestamp, countMax: Int) -> [CommitStep] {
        if steps.count <= countMax, steps.allSatisfy({ $0.version ?? .zero <= latest }) {
            return exchange(&steps, with: [])
        }
        var (taken, left): ([CommitStep], [CommitStep]) = ([], [])
        for step in steps {
            let isEarly = step.version.map { $0 > latest } ?? false
            if isEarly || taken.count == countMax { left.append(step) } else { taken.append(step) }
        }
        steps = left
        return taken
    }

    /// Takes back steps that could not be proposed.
    mutating func putBack(_ unproposed: [CommitStep]) { steps = unproposed + steps }
}

/// Some participants of a transaction, with one bit for each place in its header.
private struct ParticipantSet: OptionSet {
    var rawValue: UInt64

    init(rawValue: UInt64) { self.rawValue = rawValue }

    init(of header: TransactionHeader, where isMember: (TabletID) -> Bool) {
        let count = header.participants.count
        precondition(count <= UInt64.bitWidth, "a set of \(count) participants")
        rawValue = 0
        for place in 0..<count where isMember(header.participants[place].tablet) {
            rawValue |= 1 << place
        }
    }

    func forEachTablet(of header: TransactionHeader, _ body: (TabletID) -> Void) {
        for place in header.participants.indices where rawValue & (1 << place) != 0 {
            body(header.participants[place].tablet)
        }
    }
}

extension CommitStep {
    /// The version of a commit; nil for all other steps.
    var version: Timestamp? {
        if case .commit(_, let decision) = self { decision.version } else { nil }
    }
}
