import TenonClient
import TenonCore
package import TenonLocalCluster
import TenonOperations
import TenonWire

/// The drill `hot-range`: all requests go to a small range of one tablet. The cluster must spread
/// them over its nodes, and must then stay as it is.
package struct HotRangeDrill {
    /// A new folder for the cluster.
    private let folder: String
    private let request: LocalCluster.Request
    private let seed: UInt64
    private let progress: (String) -> Void

    package init(
        in folder: String, _ request: LocalCluster.Request, seed: UInt64,
        progress: @escaping (String) -> Void
    ) {
        self.folder = folder
        self.request = request
        self.seed = seed
        self.progress = progress
    }

    /// Runs the drill on a new cluster.
    ///
    /// - Parameter seconds: the duration of the load; nil for the default.
    package func run(seconds: Int?) async throws -> HotRangeReport {
        let seconds = seconds ?? Injection.hotRange.seconds
        guard seconds >= HotRangeReport.evenWithinSeconds else {
            throw ClusterError.badSetting(
                "hot-range needs --seconds \(HotRangeReport.evenWithinSeconds) or more")
        }
        return try await LocalCluster.withOwned(directory: folder, request: request) { cluster in
            try await cluster.withClient { try await run(with: $0, seconds: seconds) }
        }
    }

    private func run(with client: TenonClient, seconds: Int) async throws -> HotRangeReport {
        try await client.direct(.alterKeyspace(name: "default", .init(splitsByLoad: true)))
        let load = HotRangeLoad(keyspace: client.keyspace("default"), seed: seed)
        // The first connections are not part of the longest put.
        try await load.keyspace.put("cold", "")
        _ = try await HotRangeDrill.observe(client)
        let probe = try PauseProbe(in: folder)
        defer { probe.stop() }
        let (start, probeStart) = (ContinuousClock.now, DrillClock.now)
        async let tally = load.run(until: start + .seconds(seconds))
        var observed: [HotRangeReport.Second] = []
        for number in 1...seconds {
            try await Task.sleep(until: start + .seconds(number))
            let second = try await HotRangeDrill.observe(client)
            observed.append(second)
            guard number % 5 == 0 else { continue }
            progress("\(number) s: tablets \(second.leaders.count), requests/s \(second.rates)")
        }
        return HotRangeReport(
            seed: seed, observed, try await tally, pauses: probe.pauses(since: probeStart))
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
