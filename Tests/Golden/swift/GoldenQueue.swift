import TenonClient

/// A queue with a failed message, one whose worker has ended, and two that wait.
struct GoldenQueue {
    private typealias Job = TenonQueue<String>.Job

    let keys: Keyspace

    private var queue: TenonQueue<String> { TenonQueue("outbox") }

    func write() async throws {
        try await enqueue("failed")
        let strict = TenonQueue<String>(queue.name, attemptsMax: 1)
        let failing = Task { [keys] in
            try await keys.consume(strict) { _ in throw Mismatch(description: "refused") }
        }
        while try await keys.failedJobs(of: queue).isEmpty { await Task.yield() }
        failing.cancel()
        _ = await failing.result
        try await enqueue("leased")
        _ = await take(1, lease: .milliseconds(1), finishes: false)
        try await enqueue("first")
        try await enqueue("second")
    }

    func read() async throws {
        let failed = try await keys.failedJobs(of: queue)
        try require(failed.map { try $0.json.decoded(as: String.self) }, ["failed"])
        try require(failed.map(\.reason), ["refused"])
        try require(await keys.page(queue.leased, limit: 9).values(as: String.self), ["leased"])
        try require(
            await keys.page(queue.waiting, limit: 9).values(as: String.self), ["first", "second"])
    }

    /// Delivers all messages, and a new one behind them.
    func drain() async throws {
        for job in try await keys.failedJobs(of: queue) { try await keys.retry(job, in: queue) }
        try await enqueue("new")
        let jobs = await take(5, lease: .seconds(600), finishes: true)
        try require(jobs.filter { $0.attempt == 2 }.map(\.message), ["leased"])
        try require(
            jobs.filter { $0.attempt == 1 }.map(\.message), ["failed", "first", "second", "new"])
    }

    private func enqueue(_ message: String) async throws {
        try await keys.transaction { try $0.enqueue(message, in: queue) }
    }

    /// Returns the first jobs of a single worker, and then ends the worker.
    private func take(_ count: Int, lease: Duration, finishes: Bool) async -> [Job] {
        let (jobs, sink) = AsyncStream.makeStream(of: Job.self)
        let worker = Task { [keys, queue] in
            defer { sink.finish() }
            try await keys.consume(queue, lease: lease) { job in
                sink.yield(job)
                guard !finishes else { return }
                // Only the cancellation of the worker ends this stream.
                for await _ in AsyncStream(Never.self, { _ in }) {}
                throw CancellationError()
            }
        }
        let found: [Job] = await jobs.prefix(count).reduce(into: []) { $0.append($1) }
        worker.cancel()
        _ = await worker.result
        return found
    }
}
