package import TenonCore
import TenonRaft
import TenonStore
import TenonWaiting
package import TenonWire

/// A client's read that waits: for a confirmation, for an entry to be applied, or for blocks.
package struct PendingRead {
    package enum Question {
        case get(Bytes, at: Timestamp?)
        case lifetime(Bytes, at: Timestamp?)
        /// The gets of ``RequestWaiter/members``, with the body of their batch.
        case batch(Bytes)
        case getMany([Bytes], at: Timestamp?)
        /// Indirect, because a scan request is three times as large as the other cases.
        indirect case scan(ScanRequest)
        indirect case cut(CutRequest)
        indirect case watch(WatchRequest)
        indirect case backup(BackupRequest)
    }

    var waiter: RequestWaiter
    var question: Question
    /// The greatest age of the data that the client accepts (Rule S8).
    var staleness: Staleness
    var deadline: Instant
    /// Whether Raft has confirmed the read after its arrival (Rule C2).
    var isConfirmed = false
    /// The duration of the confirmation.
    var confirmation = TimeSpan.zero
    /// The blocks that were loaded for the read; nil if no block was missing.
    var blocks: PinnedBlocks?
    /// The progress of a large `getMany`; nil for other reads.
    var slices: SlicedRead?
    /// An entry that must be applied before the read is served, in addition to the confirmed read
    /// index; zero if there is none. For a read at a future version, this entry moves the tablet's
    /// clock past the version (Rule S8).
    var notBefore = LogIndex.zero
    /// Whether the read has already waited for its client to read other answers.
    var wasHeld = false
    /// The bytes that count for the read from its first load on, because it has lacked them before.
    var reservedBytes = 0
    /// How often a probe with a pause still waits for the end of the log; nil before its pause.
    var logWaitsLeft: UInt8?
    /// Nil unless the read has met the lock of an open transaction.
    var lockWait: LockWait?

    init(
        _ waiter: RequestWaiter, _ question: Question, _ staleness: Staleness, _ deadline: Instant
    ) {
        self.waiter = waiter
        self.question = question
        self.staleness = staleness
        self.deadline = deadline
    }

    /// The version that the client asked for; nil for the newest.
    var version: Timestamp? {
        switch question {
        case .get(_, let at), .getMany(_, let at), .lifetime(_, let at): at
        case .batch: nil
        case .scan(let request): request.at
        case .cut(let request): request.at
        case .watch(let request): request.reaching
        case .backup(let request):
            request.subject == .present && request.through == .zero ? nil : request.through
        }
    }

    /// Whether the read can visit many more entries than its ``cost`` suggests.
    var isWalk: Bool {
        switch question {
        case .scan, .watch, .backup: true
        default: false
        }
    }

    /// Whether the read waits for a lagging follower for as long as its deadline allows.
    var isPatient: Bool {
        switch question {
        case .watch, .backup: true
        default: false
        }
    }

    /// Whether no worker may serve the read, because its look-up changes more than the store.
    var needsLoop: Bool {
        switch question {
        case .watch, .backup, .cut: true
        case .get, .getMany, .lifetime, .scan, .batch: false
        }
    }

    /// The approximate cost of the read, in look-ups.
    var cost: Int {
        switch question {
        case .get, .watch: 1
        case .lifetime: 2
        case .batch: waiter.count
        case .backup(let request): request.subject == .present ? 1 : 64
        case .getMany(let keys, _): keys.count
        // Each neighbouring key costs a fraction of a look-up.
        case .scan(let request): 1 + Int(request.limit) / 16
        case .cut(let request): 1 + (request.keys.count + request.ranges.count) / 16
        }
    }
}

/// The reads of a tablet that have no answer yet.
///
///     gathered ──issueToken()──▶ awaitingConfirmation ──confirm()──▶ awaitingIndex
///                                                                       ▲     │ takeServable()
///                                 enqueue() of stale and held reads ────┘     ▼
///                                                                 answered, or awaitingBlocks
///
/// Not copyable, because the compiler would copy all stages for each question.
struct PendingReads: ~Copyable {
    /// Reads that move through the stages together, without a copy.
    private typealias Batch = FIFO<PendingRead>
    /// The most reads for which ``spare`` keeps memory.
    private static let spareCapacityMax = 1_024

