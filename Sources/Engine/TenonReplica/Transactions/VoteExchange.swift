import TenonCore
import TenonKV
import TenonPeerWire

/// The work of a tablet's leader that ends transactions over tablets (Rule S10).
///
/// The exchange takes the events of the tablet's log and the messages of other leaders. It returns
/// messages, and steps for the log:
///
///     voted ──▶ learns the other votes ──all yes──▶ step commit ──▶ committed
///                      │ a no                                          │ all have it
///                      ▼                                               ▼
///                 step abort                                      step forget
///
/// Two participants tell each other. Among more, one is the *collector*, and the others tell only
/// the collector. It reports when the votes are *unanimous*, and when the commit is *settled*.
/// The collector decides nothing that the logs have not decided. So a participant can always bypass
/// it, and ask all others.
///
/// All state can be rebuilt from the log, so a new leader starts with a new exchange.
///
/// - Invariant: The exchange decides each open transaction at most once.
struct VoteExchange {
    /// The time between two checks for unanswered messages, and before the first repetition.
    static let roundInterval = TimeSpan.milliseconds(100)
    /// The time after which a missing vote is demanded. The client may have died.
    static let patience = TimeSpan.seconds(1)
    /// The time before the first repetition of a commit, for which no lock waits.
    private static let commitPatience = TimeSpan.milliseconds(500)
    /// The number of repetitions that go only to the collector. They outlast ``patience``.
    private static let collectorRepetitions: UInt8 = 14
    /// The number of fast repetitions. Later repetitions come every ``patience``.
    private static let fastRepetitions: UInt8 = 20
    /// The number of messages of one round, above which further repetitions wait (Rule S9).
    private static let messagesPerRoundMax = 4_096

    private let tablet: TabletID
    /// The open transactions, and the commits that another participant may lack.
    private var tallies = SlotTable<TransactionID, VoteTally>()
    private var early = EarlyVotes()
    private var messages: [TransactionMessage] = []
    private var steps: [CommitStep] = []
    /// The settled commits. They join the next steps, and get an entry of their own at `forgetAt`.
    private var settled: [TransactionID] = []
    private var forgetAt = Instant.zero
    /// The transactions whose `refuse` is on its way to the log, and the tablets that have asked.
    private var refusing: [TransactionID: TabletID] = [:]
    private var refusingUntil = Instant.zero
    /// Transactions whose part the node has refused lately. They get no second of patience.
    private var turnedAway: Set<TransactionID> = []
    private var lastRound = Instant.zero
    /// Participants that do not answer. New transactions with them would only lock further keys.
    private(set) var silent: Set<TabletID> = []

    /// Creates the exchange of a new leader, which asks all participants about `standing` events.
    /// Messages to its predecessor may be lost, and a recovery may have cut the collector's log.
    init(tablet: TabletID, standing: [TransactionEvent] = [], now: Instant) {
        self.tablet = tablet
        for event in standing {
            switch event {
            case .voted(let header, let vote): inherit(header, vote, isCommitted: false, now: now)
            case .committed(let header, let all): inherit(header, all, isCommitted: true, now: now)
            case .declined, .aborted: continue
            }
        }
    }

    var hasMessages: Bool { !messages.isEmpty }
    var hasSteps: Bool { !steps.isEmpty }
    /// The number of open transactions, and of commits that another participant may lack.
    var count: Int { tallies.count }
    /// Whether there is nothing to repeat, to propose or to send.
    var isIdle: Bool { tallies.isEmpty && settled.isEmpty && !hasSteps && !hasMessages }

    /// The time of the next call of ``runRound(now:lag:)``; nil without work.
    var nextRound: Instant? {
        let round = lastRound + VoteExchange.roundInterval
        guard tallies.isEmpty, steps.isEmpty else { return round }
        return settled.isEmpty ? nil : max(round, forgetAt)
    }

    // MARK: The own log

    /// Takes an event of an applied entry.
    mutating func note(_ event: TransactionEvent, now: Instant) {
        switch event {
        case .voted(let header, let vote): open(header, vote, now: now)
        case .committed(let header, let decision):
            guard let slot = tallies.slot(of: header.id) else {
                return inherit(header, decision, isCommitted: true, now: now)
            }
            tallies[slot].commit(decision, now: now)
            send(.committed(decision), about: slot, to: tallies[slot].listeners)
            if tallies[slot].isSettled || isPlanted(.commitForgottenEarly) {
                settle(slot, now: now)
            }
        case .declined(let header), .aborted(let header): end(header)
        }
        if tallies.isEmpty, !silent.isEmpty { silent = [] }
    }

    private mutating func open(_ header: TransactionHeader, _ vote: Decision, now: Instant) {
        if !refusing.isEmpty { refusing[header.id] = nil }
        let slot = add(header, vote, route(of: header), now: now)
        // A leader keeps early votes. So no yes needs to be asked for.
        send(.yes(vote), about: slot, to: tallies[slot].listeners, .objection)
        early.take(for: tallies[slot].name, now: now)?.forEach { vote in
            take(vote.standing, from: vote.voter, at: slot)
        }
    }

