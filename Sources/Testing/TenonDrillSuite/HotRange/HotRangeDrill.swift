import TenonClient
import TenonCore
import TenonLocalCluster
import TenonOperations
import TenonWire

/// The drill `hot-range`: all requests go to a small range of one tablet. The cluster must spread
/// them over its nodes, and must then stay as it is.
struct HotRangeDrill: OwnLoadDrill {
    private static let clients = 40
    private static let keysPerClient: UInt64 = 50
    /// The time between two puts of a client. With the gets, the load has 2,000 requests/s.
    private static let interval = Duration.milliseconds(40)

    let runner: DrillRunner

    func run() async throws -> DrillReport {
        let seconds = runner.seconds
        guard seconds >= HotRangeFigures.evenWithinSeconds else {
            throw ClusterError.badSetting(
                "hot-range needs --seconds \(HotRangeFigures.evenWithinSeconds) or more")
        }
        return try await runner.withNewCluster { cluster in
            try await cluster.withClient { try await run(with: $0, seconds: seconds) }
        }
    }

    private func run(with client: TenonClient, seconds: Int) async throws -> DrillReport {
        try await client.direct(.alterKeyspace(name: "default", .init(loadSplits: .on)))
        let caller = RecordedClient(keyspace: client.keyspace("default"))
        // The first connections are not part of the longest put.
        try await caller.keyspace.put("cold", "")
        _ = try await HotRangeDrill.observe(client)
        let probe = try PauseProbe(in: runner.folder)
        defer { probe.stop() }
        let start = DrillClock.now
        let observed = try await load(of: caller).run { try await watch(client, seconds: seconds) }
        let recording = caller.journal.take()
        let lost = try await caller.keyspace.lostWrites(in: recording.operations)
        var report = HotRangeFigures.report(
            observed, recording, lost: lost.count, pauses: probe.pauses(since: start))
        report.operations = recording.operations
        return report
    }

    /// Returns puts and gets of keys with one prefix. Each client has keys all over the range.
    private func load(of caller: RecordedClient) -> DrillLoad {
        .closed(clients: Self.clients, seed: runner.seed, pace: .every(Self.interval)) { turn in
            func key() -> Bytes {
                Bytes("hot/\(100 + turn.random.below(Self.keysPerClient))/\(turn.client)")
            }
            await caller.put(key(), Bytes("\(turn.number)"))
            await caller.get(key())
        }
    }

    private func watch(_ client: TenonClient, seconds: Int) async throws -> [HotRangeFigures.Second]
    {
        let start = ContinuousClock.now
        var observed: [HotRangeFigures.Second] = []
        for number in 1...seconds {
            try await Task.sleep(until: start + .seconds(number))
            let second = try await HotRangeDrill.observe(client)
            observed.append(second)
            guard number % 5 == 0 else { continue }
            runner.progress(
                "\(number) s: tablets \(second.leaders.count), requests/s \(second.rates)")
        }
        return observed
    }

    /// Returns the requests that each node counts itself, whatever the planner believes.
    private static func observe(_ client: TenonClient) async throws -> HotRangeFigures.Second {
        let nodes = try await StatusReport(asking: client).nodes
        let tablets = Set(
            try await client.describe().tablets.filter { !$0.keyspace.isSystem }.map(\.id))
        var second = HotRangeFigures.Second(rates: [], leaders: [:])
        for node in nodes {
            let replicas = (node.status?.tablets ?? []).filter { tablets.contains($0.tablet) }
            second.rates.append(replicas.reduce(0) { $0 + Int($1.requestsPerSecond) })
            for replica in replicas where replica.role == "leader" {
                second.leaders["\(replica.tablet)"] = node.node.name
            }
        }
        return second
    }
}
