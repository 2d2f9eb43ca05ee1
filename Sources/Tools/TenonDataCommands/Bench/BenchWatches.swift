import Synchronization
import TenonClient
import TenonTerminal

/// Watches of single keys, which stay open during a benchmark.
struct BenchWatches {
    let count: Int
    let plan: BenchPlan

    /// The number of watches that share a client. A node bounds the requests of each connection.
    private static let watchesPerClient = 2_000

    /// Runs `body` while the watches are open. Fails if a watch fails.
    func during(like client: TenonClient, _ body: () async throws -> BenchReport) async throws
        -> BenchReport
    {
        guard count > 0 else { return try await body() }
        let clients = try stride(from: 0, to: count, by: BenchWatches.watchesPerClient).map { _ in
            try client.sibling()
        }
        let events = EventCount()
        let report = try await withThrowingTaskGroup(of: Void.self) { group in
            for place in 0..<count {
                let keyspace = clients[place / BenchWatches.watchesPerClient].keyspace(
                    plan.keyspace)
                let watch = try await keyspace.watch(key: plan.keys.key(UInt64(place)))
                group.addTask { try await events.count(watch) }
            }
            let report = try await body()
            group.cancelAll()
            try await group.waitForAll()
            return report
        }
        for client in clients { await client.shutdown() }
        Console.note("\(count) watches have got \(events.total) events")
        return report
    }
}

private final class EventCount: Sendable {
    private let events = Atomic(0)

    var total: Int { events.load(ordering: .relaxed) }

    /// Counts the events of a watch until the task is cancelled.
    func count(_ watch: Watch) async throws {
        do {
            for try await _ in watch { events.add(1, ordering: .relaxed) }
        } catch let error as TenonError where error.kind == .cancelled {
            return
        }
    }
}
