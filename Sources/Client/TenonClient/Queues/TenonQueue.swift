public import TenonCore

/// A queue of messages, for example an outbox. See <doc:AppendsAndQueues>.
///
/// ```swift
/// let outbox = TenonQueue<String>("outbox")
/// try await bank.transaction { tx in try tx.enqueue("paid", in: outbox) }
/// try await bank.consume(outbox) { job in print(job.message) }
/// ```
public struct TenonQueue<Message: Codable & Sendable>: Sendable {
    /// A message that a worker holds.
    public struct Job: Sendable {
        /// The message.
        public let message: Message
        /// A text that is the same in each attempt, and unique in the queue. Give it to receivers,
        /// so that they can drop a repeated message.
        public let id: String
        /// The number of this attempt, from 1.
        public let attempt: Int
        let key: Bytes
    }

    /// A message whose attempts are used up.
    public struct FailedJob: Sendable {
        /// The key under which the message is kept. Delete the key to discard the message.
        public let key: Bytes
        /// The JSON of the message.
        public let json: Bytes
        /// The beginning of the last error's description.
        public let reason: String
        let stamp: TupleKey.Part
    }

    /// The first part of all keys of the queue.
    public let name: String
    /// The number of attempts after which a message counts as failed.
    public let attemptsMax: Int
    /// The pause before the second attempt. Each further pause is twice as long, up to an hour.
    public let retryPause: Duration

    /// Describes a queue. It needs no set-up.
    public init(_ name: String, attemptsMax: Int = 10, retryPause: Duration = .seconds(1)) {
        (self.name, self.attemptsMax, self.retryPause) = (name, attemptsMax, retryPause)
    }

    /// The keys of the messages that wait for their first attempt.
    public var waiting: ScanRange { keys.waiting.prefixRange }
    /// The keys of the messages that a worker holds, or that wait for a further attempt.
    public var leased: ScanRange { keys.leased.prefixRange }
    /// The keys of the failed messages.
    public var failed: ScanRange { keys.failed.prefixRange }

    var keys: QueueKeys { QueueKeys(name: name) }
}

/// The keys of a queue. A message has exactly one of them, and keeps the stamp of its append:
///
///     name · "waiting" · stamp
///     name · "leased" · due time in ms · stamp · attempts so far
///     name · "failed" · stamp · reason
///
/// A worker renews a lease under a further key, so the key of its job never changes. The value is
/// the new due time, because a restore or an import can drop a TTL:
///
///     name · "renewed" · due time in ms · stamp · attempts so far
struct QueueKeys {
    /// The longest reason, in Unicode scalars.
    private static let reasonMax = 200

    let name: String

    var waiting: TupleKey { TupleKey(name, "waiting") }
    var leased: TupleKey { TupleKey(name, "leased") }
    var failed: TupleKey { TupleKey(name, "failed") }

    /// Returns the stamp and the attempts in the key of a waiting or leased message.
    func state(in key: Bytes) throws -> (stamp: TupleKey.Part, attempts: Int) {
        let parts = try TupleKey(bytes: key).parts
        if parts.count == 3 { return (parts[2], 0) }
        guard parts.count == 5, case .integer(let attempts) = parts[4] else { throw foreignKey }
        return (parts[3], Int(Int32(clamping: attempts)))
    }

    /// Returns the stamp and the reason in the key of a failed message.
    func failure(in key: Bytes) throws -> (stamp: TupleKey.Part, reason: String) {
        let parts = try TupleKey(bytes: key).parts
        guard parts.count == 4, case .text(let reason) = parts[3] else { throw foreignKey }
        return (parts[2], reason)
    }

    private var foreignKey: TenonError {
        TenonError(.malformedValue, .notApplied, "queue \"\(name)\" has a foreign key")
    }

    /// Returns the key that extends the lease of a leased message.
    func renewal(of key: Bytes) -> Bytes {
        Bytes(TupleKey(name, "renewed").tenonBytes.array + key.array[leased.tenonBytes.count...])
    }

    /// Whether the value of a renewal's key still extends its lease.
    static func extendsLease(_ renewal: StoredValue?, at time: WallTime) -> Bool {
        renewal?.text.flatMap { UInt64($0) }.map { $0 > time.milliseconds } ?? false
    }

