internal import TenonCore
internal import TenonDispatch

/// Takes the messages of a queue for the workers of one call.
///
/// The consumer reads a batch outside any transaction. A worker claims a message by moving it to
/// the leased keys, on the condition that its old key still exists. After a lost claim, the consumer
/// reads again and shuffles the batch, so that processes rarely want the same message.
struct QueueConsumer<Message: Codable & Sendable>: Sendable {
    typealias Job = TenonQueue<Message>.Job

    /// The time after which a consumer looks for ended leases again.
    private static var leaseCheckInterval: TimeSpan { .seconds(1) }
    private static var outagePause: TimeSpan { .milliseconds(200) }
    private static var retryPauseMax: TimeSpan { .seconds(3_600) }
    /// The time after which a handler counts as hung, so that its lease is no longer renewed.
    private static var renewingMax: TimeSpan { .seconds(3_600) }
    /// The smallest number of messages in a read.
    private static var batchMin: Int { 64 }
    private static var passingKinds: [TenonError.Kind] {
        [.unavailable, .overloaded, .conflict, .diskFull, .sessionExpired, .historyGone]
    }

    private let queue: TenonQueue<Message>
    private let keyspace: Keyspace
    private let lease: TimeSpan
    private let handler: @Sendable (Job) async throws -> Void

    init(
        of queue: TenonQueue<Message>, in keyspace: Keyspace, lease: TimeSpan,
        handler: @escaping @Sendable (Job) async throws -> Void
    ) {
        (self.queue, self.keyspace, self.lease, self.handler) = (queue, keyspace, lease, handler)
    }

    private var surroundings: Surroundings { keyspace.client.surroundings }

    /// The cluster's time, so that the clocks of the workers need not agree.
    private var now: Timestamp { keyspace.client.loop.clusterTime }

    // MARK: Reading

    func run(workers: Int) async throws {
        try await withThrowingTaskGroup(of: (key: Bytes, claim: Claim).self) { group in
            var (batch, running, hasRivals) = ([Item](), Set<Bytes>(), false)
            var source = Source(rest: queue.waiting, limit: max(Self.batchMin, 2 * workers))
            let ended = Locked<Set<Bytes>>([])
            while true {
                if running.count >= workers || ended.withLock({ !$0.isEmpty }),
                    let (key, claim) = try await group.next()
                {
                    ended.withLock { _ = $0.remove(key) }
                    running.remove(key)
                    if claim != .won { (batch, hasRivals) = ([], hasRivals || claim == .lost) }
                } else if let item = batch.popLast() {
                    running.insert(item.key)
                    group.addTask {
                        var claim = Claim.unanswered
                        defer { ended.withLock { _ = $0.insert(item.key) } }
                        try await enduringOutages {
                            claim = try await work(on: item) ? .won : .lost
                        }
                        return (item.key, claim)
                    }
                } else {
                    try await enduringOutages { batch = try await read(&source, without: running) }
                    if exchange(&hasRivals, with: false) {
                        var random = surroundings
                        batch.shuffle(using: &random)
                    } else {
                        batch.reverse()
                    }
                }
            }
        }
    }

    private enum Claim { case won, lost, unanswered }

    private struct Source {
        /// The waiting keys behind the deleted ones. No append lands before a key that was read.
        var rest: ScanRange
        let limit: Int
        var nextLeaseCheck = Instant.zero
    }

    /// Returns the next messages. Without any, it first waits for a change, for at most a second.
    private func read(_ source: inout Source, without running: Set<Bytes>) async throws -> [Item] {
        let items = try await look(&source, without: running)
        guard items.isEmpty else { return items }
        let changes = try await keyspace.watch(source.rest)
        let late = try await look(&source, without: running)
        guard late.isEmpty else { return late }
        let wait = source.nextLeaseCheck.since(surroundings.now)
        try await withThrowingTaskGroup { group in
            group.addTask { for try await _ in changes { break } }
            group.addTask { try await surroundings.pause(wait) }
            try await group.next()
            group.cancelAll()
        }
        return []
    }

    private func look(_ source: inout Source, without running: Set<Bytes>) async throws -> [Item] {
        // A claim writes the message again, so it would get a default TTL that was set meanwhile.
        try await keyspace.requireLastingValues(keyspace.client.deadline(after: nil))
        let waiting = try await keyspace.page(source.rest, limit: source.limit).items
        if let first = waiting.first { source.rest.from = first.key }
        var due: [Item] = []
        if surroundings.now >= source.nextLeaseCheck {
            due = try await dueItems(limit: source.limit)
            if due.isEmpty { source.nextLeaseCheck = surroundings.now + Self.leaseCheckInterval }
        }
        return (due + waiting).filter { !running.contains($0.key) }
    }

