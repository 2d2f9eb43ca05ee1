import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText
import TenonWire

/// The drill `burst`: ten times the sustainable load, and then a tenant above its quota.
///
///     measure the best rate ─▶ burst ─▶ quota, kept and exceeded in turn ─▶ read all receipts
struct BurstDrill: OwnLoadDrill {
    /// The accounts that a transaction of the burst pays.
    private static let accounts = 32
    private static let neighbour = "neighbour"
    private static let neighbourRate = 200

    private let runner: DrillRunner
    private var figures: BurstFigures

    init(runner: DrillRunner) {
        self.runner = runner
        figures = BurstFigures(seconds: runner.seconds)
    }

    /// The length of each measurement before and after the burst.
    private var step: TimeSpan { .seconds(min(5, max(1, figures.seconds / 12))) }

    mutating func run() async throws -> DrillReport {
        let runner = runner
        return try await runner.withNewCluster { cluster in
            try await cluster.withClient { try await run(on: cluster, $0) }
        }
    }

    private mutating func run(on cluster: LocalCluster, _ client: TenonClient) async throws
        -> DrillReport
    {
        let options = cluster.layout.serveOptions
        let budget = options.dropLast().lastIndex(of: "--memory-bytes").map { options[$0 + 1] }
        figures.memoryBudgetBytes = budget.flatMap { UInt64($0) ?? ByteSize.bytes(of: $0) } ?? 0
        guard let certificates = cluster.certificates else {
            throw ClusterError.badSetting("the drill burst needs TLS: leave out --insecure")
        }
        let credentials = try CertificateFolder(certificates).load()
        try await client.direct(.createKeyspace(name: Self.neighbour, KeyspaceSettings()))
        let (directory, second) = try await awaitSteadyLeaders(client)
        let tenant = try BurstLoad(
            on: .default, in: directory, credentials, accounts: Self.accounts, connections: 2,
            seed: runner.seed)
        let neighbour = try BurstLoad(
            on: second, in: directory, credentials, accounts: 1, connections: 1, seed: ~runner.seed)
        let start = DrillClock.now
        let probe = try PauseProbe(in: runner.folder)
        defer { probe.stop() }
        let before = try await terms(of: directory, client)
        try await burst(tenant)
        try await exceedQuota(tenant, beside: neighbour, client)
        for (tablet, term) in try await terms(of: directory, client) {
            figures.elections += Int(term) - Int(before[tablet] ?? term)
        }
        let pauses = probe.pauses(since: start)
        figures.longestPauseMs = pauses.longest.wholeMilliseconds
        runner.progress("reading all receipts")
        for (load, name) in [(tenant, "default"), (neighbour, Self.neighbour)] {
            let result = try await load.readBack(from: client.keyspace(name))
            figures.acknowledged += result.acknowledged
            figures.lost += result.lost
            figures.refusedButWritten += result.stray
        }
        figures.memoryPeakBytes = try cluster.layout.nodes.map(cluster.peakMemory).max() ?? 0
        return figures.report(mayElect: pauses.all.contains(where: \.canCauseElection))
    }

    private mutating func burst(_ load: BurstLoad) async throws {
        for clients in [32, 128, 384] {
            let tally = try await load.run(.clients(clients), for: step)
            let rate = tally.acknowledged * 1_000 / step.wholeMilliseconds
            runner.progress(
                "\(clients) clients that wait for their answers: \(rate) transactions/s")
            figures.sustainableRate = max(figures.sustainableRate, rate)
        }
        // A twentieth more, because the last requests get their answers after the end.
        figures.offeredRate = max(1, BurstFigures.factor * figures.sustainableRate * 21 / 20)
        runner.progress("sending \(figures.offeredRate) transactions/s for \(figures.seconds) s")
        let tally = try await load.run(
            .perSecond(figures.offeredRate), for: .seconds(figures.seconds))
        figures.reachedRate = tally.answered / figures.seconds
        figures.goodputRate = tally.acknowledged / figures.seconds
        figures.senderPercent = tally.senderPercent
        figures.servedP99Ms = tally.servedDelays.p99Milliseconds ?? 0
        figures.refusalP99Ms = tally.refusalDelays.p99Milliseconds ?? 0
        figures.failedRequests = tally.failed
    }

