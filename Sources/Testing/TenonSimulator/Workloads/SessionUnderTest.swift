internal import TenonChecker
internal import TenonCore
internal import TenonWire

/// A session of a ``SessionWorkload``, with its writes and their answers.
struct SessionUnderTest {
    /// A write, which the workload may send any number of times.
    struct Write {
        var sequence: SequenceNumber
        /// The low-water mark of the write (Rule S3). When the workload created the write, no
        /// earlier write below this mark was open.
        var mark: SequenceNumber
        var tablet: TabletID
        /// The encoded command. All copies of a write have the same bytes.
        var command: Bytes
        var operation: HistoryOperation
        /// The first definite outcome; nil if there is none yet.
        var outcome: Outcome?
        var isSent = false
        /// Whether an attempt without a definite answer may have run.
        var mayBeApplied = false
        /// Whether the workload no longer expects an outcome. The tablet has forgotten the session,
        /// or has refused the write several times, for example because its time is in the future.
        var isGivenUp = false
        var refusalCount = 0

        var isOpen: Bool { outcome == nil && !isGivenUp }
    }

    /// The largest number of open writes in a session.
    static let openMax = 4
    /// The number of refusals after which the workload expects no outcome.
    private static let refusalsMax = 8

    let id: ClientID
    private(set) var writes: [Write] = []
    /// The highest low-water mark that the workload has sent to a node.
    private var highestMark = SequenceNumber(1)

    init(id: ClientID) { self.id = id }

    var openCount: Int { writes.count { $0.isOpen } }
    var firstOpen: Int? { writes.firstIndex { $0.isOpen } }

    func anyWrite(using generator: inout SeededGenerator) -> Int? {
        guard !writes.isEmpty else { return nil }
        // Mostly one of the last twelve writes. Older writes are below the low-water mark, so a
        // repetition tests less.
        let count = min(writes.count, generator.happens(percent: 70) ? 12 : writes.count)
        return writes.count - 1 - Int(generator.below(UInt64(count)))
    }

    func openWrite(using generator: inout SeededGenerator) -> Int? {
        let open = writes.indices.filter { writes[$0].isOpen }
        return open.isEmpty ? nil : generator.pick(open)
    }

    /// Creates the next write of the session, and returns its index. `time` is the first-issue time
    /// by the client's clock.
    mutating func open(
        _ action: HistoryOperation.Action, in room: KeyRoom, worker: Int, at time: WallTime,
        _ moment: WorkloadMoment
    ) -> Int {
        guard let operation = action.operation else {
            preconditionFailure("\(action) is no write")
        }
        let sequence = SequenceNumber(UInt64(writes.count + 1))
        let mark = firstOpen.map { writes[$0].sequence } ?? sequence
        let session = Session(
            client: id, sequence: sequence, firstIssue: Timestamp(time), lowWaterMark: mark)
        let command = Command(operation: operation, session: session)
        writes.append(
            Write(
                sequence: sequence, mark: mark, tablet: room.tablet,
                command: Bytes(command.encoded()),
                operation: HistoryOperation(
                    worker: 100 + worker, sentAt: moment.now, answeredAt: nil, action: action,
                    result: .fail)))
        return writes.count - 1
    }

    mutating func noteSent(_ place: Int, _ moment: WorkloadMoment) {
        if !writes[place].isSent { writes[place].operation.sentAt = moment.now }
        writes[place].isSent = true
        highestMark = max(highestMark, writes[place].mark)
    }

    /// Records an answer. Returns a failure if the answer breaks Rule S3.
    mutating func note(_ result: CallResult, of place: Int, now: Instant) -> CheckFailure? {
        guard case .answer(.outcome(let outcome, _)) = result else {
            if case .unknown = result { writes[place].mayBeApplied = true }
            settle(place)
            return nil
        }
        switch outcome {
        case .duplicate:
            // A tablet drops only writes below the low-water mark, and no such write is open.
            guard writes[place].isOpen, writes[place].sequence >= highestMark else { return nil }
            return failure(place, "was dropped as a duplicate, but is not answered")
        case .sessionExpired:
            giveUp(place)
            return nil
        case .refused, .notRun:
            if case .notRun = outcome {
                // Another copy of the write may still be under way, and may run (Rule S3).
                writes[place].mayBeApplied = true
                settle(place)
            }
            writes[place].refusalCount += 1
            if writes[place].refusalCount == SessionUnderTest.refusalsMax { giveUp(place) }
            return nil
        case .written, .deleted, .conditionFailed, .transaction, .upkeep, .voted, .declined,
            .rangesDeleted:
            break
        }
        if let first = writes[place].outcome {
            guard first != outcome else { return nil }
            return failure(place, "was answered \(first), and then \(outcome)")
        }
        writes[place].outcome = outcome
        writes[place].operation.note(result, now: now)
        return nil
    }

    private mutating func giveUp(_ place: Int) {
        guard writes[place].isOpen else { return }
        writes[place].isGivenUp = true
        settle(place)
    }

    /// Sets the result in the history of a write that has no definite outcome.
    private mutating func settle(_ place: Int) {
        guard writes[place].outcome == nil else { return }
        let isUnknown = writes[place].mayBeApplied || writes[place].isGivenUp
        writes[place].operation.result = isUnknown ? .unknown : .fail
    }

    private func failure(_ place: Int, _ what: String) -> CheckFailure {
        CheckFailure(
            .exactlyOnce, "write \(writes[place].sequence) of session \(id) \(what)")
    }
}
