import TenonChecker
import TenonClient
import TenonCore
import TenonDrills
import TenonText

/// The drill's own load and the bank's scenarios on the temporary keyspace, with their checks.
struct DeployedLoad: Sendable {
    /// The lowest rate for each tablet. Below it, the pauses of the load look like outages.
    static let tabletRateMin = 15
    /// The bound of the longest gap and of the write RTO.
    static let boundSeconds = RoundJudgement.writeRtoSecondsMax

    private let load: DrillLoad
    private let business: BusinessSuite
    private let keyspace: Keyspace
    private let rate: Int

    init(_ drill: DeployedDrill, in shape: TemporaryKeyspace, _ client: TenonClient) {
        var configuration = DrillLoad.Configuration(seed: drill.seed)
        configuration.workers = 1
        configuration.keyspace = TemporaryKeyspace.name
        configuration.keysPerRound = drill.rate * 50
        let keys = DrillKeys(
            run: String(drill.seed, radix: 36), starts: shape.starts.map { Bytes($0) })
        rate = drill.rate
        keyspace = client.keyspace(TemporaryKeyspace.name)
        load = DrillLoad(
            configuration: configuration, keys: keys, clients: [client], lossyClient: client)
        business = BusinessSuite(
            drill.scenarios, on: keyspace, run: keys.run, prefixes: shape.starts,
            starts: keys.starts, seed: drill.seed, perSecondMax: drill.rate)
    }

    /// The time of load before the fault and after the recovery, in which writes can show that
    /// they flow.
    var calmTime: Duration {
        let interval =
            TimeSpan.seconds(load.keys.starts.count * 10) / (rate * OperationMix.writesOfTen)
        return .seconds(1) + .nanoseconds(RecoveryTime.window(at: interval).nanoseconds * 2)
    }

    /// Runs `body` under the load. Also returns the time from the start to the end of the load.
    func run<Result>(around body: () async throws -> Result) async throws -> (
        Result, Range<Instant>
    ) {
        try await business.prepare()
        let (start, hasEnded) = (DrillClock.now, Locked(false))
        Task {
            async let working: Void = business.run(round: 1)
            await load.run(round: 1, pace: .init(perSecond: rate, perSecondAtFault: rate))
            await working
            hasEnded.withLock { $0 = true }
        }
        // A load that starts late misses a single order to stop.
        @Sendable func stop() async {
            while !hasEnded.withLock({ $0 }) {
                load.stop()
                business.stop()
                try? await Task.sleep(for: .milliseconds(20))
            }
        }
        do {
            let result = (try await body(), start..<DrillClock.now)
            await Task { await stop() }.value
            return result
        } catch {
            await Task { await stop() }.value
            throw error
        }
    }

    /// Writes to each tablet. A fault that is shorter than the bound must not hide a tablet which
    /// only the repair brings back.
    func requireWrites() async throws {
        for start in load.keys.starts {
            _ = try await keyspace.put(
                Bytes(start.array + "probe".utf8), "", timeout: .seconds(Self.boundSeconds))
        }
    }

    /// Returns the operations of the ended load.
    func takeRecording() -> Recording { load.recorder.take() }

    /// Reads all keys back, and returns the acknowledged writes that are missing.
    func lostWrites(in operations: [HistoryOperation]) async throws -> [HistoryOperation] {
        let contents = try await keyspace.contents(of: Set(operations.compactMap(\.key)).sorted())
        return DrillMeasures.lostWrites(in: operations) { contents[$0] ?? nil }
    }

    /// Returns the counters whose values contradict their increments.
    func checkCounters() async throws -> [String] {
        try await load.counters.settle(with: keyspace)
        return load.counters.accounts.flatMap { account in
            let expected = account.acknowledged + account.foundApplied
            let actual = account.known?.count ?? 0
            return account.contradictions
                + (actual == expected ? [] : ["\(account.key) holds \(actual), not \(expected)"])
        }
    }

    /// Checks the data of the scenarios.
    func checkScenarios() async throws -> [BusinessVerdict] { try await business.verdicts() }
}
