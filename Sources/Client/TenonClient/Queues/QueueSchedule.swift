internal import TenonCore

/// Decides the steps of a consumer. The caller runs each step in a task, and reports its end.
///
///     read ─▶ candidates ─ claim ─▶ ready ─ handle ─▶ finished ─ delete
///      ▲                              │ no worker in time
///      └────────── giveBack ─── returning
///
/// One deletion and one claim are in flight at a time, and each takes all messages that have
/// gathered meanwhile. No message waits for a batch to fill.
///
/// - Invariant: Reads, claims and returns never overlap, and a return drops all candidates. So a
///   single worker gets the first attempts in order.
struct QueueSchedule {
    enum Step: Sendable {
        /// Reads the next messages, except the consumer's own.
        case read(limit: Int, without: Set<Bytes>)
        /// Waits until a read may find a message.
        case awaitMessages
        /// Claims all messages, or none. Those from `aheadFrom` on have no worker yet.
        case claim([QueuedMessage], aheadFrom: Int)
        case handle(HeldMessage)
        /// Deletes the keys of each finished job.
        case delete([[Bytes]])
        case giveBack([HeldMessage])
        case wake(at: Instant)
    }

    /// The end of a step.
    enum Event: Sendable {
        case read([QueuedMessage])
        case messagesAwaited
        case claimed([HeldMessage])
        /// Another consumer has taken one of `count` messages first.
        case claimLost(count: Int)
        /// The consumer may hold these messages, or none.
        case claimUnknown([HeldMessage])
        /// `deletions` is empty if the job has failed.
        case handled(key: Bytes, deletions: [Bytes], span: TimeSpan)
        /// The end of the consumer has stopped the handler.
        case interrupted(HeldMessage)
        case deleted
        case gaveBack
        case woken
        case failed(Step)
    }

    /// The smallest number of messages in a read.
    private static let readMin = 64

    private let workers: Int
    private var pace: QueuePace
    private var random: SeededGenerator

    private var candidates: ArraySlice<QueuedMessage> = []
    private var ready: ArraySlice<HeldMessage> = []
    private var running: Set<Bytes> = []
    private var finished: ArraySlice<[Bytes]> = []
    private var deleting: [[Bytes]] = []
    private var returning: ArraySlice<HeldMessage> = []

    /// The largest claim. It shrinks with each loss, because a rival defeats a large claim easily.
    private var claimMax = QueueBatch.countMax
    /// Whether a claim was lost since the last read.
    private var hasRivals = false
    /// Whether the last read has found nothing.
    private var isDrained = false
    /// Whether a read, a claim or a return is in flight.
    private var isFetching = false
    private var isAwaitingMessages = false
    private var hasAlarm = false
    private var isStopping = false

    init(workers: Int, attemptsMax: Int, seed: UInt64) {
        self.workers = workers
        pace = QueuePace(workers: workers, attemptsMax: attemptsMax)
        random = SeededGenerator(seed: seed)
    }

    /// Takes no further messages. The remaining steps delete finished jobs, and give messages back.
    mutating func stop() { isStopping = true }

    // MARK: Steps

    /// Returns a step to start; nil if all further steps must wait for an event.
    mutating func nextStep(now: Instant) -> Step? {
        if let first = ready.first, isStopping || now >= first.startsBy {
            pace.stalled()
            returning += exchange(&ready, with: [])
        }
        if running.count < workers, let held = ready.popFirst() {
            running.insert(held.key)
            return .handle(held)
        }
        if deleting.isEmpty, !finished.isEmpty {
            deleting = QueueBatch.take(from: &finished, bytes: QueueBatch.bytesToDelete)
            return .delete(deleting)
        }
        if !isFetching, let step = nextFetch() {
            isFetching = true
            return step
        }
        return isStopping ? nil : nextWait()
    }

    private mutating func nextFetch() -> Step? {
        guard returning.isEmpty else {
            candidates = []
            return .giveBack(QueueBatch.take(from: &returning, bytes: \.message.movedBytes))
        }
        let idle = workers - running.count
        let wanted = idle + pace.ahead - ready.count
        // Each finished job would run again if the process died, so stalled deletions stop claims.
        guard !isStopping, wanted > 0, ready.count <= pace.ahead / 2,
            finished.count < workers + pace.ahead
        else { return nil }
        guard !candidates.isEmpty else {
            let limit = max(Self.readMin, 2 * workers, 4 * pace.ahead)
            return isDrained ? nil : .read(limit: limit, without: ownKeys)
        }
        let ahead = candidates.dropFirst(idle).prefix(wanted - idle).prefix(
            while: pace.mayClaimAhead)
        let count = min(idle + ahead.count, claimMax)
        guard count > 0 else { return nil }
        let batch = QueueBatch.take(from: &candidates, atMost: count, bytes: \.movedBytes)
        return .claim(batch, aheadFrom: idle)
    }

    /// The leased keys that no worker of this consumer may take, even if they are due.
    private var ownKeys: Set<Bytes> {
        // The job of a hung handler can go to another worker of this consumer.
        Set(ready.map(\.key) + finished.joined() + deleting.joined())
            .union(workers == 1 ? running : [])
    }

    private mutating func nextWait() -> Step? {
        if isDrained, !exchange(&isAwaitingMessages, with: true) { return .awaitMessages }
        if let first = ready.first, !exchange(&hasAlarm, with: true) {
            return .wake(at: first.startsBy)
        }
        return nil
    }

    // MARK: Events

    mutating func take(_ event: Event) {
        switch event {
        case .read(let messages): found(messages)
        case .messagesAwaited, .failed(.awaitMessages):
            isAwaitingMessages = false
            isDrained = false
        case .claimed(let held): claimed(held)
        case .claimLost(let count):
            claimMax = max(1, count / 2)
            hasRivals = true
            readAgain()
        case .claimUnknown(let held):
            returning += held
            readAgain()
        case .handled(let key, let deletions, let span):
            running.remove(key)
            if !deletions.isEmpty { finished.append(deletions) }
            pace.jobEnded(after: span)
        case .interrupted(let held):
            running.remove(held.key)
            returning.append(held)
        case .failed(.handle(let held)): running.remove(held.key)
        case .deleted: deleting = []
        case .failed(.delete(let jobs)):
            finished = isStopping ? [] : (jobs + finished)[...]
            deleting = []
        case .failed(.giveBack(let held)):
            returning = isStopping ? [] : (held + returning)[...]
            readAgain()
        case .gaveBack, .failed(.read), .failed(.claim): readAgain()
        case .woken, .failed(.wake): hasAlarm = false
        }
    }

    private mutating func found(_ messages: [QueuedMessage]) {
        isFetching = false
        isDrained = messages.isEmpty
        // Rivals begin at different places, so that they rarely want the same message.
        let isRotated = exchange(&hasRivals, with: false) && !messages.isEmpty
        let start = isRotated ? Int(random.below(UInt64(messages.count))) : 0
        candidates = messages[start...] + messages[..<start]
    }

    private mutating func claimed(_ held: [HeldMessage]) {
        isFetching = false
        claimMax = min(2 * claimMax, QueueBatch.countMax)
        if returning.isEmpty {
            ready = (Array(ready) + held)[...]
        } else {
            // These messages must not pass the earlier ones.
            returning += held
        }
    }

    private mutating func readAgain() {
        isFetching = false
        isDrained = false
        candidates = []
    }
}
