internal import TenonChecker
public import TenonClient
internal import TenonCore
public import TenonLocalCluster
internal import TenonText

/// A drill with your own load and your own fault, for Swift tests.
///
/// The drill repeats an operation of your application, and injects a fault into the cluster
/// meanwhile. The report lists lost writes and stale reads, and says how long writes stopped.
///
/// ```swift
/// try await LocalCluster.withCluster(nodes: 3) { cluster in
///     let drill = Drill { accounts in
///         try await accounts.put("alice", "\(Int.random(in: 0...100))")
///     } fault: { cluster in
///         try await cluster.kill(.leader)
///     }
///     let report = try await drill.run(on: cluster)
///     #expect(report.lostWrites.isEmpty)
///     #expect(report.longestGap < .seconds(8))
/// }
/// ```
///
/// The drill records the traffic between the load and the nodes. At the end, the drill reads all
/// keys of the load, and compares their values with the writes that the nodes acknowledged. So the
/// load can be the code that you use in production.
public struct Drill: Sendable {
    private let clients: Int
    private let load: @Sendable (Keyspace) async throws -> Void
    private let fault: @Sendable (LocalCluster) async throws -> Void

    /// Creates a drill. To run the drill, call ``run(on:)``.
    ///
    /// - Parameters:
    ///   - clients: The number of tasks that repeat the load.
    ///   - load: One operation of your application on the keyspace `default`. A `TenonError` counts
    ///     as a failed operation, because a fault can cause it. Any other error ends the drill.
    ///     While the drill runs, change the keys of the load only here. The drill does not see
    ///     other writes. If another client deletes a key, the drill reports a lost write.
    ///   - fault: The fault, for example the loss of a node. The load continues meanwhile. When
    ///     this closure returns, a majority of the nodes must run.
    public init(
        clients: Int = 4, load: @escaping @Sendable (Keyspace) async throws -> Void,
        fault: @escaping @Sendable (LocalCluster) async throws -> Void
    ) {
        precondition(clients > 0, "a drill with \(clients) clients")
        self.clients = clients
        self.load = load
        self.fault = fault
    }

    /// The duration of the load before the fault, and again after writes succeed.
    private static let calmTime = Duration.seconds(2)
    /// The longest wait for the first write of the load.
    private static let firstWriteTime = Duration.seconds(10)
    /// The longest wait for a successful write after the fault. Then the drill ends, and reports
    /// the gap.
    private static let recoveryTime = Duration.seconds(60)
    /// The timeout of the load's calls. It is longer than most interruptions, which therefore
    /// appear as a gap and not as errors.
    private static let timeout = Duration.seconds(15)
    /// The pause of a client between two operations.
    private static let pause = Duration.milliseconds(5)

    /// Runs the load, injects the fault, and waits until writes succeed again. Then reads all keys
    /// of the load and returns the report.
    ///
    /// A lost write or a stale read is not an error: check the report. If no write succeeds within
    /// 60 s after the fault, the drill ends, and the report shows the gap.
    ///
    /// - Parameter cluster: A running cluster, for example from `LocalCluster.withCluster`.
    /// - Throws: The error of the fault, or an error of the load that is not a `TenonError`. Also
    ///   throws if the load writes nothing within 10 s, or if the keys cannot be read at the end.
    public func run(on cluster: LocalCluster) async throws -> Report {
        let traffic = TrafficHistory()
        let proxies = try ClientProxy.starting(to: cluster, traffic: traffic)
        defer { for proxy in proxies { proxy.stop() } }
        var configuration = cluster.clientConfiguration
        configuration.timeout = Drill.timeout
        let probe = try PauseProbe(in: cluster.directory)
        defer { probe.stop() }
        let start = DrillClock.now
        let faultStart = try await withTenonClient(
            endpoints: proxies.map(\.address), configuration: configuration
        ) { client in
            try await run(client.keyspace("default"), on: cluster, traffic)
        }
        let end = DrillClock.now
        let operations = traffic.operations()
        let keys = Set(operations.compactMap(\.key)).sorted()
        let contents = try await cluster.withClient { client in
            try await client.keyspace("default").contents(of: keys)
        }
        let tally = traffic.journal.tally
        return Report(
            operations, contents: contents, span: start..<end, faultStart: faultStart,
            acknowledgedWrites: traffic.acknowledgedWrites,
            failedOperations: tally.refused + tally.unknown,
            pauses: probe.pauses(since: start))
    }

    /// Runs the load and the fault at the same time. Returns the time at which the fault began.
    private func run(
        _ keyspace: Keyspace, on cluster: LocalCluster, _ traffic: TrafficHistory
    ) async throws -> Instant {
        let isOver = StopFlag()
        let calls = DrillLoad.closed(clients: clients, pace: .pausing(Drill.pause)) { _ in
            try await traffic.journal.attempt { try await load(keyspace) }
        }
        return try await withThrowingTaskGroup(of: Instant?.self) { group in
            group.addTask {
                try await calls.run(until: isOver)
                return nil
            }
            group.addTask {
                defer { isOver.set() }
                return try await injectFault(into: cluster, traffic)
            }
            var faultStart = Instant.zero
            // The first error cancels the other tasks.
            for try await moment in group { faultStart = moment ?? faultStart }
            return faultStart
        }
    }

    /// Waits for the first write, injects the fault, and waits for a write after the fault. Returns
    /// the time at which the fault began.
    private func injectFault(
        into cluster: LocalCluster, _ traffic: TrafficHistory
    ) async throws -> Instant {
        let isWorking = try await Polling.holds(within: Drill.firstWriteTime, every: Drill.pause) {
            traffic.acknowledgedWrites > 0
        }
        guard isWorking else {
            throw DrillError(
                "the load wrote nothing within \(TimeSpan(Drill.firstWriteTime).text)"
                    + (traffic.journal.tally.lastError.map { "; its last error: \($0)" } ?? ""))
        }
        try await Task.sleep(for: Drill.calmTime)
        let start = DrillClock.now
        try await fault(cluster)
        let end = DrillClock.now
        // If no write succeeds, the reported gap lasts until the end of the drill.
        try await Polling.holds(within: Drill.recoveryTime, every: Drill.pause) {
            traffic.hasSuccess(after: end)
        }
        try await Task.sleep(for: Drill.calmTime)
        return start
    }
}

/// The reason why a drill proves nothing, for example because its load writes nothing.
package struct DrillError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
