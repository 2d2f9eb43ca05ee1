import TenonClient
import TenonLocalCluster
import TenonOperations
import TenonWire

/// The drill `hot-range`: all requests go to a small range of one tablet. The cluster must spread
/// them over its nodes, and must then stay as it is.
struct HotRangeDrill: OwnLoadDrill {
    let runner: DrillRunner

    func run() async throws -> DrillResult {
        let seconds = runner.seconds
        guard seconds >= HotRangeReport.evenWithinSeconds else {
            throw ClusterError.badSetting(
                "hot-range needs --seconds \(HotRangeReport.evenWithinSeconds) or more")
        }
        return try await runner.withNewCluster { cluster in
            try await cluster.withClient { try await run(with: $0, seconds: seconds) }
        }
    }

    private func run(with client: TenonClient, seconds: Int) async throws -> DrillResult {
        try await client.direct(.alterKeyspace(name: "default", .init(splitsByLoad: true)))
        let load = HotRangeLoad(keyspace: client.keyspace("default"), seed: runner.seed)
        // The first connections are not part of the longest put.
        try await load.keyspace.put("cold", "")
        _ = try await HotRangeDrill.observe(client)
        let probe = try PauseProbe(in: runner.folder)
        defer { probe.stop() }
        let (start, probeStart) = (ContinuousClock.now, DrillClock.now)
        async let tally = load.run(until: start + .seconds(seconds))
        var observed: [HotRangeReport.Second] = []
        for number in 1...seconds {
            try await Task.sleep(until: start + .seconds(number))
            let second = try await HotRangeDrill.observe(client)
            observed.append(second)
            guard number % 5 == 0 else { continue }
            runner.progress(
                "\(number) s: tablets \(second.leaders.count), requests/s \(second.rates)")
        }
        return HotRangeReport.result(
            observed, try await tally, pauses: probe.pauses(since: probeStart))
    }

    /// Returns the requests that each node counts itself, whatever the planner believes.
    private static func observe(_ client: TenonClient) async throws -> HotRangeReport.Second {
        let nodes = try await StatusReport(asking: client).nodes
        let tablets = Set(
            try await client.describe().tablets.filter { !$0.keyspace.isSystem }.map(\.id))
        var second = HotRangeReport.Second(rates: [], leaders: [:])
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
