import TenonClient
import TenonCore
import TenonDrills
import TenonLocalCluster
import TenonWire

/// The drill `repair`: two nodes of a tablet with three copies are destroyed, one after the other.
/// After the first loss, the drill gives the cluster no order (Rule R1).
struct RepairDrill: OwnLoadDrill {
    /// The silence after which a node counts as dead. Elections end long before.
    private static let delay = TimeSpan.seconds(5)
    /// The load before the first loss, and after the last repair.
    private static let calm = Duration.seconds(4)
    private static let pace = Duration.milliseconds(100)

    let runner: DrillRunner

    func run() async throws -> DrillResult {
        try await runner.withNewCluster(nodesMin: 5) { cluster in
            try await cluster.withClient { try await run(on: cluster, $0) }
        }
    }

    private func run(on cluster: LocalCluster, _ client: TenonClient) async throws -> DrillResult {
        try await prepare(client)
        let load = RepairLoad(
            keyspace: client.keyspace("default"), borders: try await tablets(client).map(\.lower),
            seed: runner.seed)
        let filled = try await load.fill()
        let stop = StopFlag()
        async let running = load.run { stop.isSet }
        let start = DrillClock.now
        try await Task.sleep(for: Self.calm)
        let before = start..<DrillClock.now
        var random = SeededGenerator(seed: runner.seed)
        let voters = try await tablets(client).randomElement(using: &random)?.voters ?? []
        var losses: [RepairDrillReport.Loss] = []
        for voter in voters.shuffled(using: &random).prefix(2) {
            losses.append(try await destroy(voter.node, of: cluster, client))
        }
        try await Task.sleep(for: Self.calm)
        stop.set()
        let attempts = try await running
        let puts = filled + attempts.compactMap { $0 }
        runner.progress("reading everything back")
        return RepairDrillReport.result(
            losses, puts, errors: attempts.count { $0 == nil },
            reads: try await load.readBack(puts), before: before)
    }

    private func prepare(_ client: TenonClient) async throws {
        try await client.direct(.repair(.delay(Self.delay)))
        try await client.direct(.alterKeyspace(name: "default", KeyspaceSettings(replicas: 3)))
        let isReady = try await Polling.holds(within: .seconds(120), every: Self.pace) {
            try await tablets(client).allSatisfy { $0.voters.count == 3 && $0.target.isEmpty }
        }
        guard isReady else { throw ClusterError.badSetting("the tablets get no three copies") }
    }

    private func tablets(_ client: TenonClient) async throws -> [TabletDescriptor] {
        try await client.describe().tablets.filter { $0.keyspace == .default }
    }

    /// Kills a node, deletes its data, and waits until no tablet of the load has a voter there.
    private func destroy(_ id: NodeID, of cluster: LocalCluster, _ client: TenonClient)
        async throws -> RepairDrillReport.Loss
    {
        func copies(in directory: Directory) -> Int {
            directory.tablets.count {
                $0.keyspace == .default && $0.voters.contains { $0.node == id }
            }
        }
        let node = try cluster.node(id)
        var loss = RepairDrillReport.Loss(
            node: node.name, copies: copies(in: try await client.describe()))
        runner.progress("destroying \(node.name) with \(loss.copies) copies")
        let start = DrillClock.now
        try await cluster.kill(node)
        try LocalFile.remove(cluster.dataPath(of: node))
        var began = start
        let isRepaired = try await Polling.holds(within: .seconds(runner.seconds), every: Self.pace)
        {
            guard let directory = try? await client.describe() else { return false }
            if !directory.repair.troubles(of: id).contains(.dead) { began = DrillClock.now }
            return copies(in: directory) == 0
        }
        guard isRepaired else { return loss }
        loss.copying = began..<DrillClock.now
        loss.repairedAfterSeconds = DrillClock.now.since(start).seconds
        return loss
    }
}