    /// Reads that arrived in this turn (Rule C2).
    private var gathered = Batch()
    /// Reads that wait until Raft confirms their token, in the order of tokens.
    private var awaitingConfirmation: [(token: ReadToken, since: Instant, reads: Batch)] = []
    /// Reads that wait until an index is applied, in the order of indexes. No batch is empty.
    private var awaitingIndex: [(index: LogIndex, reads: Batch)] = []
    /// An empty batch, whose memory the next batch uses.
    private var spare = Batch()
    /// Reads that wait for blocks, by number.
    private var awaitingBlocks: [UInt64: PendingRead] = [:]
    /// Reads that wait until an open transaction has ended (Rule S10).
    private var awaitingLocks: [PendingRead] = []
    var watches = WatchWork()
    private var nextToken: UInt64 = 1
    private var nextNumber: UInt64 = 1

    /// Whether reads of earlier turns wait.
    var hasWaiting: Bool {
        !awaitingConfirmation.isEmpty || !awaitingIndex.isEmpty || !awaitingBlocks.isEmpty
            || !awaitingLocks.isEmpty || !watches.waiting.isEmpty
    }

    /// Whether reads of this turn have no token yet.
    var hasGathered: Bool { !gathered.isEmpty }

    /// Adds a read that Raft must confirm after its arrival.
    mutating func gather(_ read: consuming PendingRead) {
        if gathered.isEmpty { gathered = exchange(&spare, with: Batch()) }
        gathered.append(read)
    }

    /// Frees the memory that is kept for later reads.
    mutating func releaseSpare() { spare = Batch() }

    /// Returns one token for all reads of this turn. The reads then wait for its confirmation.
    ///
    /// - Parameter now: a time after the arrival of these reads (Rule C3).
    /// - Returns: the token; nil if no read has arrived.
    mutating func issueToken(now: Instant) -> ReadToken? {
        guard !gathered.isEmpty else { return nil }
        let token = ReadToken(nextToken)
        nextToken += 1
        awaitingConfirmation.append((token, now, exchange(&gathered, with: Batch())))
        return token
    }

    /// Notes that Raft has confirmed the reads of `token`. The reads now wait until `index` is
    /// applied.
    ///
    /// - Returns: the time at which the reads got their token; nil if they no longer wait.
    mutating func confirm(_ token: ReadToken, index: LogIndex) -> Instant? {
        guard let position = awaitingConfirmation.firstIndex(where: { $0.token == token }) else {
            return nil
        }
        var (_, since, reads) = awaitingConfirmation.remove(at: position)
        guard let first = reads.first?.waiter else { return since }
        first.meter.confirmed(since: since, first: first)
        let span = first.meter.now.since(since)
        var latest = index
        reads.updateEach {
            $0.isConfirmed = true
            $0.confirmation = span
            latest = max(latest, $0.notBefore)
        }
        if latest > index {
            for read in reads.remove(where: { $0.notBefore > index }) { enqueue(read) }
        }
        if !reads.isEmpty { awaitingIndex.insert((index, reads), at: end(of: index)) }
        return since
    }

    /// Adds a read that needs no further confirmation, and waits only for
    /// ``PendingRead/notBefore``.
    mutating func enqueue(_ read: PendingRead) {
        precondition(
            read.isConfirmed || read.staleness != .none,
            "a linearizable read waits for entry \(read.notBefore), but was never confirmed")
        insert(read, at: read.notBefore)
    }

    private mutating func insert(_ read: PendingRead, at index: LogIndex) {
        var position = end(of: index) - 1
        if position < 0 || awaitingIndex[position].index < index {
            position += 1
            awaitingIndex.insert((index, exchange(&spare, with: Batch())), at: position)
        }
        awaitingIndex[position].reads.append(read)
    }

    /// Returns the place behind the batches that wait for `index` or for an earlier entry.
    private func end(of index: LogIndex) -> Int {
        awaitingIndex.lastIndex { $0.index <= index }.map { $0 + 1 } ?? 0
    }

    /// Removes and returns the reads of a token that Raft could not confirm.
    mutating func removeReads(for token: ReadToken) -> [PendingRead] {
        guard let index = awaitingConfirmation.firstIndex(where: { $0.token == token }) else {
            return []
        }
        defer { awaitingConfirmation.remove(at: index) }
        return awaitingConfirmation[index].reads.removeAll()
    }

