package import TenonBackup
package import TenonClient
import TenonCore
package import TenonKeys
import TenonReports
import TenonText
import TenonWire

/// A switch-over, a forced promotion or an undo on a deployed cluster, beside real data.
///
///     check ─▶ claim the keyspace ─▶ load ─▶ change the roles and return, or undo ─▶ judge ─▶ drop
///
/// The drill is only a client. A cancellation skips to the return of the roles and the drop.
package struct RecoveryDrill: Sendable {
    /// The raw values are the names of the results in the directory.
    package enum Kind: String, CaseIterable, Sendable {
        case switchOver = "switch-over"
        case promotion, undo

        /// Whether the drill needs a pair, and pauses the writes of all programs.
        package var changesRoles: Bool { self != .undo }
    }

    /// A backup: that of the standby for a promotion, and that of the cluster for an undo.
    package typealias Backup = (location: any BackupTarget, keys: StoredKeys)

    /// The result of the checks before a drill.
    package struct Plan: Encodable, Sendable {
        private enum CodingKeys: String, CodingKey { case steps, warnings }

        fileprivate let shape: TemporaryKeyspace
        fileprivate let cluster: ClusterID
        let steps: [String]
        let warnings: [String]

        /// The plan for a person.
        package var text: String {
            (steps + warnings).map(TerminalText.field).joined(separator: "\n")
        }
    }

    /// The time of load before and after the rehearsal.
    private static let calmTime = Duration.seconds(2)

    package let kind: Kind
    /// The load, the times and the output. `seconds` is the standby's time as the primary.
    package var settings: DeployedDrill
    package var backup: Backup?

    package init(_ kind: Kind, settings: DeployedDrill) {
        self.kind = kind
        self.settings = settings
    }

    /// Checks that the drill is safe now, and changes nothing.
    ///
    /// - Parameters:
    ///   - client: follows the primary.
    ///   - pair: nil for an undo.
    package func plan(on client: TenonClient, _ pair: DrilledPair?) async throws -> Plan {
        let directory = try await DeployedDrill.requireCalm(client)
        let model = try await settings.model(in: directory, client)
        if kind == .promotion, backup == nil {
            throw InputError("the fail-back reads the standby's backup: name it with --from")
        }
        let notes = try await pair?.requireReadiness(for: self) ?? []
        if kind == .undo { _ = try await openBackup(of: directory.cluster) }
        let load =
            "cluster \(directory.cluster): up to \(settings.rate) transfers/s on "
            + "\(TemporaryKeyspace.name), like \(settings.like)"
        // A standby that lacks the cities of --only-in would stop at the new keyspace.
        return Plan(
            shape: TemporaryKeyspace(like: model).allowedAnywhere, cluster: directory.cluster,
            steps: [load] + steps,
            warnings: notes + DeployedDrill.warnings(about: directory, isLifted: false))
    }

    private var steps: [String] {
        let end = [
            "after \(settings.seconds) s, compare both sides again, and switch back",
            "the writes of ALL programs pause twice",
            "a program that knows only one cluster stops until the end of the second comparison",
        ]
        return switch kind {
        case .switchOver: ["compare both sides, and switch over"] + end
        case .promotion:
            [
                "compare both sides, stop the writes, and wait for the last round",
                "promote the standby by force, and fail back",
            ] + end
        case .undo: ["delete and overwrite keys of \(TemporaryKeyspace.name), and undo both"]
        }
    }

    /// Returns the opened ``backup``. Throws unless it belongs to `cluster`.
    func openBackup(of cluster: ClusterID) async throws -> (any BackupTarget)? {
        guard let (location, keys) = backup else { return nil }
        let target = try await location.unlocked(by: keys)
        guard try await Catalog.existing(.outline, in: target).cluster == cluster else {
            let owner = kind == .undo ? "cluster" : "standby"
            throw InputError("--from \(location): name the backup of the \(owner) \(cluster)")
        }
        return target
    }

    /// Runs the drill. An error means that the drill has no verdict.
    package func run(on client: TenonClient, _ pair: DrilledPair?) async throws -> DrillReport {
        let plan = try await plan(on: client, pair)
        plan.steps.forEach(settings.progress)
        plan.warnings.forEach(settings.say)
        let record = DrillClaim.Record(
            lose: [], recovery: kind.rawValue, primary: "\(plan.cluster)")
        return try await DrillClaim.holding(record, plan.shape.settings, client, say: settings.say)
        { claim in
            let facts = try await ClusterFacts(asking: client, keyspaces: [settings.like])
            let start = WallTime.now
            try await plan.shape.split(client)
            let load = try await TransferLoad(settings, in: plan.shape, client)
            var report =
                if let pair {
                    try await changeRoles(of: pair, under: load, claim)
                } else {
                    try await undo(plan, under: load, client)
                }
            try Task.checkCancellation()
            report.drill = kind.rawValue
            report.cluster = facts
            report.startedAt = start
            report.facts.append(.init("Run", record.id))
            return report
        }
    }

    private func calmly<Result>(under load: TransferLoad, _ body: () async throws -> Result)
        async throws -> Result
    {
        try await load.run {
            try await Task.sleep(for: Self.calmTime)
            let result = try await body()
            try await Task.sleep(for: Self.calmTime)
            return result
        }
    }

    private func undo(_ plan: Plan, under load: TransferLoad, _ client: TenonClient) async throws
        -> DrillReport
    {
        let rehearsal = UndoRehearsal(self, under: plan.shape.starts[1] + "undo/", client)
        var figures = try await calmly(under: load) { try await rehearsal.run() }
        let tally = try await load.readBack()
        figures.transfers = tally.acknowledged
        figures.laterWrites += tally.acknowledged
        figures.laterWritesLost += tally.lost
        figures.sumsChecked = 1
        figures.sumsWrong = tally.isSumRight ? 0 : 1
        var report = figures.report
        report.subject = "Undo of a wrong delete and of wrong puts"
        report.state("History", backup.map { "\($0.location)" } ?? "from the cluster")
        return report
    }

    private func changeRoles(of pair: DrilledPair, under load: TransferLoad, _ claim: DrillClaim)
        async throws -> DrillReport
    {
        var exchange = RoleExchange(self, of: pair)
        try await calmly(under: load) {
            await exchange.run()
            guard let damage = exchange.damage else { return }
            claim.keep(because: damage)
        }
        var report = exchange.report(of: load)
        settings.progress("reading everything back")
        do {
            report.check(try await load.readBack())
        } catch  where report.verdict == .failed {
            report.check("Reading back", ["the data could not be checked: \(error)"])
        }
        return report
    }

    /// Repeats `body` within the recovery timeout while its errors may pass, and says each reason.
    func patiently<Result>(
        while mayPass: (any Error) -> Bool = { _ in true }, _ body: () async throws -> Result
    ) async throws -> Result {
        let start = ContinuousClock.now
        var said: String?
        while true {
            do {
                return try await body()
            } catch  where mayPass(error) && .now < start + settings.recoveryTimeout {
                // Most waits last for one round of a backup, and need no person.
                if said != "\(error)", .now > start + Self.calmTime {
                    said = "\(error)"
                    settings.say("the drill waits, because \(error)")
                }
                try await Task.sleep(for: ClusterHealth.pause)
            }
        }
    }
}