    /// Returns the first leased messages whose time has passed without a renewal.
    private func dueItems(limit: Int) async throws -> [Item] {
        var range = queue.leased
        range.to = queue.keys.leased.appending(now.wallTime.milliseconds).tenonBytes
        var cursor: PageCursor?
        repeat {
            let page = try await keyspace.page(range, limit: limit, after: cursor)
            let renewals = try await keyspace.getMany(page.items.map(\.key).map(queue.keys.renewal))
            let due = zip(page.items, renewals).filter { !isInForce($1) }.map(\.0)
            guard due.isEmpty else { return due }
            cursor = page.next
        } while cursor != nil
        return []
    }

    /// Whether a renewal still extends its lease.
    private func isInForce(_ renewal: StoredValue?) -> Bool {
        renewal?.text.flatMap { UInt64($0) }.map { $0 > now.wallTime.milliseconds } ?? false
    }

    /// Runs `body`, and pauses if the cluster fails it for a passing reason.
    private func enduringOutages(_ body: () async throws -> Void) async throws {
        guard !Task.isCancelled else { throw TenonError.cancellation }
        do {
            try await body()
        } catch let error as TenonError
            where Self.passingKinds.contains(error.kind) && error != Inbox.isShutDown
        {
            try await surroundings.pause(Self.outagePause)
        }
    }

    // MARK: Working

    /// Claims a message, and handles it. Returns false if another worker was faster.
    private func work(on item: Item) async throws -> Bool {
        let (stamp, attempts) = try queue.keys.state(in: item.key)
        func key(dueIn span: TimeSpan) -> Bytes {
            let due = now.wallTime.later(by: span).milliseconds
            return queue.keys.leased.appending(due, stamp, attempts + 1).tenonBytes
        }
        func claim(as next: Bytes) async throws -> Bool {
            guard attempts > 0 else { return try await move(item, from: item.key, to: next) }
            let renewal = try await keyspace.get(queue.keys.renewal(of: item.key))
            guard !isInForce(renewal) else { return false }
            let unchanged: Condition = renewal.map { .version($0.version) } ?? .absent
            return try await move(item, from: item.key, to: next, renewal: unchanged)
        }
        guard attempts < queue.attemptsMax else {
            let reason = "the lease of the last attempt has ended"
            return try await claim(as: queue.keys.failed(stamp, because: reason))
        }
        let held = key(dueIn: lease)
        let firstRenewal = surroundings.now + lease / 3
        do {
            guard try await claim(as: held) else { return false }
        } catch let error as TenonError where error.outcome == .unknown && !Task.isCancelled {
            // A claim that nobody works on would use up an attempt.
            _ = try await claim(as: held)
            guard try await keyspace.get(held) != nil else { return false }
        }
        do {
            let message = try item.value.decoded(as: Message.self)
            let id = TupleKey(stamp).tenonBytes.urlText
            try await handle(Job(message: message, id: id, attempt: attempts + 1, key: held))
        } catch {
            guard !Task.isCancelled else { throw TenonError.cancellation }
            let pause =
                min(TimeSpan(queue.retryPause), Self.retryPauseMax) * (1 << min(attempts, 20))
            let next =
                attempts + 1 < queue.attemptsMax
                ? key(dueIn: min(pause, Self.retryPauseMax))
                : queue.keys.failed(stamp, because: "\(error)")
            if next != held {
                _ = try await move(item, from: held, to: next, renewal: Condition.none)
            }
            return true
        }
        let keys = surroundings.now < firstRenewal ? [held] : [held, queue.keys.renewal(of: held)]
        // A finished job should not run again, even if this task is cancelled now.
        let deletion = surroundings.startTask { () -> (any Error)? in
            do {
                try await keyspace.transaction(then: keys.map { .delete($0) })
                return nil
            } catch {
                return error
            }
        }
        if let error = await deletion.value { throw error }
        return true
    }

    /// Moves a message. Returns false if it has left `key`, or if the condition fails.
    ///
    /// - Parameter renewal: the condition for the renewal of a leased key; nil for a waiting key.
    private func move(_ item: Item, from key: Bytes, to next: Bytes, renewal: Condition? = nil)
        async throws -> Bool
    {
        var steps: [TransactionStep] = [.delete(key), .put(next, item.value.bytes)]
        if let renewal { steps.append(.delete(queue.keys.renewal(of: key), if: renewal)) }
        return try await keyspace.transaction(if: [.key(key, .present)], then: steps).succeeded
    }

    /// Runs the handler, and meanwhile renews the job's lease.
    private func handle(_ job: Job) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [key = job.key] in try await renewLease(of: key) }
            defer { group.cancelAll() }
            try await handler(job)
        }
    }

    /// Renews a lease three times in its length, as long as the message has this key.
    private func renewLease(of held: Bytes) async throws {
        let end = surroundings.now + Self.renewingMax
        var isHeld = true
        while isHeld, surroundings.now < end {
            try await surroundings.pause(lease / 3)
            let due = now.wallTime.later(by: lease).milliseconds
            try await enduringOutages {
                isHeld = try await keyspace.transaction(
                    if: [.key(held, .present)], then: [.put(queue.keys.renewal(of: held), "\(due)")]
                ).succeeded
            }
        }
    }
}
