import TenonClient
import TenonOperations

/// The client objects of a benchmark. Each has its own connection to each node.
struct BenchThreads: Sendable {
    private let plan: BenchPlan
    private let clients: [TenonClient]

    /// Runs `body` with `first` and with as many further client objects as the plan asks for.
    static func with(
        _ first: TenonClient, for plan: BenchPlan, _ body: (BenchThreads) async throws -> Void
    ) async throws {
        var others: [TenonClient] = []
        var failure: (any Error)?
        do {
            for _ in 1..<plan.clientThreads { others.append(try first.sibling()) }
            let owners = [first] + others
            for number in owners.count..<plan.connections {
                others.append(try owners[number % owners.count].sibling(sharingThread: true))
            }
            // A status request connects to all nodes, so the measurement contains no handshake.
            for client in others { _ = try await StatusReport(asking: client, awaitsLosses: false) }
            try await body(BenchThreads(plan: plan, clients: [first] + others))
        } catch {
            failure = error
        }
        for client in others { await client.shutdown() }
        if let failure { throw failure }
    }

    /// The client object for the preparation and the checks.
    var first: TenonClient { clients[0] }

    /// Returns the keyspace for the worker with this number.
    func keyspace(of worker: Int) -> Keyspace {
        clients[worker % clients.count].keyspace(plan.keyspace)
    }

    /// Returns the executor for the worker with this number; nil for Swift's global executor.
    func executor(of worker: Int) -> (any TaskExecutor)? {
        plan.executor == .client ? clients[worker % clients.count].taskExecutor : nil
    }
}
