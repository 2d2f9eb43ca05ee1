internal import TenonClient
internal import TenonCore
package import TenonLocalCluster
internal import TenonReports
internal import TenonWire

/// A run of a drill on a cluster.
package struct ScenarioRun {
    package var plan: DrillPlan
    /// The rounds, in order. Each round has one fault.
    package var rounds: [PlannedRound]
    /// Workloads of a bank that run beside the drill's own load.
    package var workloads: [BusinessScenario] = []
    /// The programs of the user.
    package var application = UserApplication()
    /// The seed of all random choices.
    package var seed = UInt64.random(in: 1...UInt64(UInt32.max))
    /// The path of the history file; nil for no file.
    package var historyPath: String?
    /// Whether the cluster continues after the run, so that the drill deletes its keys.
    package var cleansUp = false
    /// Whether the nodes break the rule that the drill checks. The run must then fail.
    package var isNegativeControl = false
    /// The inconclusive report of the same run on another cluster, if this run repeats it.
    package var earlier: DrillReport?
    /// Receives progress messages for the user.
    package var progress: @Sendable (String) -> Void = { _ in }
    /// Receives problems that do not fail the drill.
    package var warn: @Sendable (String) -> Void = { _ in }

    package init(_ plan: DrillPlan, rounds: [PlannedRound]) {
        self.plan = plan
        self.rounds = rounds
    }

    /// Runs all rounds, and returns the report.
    ///
    /// - Throws: ``BrokenRound`` if a round ends early, for example because the cluster does not
    ///   recover.
    package func report(on cluster: LocalCluster) async throws -> DrillReport {
        let injections = plan.injections.filter { injection in
            rounds.contains { $0.injection == injection }
        }
        return try await DrillSession.with(
            cluster, seed: seed, valueBytes: plan.valueBytes,
            survive: plan.topology == nil ? nil : plan.survive,
            acknowledgement: plan.acknowledgement, scenarios: workloads, cleansUp: cleansUp,
            warn: warn
        ) { session in
            let facts = try await cluster.withClient {
                try await ClusterFacts(asking: $0, keyspaces: [session.homes.keyspace])
            }
            progress("measuring the maximum throughput")
            let rate = await DrillRate.measure(session, for: plan)
            let probe = try PauseProbe(in: cluster.directory)
            defer { probe.stop() }
            var runner = try DrillRunner(self, session: session, rate: rate, probe: probe)
            var (findings, commands) = try await application.run {
                UserApplication.variables(
                    endpoints: session.cluster.endpoints,
                    certificates: session.cluster.certificates.map(LocalFile.absolute),
                    keyspace: session.homes.keyspace)
            } around: { _ in
                try await asMaintenance(session) { try await runner.run() }
            }
            findings.failures += commands.compactMap(\.failure)
            var report = DrillReport(
                plan, injections: injections, session: session, rate: rate, seed: seed,
                findings: findings)
            report.cluster = facts
            if !commands.isEmpty { report.commands = commands }
            if isNegativeControl { report.negativeControl = plan.control }
            return report
        }
    }

    /// Runs `body` in a pause of repair. Otherwise, the rounds would look like a crash loop, and a
    /// node would not get its leaders back (Rule R4).
    private func asMaintenance(_ session: DrillSession, _ body: () async throws -> DrillFindings)
        async throws -> DrillFindings
    {
        let directory = try await session.probe.client.describe()
        guard directory.logic.inForce >= .combining, directory.repair.pausedUntil == nil else {
            return try await body()
        }
        try await session.probe.client.direct(.repair(.pause(.days(1))))
        let result: Result<DrillFindings, any Error>
        do { result = .success(try await body()) } catch { result = .failure(error) }
        do {
            if cleansUp { try await session.probe.client.direct(.repair(.pause(.zero))) }
        } catch {
            warn("repair is still paused: run `tenon repair resume`")
        }
        return try result.get()
    }
}
