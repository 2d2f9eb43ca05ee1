import TenonCore
import TenonWire
import Testing

/// The client's part in a transaction over tablets (Rule S10).
@Suite struct TransactionRunTests {
    private let first = TabletID(2)
    private let second = TabletID(3)

    /// The keys `a` and `b` are in tablet 2, and `z` is in tablet 3.
    private func run() throws -> TransactionRun {
        let transaction = Transaction(
            conditions: [KeyCondition(key: "b", condition: .absent)],
            then: [.add(Addition(key: "z", amount: 1)), .get(key: "a")], else: [.get(key: "b")])
        return try TransactionRun(transaction, age: .zero) {
            Participant(tablet: $0 < "m" ? first : second, generation: .first)
        }
    }

    private func vote(
        _ tablet: TabletID, at version: UInt64, holds: Bool = true, generation: UInt64 = 1
    ) -> Outcome {
        let results: [Vote.Result] =
            tablet == first
            ? [.init(place: 1, result: .value(nil)), .init(place: 2, result: .value(old))]
            : [
                .init(
                    place: 0, result: .value(StoredValue(bytes: "1", version: Timestamp(version))))
            ]
        let participants = [first, second].map {
            Participant(tablet: $0, generation: Generation(generation))
        }
        let decision = Decision(version: Timestamp(version), succeeded: holds)
        return .voted(
            Vote(tablet: tablet, among: Participants(participants), decision, results: results))
    }

    private let old = StoredValue(bytes: "old", version: Timestamp(1))

    @Test func `all votes commit at the highest version, with the results in their order`() throws {
        var run = try run()
        #expect(run.prepares.map(\.prepare.places) == [[1, 2], [0]])
        #expect(run.take(vote(second, at: 101), from: second) == nil)
        let sum = StoredValue(bytes: "1", version: Timestamp(107))
        #expect(
            run.take(vote(first, at: 107), from: first)
                == .committed(
                    .transaction(
                        version: sum.version, succeeded: true, results: [.value(sum), .value(nil)]))
        )
    }

    @Test func `one failed condition chooses the other list`() throws {
        var run = try run()
        _ = run.take(vote(first, at: 5, holds: false), from: first)
        #expect(
            run.take(vote(second, at: 6), from: second)
                == .committed(
                    .transaction(version: Timestamp(6), succeeded: false, results: [.value(old)])))
    }

    @Test func `only a no vote, or votes from before and after a split, lose an attempt`() throws {
        let cases: [(Outcome, TransactionRun.Ending)] = [
            (.declined, .lost), (vote(second, at: 6, generation: 2), .lost),
            (.sessionExpired, .unknown), (.duplicate, .unknown),
            (.notRun(.firstIssuedAhead), .unknown),
        ]
        for (outcome, ending) in cases {
            var run = try run()
            _ = run.take(vote(first, at: 5), from: first)
            #expect(run.take(outcome, from: second) == ending)
        }
    }

    @Test func `a whole vote commits after a single vote`() throws {
        guard case .voted(let left) = vote(first, at: 5),
            case .voted(let right) = vote(second, at: 6)
        else { throw TransactionRun.Obstacle.noTablet }
        var (original, repeated) = (try run(), try run())
        _ = (original.take(.voted(left), from: first), repeated.take(.voted(left), from: first))
        let ending = original.take(.voted(right), from: second)
        #expect(repeated.take(.voted(left.joined(with: right)), from: second) == ending)
    }

    @Test(arguments: [false, true])
    func `a missing vote loses the attempt only if no merge can have dropped it`(isListed: Bool)
        throws
    {
        let participants = (2...4).map { Participant(tablet: TabletID($0), generation: .first) }
        var votes = participants.map {
            Vote(
                tablet: $0.tablet, among: Participants(participants),
                Decision(version: Timestamp(5), succeeded: true), results: [])
        }
        votes[0].listVoters()
        if isListed { votes[1].listVoters() }
        let joined = Outcome.voted(votes[0].joined(with: votes[1]))
        var reader = ByteReader(joined.encoded())
        #expect(try Outcome(from: &reader) == joined)
        var run = try run()
        _ = run.take(.voted(votes[0]), from: first)
        #expect(run.take(joined, from: second) == (isListed ? .lost : .unknown))
    }

    @Test func `too many tablets are refused`() {
        func divide(_ steps: [Operation]) throws(TransactionRun.Obstacle) {
            _ = try TransactionRun(Transaction(conditions: [], then: steps), age: .zero) {
                Participant(tablet: TabletID(UInt64($0[0])), generation: .first)
            }
        }
        #expect(throws: TransactionRun.Obstacle.tooManyTablets(33)) {
            try divide((0..<33).map { .get(key: [$0]) })
        }
    }
}
