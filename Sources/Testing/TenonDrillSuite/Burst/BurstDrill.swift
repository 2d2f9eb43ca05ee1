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
    private var report: BurstReport

    init(runner: DrillRunner) {
        self.runner = runner
        report = BurstReport(seconds: runner.seconds)
    }

    /// The length of each measurement before and after the burst.
    private var step: TimeSpan { .seconds(min(5, max(1, report.seconds / 12))) }

    mutating func run() async throws -> DrillResult {
        let runner = runner
        return try await runner.withNewCluster { cluster in
            try await cluster.withClient { try await run(on: cluster, $0) }
        }
    }

    private mutating func run(on cluster: LocalCluster, _ client: TenonClient) async throws
        -> DrillResult
    {
        let options = cluster.layout.serveOptions
        let budget = options.dropLast().lastIndex(of: "--memory-bytes").map { options[$0 + 1] }
        report.memoryBudgetBytes = budget.flatMap { UInt64($0) ?? ByteSize.bytes(of: $0) } ?? 0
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
        let (start, probe) = (DrillClock.now, try PauseProbe(in: runner.folder))
        defer { probe.stop() }
        let before = try await terms(of: directory, client)
        try await burst(tenant)
        try await exceedQuota(tenant, beside: neighbour, client)
        for (tablet, term) in try await terms(of: directory, client) {
            report.elections += Int(term) - Int(before[tablet] ?? term)
        }
        let pauses = probe.pauses(since: start)
        report.longestPauseMs = pauses.longest.wholeMilliseconds
        runner.progress("reading all receipts")
        for (load, name) in [(tenant, "default"), (neighbour, Self.neighbour)] {
            let result = try await load.readBack(from: client.keyspace(name))
            report.acknowledged += result.acknowledged
            report.lost += result.lost
            report.refusedButWritten += result.stray
        }
        report.memoryPeakBytes = try cluster.layout.nodes.map(cluster.peakMemory).max() ?? 0
        return report.result(mayElect: pauses.all.contains(where: \.canCauseElection))
    }

    private mutating func burst(_ load: BurstLoad) async throws {
        for clients in [32, 128, 384] {
            let tally = try await load.run(.clients(clients), for: step)
            let rate = tally.acknowledged * 1_000 / step.wholeMilliseconds
            runner.progress(
                "\(clients) clients that wait for their answers: \(rate) transactions/s")
            report.sustainableRate = max(report.sustainableRate, rate)
        }
        // A twentieth more, because the last requests get their answers after the end.
        report.offeredRate = max(1, BurstReport.factor * report.sustainableRate * 21 / 20)
        runner.progress("sending \(report.offeredRate) transactions/s for \(report.seconds) s")
        let tally = try await load.run(
            .perSecond(report.offeredRate), for: .seconds(report.seconds))
        report.reachedRate = tally.answered / report.seconds
        report.goodputRate = tally.acknowledged / report.seconds
        report.servedP99Ms = tally.servedDelays.p99Milliseconds ?? 0
        report.refusalP99Ms = tally.refusalDelays.p99Milliseconds ?? 0
        report.failedRequests = tally.failed
    }

    /// Both loads take turns, so that a change of the machine's speed affects both figures.
    private mutating func exceedQuota(
        _ tenant: BurstLoad, beside neighbour: BurstLoad, _ client: TenonClient
    ) async throws {
        let (quota, step, rounds) = (max(10, report.sustainableRate / 10), step, 3)
        runner.progress(
            "a tenant sends its quota of \(quota)/s, and \(BurstReport.factor) times as much")
        try await limitRate(to: quota, client)
        _ = try await tenant.run(.perSecond(quota), for: step)
        var (kept, exceeded, served) = ([TimeSpan](), [TimeSpan](), 0)
        for factor in repeatElement([1, BurstReport.factor], count: rounds).joined() {
            async let other = neighbour.run(.perSecond(Self.neighbourRate), for: step)
            let own = try await tenant.run(.perSecond(factor * quota), for: step)
            let result = try await other
            report.failedRequests += max(result.failed, result.refusalDelays.count)
            if factor == 1 { kept += result.servedDelays } else { exceeded += result.servedDelays }
            if factor > 1 { served += own.acknowledged }
        }
        try await limitRate(to: 0, client)
        report.quotaRate = quota
        report.tenantRate = served * 1_000 / (rounds * step.wholeMilliseconds)
        report.neighbourP99Ms = kept.p99Milliseconds ?? 0
        report.neighbourP99OverQuotaMs = exceeded.p99Milliseconds ?? 0
    }

    private func limitRate(to rate: Int, _ client: TenonClient) async throws {
        var settings = KeyspaceSettings()
        settings.options[number: .rateMax] = UInt64(rate)
        try await client.direct(.alterKeyspace(name: "default", settings), timeout: .seconds(60))
    }

    /// Waits until the directory has placed all leaders. Also returns the neighbour's keyspace.
    private func awaitSteadyLeaders(_ client: TenonClient) async throws -> (Directory, KeyspaceID) {
        var (leaders, since) = ([NodeID](), DrillClock.now)
        let steady = try await Polling.value(within: .seconds(60), every: .milliseconds(200)) {
            () -> (Directory, KeyspaceID)? in
            let directory = try await client.describe()
            let current = directory.tablets.map(\.leader)
            if current != leaders || current.contains(NodeID(0)) {
                (leaders, since) = (current, DrillClock.now)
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
