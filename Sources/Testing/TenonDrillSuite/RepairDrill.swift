import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// The drill `repair`: two nodes of a tablet with three copies are destroyed, one after the other.
/// After the first loss, the drill gives the cluster no order (Rule R1).
struct RepairDrill: OwnLoadDrill {
    /// A destroyed node.
    private struct Loss: Encodable, Sendable {
        var node: String
        var copies: Int
        /// The time from the loss to the last new copy; nil if copies are still missing.
        var repairedAfterSeconds: Double?
        /// The time in which the cluster made the new copies.
        var copying: Range<Instant>?

        private enum CodingKeys: CodingKey { case node, copies, repairedAfterSeconds }
    }

    /// The drill's own fields in the JSON.
    private struct Figures: Encodable, Sendable {
        var losses: [Loss]
        /// The 99th percentile of puts before the first loss, and while copies were made.
        var p99BeforeMs: Double?
        var p99DuringMs: Double?
        var putsDuring: Int
        var errors: Int
    }

    /// The silence after which a node counts as dead. Elections end long before.
    private static let delay = TimeSpan.seconds(5)
    /// The load before the first loss, and after the last repair.
    private static let calm = Duration.seconds(4)
    private static let pace = Duration.milliseconds(100)
    private static let clients = 8
    /// The number and the length of the values that a repair must copy: 64 MiB together.
    private static let largeValues = 1_024
    private static let largeBytes = 64 << 10
    /// The time between two puts of a client, for 400 puts per second.
    private static let interval = Duration.milliseconds(20)

    let runner: DrillRunner

    func run() async throws -> DrillReport {
        try await runner.withNewCluster(nodesMin: 5) { cluster in
            try await cluster.withClient { try await run(on: cluster, $0) }
        }
    }

    private func run(on cluster: LocalCluster, _ client: TenonClient) async throws -> DrillReport {
        try await prepare(client)
        let writer = RecordedClient(keyspace: client.keyspace("default"))
        let borders = try await tablets(client).map(\.lower)
        // Each put has a key of its own, so no later put hides a loss. The tablets take turns.
        @Sendable func key(_ kind: String, _ turn: DrillLoad.Turn) -> Bytes {
            let border = borders[(turn.number + turn.client) % borders.count]
            return Bytes(border.array + "!repair/\(kind)/\(turn.serial)".utf8)
        }
        try await DrillLoad.closed(
            clients: Self.clients, seed: ~runner.seed, callsMax: Self.largeValues
        ) { turn in
            let value = turn.random.value(words: Self.largeBytes / 8)
            _ = try await writer.put(key("large", turn), value)?.get()
        }.run()

        let load = DrillLoad.closed(
            clients: Self.clients, seed: runner.seed, pace: .every(Self.interval)
        ) { turn in await writer.put(key("small", turn), turn.random.value(words: 12)) }
        let start = DrillClock.now
        let (before, losses) = try await load.run {
            try await Task.sleep(for: Self.calm)
            let before = start..<DrillClock.now
            let losses = try await destroyTwoVoters(of: cluster, client)
            try await Task.sleep(for: Self.calm)
            return (before, losses)
        }

        let recording = writer.journal.take()
        var report = Self.report(of: losses, recording, before: before)
        runner.progress("reading everything back")
        let readBack = await PartialReadBack(of: recording.operations, borders: borders) {
            try await writer.keyspace.contents(of: $0)
        }
        report.check(readBack)
        return report
    }

    /// Judges the repairs and the puts.
    private static func report(of losses: [Loss], _ recording: Recording, before: Range<Instant>)
        -> DrillReport
    {
        let puts = recording.acknowledgedPeriods
        let during = puts.filter { losses.compactMap(\.copying).contains(where: $0.overlaps) }
        let figures = Figures(
            losses: losses,
            p99BeforeMs: puts.filter { before.contains($0.upperBound) }.map(\.length)
                .p99Milliseconds,
            p99DuringMs: during.map(\.length).p99Milliseconds, putsDuring: during.count,
            errors: recording.errors)
        var report = DrillReport(figures)
        report.acknowledged = puts.count
        report.operations = recording.operations
        for loss in losses {
            report.check(
                "The copies of \(loss.node) are replaced", loss.copying != nil,
                else: "\(loss.node) was not repaired in time")
            let end = loss.repairedAfterSeconds.map { "replaced after \($0) s" } ?? "not replaced"
            report.state("Loss of \(loss.node)", "\(loss.copies) copies \(end)")
        }
        report.check("No put fails", figures.errors == 0, else: "\(figures.errors) puts failed")
        func text(_ milliseconds: Double?) -> String { milliseconds.map { "\($0) ms" } ?? "none" }
        report.state(
            "Puts, p99",
            "\(text(figures.p99BeforeMs)) before, \(text(figures.p99DuringMs)) during the repairs "
                + "(\(during.count) puts)")
        return report
    }

    private func destroyTwoVoters(of cluster: LocalCluster, _ client: TenonClient) async throws
        -> [Loss]
    {
        var random = SeededGenerator(seed: runner.seed)
        let voters = try await tablets(client).randomElement(using: &random)?.voters ?? []
        var losses: [Loss] = []
        for voter in voters.shuffled(using: &random).prefix(2) {
            losses.append(try await destroy(voter.node, of: cluster, client))
        }
        return losses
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
        async throws -> Loss
    {
        func copies(in directory: Directory) -> Int {
            directory.tablets.count {
                $0.keyspace == .default && $0.voters.contains { $0.node == id }
            }
        }
        let node = try cluster.node(id)
        var loss = Loss(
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
