// ## Purpose
//
// The tests of an application get a real client of real nodes, without sockets, files or processes.
// The tasks of the test, the client and a `SimulatedCluster` take turns on one thread.
//
//     tasks ─▶ TenonClient ─▶ MemoryWorld ─▶ Switchboard ─▶ SimulatedCluster
//                                  │              ▲
//                             VirtualLoop    FaultSchedule
//
// ## Invariants
//
// - Only the event loop accesses the cluster.
// - If the tasks wait only for Tenon and for each other, no clock of the machine decides a result.
// - The cluster's time moves with the client's virtual clock, and runs ahead for elections and for
//   `advanceTime(by:)`.
// - A fault shows the application nothing that a real cluster could not show.
//
// ## Where to read first
//
// - This file: the functions that tests call.
// - `VirtualLoop.swift`: when time moves.
// - `Switchboard.swift`: connections and faults.

@_exported public import TenonClient

/// Runs `body` with a client of a new cluster in memory, and ends the cluster afterwards.
///
/// ```swift
/// try await withMemoryTenon(seed: 7, faults: [.rerunClosures, .loseLeader]) { tenon in
///     try await tenon.keyspace("default").put("alice", "100")
/// }
/// ```
/// The client and the cluster run on virtual time. `body` and its child tasks take turns on the
/// client's thread. If they wait only for Tenon and for each other, a seed repeats its whole run.
///
/// - Parameters:
///   - seed: Decides the faults, and all random numbers of the client and the cluster.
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
        let result = try await withTaskExecutorPreference(cluster.client.taskExecutor) {
            // The way to this thread takes real time, which must not reach the clock.
            cluster.world.loop.setRunning(true)
            return try await body(cluster.client, cluster)
        }
        await cluster.stop()
        return result
    } catch {
        await cluster.stop()
        throw error
    }
}

extension TenonClient.Configuration {
    /// The default of tests in memory. Its timeout is a minute of virtual time.
    public static var inMemory: Self {
        var configuration = Self()
        configuration.timeout = .seconds(60)
        return configuration
    }
}
