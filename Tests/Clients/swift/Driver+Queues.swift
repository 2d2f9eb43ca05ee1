import Foundation
import TenonClient
import TenonText

/// The commands for the queue `outbox`.
extension Driver {
    typealias Job = TenonQueue<String>.Job

    /// A job whose handler waits for the conductor.
    private struct Delivery {
        let job: Job
        /// Takes whether the handler succeeds.
        let verdict: AsyncStream<Bool>.Continuation
    }

    static let outbox = TenonQueue<String>("outbox", attemptsMax: 2, retryPause: .milliseconds(1))

    static func enqueue(_ command: Command, in tx: TransactionScope) async throws {
        let message = command.text("message") ?? ""
        if let delay = command.duration("afterMs") {
            try await tx.enqueue(message, in: outbox, after: delay)
        } else if let due = try command.decoded("due", as: Date?.self) {
            try tx.enqueue(message, in: outbox, due: due)
        } else {
            try tx.enqueue(message, in: outbox)
        }
    }

    /// Runs a consumer with one worker until `end`.
    func consume(_ command: Command) async throws {
        let (deliveries, sink) = AsyncStream.makeStream(of: Delivery.self)
        let lease = command.duration("leaseMs") ?? .seconds(600)
        let consumer = Task { [keys] in
            defer { sink.finish() }
            try await keys.consume(Self.outbox, lease: lease) { job in
                let (verdicts, verdict) = AsyncStream.makeStream(of: Bool.self)
                sink.yield(Delivery(job: job, verdict: verdict))
                for await succeeds in verdicts {
                    guard succeeds else { throw Thrown() }
                    return
                }
                throw CancellationError()
            }
        }
        try await Self.serve(after: "open") { command in
            guard command.op == "job" else { return try await run(command) }
            for await delivery in deliveries { return try await handle(delivery) }
            try await consumer.value
            return .null
        }
        consumer.cancel()
        _ = await consumer.result
    }

    /// Returns the messages of the failed jobs. The command `retry` also gives them new attempts.
    func failedJobs(_ command: Command) async throws -> JSON {
        let jobs = try await keys.failedJobs(of: Self.outbox)
        for job in jobs where command.op == "retry" { try await keys.retry(job, in: Self.outbox) }
        return .array(try jobs.map { .string(try $0.json.decoded(as: String.self)) })
    }

    private func handle(_ delivery: Delivery) async throws -> JSON {
        var worker = self
        worker.job = delivery.job
        let first: JSON = [
            "message": .string(delivery.job.message), "id": .string(delivery.job.id),
            "attempt": .integer(delivery.job.attempt),
        ]
        let end = try await Self.serve(after: first) { try await worker.run($0) }
        guard let end, end.op != "end" else { return "closed" }
        delivery.verdict.yield(end.op == "commit")
        return end.op == "commit" ? "done" : "thrown"
    }
}
