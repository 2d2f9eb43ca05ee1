package import TenonChecker
package import TenonCore
internal import TenonWire

extension Check {
    /// A stale read contains every write that was acknowledged longer ago than the age in the
    /// answer. This age is within the requested bound (Rule S8).
    package static let staleness = Check("age of a stale read")
}

/// Writes through leaders, and stale reads from any replica (Rule S8).
///
/// Each stale read is checked twice:
///
/// - The replay of the history compares the answer with the data of the tablet at that version.
/// - The answer must contain every write that was acknowledged longer ago than the stated age.
package final class StaleWorkload: Workload {
    package let clientCount = 6
    package private(set) var history: [HistoryOperation] = []

    package static let name = "stale"
    /// The number of clients that write. The remaining clients read.
    private static let writerCount = 2
    private static let keyCount = 4

    private let rooms: [KeyRoom]
    private let hasInnerCuts: Bool
    private var generator: SeededGenerator
    private var values = ValueMaker("s")
    /// The operation under way of each client, by the index of the client.
    private var pending: [UnderWay?]
    private var answers: [StaleAnswer] = []
    private var found: [CheckFailure] = []
    private var closingReads: [KeyRoom]

    private struct UnderWay {
        var operation: HistoryOperation
        var staleness: Staleness
        var isClosing: Bool
    }

    /// A read whose answer states its age.
    private struct StaleAnswer {
        var operation: HistoryOperation
        var milliseconds: UInt32
    }

    package init(_ parameters: WorkloadParameters) {
        rooms = KeyRoom.rooms(of: StaleWorkload.name, in: parameters)
        hasInnerCuts = parameters.hasInnerCuts
        closingReads = rooms
        generator = SeededGenerator(seed: parameters.seed)
        pending = Array(repeating: nil, count: clientCount)
    }

    // MARK: Workload

    package func next(
        for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment
    ) -> WorkloadCall? {
        if moment.isClosing {
            guard pending.allSatisfy({ $0 == nil }), let room = closingReads.popLast() else {
                return nil
            }
            return read(room, .within(milliseconds: 1_000), at: place, moment)
        }
        let room = generator.pick(rooms)
        guard place < StaleWorkload.writerCount else {
            return read(room, drawStaleness(), at: place, moment)
        }
        let key = room.key(Int(generator.below(UInt64(StaleWorkload.keyCount))))
        let action: HistoryOperation.Action =
            generator.below(6) == 0
            ? .delete(key: key) : .put(key: key, value: values.next(using: &generator))
        begin(action, .none, at: place, moment)
        return WorkloadCall(action.body(for: client), tablet: room.tablet, timeout: .seconds(2))
    }

    package func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        guard var underWay = pending[place].take() else {
            preconditionFailure("client \(place) has no call that could end")
        }
        underWay.operation.sentAt = sentAt
        underWay.operation.note(result, now: moment.now)
        if underWay.isClosing, underWay.operation.result != .ok {
            found.append(
                CheckFailure(
                    .liveness, "stale: no replica served \(underWay.operation.action): \(result)"))
        }
        if underWay.staleness != .none { note(&underWay, result) }
        history.append(underWay.operation)
    }

    package func failures(in sections: KeySections) -> [CheckFailure] {
        found + HistoryChecks.failures(of: history, workload: StaleWorkload.name, in: sections)
            + answers.compactMap { missing(in: $0, sections) }
    }

    // MARK: calls

    private func drawStaleness() -> Staleness {
        switch generator.below(8) {
        case 0: .any
        case 1: .within(milliseconds: 0)
        case 2: .none
        default: .within(milliseconds: 50 << UInt32(generator.below(6)))
        }
    }

    private func read(
        _ room: KeyRoom, _ staleness: Staleness, at place: Int, _ moment: WorkloadMoment
    ) -> WorkloadCall {
        var keys = room.keys(StaleWorkload.keyCount)
        // The first key chooses the tablet.
        if hasInnerCuts { keys.shuffle(using: &generator) }
        // Any node can be asked, even a node without a replica of the tablet.
        let rank = staleness == .none ? nil : Int(generator.below(64))
        let patience = TimeSpan.milliseconds(moment.isClosing ? 10_000 : 1_000)
        guard generator.below(4) == 0 else {
            begin(.getMany(keys: keys), staleness, at: place, moment)
            return WorkloadCall(
                .getMany(keys: keys, at: nil, staleness: staleness), tablet: room.tablet,
                timeout: patience, rank: rank)
        }
        let (from, to) = (room.key(0), room.end)
        begin(.scan(from: from, to: to, limit: 100, isReverse: false), staleness, at: place, moment)
        return WorkloadCall(
            .scan(ScanRequest(from: from, to: to, limit: 100, staleness: staleness)),
            tablet: room.tablet, timeout: patience, rank: rank)
    }

    private func begin(
        _ action: HistoryOperation.Action, _ staleness: Staleness, at place: Int,
        _ moment: WorkloadMoment
    ) {
        pending[place] = UnderWay(
            operation: HistoryOperation(action, by: place, at: moment.now), staleness: staleness,
            isClosing: moment.isClosing)
    }

    // MARK: checks

    /// Records the answer to a stale read, and checks its age. A stale read returns old data, so
    /// the replay must treat the operation as a read at its version.
    private func note(_ underWay: inout UnderWay, _ result: CallResult) {
        guard case .answer(let answer) = result, let age = answer.age else { return }
        underWay.operation.asOf = underWay.operation.at?.version
        switch (underWay.staleness, age) {
        case (.within(let bound), .within(let milliseconds)) where milliseconds <= bound: break
        case (.any, .within), (.any, .unknown): break
        default:
            found.append(
                CheckFailure(
                    .staleness,
                    "stale: asked for \(underWay.staleness), answered \(age): \(underWay.operation)"
                ))
        }
        if case .within(let milliseconds) = age {
            answers.append(
                StaleAnswer(operation: underWay.operation, milliseconds: milliseconds))
        }
    }

    /// Returns a failure if the answer lacks a write that was acknowledged longer ago than the
    /// stated age.
    private func missing(in answer: StaleAnswer, _ sections: KeySections) -> CheckFailure? {
        let bound = UInt64(answer.milliseconds) * 1_000_000
        let sentAt = answer.operation.sentAt.nanoseconds
        guard let at = answer.operation.at, sentAt > bound else { return nil }
        let moment = Instant(nanoseconds: sentAt - bound)
        let write = history.first { write in
            guard write.isApplied, let point = write.at, let answeredAt = write.answeredAt else {
                return false
            }
            return point.tablet == at.tablet && answeredAt < moment && point.version > at.version
                && sections.sections(of: write).overlaps(sections.sections(of: answer.operation))
        }
        return write.map {
            CheckFailure(
                .staleness,
                "stale: an answer of at most \(answer.milliseconds) ms stands before a write that "
                    + "was acknowledged by then: \(answer.operation); \($0)")
        }
    }
}

extension Answer {
    /// The age that the answer to a read states; nil for all other answers.
    fileprivate var age: ReadAge? {
        switch self {
        case .value(_, let point), .values(_, let point), .page(_, _, let point): point.age
        case .outcome, .directory, .status, .document, .done, .refusal, .changes: nil
        }
    }
}
