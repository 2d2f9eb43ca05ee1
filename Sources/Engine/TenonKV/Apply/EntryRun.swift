package import TenonCore
package import TenonStore

/// The result of one step of an apply.
package enum ApplyProgress {
    /// The entry is applied. Each command has one outcome, in order.
    case done([Outcome])
    /// The caller loads these blocks into the entry's ``ReadSet``, then calls again.
    case needs(BlockRead)
    /// The entry is large. The caller lets other work run, then calls again without a bound for
    /// the answers.
    case more
}

/// The place at which an apply has paused.
struct PausedEntry {
    var run: EntryRun
    /// The command that runs next, and the commands after it.
    var command: Bytes?
    var rest: CommandBatch.Commands
    /// The version of ``command``.
    var version: Timestamp
    /// The version of the entry's last command.
    let last: Timestamp

    /// Removes and returns the next command; nil after the last one.
    mutating func takeCommand() throws(DecodingError) -> Bytes? {
        if let paused = command.take() { return paused }
        return try rest.next()
    }
}

/// The reads and outcomes of one entry while its commands run.
struct EntryRun {
    /// The bytes of answers and writes after which a step ends. Its last command may exceed them.
    private static let stepBytesMax = 2 << 20
    /// The encoded outcome of a put or a delete without a condition fits into this size.
    private static let plainOutcomeBytesMax = 16

    private(set) var reads: ReadSet
    /// The session table's verdict on a command that has paused.
    var verdict: SessionTable.Verdict?
    /// The terms of the running command.
    var terms = LifeCycleTerms()
    /// The work of this step beside its answers and plain puts, in bytes.
    var workBytes = 0
    /// Memory for the text of a sum.
    var digits: [UInt8] = []
    /// The results of a transaction without answers, which equal transactions share.
    var written: [OperationResult] = []
    private var answerBytesMax = Int.max
    private var answerBytesBeforeStep = 0
    private(set) var outcomes: [Outcome] = []
    /// All outcomes so far, encoded. The log digest covers these bytes, and bounds use their size.
    /// Some repeated outcomes are without their values.
    private var writer = ByteWriter()

    init(reads: ReadSet) { self.reads = reads }

    mutating func beginStep(with reads: ReadSet, answerBytesMax: Int) {
        (self.reads, self.answerBytesMax) = (reads, answerBytesMax)
        (workBytes, answerBytesBeforeStep) = (0, answerBytes)
    }

    /// Whether this step may run a command that returns values of `bytes`.
    func hasRoom(forAnswerOf bytes: Int = 0) -> Bool {
        workBytes + answerBytes - answerBytesBeforeStep < EntryRun.stepBytesMax
            && (bytes == 0 || answerBytes + bytes <= answerBytesMax)
    }

    /// Appends an outcome and returns its encoded length.
    @discardableResult
    mutating func append(_ outcome: Outcome) -> Int {
        let start = writer.count
        outcome.encode(to: &writer)
        outcomes.append(outcome)
        return writer.count - start
    }

    /// Appends the known outcome of a repeated write, which has `bytes` when encoded.
    ///
    /// An entry can repeat a large outcome thousands of times. The copies in ``outcomes`` share
    /// their values, but encoded copies do not. So above `bytesMax`, the values are not encoded.
    mutating func append(repeated outcome: Outcome, bytes: Int, atMost bytesMax: Int) {
        let isWhole = answerBytes + bytes <= bytesMax
        (isWhole ? outcome : outcome.withoutValues).encode(to: &writer)
        outcomes.append(outcome)
    }

    /// Reserves the memory for the outcomes of `count` plain writes, before the first outcome.
    mutating func reserve(_ count: Int) {
        outcomes.reserveCapacity(count)
        writer = ByteWriter(capacity: count * EntryRun.plainOutcomeBytesMax)
    }

    var answerBytes: Int { writer.count }
    var encodedOutcomes: [UInt8] { writer.bytes }
}

extension Outcome {
    /// The outcome without the values that it returns to the client.
    fileprivate var withoutValues: Outcome {
        switch self {
        case .conditionFailed: .conditionFailed(current: nil)
        case .transaction(let version, let succeeded, _):
            .transaction(version: version, succeeded: succeeded, results: [])
        case .voted(let vote): .voted(vote.mapResults { _ in .written })
        case .written, .deleted, .sessionExpired, .duplicate, .upkeep, .refused, .notRun, .declined,
            .rangesDeleted:
            self
        }
    }
}
