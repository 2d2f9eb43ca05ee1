internal import TenonChecker
internal import TenonCore
internal import TenonWire

/// One transaction of a simulated client, over any number of tablets.
///
/// The client sends its prepares one after the other, in a random order. Sometimes it stalls
/// between two prepares for longer than the leaders wait, and sometimes it dies.
struct ScriptedTransaction {
    /// The transaction for the history. Its result is unknown until the end.
    private(set) var operation: HistoryOperation
    private let transaction: Transaction
    private let session: Session
    private var run: TransactionRun?
    /// The prepares that are not answered yet. The last one is next.
    private var prepares: [(participant: Participant, prepare: Prepare)] = []
    private var divisions = 0
    private var notBefore = Instant.zero

    /// The number of times that the client divides the keys anew after a split.
    private static let divisionsMax = 3

    init(_ transaction: Transaction, _ session: Session, worker: Int, now: Instant) {
        self.transaction = transaction
        self.session = session
        operation = HistoryOperation(
            worker: worker, sentAt: now, answeredAt: nil, action: .transaction(transaction),
            result: .unknown)
    }

    /// Returns the next request; nil while the client stalls.
    mutating func nextCall(
        of client: SimulatedClient, _ parameters: WorkloadParameters, _ moment: WorkloadMoment,
        _ generator: inout SeededGenerator
    ) -> WorkloadCall? {
        guard moment.now >= notBefore || moment.isClosing else { return nil }
        func holder(_ key: Bytes) -> Participant {
            client.participant(holding: key, founding: parameters.tablet(holding: key))
        }
        if run == nil {
            divisions += 1
            // The division fails if a single tablet has all keys.
            run = try? TransactionRun(transaction, age: session.firstIssue, holder: holder)
            prepares = (run?.prepares ?? []).shuffled(using: &generator)
        }
        let step: Operation =
            prepares.last.map { .step(.prepare($0.prepare)) } ?? .transaction(transaction)
        let command = Command(operation: step, session: session)
        return WorkloadCall(
            .write(command: Bytes(command.encoded())),
            tablet: parameters.tablet(holding: step.firstKey ?? Bytes()), timeout: .seconds(2))
    }

    /// Takes the result of the last request. Returns whether the transaction has ended.
    mutating func ended(_ result: CallResult, now: Instant, _ generator: inout SeededGenerator)
        -> Bool
    {
        switch result {
        case .answer(.outcome(let outcome, _)):
            guard let asked = prepares.popLast() else {
                return finish(TransactionRun.ending(of: transaction, answeredBy: outcome), now)
            }
            if let ending = run?.take(outcome, from: asked.participant.tablet) {
                return finish(ending, now)
            }
            if generator.happens(percent: 4) {
                notBefore = now + .milliseconds(900 + Int(generator.below(600)))
            }
            return generator.happens(percent: 2)
        case .notApplied(let refusal?), .unknown(let refusal?):
            // After a split, the prepare names a generation that the tablet no longer has.
            run = nil
            return refusal.reason != .invalid || divisions == ScriptedTransaction.divisionsMax
        case .answer, .notApplied, .unknown: return true
        }
    }

    private mutating func finish(_ ending: TransactionRun.Ending, _ now: Instant) -> Bool {
        switch ending {
        case .committed(.transaction(let version, let succeeded, let results)):
            (operation.result, operation.answeredAt) = (.ok, now)
            (operation.version, operation.succeeded) = (version, succeeded)
            operation.results = results
        case .lost, .refused: (operation.result, operation.answeredAt) = (.fail, now)
        case .committed, .unknown: break
        }
        return true
    }
}
