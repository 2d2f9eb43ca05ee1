import TenonCore
import TenonKV
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonReplica

/// Walks through all states of one transaction over three tablets (Rule S10).
///
/// The leaders' ``VoteExchange`` decides each step. Any message may be lost, or arrive late or
/// twice. Each step has a leader that has seen its vote, or a new one that knows only the log.
@Suite struct CommitStatesTests {
    /// The part of a tablet in the transaction, as its log has it.
    private enum Stage: Hashable {
        case unasked, open, declined, aborted, committed, forgotten

        var hasCommitted: Bool { self == .committed || self == .forgotten }
        var hasRefused: Bool { self == .declined || self == .aborted }
    }

    /// A tablet that has ever been in a stage may have sent that stage's messages. So the stages
    /// alone tell which messages can be on their way.
    private typealias State = [Stage]

    private static let tablets = [2, 3, 4].map { TabletID($0) }
    private let header = TransactionHeader(
        Session(
            client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1), firstIssue: .zero,
            lowWaterMark: SequenceNumber(0)), age: .zero,
        participants: Participants(tablets.map { Participant(tablet: $0, generation: .first) }))
    private let commit = Decision(version: Timestamp(12), succeeded: true)

    private func vote(_ place: Int) -> Decision {
        Decision(version: Timestamp(UInt64(10 + place)), succeeded: true)
    }

    /// Returns the stages that a tablet has passed. A deposed leader may still be in any of them.
    private func past(_ stage: Stage) -> [Stage] {
        switch stage {
        case .unasked: [.unasked]
        case .open, .declined: [.unasked, stage]
        case .aborted, .committed: [.unasked, .open, stage]
        case .forgotten: [.unasked, .open, .committed, .forgotten]
        }
    }

    /// Returns an old and a new leader in `stage` that have waited for long, and then got `messages`.
    private func leaders(_ place: Int, in stage: Stage, given messages: [TransactionMessage])
        -> [VoteExchange]
    {
        let events: [TransactionEvent] =
            switch stage {
            case .open: [.voted(header, vote(place))]
            case .committed: [.voted(header, vote(place)), .committed(header, commit)]
            case .declined, .aborted: [.declined(header)]
            case .unasked, .forgotten: []
            }
        let tablet = Self.tablets[place]
        var old = VoteExchange(tablet: tablet, now: .zero)
        for event in events { old.note(event, now: .zero) }
        let new = VoteExchange(tablet: tablet, standing: events.suffix(1), now: .zero)
        return [old, new].map { run($0, place, in: stage, given: messages) }
    }

    private func run(
        _ leader: VoteExchange, _ place: Int, in stage: Stage, given messages: [TransactionMessage]
    ) -> VoteExchange {
        var exchange = leader
        let now = Instant.zero + .seconds(2)
        exchange.runRound(now: now)
        // A tablet without a vote is below the version of its vote, or has no yes vote at all.
        let last = stage == .unasked ? vote(place).version.previous : Timestamp(20)
        for message in messages where message.to == Self.tablets[place] {
            exchange.receive(message, lastVersion: last, isPastVoting: false, now: now)
        }
        exchange.runRound(now: .zero + .seconds(4))
        return exchange
    }

    /// Returns all messages that present and deposed leaders can have sent.
    private func messages(in state: State) -> [TransactionMessage] {
        var all: Set<TransactionMessage> = []
        for _ in 0..<2 {
            let questions = Array(all)
            for place in state.indices {
                for stage in past(state[place]) {
                    for var exchange in leaders(place, in: stage, given: questions) {
                        all.formUnion(exchange.takeMessages())
                    }
                }
            }
        }
        // Equal statements differ only in their repetitions, and in the answer that they want.
        let statements = all.map { message in
            var message = message
            (message.header, message.repetition) = (header, 0)
            if message.demand != .vote { message.demand = .none }
            return message
        }
        return Array(Set(statements))
    }

    /// Returns the stages to which the leader of a tablet can move, after any two messages.
    private func moves(of place: Int, in state: State, _ messages: [TransactionMessage]) -> Set<
        Stage
    > {
        var moves: Set<Stage> = []
        let own = messages.filter { $0.to == Self.tablets[place] }
        for first in own {
            for second in own {
                let steps = leaders(place, in: state[place], given: [first, second]).flatMap {
                    var exchange = $0
                    return exchange.takeSteps(notAfter: .newest, countMax: .max)
                }
                for step in steps {
                    switch (step, state[place]) {
                    case (.commit(_, let decision), .open):
                        #expect(decision == commit)
                        moves.insert(.committed)
                    case (.abort, .open): moves.insert(.aborted)
                    case (.refuse, .unasked): moves.insert(.declined)
                    case (.forget, .committed): moves.insert(.forgotten)
                    default: break
                    }
                }
            }
        }
        return moves
    }

    @Test func `there is one outcome, and the leaders reach it without the client`() {
        var (seen, unvisited): (Set<State>, [State]) = ([], [[.unasked, .unasked, .unasked]])
        while let state = unvisited.popLast() {
            guard seen.insert(state).inserted else { continue }
            let messages = messages(in: state)
            var leadersCanMove = false
            for place in state.indices {
                var next = moves(of: place, in: state, messages)
                leadersCanMove = leadersCanMove || !next.isEmpty
                if state[place] == .unasked { next.insert(.open) }
                unvisited += next.map { Array(state[..<place]) + [$0] + state[(place + 1)...] }
            }
            if state.contains(where: \.hasCommitted) {
                #expect(!state.contains { $0.hasRefused || $0 == .unasked }, "\(state)")
            }
            if state.contains(.forgotten) { #expect(!state.contains(.open), "\(state)") }
            let isOver = !state.contains(.open) && !state.contains(.committed)
            #expect(isOver || leadersCanMove, "\(state) has no end")
        }
        #expect(seen.contains([.forgotten, .forgotten, .forgotten]))
        #expect(seen.contains([.aborted, .aborted, .declined]))
    }
}
