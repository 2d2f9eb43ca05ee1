import TenonBackup
package import TenonClient
import TenonCore
import TenonReports
import TenonText
package import TenonWire

/// A drill of a deployed cluster, whose fault and repair are commands of the user.
///
///     check ─▶ claim the keyspace ─▶ load ─▶ check again ─▶ fault ─▶ repair ─▶ judge ─▶ drop
///
/// The drill is only a client. A cancellation skips to the repair and the drop.
package struct DeployedDrill: Sendable {
    /// The name on the command line.
    package static let name = "custom"
    /// The name of the temporary keyspace.
    package static let keyspace = TemporaryKeyspace.name
    /// The longest wait for a whole cluster before the fault.
    static let healthPatience = Duration.seconds(10)

    /// The places to lose, as `LEVEL=NAME`.
    package var lose: [String] = []
    /// The command of the fault; nil if a person causes it.
    package var fault: String?
    /// The command of the repair; nil if a person repairs.
    package var heal: String?
    /// Whether the drill moves the majorities out of the site before its loss.
    package var switchesOver = false
    /// The keyspaces of users whose acknowledgement rule the drill may lift.
    package var lift: [String] = []
    /// The keyspace whose policy the drill copies.
    package var like = "default"
    /// The duration of the fault, from its confirmation.
    package var seconds = 30
    /// Operations per second. The scenarios together start at most as many again.
    package var rate = 200
    package var scenarios: [BusinessScenario] = []
    /// The user's programs. Their timeout also holds for the fault and the repair.
    package var application = UserApplication()
    /// The longest wait for the loss.
    package var detectTimeout = Duration.seconds(60)
    /// The longest wait for a switch-over, and for a whole cluster after the repair.
    package var recoveryTimeout = Duration.seconds(300)
    package var seed = UInt64.random(in: 1...1 << 32)
    package var historyPath: String?
    /// The variables with which commands find the cluster.
    package var variables: [String: String] = [:]
    /// Receives the steps of the drill.
    package var progress: @Sendable (String) -> Void = { _ in }

    package init() {}

    /// Receives requests to a person, warnings, and the output of commands.
    var say: @Sendable (String) -> Void { application.say }

    /// Returns whether all replicas of a tablet have the same data.
    package typealias Comparison = @Sendable (TabletDescriptor, Directory) async throws -> Bool

    /// The result of the checks before a drill.
    package struct Plan: Encodable, Sendable {
        private enum CodingKeys: String, CodingKey { case steps, warnings, variables }

        let loss: PlannedLoss
        let shape: TemporaryKeyspace
        let steps: [String]
        let warnings: [String]
        let variables: [String: String]

        /// The plan for a person.
        package var text: String {
            (steps + variables.map { "\($0)=\($1)" }.sorted() + warnings).map(TerminalText.field)
                .joined(separator: "\n")
        }
    }

    /// Throws if a drill of the cluster is running or unfinished.
    package static func requireNone(on client: TenonClient) async throws {
        try await DrillClaim.requireNone(client)
    }

    /// Checks that the drill is safe now, and changes nothing.
    package func plan(on client: TenonClient) async throws -> Plan {
        let directory = try await Self.requireCalm(client)
        let loss = try PlannedLoss(lose, in: directory)
        let model = try await model(in: directory, client)
        let procedure = try LossProcedure.of(self, losing: loss, in: directory)
        try loss.requireVoter(of: model, in: directory)
        try procedure.requireApprovals(for: client.certifiedName, in: directory, at: .now)
        let shape = TemporaryKeyspace(like: model)
        let least = shape.starts.count * DeployedLoad.tabletRateMin
        guard rate >= least else {
            throw InputError("--rate \(rate) is too low to measure a gap: give at least \(least)")
        }
        let drilled = procedure.drilled(loss, in: directory)
        let opening = [
            "cluster \(directory.cluster): all keyspaces survive the \(drilled.text)",
            "load: \(rate) operations/s on \(Self.keyspace), like \(like)"
                + (scenarios.isEmpty ? "" : "; the scenarios start at most as many again"),
            "fault: \(fault ?? "by hand"), against \(loss.names) for \(seconds) s",
        ]
        return Plan(
            loss: loss, shape: shape,
            steps: opening + procedure.steps + ["repair: \(heal ?? "by hand")"],
            warnings: Self.warnings(about: directory, isLifted: procedure.lifts.contains(like)),
            variables: variables.merging(loss.variables) { $1 })
    }

    /// Returns the directory of a whole cluster without another drill.
    static func requireCalm(_ client: TenonClient) async throws -> Directory {
        try await requireRights(client)
        try await DrillClaim.requireNone(client)
        try await requireNoDrop(client)
        return try await ClusterHealth.awaitWhole(client, within: healthPatience).directory
    }

    /// Returns the keyspace of ``like``. Throws unless the client may use the keys of drills.
    func model(in directory: Directory, _ client: TenonClient) async throws -> Directory.Keyspace {
        guard let model = directory.keyspace(named: like), !model.id.isSystem,
            model.state == .serving
        else {
            throw InputError("--like \(like): name a serving keyspace of `tenon keyspace list`")
        }
        do {
            _ = try await client.keyspace(like).get(DrillClaim.key)
        } catch let error as TenonError where error.kind == .denied {
            throw InputError(Self.neededRights)
        }
        return model
    }

    private static let neededRights =
        "a drill needs the role operator, and a role with "
        + "--allow '*:\(TemporaryKeyspace.prefix) read,write,scan'"

    /// Only an operator sees the whole directory. For others, keyspaces would seem to be absent.
    private static func requireRights(_ client: TenonClient) async throws {
        if try await client.describe().isClipped { throw InputError(neededRights) }
    }

    /// Throws if the keyspace of an earlier drill is still being dropped.
    static func requireNoDrop(_ client: TenonClient) async throws {
        guard try await DrillClaim.awaitDrop(client, within: healthPatience) else {
            throw InputError(DrillClaim.dropAdvice)
        }
    }

    /// Returns the notes about safeguards and backups that concern the temporary keyspace.
    static func warnings(about directory: Directory, isLifted: Bool) -> [String] {
        var warnings: [String] = []
        if !directory.safeguards.persons.isEmpty, isLifted {
            warnings.append(
                "note: before its fault, the drill asks a second person to approve the lift of "
                    + keyspace)
        }
        if !directory.safeguards.persons.isEmpty {
            warnings.append(
                "note: the two-person rule is on, so \(keyspace) stays until a second person "
                    + "approves its drop")
        }
        if directory.encryption != nil, !directory.backups.isEmpty,
            directory.custody.recipient == nil
        {
            warnings.append(
                "note: backups include \(keyspace) under a new key: run `tenon key export` again")
        }
        return warnings
    }

    /// Runs the drill. An error means that the drill has no verdict.
    package func run(on client: TenonClient, comparing compare: @escaping Comparison) async throws
        -> DrillReport
    {
        let plan = try await plan(on: client)
        plan.steps.forEach(progress)
        plan.warnings.forEach(say)
        var run = try DeployedRun(self, plan, client, compare)
        return try await run.perform()
    }

    /// Ends an unfinished drill: runs ``heal`` if given, reverses the drill's orders, waits for a
    /// whole cluster, and drops the keyspace. Returns false if there was no such drill.
    package func finish(on client: TenonClient) async throws -> Bool {
        try await Self.requireRights(client)
        guard let (record, claim) = try await inherit(client) else {
            try await Self.requireNoDrop(client)
            return false
        }
        let renewal = claim.startRenewing()
        defer { renewal.cancel() }
        if record.needsRepair {
            // The names come from the directory, because the record is not trusted.
            let directory = try await client.describeAtLeader()
            if heal != nil {
                let loss = try PlannedLoss(record.lose, in: directory)
                var variables = variables.merging(loss.variables) { $1 }
                variables["TENON_DRILL_ID"] = record.id.filter { $0.isHexDigit || $0 == "-" }
                let outcome = try await repair(loss, variables)
                if let failure = outcome?.failure { throw InputError(failure) }
            }
            do {
                let procedure = record.procedure(in: directory)
                _ = try await OperatorSteps(procedure: procedure, drill: self, client: client)
                    .reverse()
            } catch let error as ClusterHealth.Degraded {
                throw InputError("\(error)\n\(record.advice)")
            }
        }
        if let primary = record.primary, let side = try? await Side(client),
            primary != "\(side.directory.cluster)"
        {
            say("note: the drill has left the roles exchanged: see `tenon standby status`")
        }
        if try await !claim.release() { throw InputError(DrillClaim.dropAdvice) }
        return true
    }

    /// Takes the record of an ended drill over; nil if there is no record.
    private func inherit(_ client: TenonClient) async throws -> (DrillClaim.Record, DrillClaim)? {
        do {
            guard let (record, version) = try await DrillClaim.find(client) else { return nil }
            progress("making sure that the drill has ended")
            return (record, try await DrillClaim.inherit(record, at: version, client))
        } catch let error as TenonError where error.kind != .denied {
            throw InputError(
                "\(error)\nif the fault has stopped \(Self.keyspace), run the repair yourself, "
                    + "and then `tenon drill finish`")
        }
    }

    /// Runs the repair, or asks a person for it.
    func repair(_ loss: PlannedLoss, _ variables: [String: String]) async throws -> ShellJob
        .Outcome?
    {
        guard let heal else {
            say("reconnect \(loss.names) now; the drill waits until all replicas have caught up")
            return nil
        }
        let job = try ShellJob("heal", heal, variables: variables, outlivesDrill: true, say: say)
        progress("running --heal, and waiting until all replicas have caught up")
        return await job.finish(within: application.timeout)
    }
}
