package import TenonCore
package import TenonLog

/// The records that wait for the node's log, and the write that the log thread performs.
///
/// The log thread performs one write at a time. All records that arrive meanwhile go into the next
/// write, so many tablets share one `fdatasync`:
///
///     append(records) … ─▶ waiting ──takeWork()──▶ writing ──finished()──▶ durable: completions
///                             ▲                        │
///                             └──── the log is full ───┘
///
/// - Invariant: records become durable in the order in which they were appended, except records
///   that free space in the log (see ``RecordBatch/takeSpaceMakers()``).
///
/// Not copyable, because the compiler would copy the whole queue for each computed property.
package struct LogQueue: ~Copyable {
    /// Time without a further write after which an empty batch proves that the last batch was
    /// durable (Rule L1).
    package static let sealDelay = TimeSpan.milliseconds(10)
    /// The longest wait of a full node with less than a core. Its log thread has sealed by then.
    private static let scarceSealDelayMax = TimeSpan.milliseconds(50)
    /// Time after which refused records are tried again, if the log was full.
    private static let retryDelay = TimeSpan.milliseconds(100)

    /// The result of a write that the log thread has ended.
    package enum Outcome {
        /// The records are durable. `hasSpaceAgain` means that the log was full before, and now has
        /// space.
        case written([RecordBatch.Completion], hasSpaceAgain: Bool)
        /// No record was written, because the log is full. `isFirst` means that the log was not
        /// full before, and that records now wait for space.
        case full(isFirst: Bool)
        /// The process must end (Rule L6).
        case failed(LogError)
    }

    private var waiting = RecordBatch()
    /// The batch that the log thread writes; nil while the thread is idle.
    private var writing: RecordBatch?
    private var writingSince = Instant.zero
    /// The earliest time for the next write, after the log was full.
    private var retryAt = Instant.zero
    /// The earliest time for the next write of records that free space, after the log had no space
    /// even for these.
    private var spaceMakersRetryAt = Instant.zero
    /// The time at which an empty batch is due; nil while the last batch needs none.
    private var sealAt: Instant?
    /// Whether the log has refused records for lack of space, and has not recovered yet.
    package private(set) var isFull = false
    /// Whether the log is full because the disk is full, although the log's own reserve had space.
    package private(set) var isDiskFull = false
    /// Whether the write under way takes so long that leaderships are handed over (Rule C1).
    package private(set) var isStalled = false
    /// The state of the log after the last write.
    package private(set) var status: LogStatus
    /// The last durable batch on which a promise may depend (Rule I2). A later seal does not count,
    /// so its loss ends no node.
    package private(set) var promisedPosition: UInt64
    /// The time at which entries last became durable; nil before the first.
    package private(set) var lastEntriesAt: Instant?
    /// Whether the log contains records of any replica, or is about to.
    package private(set) var hasRecords: Bool
    /// Tablets in whose logs this process found damage on the disk.
    private var damagedTablets: Set<TabletID> = []
    package var rekeying = LogRekeying()

    package init(status: LogStatus, hasRecords: Bool) {
        self.status = status
        promisedPosition = status.lastBatch
        self.hasRecords = hasRecords
    }

    /// The time since which the log thread has been writing; nil while the thread is idle.
    package var busySince: Instant? { writing == nil ? nil : writingSince }

    /// Whether all appended records are durable.
    package var isDrained: Bool { writing == nil && waiting.isEmpty }

    /// Bytes of entries that wait or are being written.
    package var entryBytes: Int { waiting.entryBytes + (writing?.entryBytes ?? 0) }

    /// The next time at which ``takeWork(now:)`` has work even without an event; the distant future
    /// if there is none.
    package var nextDeadline: Instant {
        guard writing == nil else { return .distantFuture }
        return min(
            sealAt ?? .distantFuture, waiting.isEmpty ? .distantFuture : retryAt, rekeying.dueAt)
    }

    /// Appends records. The events of `completions` happen when the records are durable (Rule L4).
    package mutating func append(
        _ records: [LogRecord],
        completing completions: [(tablet: TabletID, event: DurableEvent)] = []
    ) {
        waiting.append(records, completing: completions)
    }

    // MARK: The log thread

    /// Whether ``takeWork(now:)`` is worth a call.
    package func mayHaveWork(now: Instant) -> Bool {
        writing == nil && (!waiting.isEmpty || now >= nextDeadline)
    }

    /// Returns the next work for the log thread; nil while the thread is busy or has nothing to do.
    package mutating func takeWork(now: Instant) -> LogWork? {
        guard writing == nil else { return nil }
        if now >= rekeying.dueAt, let keyring = rekeying.beginStep(now: now) {
            writing = RecordBatch()
            writingSince = now
            return .rekey(keyring)
        }
        if !waiting.isEmpty, now >= retryAt {
            let batch = waiting.takeFirst(bytesMax: batchBytesMax)
            if !batch.completions.isEmpty { hasRecords = true }
            return write(batch, now: now)
        }
        if now >= spaceMakersRetryAt, waiting.hasSpaceMakers {
            reached(.trimOvertookEntries)
            return write(waiting.takeSpaceMakers(), now: now)
        }
        guard let due = sealAt, now >= due else { return nil }
        sealAt = nil
        writing = RecordBatch()
        writingSince = now
        return .seal
    }

    private mutating func write(_ batch: RecordBatch, now: Instant) -> LogWork {
        precondition(!batch.isEmpty, "the log would write an empty batch, which stands for a seal")
        writing = batch
        writingSince = now
        sealAt = nil
        return .append(batch.records)
    }

    /// The largest write in bytes. A larger write would look like a stalled disk. After a refusal,
    /// the next write is small enough to fit.
    private var batchBytesMax: Int {
        let half = min(status.capacityBytes / 2, Limits.commandBytesMax)
        return isFull ? min(half, status.freeBytes / 8 * 7) : half
    }

    /// Takes the result of the write under way.
    ///
    /// - Parameter milliCores: the thousandths of a core that the node has, if it is full. It orders the
    ///   seal later, because two turns after each write would cost more than the log thread's seal.
    package mutating func finished(_ result: LogResult, milliCores: Int? = nil, now: Instant)
        -> Outcome
    {
        guard let written = writing else {
            preconditionFailure("the log finished work that the node did not order")
        }
        precondition(
            result.status.lastBatch >= status.lastBatch,
            "the log's position fell from \(status.lastBatch) to \(result.status.lastBatch)")
        writing = nil
        status = result.status
        rekeying.finished(result.status.keyUsage, hasFailed: result.failure != nil, now: now)
        switch result.failure {
        case nil: break
        case .full where isPlanted(.fullLogPassesForWritten): break
        case .full: return refused(written, needsSeal: result.needsSeal, now: now)
        case .some(let failure): return .failed(failure)
        }
        if !written.isEmpty { promisedPosition = status.lastBatch }
        if written.entryBytes > 0 { lastEntriesAt = now }
        let hadNoSpace = isFull
        noteSpace(after: written)
        precondition(
            !isFull || !waiting.isEmpty,
            "the log with \(status.freeBytes) B of free space counts as full, but no record waits")
        let delay = min(Self.scarceSealDelayMax, Self.sealDelay * 1_000 / (milliCores ?? 1_000))
        sealAt = result.needsSeal ? sealAt ?? now + delay : nil
        return .written(written.completions, hasSpaceAgain: hadNoSpace && !isFull)
    }

    /// Puts the refused records back to the front. No promise depends on them yet.
    ///
    /// - Parameter needsSeal: whether the last written batch still needs a seal.
    private mutating func refused(
        _ batch: RecordBatch, needsSeal: Bool, now: Instant
    ) -> Outcome {
        // A refused seal leaves no record that waits. So the log does not count as full, and only
        // the seal is tried again.
        if batch.isEmpty {
            sealAt = now + LogQueue.retryDelay
            return .full(isFirst: false)
        }
        // The log can stay full for long, so the seal must not wait for the next successful write.
        if needsSeal { sealAt = now + LogQueue.sealDelay }
        waiting.prepend(batch)
        retryAt = now + LogQueue.retryDelay
        // The log has no space even for records that free space, so an immediate retry would fail
        // as well.
        if batch.entryBytes == 0 { spaceMakersRetryAt = retryAt }
        guard !isFull else { return .full(isFirst: false) }
        isFull = true
        isDiskFull = batch.entryBytes <= status.freeBytes
        return .full(isFirst: true)
    }

    private mutating func noteSpace(after written: RecordBatch) {
        // A seal frees no space.
        guard !written.isEmpty else { return }
        // If the write contained a trim, the waiting records may have space now.
        retryAt = .zero
        spaceMakersRetryAt = .zero
        // The record of a new tablet overtakes entries, so its success does not show that entries
        // fit.
        let hasOthers = written.completions.contains { $0.event != .newTabletRecorded }
        // If nothing waits any more, all refused records are written, even those without a
        // completion.
        guard isFull, hasOthers || waiting.isEmpty, waiting.entryBytes <= status.freeBytes
        else { return }
        isFull = false
        isDiskFull = false
    }

    // MARK: Observations

    /// Returns the tablets in whose logs the last write found new damage.
    package mutating func takeNewDamage() -> [TabletID] {
        status.damagedTablets.filter { damagedTablets.insert($0).inserted }
    }

    /// Compares the duration of the write under way with `bound`.
    /// - Returns: whether ``isStalled`` has changed.
    package mutating func updateStall(now: Instant, bound: TimeSpan) -> Bool {
        let before = isStalled
        isStalled = writing != nil && now.since(writingSince) > bound
        return isStalled != before
    }
}

extension LogStatus {
    /// Whether tablets with entries in the oldest segment should flush and trim.
    package var wantsTrimming: Bool { freeBytes < capacityBytes / 2 }
    /// Whether followers that lack entries should get snapshots, so that the log can trim these
    /// entries.
    package var isNearlyFull: Bool { freeBytes < capacityBytes / 8 * 3 }
}
