internal import TenonChecker
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// One transaction of a simulated client. ``TransactionAttempt`` decides, as it does in TenonClient.
///
/// The client sends its prepares one after the other, in a random order. Sometimes it stalls
/// between two prepares for longer than the leaders wait, and sometimes it dies.
struct ScriptedTransaction {
    /// The transaction for the history. Its result is unknown until the end.
    private(set) var operation: HistoryOperation
    /// Whether the client repeats the request after its commit, as with an idempotency key.
    var isRepeated = false
    /// Whether the client neither stalls nor dies between two prepares.
    var isPrompt = false
    /// The end of a repetition that contradicts the commit.
    private(set) var contradiction: TransactionRun.Ending?
    /// The outcomes that have left the end unknown, although no tablet has refused the session.
    private(set) var unexplainedOutcomes: [Outcome]?
    private var outcomes: [Outcome] = []
    private let transaction: Transaction
    private var session: Session
    private var attempt: TransactionAttempt?
    private var run: TransactionRun?
    /// The requests of the present step that are not answered yet. The last one is next.
    private var requests: [(receiver: Participant, operation: Operation)] = []
    private var steps: UInt64 = 0
    private var notBefore = Instant.zero

    /// The number of steps after which the client gives up. Each can begin two sessions.
    private static let stepsMax: UInt64 = 6

    /// - Parameters:
    ///   - number: rises with each transaction of the workload.
    ///   - newest: the newest version that the workload has seen.
    init(
        _ transaction: Transaction, number: UInt64, after newest: Timestamp, at place: Int,
        seed: UInt64, _ moment: WorkloadMoment
    ) {
        self.transaction = transaction
        let sequence = SequenceNumber(number * 4 * Self.stepsMax)
        session = Session(
            client: ClientID(high: seed, low: UInt64(place)), sequence: sequence,
            firstIssue: max(Timestamp(moment.wallTime), newest), lowWaterMark: sequence)
        operation = HistoryOperation(.transaction(transaction), by: place, at: moment.now)
    }

    private var isCommitted: Bool { operation.result == .ok }

    /// Returns the next request; nil while the client stalls, or knows no tablet.
    mutating func nextCall(
        of client: SimulatedClient, _ moment: WorkloadMoment, _ generator: inout SeededGenerator
    ) -> WorkloadCall? {
        guard moment.now >= notBefore || moment.isClosing else { return nil }
        if requests.isEmpty, let tablets = client.tabletMap {
            steps += 1
            beginStep(of: client.stretch.transaction(transaction), among: tablets)
            requests.shuffle(using: &generator)
        }
        guard let (receiver, operation) = requests.last else { return nil }
        var call = WorkloadCall(
            .write(command: Bytes(Command(operation: operation, session: session).encoded())),
            tablet: receiver.tablet, timeout: .seconds(2))
        call.generation = receiver.generation
        return call
    }

    private mutating func beginStep(of padded: Transaction, among tablets: TabletMap) {
        var plan =
            attempt
            ?? TransactionAttempt(padded, age: session.firstIssue, mayBeRepeated: isCommitted)
        let step = plan.nextStep(among: tablets)
        attempt = plan
        run = nil
        outcomes = []
        switch step {
        case .write(let holder): requests = [(holder, .transaction(padded))]
        case .vote(let votes):
            run = votes
            requests = votes.prepares.map { ($0.participant, .step(.prepare($0.prepare))) }
        case .renew:
            renewSession()
            beginStep(of: padded, among: tablets)
        case .recall, .refuse:
            // The library sends no such request, but a node must refuse it as well.
            requests = tablets.holder(of: Bytes()).map { [($0, .transaction(padded))] } ?? []
        }
    }

    private mutating func renewSession() {
        (attempt, session.sequence) = (nil, session.sequence.next)
    }

    /// Takes the result of the last request. Returns whether the transaction has ended.
    mutating func ended(_ result: CallResult, now: Instant, _ generator: inout SeededGenerator)
        -> Bool
    {
        guard case .answer(.outcome(let outcome, _)) = result, let asked = requests.popLast()
        else { return fail(result, now) }
        outcomes.append(outcome)
        let ending =
            run == nil
            ? TransactionRun.ending(of: transaction, answeredBy: outcome)
            : run?.take(outcome, from: asked.receiver.tablet)
        if let ending { return finish(ending, now) }
        guard !isPrompt else { return false }
        if generator.happens(percent: 4) {
            notBefore = now + .milliseconds(900 + Int(generator.below(600)))
        }
        return generator.happens(percent: 2)
    }

    private mutating func fail(_ result: CallResult, _ now: Instant) -> Bool {
        requests = []
        let mayHaveRun = if case .notApplied = result { false } else { true }
        let failure = TransactionAttempt.Failure(
            hasMoved: result.hasMoved, isRefusal: false, mayHaveRun: mayHaveRun)
        if attempt?.resume(after: failure) == true, steps < Self.stepsMax { return false }
        if attempt?.isOutcomeUnknown(after: failure) == false {
            (operation.result, operation.answeredAt) = (.fail, now)
        }
        return true
    }

    private mutating func finish(_ ending: TransactionRun.Ending, _ now: Instant) -> Bool {
        requests = []
        switch ending {
        case .committed(.transaction(let version, _, let results)) where isCommitted:
            if version != operation.version || results != operation.results {
                contradiction = ending
            }
        case .lost where isCommitted, .refused where isCommitted: contradiction = ending
        case .committed(.transaction(let version, let succeeded, let results)):
            (operation.result, operation.answeredAt) = (.ok, now)
            (operation.version, operation.succeeded) = (version, succeeded)
            operation.results = results
            (attempt, notBefore) = (nil, now + .milliseconds(400))
            return !isRepeated
        case .lost where steps < Self.stepsMax:
            renewSession()
            return false
        case .lost, .refused: (operation.result, operation.answeredAt) = (.fail, now)
        case .unknown
        where !outcomes.contains(.sessionExpired) && !outcomes.contains(.notRun(.firstIssuedAhead)):
            unexplainedOutcomes = outcomes
        case .committed, .unknown: break
        }
        return true
    }
}