    /// Returns the key of a message that any worker may take, before all waiting messages.
    func dueAtOnce(_ stamp: TupleKey.Part, attempts: Int) -> Bytes {
        leased.appending(0, stamp, attempts).tenonBytes
    }

    func failed(_ stamp: TupleKey.Part, because reason: String) -> Bytes {
        let start = String(String.UnicodeScalarView(reason.unicodeScalars.prefix(Self.reasonMax)))
        return failed.appending(stamp, start).tenonBytes
    }
}

extension TransactionScope {
    /// Adds a message to a queue, if the transaction is committed.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if the message cannot be encoded.
    public func enqueue<Message>(_ message: Message, in queue: TenonQueue<Message>) throws {
        try append(to: queue.keys.waiting, json: message)
        requireLastingValues()
    }

    /// Removes a job from its queue, together with the writes of this transaction. So these writes
    /// happen exactly once for each message.
    ///
    /// - Throws: ``TenonError/Kind/lockLost`` if another worker has taken the job.
    public func finish<Message>(_ job: TenonQueue<Message>.Job) async throws {
        guard try await get(job.key) != nil else {
            throw TenonError(.lockLost, .notApplied, "the job is finished, or its lease has ended")
        }
        delete(job.key)
    }
}

extension Keyspace {
    /// Passes the messages of a queue to `handler`, until the task is cancelled.
    ///
    /// Each message is delivered at least once. If the handler returns, the message is deleted. If
    /// it throws, or its process dies, the message gets a further attempt. The call
    /// continues through outages, and any number of processes can consume the same queue.
    /// For quick handlers, it claims and deletes messages in batches: see <doc:AppendsAndQueues>.
    ///
    /// - Parameters:
    ///   - queue: The queue.
    ///   - workers: The number of handlers that run at the same time. A queue with a single worker
    ///     delivers the first attempts in the order of their commits.
    ///   - lease: The time after which another worker may take the job of a silent worker. While
    ///     a handler runs, its lease is renewed, for at most an hour.
    ///   - handler: The work for one message.
    /// - Throws: ``TenonError/Kind/cancelled`` at the end, or an error that a repetition cannot cure.
    public func consume<Message>(
        _ queue: TenonQueue<Message>, workers: Int = 1, lease: Duration = .seconds(30),
        _ handler: @escaping @Sendable (TenonQueue<Message>.Job) async throws -> Void
    ) async throws {
        guard (1...1_024).contains(workers), lease >= .milliseconds(1), queue.attemptsMax >= 1
        else {
            throw TenonError(
                .invalid, .notApplied,
                "a queue needs 1 to 1,024 workers, a lease of at least 1 ms, and an attempt")
        }
        let consumer = QueueConsumer(of: queue, in: self, lease: TimeSpan(lease), handler: handler)
        try await consumer.run(workers: workers)
    }

    /// Returns the failed messages of a queue, the oldest first. Without `limit`, returns all.
    public func failedJobs<Message>(of queue: TenonQueue<Message>, limit: Int = .max) async throws
        -> [TenonQueue<Message>.FailedJob]
    {
        try Keyspace.check(scanLimit: limit)
        var jobs: [TenonQueue<Message>.FailedJob] = []
        for try await item in scan(queue.failed, pageLimit: min(limit, Self.pageLimit)).prefix(
            limit)
        {
            let (stamp, reason) = try queue.keys.failure(in: item.key)
            jobs.append(.init(key: item.key, json: item.value.bytes, reason: reason, stamp: stamp))
        }
        return jobs
    }

    /// Gives a failed message all its attempts again. It keeps its ID, because a failed attempt may
    /// have reached its receiver. Does nothing if the message is no longer among the failed ones.
    public func retry<Message>(_ job: TenonQueue<Message>.FailedJob, in queue: TenonQueue<Message>)
        async throws
    {
        let due = queue.keys.dueAtOnce(job.stamp, attempts: 0)
        try await transaction { tx in
            guard try await tx.get(job.key) != nil else { return }
            tx.requireLastingValues()
            tx.delete(job.key)
            tx.put(due, job.json)
        }
    }
}
