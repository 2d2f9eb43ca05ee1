import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// A transaction over tablets whose session has expired while it waited (Rule S3).
struct RenewedTransactionTests {
    private let transfer = Transaction(conditions: [], then: [.get(key: "a"), .get(key: "z")])

    /// Returns the error of a prepare that gets `outcome`; nil if its caller gets the outcome.
    private func error(after outcome: Outcome, losesAnswer: Bool = false) throws -> TenonError? {
        let tablets = try #require(TabletMap(of: .default, in: Stage.directory()))
        let run = try TransactionRun(transfer, age: .zero, holder: tablets.holder)
        let (voter, prepare) = run.prepares[0]
        let session = Session(
            client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1),
            firstIssue: Timestamp(1), lowWaterMark: SequenceNumber(1))
        var stage = try Stage()
        try stage.settle()
        let id = stage.submit(
            .write(.step(.prepare(prepare))), .part(voter.tablet, voter.generation),
            context: .replacingSession(of: nil, by: session))
        try stage.openAll()
        if losesAnswer {
            stage.lose(try #require(stage.sent.first).link)
            stage.pass(.milliseconds(20))
            try stage.openAll()
        }
        let point = ReadPoint(tablet: voter.tablet, version: Timestamp(5))
        try stage.answer(try #require(stage.sent.first), .outcome(outcome, at: point))
        try #require(stage.ended[id] != nil)
        return stage.error(of: id)
    }

    @Test(arguments: [Outcome.sessionExpired, .notRun(.firstIssuedAhead)])
    func `a transaction that cannot have run gets a new session`(outcome: Outcome) throws {
        let failure = TransactionAttempt.Failure(try #require(try error(after: outcome)))
        var attempt = TransactionAttempt(transfer, age: .zero, mayBeRepeated: false)
        let goesOn = attempt.resume(after: failure)
        let tablets = try #require(TabletMap(of: .default, in: Stage.directory()))
        let renews = if case .renew = attempt.nextStep(among: tablets) { true } else { false }
        #expect(goesOn && renews)
    }

    /// Returns for each of two refused rounds of votes whether the outcome is then unknown.
    private func doubtsAfterRefusals() throws -> [Bool] {
        let refusal = TransactionAttempt.Failure(
            hasMoved: true, isRefusal: false, mayHaveRun: false)
        let tablets = try #require(TabletMap(of: .default, in: Stage.directory()))
        var attempt = TransactionAttempt(transfer, age: .zero, mayBeRepeated: false)
        return (0..<2).map { _ in
            _ = attempt.nextStep(among: tablets)
            _ = attempt.resume(after: refusal)
            return attempt.isOutcomeUnknown(after: refusal)
        }
    }

    @Test func `two refused rounds of votes may together have committed`() throws {
        #expect(try doubtsAfterRefusals() == [false, true])
    }

    #if PLANTED_FAULTS
        @Test func `a client that forgets a refused round of votes is found`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .refusedVotesForgotten
                let doubts = try RenewedTransactionTests().doubtsAfterRefusals()
                precondition(doubts == [false, false], "the fault has no effect: \(doubts)")
            }
        }
    #endif

    @Test func `a prepare whose answer was lost proves nothing`() throws {
        #expect(try error(after: .sessionExpired, losesAnswer: true) == nil)
    }

    @Test(arguments: [false, true])
    func `a transaction that an earlier request may have run stays unknown`(hasKey: Bool) throws {
        let failure = TransactionAttempt.Failure(try #require(try error(after: .sessionExpired)))
        var attempt = TransactionAttempt(transfer, age: .zero, mayBeRepeated: hasKey)
        if !hasKey {
            _ = attempt.resume(after: .init(hasMoved: true, isRefusal: false, mayHaveRun: true))
        }
        let goesOn = attempt.resume(after: failure)
        #expect(!goesOn && attempt.isOutcomeUnknown(after: failure))
    }
}
