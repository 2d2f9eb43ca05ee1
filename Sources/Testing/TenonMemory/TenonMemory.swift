// ## Purpose
//
// The tests of an application get a real client of real nodes, without sockets, files or processes.
// The nodes run in a `SimulatedCluster`, on the thread of the client.
//
//     tasks ─▶ TenonClient ─▶ MemoryTransport ─▶ Switchboard ─▶ SimulatedCluster
//                                                     ▲
//                                               FaultSchedule
//
// ## Invariants
//
// - Only the event loop accesses the cluster.
// - The client's clock is real, and the cluster's clock is virtual. Virtual time follows real time
//   while the cluster waits, and runs ahead for elections and for `advanceTime(by:)`.
// - A fault shows the application nothing that a real cluster could not show.
//
// ## Where to read first
//
// - This file: the functions that tests call.
// - `Switchboard.swift`: connections, time and faults.

@_exported public import TenonClient

/// Runs `body` with a client of a new cluster in memory, and ends the cluster afterwards.
///
/// ```swift
/// try await withMemoryTenon(seed: 7, faults: [.rerunClosures, .loseLeader]) { tenon in
///     try await tenon.keyspace("default").put("alice", "100")
/// }
/// ```
/// - Parameters:
///   - seed: Decides which writes and closures meet a fault. It does not decide the order of tasks.
///   - faults: The faults that happen while `body` runs.
///   - keyspaces: The keyspaces to create beside `default`.
///   - borders: The keys at which a new tablet begins, in each keyspace.
///   - configuration: Timeouts and limits. Certificates, threads, `silenceBound` and the pauses
///     between retries have no effect.
///   - body: The test.
/// - Throws: A `TenonError` of the kind `invalid` for a wrong name, border or setting, and the
///   errors of `body`.
@discardableResult
public func withMemoryTenon<Result>(
    seed: UInt64 = 1, faults: Set<MemoryFault> = [], keyspaces: [String] = [],
    splitAt borders: [any BytesConvertible] = [],
    configuration: TenonClient.Configuration = .inMemory,
    _ body: (TenonClient) async throws -> Result
) async throws -> Result {
    try await withMemoryTenon(
        seed: seed, faults: faults, keyspaces: keyspaces, splitAt: borders,
        configuration: configuration
    ) { tenon, _ in try await body(tenon) }
}

/// Runs `body` with a client of a new cluster in memory, and with the controls of this cluster.
///
/// The parameters and errors are those of the function whose `body` takes only the client.
@discardableResult
public func withMemoryTenon<Result>(
    seed: UInt64 = 1, faults: Set<MemoryFault> = [], keyspaces: [String] = [],
    splitAt borders: [any BytesConvertible] = [],
    configuration: TenonClient.Configuration = .inMemory,
    _ body: (TenonClient, MemoryCluster) async throws -> Result
) async throws -> Result {
    // One node is several times faster, and only the loss of a leader needs more.
    let layout = MemoryLayout(
        seed: seed, nodeCount: faults.contains(.loseLeader) ? 3 : 1, keyspaces: keyspaces,
        borders: borders.map(\.tenonBytes))
    let cluster = try await MemoryCluster(layout, faults: faults, configuration: configuration)
    do {
        let result = try await body(cluster.client, cluster)
        await cluster.stop()
        return result
    } catch {
        await cluster.stop()
        throw error
    }
}

extension TenonClient.Configuration {
    /// The default of tests in memory. Its timeout is a minute, so a busy machine fails no test.
    public static var inMemory: Self {
        var configuration = Self()
        configuration.timeout = .seconds(60)
        return configuration
    }
}