    /// Removes and returns the next read whose index is applied; nil if there is none.
    mutating func takeServable(applied: LogIndex) -> PendingRead? {
        guard hasServable(applied: applied) else { return nil }
        let read = awaitingIndex[0].reads.removeFirst()
        precondition(
            read.notBefore <= applied,
            "a read that needs entry \(read.notBefore) is served at \(applied)")
        if awaitingIndex[0].reads.isEmpty {
            spare = awaitingIndex.removeFirst().reads
            if spare.capacity > PendingReads.spareCapacityMax { releaseSpare() }
        }
        return read
    }

    func hasServable(applied: LogIndex) -> Bool {
        !awaitingIndex.isEmpty && awaitingIndex[0].index <= applied
    }

    /// Returns an estimate of the look-ups that are due when `index` is applied. The first read of
    /// a batch stands for the others.
    func cost(through index: LogIndex) -> Int {
        awaitingIndex[..<end(of: index)].reduce(0) { $0 + $1.reads.count * $1.reads[0].cost }
    }

    /// Keeps a read until its blocks are loaded. Returns the number of the read.
    mutating func awaitBlocks(_ read: PendingRead) -> UInt64 {
        let number = nextNumber
        nextNumber += 1
        awaitingBlocks[number] = read
        return number
    }

    mutating func takeAwaitingBlocks(_ number: UInt64) -> PendingRead? {
        awaitingBlocks.removeValue(forKey: number)
    }

    mutating func awaitLocks(_ read: PendingRead) { awaitingLocks.append(read) }

    /// Whether a read waits for the end of a transaction.
    var hasLocked: Bool { !awaitingLocks.isEmpty }

    /// Lets all reads that wait for locks try again, because a transaction has ended.
    mutating func retryLocked() {
        for read in exchange(&awaitingLocks, with: []) { insert(read, at: .zero) }
    }

    /// Removes and returns the reads that wait for locks, and for which `isDue` holds.
    mutating func takeLocked(where isDue: (PendingRead) -> Bool) -> [PendingRead] {
        defer { awaitingLocks.removeAll(where: isDue) }
        return awaitingLocks.filter(isDue)
    }

    /// Removes all reads, and returns them in a fixed order.
    mutating func removeAll() -> [PendingRead] {
        var all = gathered.removeAll()
        for var batch in awaitingConfirmation { all += batch.reads.removeAll() }
        for var batch in awaitingIndex { all += batch.reads.removeAll() }
        for number in awaitingBlocks.keys.sorted() {
            if let read = awaitingBlocks[number] { all.append(read) }
        }
        awaitingConfirmation = []
        awaitingIndex = []
        awaitingBlocks = [:]
        return all + takeLocked { _ in true } + watches.waiting.removeAll()
            + watches.removeLagging()
    }

    /// Removes and returns the reads whose deadline has passed, except reads that arrived in this
    /// turn.
    mutating func removeExpired(now: Instant) -> [PendingRead] {
        var expired: [PendingRead] = []
        for index in awaitingConfirmation.indices {
            expired += awaitingConfirmation[index].reads.remove { $0.deadline < now }
        }
        for index in awaitingIndex.indices {
            expired += awaitingIndex[index].reads.remove { $0.deadline < now }
        }
        awaitingIndex.removeAll { $0.reads.isEmpty }
        for number in awaitingBlocks.filter({ $0.value.deadline < now }).keys.sorted() {
            if let read = awaitingBlocks.removeValue(forKey: number) { expired.append(read) }
        }
        return expired + takeLocked { $0.deadline < now }
            + watches.waiting.take(dueAt: now) { $0.deadline < now }
    }

    /// Removes and returns the reads that wait for an entry after `applied` and meet `condition`.
    mutating func removeAwaiting(after applied: LogIndex, where condition: (PendingRead) -> Bool)
        -> [PendingRead]
    {
        var removed: [PendingRead] = []
        for index in awaitingIndex.indices where awaitingIndex[index].index > applied {
            removed += awaitingIndex[index].reads.remove(where: condition)
        }
        awaitingIndex.removeAll { $0.reads.isEmpty }
        return removed
    }
}
