import TenonChecker
import TenonClient
import TenonCore
import TenonOperations
import TenonTerminal

/// A benchmark that builds up a history, rests, and then measures the cost of this history.
///
/// Each client runs its own ``AgingLoad``. The checks need the outcome of every write, so the first
/// error ends the run.
struct AgingBench: Sendable {
    /// The number of reads after the rest.
    private static let finalReads = 512
    /// The time between two reads during the rest, of all clients together.
    private static let restingPace = Duration.milliseconds(4)

    let kind: AgingLoad.Kind
    let plan: BenchPlan
    let keyPrefix: Bytes
    /// The number of written records, as a multiple of the live records.
    let history: Int
    /// The time without writes before the final measurement.
    let rest: Duration

    /// The prefix of all keys. A run first deletes these keys, which an earlier run may have left.
    private var prefix: [UInt8] { keyPrefix.array + "tenon-bench/\(kind.rawValue)/".utf8 }

    /// Runs the benchmark.
    func run(_ threads: BenchThreads) async throws -> AgingReport {
        let client = threads.first
        let keyspace = client.keyspace(plan.keyspace)
        _ = try await keyspace.deleteRange(prefix: Bytes(prefix))
        defer { Console.progressEnded() }
        var workers = loads.enumerated().map { AgingWorker($1, threads.keyspace(of: $0)) }
        let clients = workers.count
        let start = ContinuousClock.now
        for round in 1...history {
            Console.progress("writing: round \(round) of \(history)")
            try await workers.run(on: threads) { try await $0.writeRound() }
        }
        var report = AgingReport(self, afterWriting: workers, for: .now - start)

        Console.progress("resting for \(rest)")
        let (end, pause) = (ContinuousClock.now + rest, AgingBench.restingPace * clients)
        try await workers.run(on: threads) { try await $0.rest(until: end, pause: pause) }

        let before = try await StatusReport(asking: client)
        try await workers.run(on: threads) {
            try await $0.measure(reads: max(1, AgingBench.finalReads / clients))
        }
        let after = try await StatusReport(asking: client)
        Console.progress("comparing all values")
        try await workers.run(on: threads) { try await $0.compareAll() }
        report.finish(workers, before: before, after: after)
        return report
    }

    /// The loads of the clients. Together, they have the live keys of the plan.
    private var loads: [AgingLoad] {
        let keys = Int(plan.keys.count)
        let clients = min(plan.clients, keys)
        return (0..<clients).map { number in
            AgingLoad(
                kind, prefix: Bytes(prefix + "\(hexadecimal(UInt64(number), digits: 4))/".utf8),
                liveCount: (keys + number) / clients, valueBytes: plan.keys.valueSize)
        }
    }
}

extension [AgingWorker] {
    /// Lets all workers do `work` at the same time.
    fileprivate mutating func run(
        on threads: BenchThreads,
        _ work: @escaping @Sendable (inout AgingWorker) async throws -> Void
    ) async throws {
        self = try await withThrowingTaskGroup(of: (Int, AgingWorker).self) { [self] group in
            for (number, worker) in self.enumerated() {
                group.addTask(executorPreference: threads.executor(of: number)) {
                    var worker = worker
                    try await work(&worker)
                    return (number, worker)
                }
            }
            return try await group.reduce(into: self) { $0[$1.0] = $1.1 }
        }
    }
}