    private mutating func inherit(
        _ header: TransactionHeader, _ own: Decision, isCommitted: Bool, now: Instant
    ) {
        let slot = add(
            header, own, route(of: header) == .collecting ? .collecting : .direct, now: now)
        if isCommitted { tallies[slot].commit(own, now: now) }
        send(tallies[slot].standing, about: slot, to: tallies[slot].others, .answer)
    }

    private mutating func add(
        _ header: TransactionHeader, _ own: Decision, _ route: VoteTally.Route, now: Instant
    ) -> Int {
        tallies.remove(header.id)
        return tallies.findOrAdd(header.id, VoteTally(header, at: tablet, own, route, now: now))
    }

    private func route(of header: TransactionHeader) -> VoteTally.Route {
        guard let collector = header.collector else { return .direct }
        return collector == tablet ? .collecting : .through(.init(of: header) { $0 == collector })
    }

    /// Reports a no vote or an abort. The receivers abort, and the collector tells all others.
    private mutating func end(_ header: TransactionHeader) {
        let asker = refusing.removeValue(forKey: header.id)
        let known = tallies.slot(of: header.id).map { tallies.remove(at: $0).route }
        var receivers = ParticipantSet(of: header) { $0 != tablet }
        if case .through(let collector) = known ?? route(of: header) {
            receivers = collector.union(ParticipantSet(of: header) { $0 == asker })
        }
        var message = TransactionMessage(
            TransactionName(of: header), from: tablet, to: tablet, standing: .no, demand: .none,
            repetition: 0)
        receivers.forEachTablet(of: header) {
            message.to = $0
            messages.append(message)
        }
    }

    /// Drops a commit that all participants have.
    private mutating func settle(_ slot: Int, now: Instant) {
        if tallies[slot].route == .collecting {
            send(.settled, about: slot, to: tallies[slot].others)
        }
        if settled.isEmpty { forgetAt = now + VoteExchange.patience }
        settled.append(tallies.remove(at: slot).name.id)
    }

    // MARK: Other participants

    /// Takes a message of another participant.
    ///
    /// - Parameters:
    ///   - lastVersion: the version of the last applied command.
    ///   - isPastVoting: whether the applied entries prove that the tablet casts no further vote.
    mutating func receive(
        _ message: TransactionMessage, lastVersion: Timestamp,
        isPastVoting: @autoclosure () -> Bool, now: Instant
    ) {
        precondition(message.to == tablet, "a message for tablet \(message.to) reaches \(tablet)")
        if !silent.isEmpty { silent.remove(message.from) }
        let known = tallies.slot(of: message.name.id)
        if let known, tallies[known].name == message.name {
            return receive(message, at: known, now: now)
        }
        switch message.standing {
        case .yes where known != nil || isPastVoting(): answer(message, .no)
        case .yes where isOverdue(message): refuse(message, now: now)
        case .yes: early.add(message, now: now)
        case .no where known == nil && !isPastVoting(): early.add(message, now: now)
        // The tablet's own vote is not above the commit's version. So the tablet has applied its
        // vote, and has ended the transaction.
        case .committed(let decision) where lastVersion >= decision.version:
            reached(.commitReportedGone)
            answer(message, .gone)
        case .committed, .no, .gone, .deleted, .unanimous, .settled: break
        }
    }

    private mutating func receive(_ message: TransactionMessage, at slot: Int, now: Instant) {
        take(message.standing, from: message.from, at: slot)
        if message.demand == .vote, tallies[slot].route == .collecting { demandVotes(at: slot) }
        switch (message.standing, tallies[slot].standing) {
        // A sender that has the commit does not need this tablet's vote.
        case (.committed, .yes): break
        case (_, let own): if message.demand != .objection { answer(message, own) }
        }
        if tallies[slot].isSettled { settle(slot, now: now) }
    }

    private mutating func take(
        _ standing: TransactionMessage.Standing, from sender: TabletID, at slot: Int
    ) {
        guard let step = tallies[slot].take(standing, from: sender) else { return }
        steps.append(step)
        guard tallies[slot].route == .collecting, case .commit(_, let decision) = step else {
            return
        }
        reached(.votesCollected)
        send(.unanimous(decision), about: slot, to: tallies[slot].others)
    }

    /// Whether a question must no longer wait for this tablet's prepare.
    private func isOverdue(_ question: TransactionMessage) -> Bool {
        question.demand == .vote
            || question.repetition > 0
                && (turnedAway.contains(question.name.id) || early.hasNo(for: question.name))
    }

    /// Notes whether the node has refused or accepted the part of a transaction (Rule Q6).
    mutating func note(partOf id: TransactionID, isRefused: Bool) {
        if turnedAway.count >= VoteExchange.messagesPerRoundMax { turnedAway = [] }
        if isRefused { turnedAway.insert(id) } else if !turnedAway.isEmpty { turnedAway.remove(id) }
    }

    /// Returns the time since which a transaction is open under this leader.
    func start(of id: TransactionID) -> Instant? { tallies.slot(of: id).map { tallies[$0].since } }

