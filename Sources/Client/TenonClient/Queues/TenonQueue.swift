public import FoundationEssentials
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
    /// The keys of the messages that wait for their due time.
    public var scheduled: ScanRange { keys.scheduled.prefixRange }
    /// The keys of the messages that a worker holds, or that wait for a further attempt.
    public var leased: ScanRange { keys.leased.prefixRange }
    /// The keys of the failed messages.
    public var failed: ScanRange { keys.failed.prefixRange }

    var keys: QueueKeys { QueueKeys(name: name) }
}

extension TransactionScope {
    /// Adds a message to a queue, if the transaction is committed.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if the message cannot be encoded.
    public func enqueue<Message>(_ message: Message, in queue: TenonQueue<Message>) throws {
        try enqueue(message, at: queue.keys.entrance(due: nil))
    }

    /// Adds a message that no worker gets before `due`, by the cluster's time. An idle consumer
    /// finds it within a second after that.
    public func enqueue<Message>(_ message: Message, in queue: TenonQueue<Message>, due: Date)
        throws
    {
        try enqueue(message, at: queue.keys.entrance(due: due.unixMilliseconds))
    }

    /// Adds a message that is due after `delay`. The clock of this machine does not matter.
    public func enqueue<Message>(
        _ message: Message, in queue: TenonQueue<Message>, after delay: Duration
    ) async throws {
        let now = try await keyspace.client.clusterTime(deadline).wallTime
        let due = Int64(clamping: now.later(by: TimeSpan(delay)).milliseconds)
        try enqueue(message, at: queue.keys.entrance(due: due))
    }

    private func enqueue(_ message: some Encodable, at prefix: TupleKey) throws {
        try append(to: prefix, json: message)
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
    /// it throws, or its process dies, the message gets a further attempt. A handler that the
    /// cancellation interrupts gives its message back at once, and uses up no attempt. The call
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
        let rules = QueueRules(
            keys: queue.keys, attemptsMax: queue.attemptsMax,
            retryPause: TimeSpan(queue.retryPause), lease: TimeSpan(lease))
        let consumer = try QueueConsumer(of: rules, in: self, handler: handler)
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
            let reason = try queue.keys.failure(in: item.key).reason
            jobs.append(.init(key: item.key, json: item.value.bytes, reason: reason))
        }
        return jobs
    }

    /// Gives a failed message all its attempts again. It keeps its ID, because a failed attempt may
    /// have reached its receiver. Does nothing if the message is no longer among the failed ones.
    public func retry<Message>(_ job: TenonQueue<Message>.FailedJob, in queue: TenonQueue<Message>)
        async throws
    {
        try await retry(job.key, among: queue.keys)
    }

    func retry(_ failed: Bytes, among keys: QueueKeys) async throws {
        let due = keys.dueAtOnce(try keys.failure(in: failed).stamp, attempts: 0)
        try await transaction { tx in
            guard let message = try await tx.get(failed) else { return }
            tx.requireLastingValues()
            tx.delete(failed)
            tx.put(due, message.bytes)
        }
    }
}
