import TenonCore
import TenonChecker
import TenonClient
import TenonDrills
import TenonReports
import TenonText
import TenonWire

/// One run of a ``DeployedDrill``, from the claim of its keyspace to the drop.
struct DeployedRun {
    /// The longest wait for the replicas of the new keyspace.
    private static let startPatience = Duration.seconds(60)

    private let drill: DeployedDrill
    private let plan: DeployedDrill.Plan
    private let client: TenonClient
    private let compare: DeployedDrill.Comparison
    private let load: DeployedLoad
    private let record: DrillClaim.Record
    private let history: HistoryLog
    /// The reason why the record must stay: the cluster has not recovered.
    private var damage: String?

    init(
        _ drill: DeployedDrill, _ plan: DeployedDrill.Plan, _ client: TenonClient,
        _ compare: @escaping DeployedDrill.Comparison
    ) throws {
        self.drill = drill
        self.plan = plan
        self.client = client
        self.compare = compare
        load = DeployedLoad(drill, in: plan.shape, client)
        record = DrillClaim.Record(
            lose: drill.lose, heal: drill.heal, switchesOver: drill.switchesOver, lift: drill.lift)
        history = try HistoryLog(path: drill.historyPath)
    }

    private var variables: [String: String] {
        plan.variables.merging(["TENON_DRILL_ID": record.id]) { $1 }
    }

    /// Runs the drill, and cleans up in any case.
    mutating func perform() async throws -> DrillReport {
        try await DrillClaim.holding(record, plan.shape.settings, client, say: drill.say) {
            try await measure($0)
        }
    }

    private mutating func measure(_ claim: DrillClaim) async throws -> DrillReport {
        try await plan.shape.split(client)
        try await plan.shape.placeVoter(on: plan.loss, client)
        if !drill.switchesOver { try await plan.shape.placeMajority(outside: plan.loss, client) }
        let directory = try await ClusterHealth.awaitWhole(client, within: Self.startPatience)
            .directory
        let procedure = try LossProcedure.of(drill, losing: plan.loss, in: directory)
        let steps = OperatorSteps(procedure: procedure, drill: drill, client: client)
        try await steps.awaitApprovals()
        let loss = procedure.drilled(plan.loss, in: directory)
        var report = DrillReport()
        report.cluster = try await ClusterFacts(asking: client, keyspaces: [drill.like])
        report.subject = loss.text.prefix(1).uppercased() + loss.text.dropFirst()
        report.level = loss.level
        report.startedAt = .now
        if drill.fault == nil {
            report.notes = ["note: a person has caused and repaired the fault"]
        }
        let variables = variables
        let load = load
        let application = drill.application
        let ((outage, span), outcomes) = try await application.run(variables: { variables }) {
            job in
            try await load.run { try await strike(claim, steps, beside: job) }
        }
        let recording = load.journal.take()
        try history.append(recording.operations)
        report.historySha256 = history.digest()
        var figures = DeployedFigures(drill, id: record.id, outage, recording)
        figures.judge(outage, recording, span: span, plan, application: outcomes, in: &report)
        drill.progress("reading everything back")
        do {
            try await checkData(recording.operations, outage, &report)
        } catch {
            // An error of a damaged cluster must not hide the failure that came first.
            guard report.verdict == .failed else { throw error }
            report.check("Reading back", ["the data could not be checked: \(error)"])
        }
        try Task.checkCancellation()
        report.drill = loss.recordName(
            hasPassed: report.verdict == .passed, beside: directory.drills.map(\.name))
        return report
    }

    /// Repeats the checks under load, and then runs the fault.
    private mutating func strike(_ claim: DrillClaim, _ steps: OperatorSteps, beside job: ShellJob?)
        async throws -> Outage
    {
        try await Task.sleep(for: load.calmTime)
        try await load.requireWrites()
        if let code = job?.poll() {
            throw InputError(
                "--load has ended with exit code \(code), so the drill causes no fault; the "
                    + "command must run until its SIGTERM")
        }
        let patience = DeployedDrill.healthPatience
        await plan.shape.placeLeader(
            on: plan.loss, try await ClusterHealth.awaitWhole(client, within: patience), client)
        let before = try await ClusterHealth.awaitWhole(client, within: patience)
        guard try PlannedLoss(drill.lose, in: before.directory).variables == plan.loss.variables
        else { throw InputError("the nodes of \(plan.loss.text) have changed: start again") }
        guard
            try LossProcedure.of(drill, losing: plan.loss, in: before.directory) == steps.procedure
        else { throw InputError("the acknowledgement rules have changed: start again") }
        try await claim.renew(needsRepair: true)
        var outage = Outage(
            drill, of: plan.loss, with: steps, before: before, variables: variables, client)
        await outage.run(under: load, claim)
        damage = outage.damage
        if let damage {
            claim.keep(because: damage)
        } else {
            try? await claim.renew(needsRepair: false)
        }
        try await Task.sleep(for: load.calmTime)
        return outage
    }

    private func checkData(
        _ operations: [HistoryOperation], _ outage: Outage, _ report: inout DrillReport
    ) async throws {
        let lost = try await load.keyspace.lostWrites(in: operations)
        report.check(lost: lost.count, of: report.acknowledged)
        report.rpoSeconds = DrillReport.rpoSeconds(lost: lost, faultAt: outage.period.lowerBound)
        report.check(
            "Each increment counts once", try await load.counters.settle(with: load.keyspace))
        report.check(scenarios: try await load.business.verdicts())
        guard damage == nil else { return }
        var problems: [String] = []
        let directory = try await client.describeAtLeader()
        for tablet in plan.shape.tablets(in: directory) where try await !compare(tablet, directory)
        {
            // The tablet may have moved, split or merged meanwhile.
            let newer = try await client.describeAtLeader()
            let successor = newer.tablets.first {
                $0.keyspace == tablet.keyspace && $0.keys.contains(tablet.lower)
            }
            if try await compare(successor ?? tablet, newer) { continue }
            problems.append("the replicas of tablet \(tablet.id) differ")
        }
        report.check("All replicas have the same data", problems)
    }
}