    private mutating func refuse(_ question: TransactionMessage, now: Instant) {
        if isPlanted(.refusedInMemory) { return answer(question, .no) }
        // A `refuse` has no event if the session's time is still ahead. A later demand repeats it.
        if now >= refusingUntil {
            refusing = [:]
            refusingUntil = now + VoteExchange.patience
        }
        guard let header = question.header,
            refusing.updateValue(question.from, forKey: header.id) == nil
        else { return }
        steps.append(.refuse(header))
    }

    /// Demands the missing votes of an open transaction at once, because an older transaction waits
    /// for its locks. If the two wait for each other, this transaction gets a no vote.
    mutating func demandVotes(for id: TransactionID) {
        if let slot = tallies.slot(of: id) { demandVotes(at: slot) }
    }

    private mutating func demandVotes(at slot: Int) {
        guard !tallies[slot].isCommitted, !tallies[slot].isDecided, !tallies[slot].isDemanded
        else { return }
        reached(.voteDemanded)
        tallies[slot].isDemanded = true
        send(tallies[slot].standing, about: slot, to: tallies[slot].awaited, .vote)
    }

    private mutating func answer(_ question: TransactionMessage, _ own: TransactionMessage.Standing)
    {
        guard question.demand != .none else { return }
        var answer = question.answer(own)
        answer.header = nil
        messages.append(answer)
    }

    private mutating func send(
        _ standing: TransactionMessage.Standing, about slot: Int, to receivers: ParticipantSet,
        _ demand: TransactionMessage.Demand = .none, repetition: UInt8 = 0
    ) {
        let header = tallies[slot].header
        var message = TransactionMessage(
            tallies[slot].name, from: tablet, to: tablet, standing: standing, demand: demand,
            repetition: repetition)
        let mayBeRefused = demand == .vote || repetition > 0 && !tallies[slot].isCommitted
        if mayBeRefused { message.header = header }
        receivers.forEachTablet(of: header) {
            message.to = $0
            messages.append(message)
        }
    }

    // MARK: Time

    /// Repeats unanswered messages, and forgets settled commits after a second. Does nothing before
    /// ``nextRound``.
    ///
    /// - Parameter lag: the lag of the most distant node. An answer needs a commit and a round trip.
    /// - Complexity: O(unsettled transactions).
    mutating func runRound(now: Instant, lag: TimeSpan = .zero) {
        guard let nextRound, now >= nextRound else { return }
        lastRound = now
        silent = []
        var due: [(sentAt: Instant, slot: Int)] = []
        for slot in tallies.slots where !tallies[slot].isDecided {
            let tally = tallies[slot]
            let isFast = tally.repetition < VoteExchange.fastRepetitions
            let interval = isFast ? VoteExchange.roundInterval : VoteExchange.patience
            let delay = lag * 3 + (tally.isCommitted ? VoteExchange.commitPatience : .zero)
            if now.since(tally.sentAt) >= interval, now.since(tally.since) >= delay {
                due.append((tally.sentAt, slot))
            }
            if !isFast, !tally.isCommitted {
                tally.awaited.forEachTablet(of: tally.header) { silent.insert($0) }
            }
        }
        for (_, slot) in due.sorted(by: <) where messages.count < VoteExchange.messagesPerRoundMax {
            repeatMessage(at: slot, now: now, patience: VoteExchange.patience + lag * 4)
        }
        if now >= forgetAt { forgetSettled() }
    }

    /// Lets the log forget the commits that all participants have.
    mutating func forgetSettled() {
        for id in settled { steps.append(.forget(id)) }
        settled.removeAll(keepingCapacity: settled.count < 64)
    }

    private mutating func repeatMessage(at slot: Int, now: Instant, patience: TimeSpan) {
        var tally = tallies[slot]
        if now.since(tally.since) >= patience, !isPlanted(.deadClientAwaited) {
            tally.isDemanded = !tally.isCommitted
        }
        if tally.repetition >= VoteExchange.collectorRepetitions { tally.bypassCollector() }
        tally.sentAt = now
        tally.repetition = tally.repetition == .max ? Self.fastRepetitions : tally.repetition + 1
        tallies[slot] = tally
        send(
            tally.standing, about: slot, to: tally.awaited, tally.isDemanded ? .vote : .answer,
            repetition: tally.repetition)
    }

    // MARK: Results

    mutating func takeMessages() -> [TransactionMessage] { exchange(&messages, with: []) }

    /// Removes and returns the next steps for the log, at most `countMax`.
    ///
    /// - Parameter latest: the highest version at which the tablet may commit now (Rule S2). Later
    ///   commits wait.
    mutating func takeSteps(notAfter latest: Timestamp, countMax: Int) -> [CommitStep] {
        guard !steps.isEmpty else { return [] }
        forgetSettled()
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

extension CommitStep {
    /// The version of a commit; nil for all other steps.
    var version: Timestamp? {
        if case .commit(_, let decision) = self { decision.version } else { nil }
    }
}
