import TenonCore
import TenonKV

@testable import TenonPeerWire
@testable import TenonReplica

/// The leaders of the participants of one transaction, with their logs reduced to stages.
struct VotingTablets {
    enum Stage: Equatable {
        case unasked, open, declined, aborted, committed, forgotten
        /// The tablet has no majority, so it neither sends nor answers.
        case silent
        /// The tablet is abandoned, and the directory answers for it.
        case deleted
    }

    let header: TransactionHeader
    var stages: [Stage]
    /// The messages on their way.
    var wire: [TransactionMessage] = []
    /// The encoding of each message so far.
    private(set) var sent: [[UInt8]] = []
    private(set) var now = Instant.zero + .seconds(10)
    private var leaders: [VoteExchange]

    init(_ count: Int, generation: Generation = .first) {
        let session = Session(
            client: ClientID(high: 1, low: 0), sequence: SequenceNumber(UInt64(count)),
            firstIssue: .zero, lowWaterMark: SequenceNumber(0))
        let tablets = (0..<count).map { TabletID(UInt64($0 + 2)) }
        header = TransactionHeader(
            session, age: .zero,
            participants: Participants(
                tablets.map { Participant(tablet: $0, generation: generation) }))
        stages = tablets.map { _ in .unasked }
        leaders = tablets.map { VoteExchange(tablet: $0, now: .zero) }
    }

    /// The place of the collector among three or more tablets.
    static let collector = 0

    var isOver: Bool { !stages.contains(.open) && !stages.contains(.committed) }
    private var commit: Decision { decision(stages.count - 1) }

    func silent(at place: Int) -> Set<TabletID> { leaders[place].silent }

    private func decision(_ place: Int) -> Decision {
        Decision(version: Timestamp(UInt64(100 + place)), succeeded: true)
    }

    /// Applies the prepare, unless the tablet has voted.
    mutating func vote(_ place: Int, isYes: Bool = true) throws {
        guard stages[place] == .unasked else { return }
        note(isYes ? .voted(header, decision(place)) : .declined(header), at: place)
        try finishTurn(of: place)
    }

    /// Replaces the leader of a tablet by one that knows only the log.
    mutating func changeLeader(of place: Int) throws {
        let standing: [TransactionEvent] =
            switch stages[place] {
            case .open: [.voted(header, decision(place))]
            case .committed: [.committed(header, commit)]
            default: []
            }
        leaders[place] = VoteExchange(
            tablet: header.participants[place].tablet, standing: standing,
            now: now)
        try finishTurn(of: place)
    }

    mutating func deliver(_ message: TransactionMessage) throws {
        let place = Int(message.to.rawValue) - 2
        let stage = stages[place]
        if stage == .deleted, message.demand != .none {
            let isCommitted = if case .committed = message.standing { true } else { false }
            wire.append(message.answer(isCommitted ? .gone : .deleted))
        }
        guard stage != .silent, stage != .deleted else { return }
        let hasEnded = stage != .unasked && stage != .open
        leaders[place].receive(
            message, lastVersion: Timestamp(hasEnded ? 200 : 1), isPastVoting: stage != .unasked,
            now: now)
        try finishTurn(of: place)
    }

    /// Delivers all messages in their order, and the messages that follow from them.
    mutating func deliverAll() throws {
        while !wire.isEmpty { try deliver(wire.removeFirst()) }
    }

    /// Lets the time of one round pass.
    mutating func tick() throws {
        now = now + VoteExchange.roundInterval
        for place in stages.indices where stages[place] != .silent && stages[place] != .deleted {
            leaders[place].runRound(now: now)
            try finishTurn(of: place)
        }
    }

    /// Lets time pass without any loss.
    mutating func run(for span: TimeSpan) throws {
        let end = now + span
        try deliverAll()
        while now < end {
            try tick()
            try deliverAll()
        }
    }

    private mutating func note(_ event: TransactionEvent, at place: Int) {
        stages[place] =
            switch event {
            case .voted: .open
            case .declined: .declined
            case .committed: .committed
            case .aborted: .aborted
            }
        leaders[place].note(event, now: now)
    }

    /// Applies the steps of a leader at once, and sends its messages through their encoding.
    private mutating func finishTurn(of place: Int) throws {
        for step in leaders[place].takeSteps(notAfter: .newest, countMax: .max) {
            try apply(step, at: place)
        }
        for message in leaders[place].takeMessages() {
            var writer = ByteWriter()
            NodeMessage.transaction(message).encode(to: &writer)
            sent.append(writer.take())
            var reader = ByteReader(sent[sent.count - 1])
            guard case .transaction(message) = try NodeMessage(from: &reader), reader.isAtEnd else {
                throw BrokenPromise(promise: "a message survives its encoding")
            }
            wire.append(message)
        }
    }

    private mutating func apply(_ step: CommitStep, at place: Int) throws {
        switch (step, stages[place]) {
        case (.commit(_, let decision), .open):
            guard decision == commit, Set(stages).isDisjoint(with: [.unasked, .declined, .aborted])
            else { throw BrokenPromise(promise: "a commit has all votes") }
            note(.committed(header, decision), at: place)
        case (.abort, .open):
            guard Set(stages).isDisjoint(with: [.committed, .forgotten]) else {
                throw BrokenPromise(promise: "one outcome")
            }
            note(.aborted(header), at: place)
        case (.refuse, .unasked): note(.declined(header), at: place)
        case (.forget, .committed):
            guard !stages.contains(.open) else {
                throw BrokenPromise(promise: "a commit is remembered until all have it")
            }
            stages[place] = .forgotten
        default: break
        }
    }
}