    /// Both loads take turns, so that a change of the machine's speed affects both figures.
    private mutating func exceedQuota(
        _ tenant: BurstLoad, beside neighbour: BurstLoad, _ client: TenonClient
    ) async throws {
        let quota = max(10, figures.sustainableRate / 10)
        let step = step
        let rounds = 3
        runner.progress(
            "a tenant sends its quota of \(quota)/s, and \(BurstFigures.factor) times as much")
        try await limitRate(to: quota, client)
        _ = try await tenant.run(.perSecond(quota), for: step)
        var kept = [TimeSpan]()
        var exceeded = [TimeSpan]()
        var served = 0
        for factor in repeatElement([1, BurstFigures.factor], count: rounds).joined() {
            async let other = neighbour.run(.perSecond(Self.neighbourRate), for: step)
            let own = try await tenant.run(.perSecond(factor * quota), for: step)
            let result = try await other
            figures.failedRequests += max(result.failed, result.refusalDelays.count)
            if factor == 1 { kept += result.servedDelays } else { exceeded += result.servedDelays }
            if factor > 1 { served += own.acknowledged }
        }
        try await limitRate(to: 0, client)
        figures.quotaRate = quota
        figures.tenantRate = served * 1_000 / (rounds * step.wholeMilliseconds)
        figures.neighbourP99Ms = kept.p99Milliseconds ?? 0
        figures.neighbourP99OverQuotaMs = exceeded.p99Milliseconds ?? 0
    }

    private func limitRate(to rate: Int, _ client: TenonClient) async throws {
        var settings = KeyspaceSettings()
        settings.options[number: .rateMax] = UInt64(rate)
        try await client.direct(.alterKeyspace(name: "default", settings), timeout: .seconds(60))
    }

    /// Waits until the directory has placed all leaders. Also returns the neighbour's keyspace.
    private func awaitSteadyLeaders(_ client: TenonClient) async throws -> (Directory, KeyspaceID) {
        var leaders = [NodeID]()
        var since = DrillClock.now
        let steady = try await Polling.value(within: .seconds(60), every: .milliseconds(200)) {
            () -> (Directory, KeyspaceID)? in
            let directory = try await client.describe()
            let current = directory.tablets.map(\.leader)
            if current != leaders || current.contains(NodeID(0)) {
                leaders = current
                since = DrillClock.now
            }
            guard DrillClock.now > since + .seconds(4),
                let id = directory.keyspace(named: Self.neighbour)?.id
            else { return nil }
            return directory.tablet(of: id, holding: Bytes()) == nil ? nil : (directory, id)
        }
        if let steady { return steady }
        throw ClusterError.notServing(seconds: 60, reason: "the leaders change without any load")
    }

    /// Returns the highest term of each tablet. Every election and every hand-over raises a term.
    private func terms(of directory: Directory, _ client: TenonClient) async throws
        -> [TabletID: UInt64]
    {
        var terms: [TabletID: UInt64] = [:]
        for node in directory.nodes {
            let status = try await client.status(of: node.id, timeout: .seconds(60))
            terms.merge(status.tablets.map { ($0.tablet, $0.term) }, uniquingKeysWith: max)
        }
        return terms
    }
}

extension LocalCluster {
    /// Returns the kernel's figure for the highest resident memory of a node, in bytes.
    fileprivate func peakMemory(of node: Node) throws -> UInt64 {
        let status = try process(of: node).map { try LocalFile.read("/proc/\($0.pid)/status") }
        let line = status?.split(separator: "\n").first { $0.hasPrefix("VmHWM:") }
        guard let kibibytes = line.flatMap({ UInt64($0.filter(\.isNumber)) }) else {
            throw ClusterError.notServing(seconds: 0, reason: "\(node.name) has ended: see its log")
        }
        return kibibytes << 10
    }
}
