import TenonCore
import TenonKV
import TenonWaiting
import TenonWire

/// The writes that a leader combines into its next log entry (Rule S6), and the keys that these
/// writes read.
///
/// - Invariant: the waiters stand for one request for each command.
struct EntryDraft {
    /// The content of an entry that is about to be proposed.
    struct Content {
        var commands: CommandBatchBuilder
        /// The waiting clients, in the order of the commands.
        var waiters: [RequestWaiter]
        /// The keys that the commands read; nil if they read none.
        var reads: ReadSet?
    }

    /// The bound for the keys that the commands read. At this bound, the draft closes before the
    /// next command that reads keys. Applying an entry must not take long (Rule S9).
    private static let keysReadMax = 1_024
    /// The bound for the memory of the facts about these keys, with the same effect.
    private static let factBytesMax = 1 << 20
    /// The bound for the bytes of the values that the commands may return, with the same effect.
    ///
    /// The answers of an entry share a bound, ``StateMachine/Configuration/entryAnswerBytesMax``,
    /// above which transactions are refused. This bound is much lower, because values can grow
    /// until the entry is applied.
    private static let valueBytesMax = 8 << 20

    private var commands = CommandBatchBuilder()
    private var waiters: [RequestWaiter] = []
    private var reads = ReadSet()
    /// The generation of the tablet's key range for which the commands were checked.
    private(set) var rangeGeneration = Generation.first
    /// The oldest version of the access rules that admitted one of the commands.
    private(set) var rulesVersion = Timestamp.zero

    @inline(__always)
    var isEmpty: Bool { commands.isEmpty }
    /// Bytes of the entry so far; 0 without commands.
    @inline(__always)
    var bytes: Int { commands.isEmpty ? 0 : commands.byteCount }

    /// Whether the draft has space for a command of `bytes`.
    @inline(__always)
    func accepts(bytes: Int) -> Bool { commands.accepts(bytes: bytes) }

    /// Whether the draft must close before it accepts a command of `bytes`.
    @inline(__always)
    func isFull(for bytes: Int, readsKeys: Bool) -> Bool {
        !commands.accepts(bytes: bytes) || readsKeys && readsEnough
    }

    private var readsEnough: Bool {
        reads.count >= EntryDraft.keysReadMax || reads.bytes >= EntryDraft.factBytesMax
            || reads.answerBytes >= EntryDraft.valueBytesMax
    }

    /// Adds a command that was checked against the key range of `generation`.
    mutating func append(
        _ command: Bytes, for waiter: RequestWaiter, checkedFor generation: Generation
    ) {
        add(waiter, checkedFor: generation)
        commands.append(command)
    }

    /// Whether the draft has space for all writes of a batch.
    func accepts(_ batch: RequestBatch, readsKeys: Bool) -> Bool {
        commands.count + batch.members.count <= Limits.entryCommandsMax
            && commands.byteCount + batch.body.count <= Limits.entryBytesMax
            && !(readsKeys && readsEnough)
    }

    /// Adds the writes of a batch that were checked against the key range of `generation`.
    mutating func append(
        _ batch: RequestBatch, for waiter: RequestWaiter, checkedFor generation: Generation
    ) {
        add(waiter, checkedFor: generation)
        commands.expect(batch.members.count, bytes: batch.members.payloadBytes)
        for member in batch.members { commands.append(batch.body[member.payload]) }
    }

    private mutating func add(_ waiter: RequestWaiter, checkedFor generation: Generation) {
        if commands.isEmpty { rangeGeneration = generation }
        if commands.isEmpty || waiter.rulesVersion < rulesVersion {
            rulesVersion = waiter.rulesVersion
        }
        waiters.append(waiter)
    }

    /// Adds the reads of the last command or batch, which lack no block.
    func append(_ found: ReadSet) {
        precondition(!commands.isEmpty, "\(found.count) keys that no command reads")
        reads.formUnion(found)
    }

    /// Returns the content, and starts the next draft.
    mutating func take(term: Term) -> Content {
        precondition(!commands.isEmpty, "an entry of term \(term) without commands")
        precondition(
            waiters.requestCount == commands.count,
            "\(waiters.requestCount) requests for \(commands.count) commands")
        let reads = reads.count == 0 ? nil : exchange(&reads, with: ReadSet())
        defer {
            commands = CommandBatchBuilder()
            waiters = []
        }
        return Content(commands: commands, waiters: waiters, reads: reads)
    }

    /// Drops all writes, and returns their waiters. None of the writes has run.
    mutating func removeAll() -> [RequestWaiter] {
        defer { self = EntryDraft() }
        return waiters
    }
}

/// The writes of a tablet that no log entry contains yet.
struct PendingWrites {
    /// Writes that wait until the links take more entries.
    var gate = LineGate()
    /// Writes that wait until the store and the node's log have space.
    var held = HeldWrites()
    /// Writes that wait for the blocks of the keys that they read.
    var fetching = FetchingWrites()
    var draft = EntryDraft()
    /// The rules floor that this replica proposed last. All later writes must respect it (Rule P1).
    var proposedFloor = (floor: Timestamp.zero, term: Term.zero)

    /// Bytes of the commands of all writes. They count towards the node's share of the logs,
    /// because the tablet proposes them without a further check of the share.
    /// The method is mutating, because the compiler would otherwise copy all queues for the call.
    mutating func countBytes() -> Int { gate.bytes + held.bytes + acceptedBytes }

    /// Bytes of the commands of the writes that no longer wait for space.
    @inline(__always)
    var acceptedBytes: Int { fetching.commandBytes + draft.bytes }

    /// Drops all writes, and returns their waiters. None of the writes has run.
    mutating func removeAll() -> [RequestWaiter] {
        let waiting = held.removeAll() + gate.remove { _ in true }
        return draft.removeAll() + waiting.map(\.waiter) + fetching.removeAll().map(\.waiter)
    }
}
