import TenonClient
import TenonCore

/// The queue of the workload `job`. A client enqueues a job, and waits until a worker has got it.
struct BenchQueue: Sendable {
    struct Message: Codable, Sendable {
        let client: Int
        /// The number of the job, which is unique for its client.
        let number: UInt64
        let text: String
    }

    /// The prefix under which the room of a queue must lie, because the keys of a queue are tuples
    /// that begin with a text.
    static let roomPrefix = TupleKey("").tenonBytes[0..<1]
    /// The largest number of workers of a consumer.
    static let clientsMax = 1_024
    /// The deliveries that a client remembers. Only outages cause more than one.
    private static let deliveriesMax = 64
    private static let emptyCheckInterval = Duration.milliseconds(20)

    let queue: TenonQueue<Message>
    /// The time after the run in which all jobs must end. It outlasts the lease of a lost claim.
    private let patience: Duration
    /// For each client, the numbers of its jobs that a worker has got.
    private let deliveries: [(stream: AsyncStream<UInt64>, continuation: Delivery)]
    private typealias Delivery = AsyncStream<UInt64>.Continuation

    /// - Parameter prefix: the prefix of a room under ``roomPrefix``.
    init(prefix: Bytes, clients: Int, patience: Duration = .seconds(60)) {
        queue = TenonQueue((prefix[Self.roomPrefix.count..<prefix.count].text ?? "") + "jobs")
        self.patience = patience
        deliveries = (0..<clients).map { _ in
            AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(Self.deliveriesMax))
        }
    }

    /// Runs `body`, which enqueues jobs for `seconds`, beside a consumer with a worker for each
    /// client.
    func whileConsuming<Result>(
        in keyspace: Keyspace, on executor: (any TaskExecutor)?, seconds: Double,
        _ body: () async throws -> Result
    ) async throws -> Result {
        let consume: @Sendable @concurrent () async throws -> Void = {
            defer { endWaits() }
            try await keyspace.consume(queue, workers: deliveries.count) { job in
                deliveries[job.message.client].continuation.yield(job.message.number)
            }
        }
        return try await withThrowingTaskGroup(of: Void.self) { group in
            if let executor {
                group.addTask(executorPreference: executor, operation: consume)
            } else {
                group.addTask(operation: consume)
            }
            group.addTask {
                try await Task.sleep(for: .seconds(seconds) + patience)
                endWaits()
            }
            let result = try await body()
            group.cancelAll()
            // An error of the consumer is the reason for its missing jobs.
            while let end = await group.nextResult() {
                if case .failure(let error as TenonError) = end, error.kind != .cancelled,
                    error.outcome == .notApplied
                {
                    throw error
                }
            }
            return result
        }
    }

    /// Enqueues a job, and returns whether a worker has got it in time.
    func deliver(_ message: Message, in keyspace: Keyspace) async throws -> Bool {
        try await keyspace.transaction { try $0.enqueue(message, in: queue) }
        for await number in deliveries[message.client].stream where number == message.number {
            return true
        }
        try Task.checkCancellation()
        return false
    }

    /// Waits until the workers have removed all jobs. Returns the number of the queue's lists that
    /// still have a job after the patience.
    func unfinishedLists(in keyspace: Keyspace) async throws -> Int {
        let deadline = ContinuousClock.now + patience
        while true {
            var count = 0
            // A job passes the lists in this order, so it cannot escape the reads.
            for list in [queue.waiting, queue.leased, queue.failed] {
                count += try await keyspace.page(list, limit: 1).items.count
            }
            if count == 0 || ContinuousClock.now >= deadline { return count }
            try await Task.sleep(for: Self.emptyCheckInterval)
        }
    }

    private func endWaits() {
        for delivery in deliveries { delivery.continuation.finish() }
    }
}
