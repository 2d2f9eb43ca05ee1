import TenonClient
import TenonCore
import TenonDrills

/// The drill's own load and the bank's scenarios on the temporary keyspace.
struct DeployedLoad: Sendable {
    /// The lowest rate for each tablet. Below it, the pauses of the load look like outages.
    static let tabletRateMin = 15
    /// The bound of the longest gap and of the write RTO.
    static let boundSeconds = RoundJudgement.writeRtoSecondsMax

    private let load: StandardLoad
    let business: BusinessSuite
    let keyspace: Keyspace
    private let rate: Int

    init(_ drill: DeployedDrill, in shape: TemporaryKeyspace, _ client: TenonClient) {
        var configuration = StandardLoad.Configuration(seed: drill.seed)
        configuration.workers = 1
        configuration.keyspace = TemporaryKeyspace.name
        configuration.keysPerRound = drill.rate * 50
        let keys = DrillKeys(
            run: String(drill.seed, radix: 36), starts: shape.starts.map { Bytes($0) })
        rate = drill.rate
        keyspace = client.keyspace(TemporaryKeyspace.name)
        load = StandardLoad(
            configuration: configuration, keys: keys, clients: [client], lossyClient: client)
        business = BusinessSuite(
            drill.scenarios, on: keyspace, run: keys.run, prefixes: shape.starts,
            starts: keys.starts, seed: drill.seed, perSecondMax: drill.rate)
    }

    var journal: DrillJournal<Recording> { load.journal }
    var counters: DrillCounters { load.counters }

    /// The time of load before the fault and after the recovery, in which writes can show that
    /// they flow.
    var calmTime: Duration {
        let interval =
            TimeSpan.seconds(load.keys.starts.count * 10) / (rate * StandardLoad.writesOfTen)
        return .seconds(1) + .nanoseconds(RecoveryTime.window(at: interval).nanoseconds * 2)
    }

    /// Runs `body` under the load. Also returns the time from the start to the end of the load.
    func run<Result>(around body: () async throws -> Result) async throws -> (
        Result, Range<Instant>
    ) {
        try await business.prepare()
        let start = DrillClock.now
        let pace = StandardLoad.Pace(perSecond: rate, perSecondAtFault: rate)
        return try await load.run(round: 1, pace: pace, beside: business) {
            (try await body(), start..<DrillClock.now)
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
}
