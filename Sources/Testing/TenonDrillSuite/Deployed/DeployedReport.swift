import Foundation
import TenonChecker
import TenonCore
import TenonDrills
import TenonOperations
import TenonReports
import TenonWire

/// The result of a ``DeployedDrill``, as the JSON of `--report`. Later versions only add fields.
struct DeployedReport: Encodable, Sendable {
    private enum CodingKeys: String, CodingKey {
        case drill, id, seed, operationsPerSecond, lose, lostNodes, modes, faultSeconds, gapSeconds
        case writeRtoSeconds, acknowledged, refused, unknown, lost, stale, linearizability
        case scenarios, commands, historySha256, notes, switchOver, lifted, liftSeconds
    }

    private let drill = DeployedDrill.name
    private let id: String
    private let seed: UInt64
    private let operationsPerSecond: Int
    private let lose: [String]
    private let loss: DrilledLoss
    private let switchOver: Bool
    /// The keyspaces whose rule the drill had to lift.
    private var lifted: [String] = []
    /// The time from a sudden loss to the lift, in which the rule forbids writes.
    private var liftSeconds: Double?
    /// The names of the results that the cluster has.
    private let kept: [String]
    private var lostNodes: [String] = []
    private var modes: [String] = []
    private var faultSeconds = 0.0
    private var gapSeconds = 0.0
    private var writeRtoSeconds: Double?
    private var acknowledged = 0
    private var refused = 0
    private var unknown = 0
    /// Nil if the keys could not be read back.
    private var lost: Int?
    private var stale = 0
    private var linearizability = ""
    private var scenarios: [BusinessVerdict] = []
    private var commands: [ShellJob.Outcome] = []
    /// The parts of the page that the fields above do not contain.
    private var page: DrillSummary
    var historySha256 = ""
    var notes: [String] = []
    private var failures: [String] = []
    private(set) var verdict = DrillVerdict.passed

    init(
        _ drill: DeployedDrill, id: String, of loss: DrilledLoss, _ cluster: ClusterFacts,
        beside kept: [String]
    ) {
        (self.loss, self.kept, switchOver) = (loss, kept, drill.switchesOver)
        (self.id, seed, operationsPerSecond, lose) = (id, drill.seed, drill.rate, drill.lose)
        page = DrillSummary(
            drill: DeployedDrill.name,
            subject: loss.text.prefix(1).uppercased() + loss.text.dropFirst(),
            verdict: .passed, failures: [])
        (page.level, page.startedAt, page.cluster) = (loss.level, Date(), cluster)
        if drill.fault == nil { notes.append("note: a person has caused and repaired the fault") }
    }

    /// Adds a check, which fails the drill if it has problems.
    mutating func check(_ name: String, _ problems: [String], else detail: String = "") {
        page.checks.append(
            .init(
                name: name, passed: problems.isEmpty,
                detail: problems.isEmpty ? detail : problems.joined(separator: "; ")))
        failures += problems
        if !problems.isEmpty { verdict = .failed }
    }

    /// Judges the fault, and the commands of the user.
    mutating func add(_ outage: Outage, _ application: [ShellJob.Outcome]) {
        (lostNodes, modes, commands) = (
            outage.lostNodes, outage.modes, outage.commands + application
        )
        faultSeconds = outage.period.length.seconds
        (lifted, page.hasFault) = (outage.procedure.lifts, outage.hasHappened)
        liftSeconds = outage.liftedAt?.since(outage.period.lowerBound).seconds
        notes += outage.warnings
        if switchOver { notes.append("note: a switch-over shows nothing about a sudden loss") }
        check(
            "Exactly the named nodes were lost, and the others served",
            [outage.deviation].compactMap(\.self))
        check(
            "The cluster is whole again" + (lifted.isEmpty ? "" : ", with all its rules"),
            [outage.damage].compactMap(\.self))
        if !commands.isEmpty { check("All commands succeed", commands.compactMap(\.failure)) }
    }

    /// Judges the history of the load.
    mutating func add(
        _ recording: Recording, span: Range<Instant>, _ outage: Outage, _ plan: DeployedDrill.Plan
    ) {
        let directory = outage.before.directory.led(as: outage.before.statuses)
        let (operations, tablets) = (recording.operations, plan.shape.tablets(in: directory))
        (acknowledged, unknown) = (recording.writes(.ok), recording.writes(.unknown))
        refused = recording.writes(.fail) + recording.unsent
        stale = DrillMeasures.staleReads(in: operations).count
        linearizability = RegisterCheck().verdict(of: operations).text
        check(
            linearizability.hasPrefix("undecided") ? "No stale reads" : "Reads are linearizable",
            (stale > 0 ? ["\(stale) stale reads"] : [])
                + (linearizability.hasPrefix("violated") ? [linearizability] : []),
            else: linearizability)
        addTimes(operations, Set(tablets.map(\.id)), span: span, outage)
        let led = tablets.count { plan.loss.ids.contains($0.leader) }
        notes.append("note: \(plan.loss.names) led \(led) of the \(tablets.count) loaded tablets")
        if verdict == .passed, plan.shape.isMissed(by: plan.loss.ids, in: directory) {
            (verdict, writeRtoSeconds, page.hasFault) = (.inconclusive, nil, false)
            failures.append("no loaded tablet had a voter on \(plan.loss.names)")
        }
        var homes: [TabletID: String] = [:]
        for tablet in tablets {
            homes[tablet.id] = directory.node(tablet.leader).map { $0.cityName ?? $0.name }
        }
        page.timeLine = TimeLine(
            operations: operations, homes: homes,
            claims: outage.claims.filter { homes[$0.key] != nil },
            names: Dictionary(directory.nodes.map { ($0.id, $0.name) }) { one, _ in one },
            span: span, fault: outage.period)
    }

    private mutating func addTimes(
        _ operations: [HistoryOperation], _ tablets: Set<TabletID>, span: Range<Instant>,
        _ outage: Outage
    ) {
        let gaps = RoundGaps(operations, tablets: tablets, load: span)
        gapSeconds = gaps.longest(overlapping: outage.start..<span.upperBound).seconds
        // Without the loss, there is no recovery to measure.
        guard outage.hasHappened else { return }
        func recovery(from moment: Instant) -> Double? {
            RecoveryTime.afterFault(
                at: moment, until: span.upperBound, in: operations, tablets: tablets)?.seconds
        }
        // At a low rate, a short gap can pass for a flow of writes.
        writeRtoSeconds = recovery(from: outage.period.lowerBound).map { max($0, gapSeconds) }
        // The RTO includes the wait for a lift, but the bound counts from the lift.
        let (judged, bound) = (
            outage.liftedAt.map(recovery) ?? writeRtoSeconds, DeployedLoad.boundSeconds
        )
        let problems = judged.map {
            $0 < bound ? [] : ["writes flowed again after \($0) s; the bound is \(bound) s"]
        }
        check("Writes flow again in time", problems ?? ["writes did not flow again"])
    }

    /// Judges the result of reading back.
    mutating func add(lost writes: [HistoryOperation], at fault: Instant) {
        lost = writes.count
        page.rpoSeconds = DrillSummary.rpoSeconds(lost: writes, faultAt: fault)
        check(
            "No acknowledged write is lost",
            writes.isEmpty ? [] : ["\(writes.count) acknowledged writes lost"])
    }

    /// Judges the scenarios.
    mutating func add(_ verdicts: [BusinessVerdict]) {
        scenarios = verdicts
        for verdict in verdicts {
            check(
                "Scenario \(verdict.scenario)",
                verdict.problems.map { "\(verdict.scenario): \($0)" },
                else: "\(verdict.done) operations, \(verdict.checked) checks")
        }
    }

    /// The result, whose summary is also the cluster's record.
    var result: DrillResult {
        var page = page
        page.drill = loss.recordName(hasPassed: verdict == .passed, beside: kept)
        (page.verdict, page.failures, page.notes) = (verdict, failures, notes)
        (page.rtoSeconds, page.gapSeconds) = (writeRtoSeconds, gapSeconds)
        page.gapBoundSeconds = DeployedLoad.boundSeconds + (liftSeconds ?? 0)
        // Without the reading back, the page must claim no RPO.
        if let lost { (page.acknowledged, page.lost) = (acknowledged, lost) }
        page.stale = stale
        (page.lostNodes, page.commands) = (lostNodes, commands.map(\.summary))
        page.facts = [
            .init("Load", "\(operationsPerSecond) operations/s on \(TemporaryKeyspace.name)"),
            .init("Observed modes", modes.joined(separator: ", then ")), .init("Run", id),
        ]
        if let liftText { page.facts.append(.init("Lift", liftText)) }
        return DrillResult(figures: [self], summary: page, text: text)
    }

    private var liftText: String? {
        guard !lifted.isEmpty, page.hasFault, switchOver || liftSeconds != nil else { return nil }
        return lifted.joined(separator: ", ")
            + (liftSeconds.map { ", \($0) s after the start of the fault" } ?? ", before the fault")
    }

    private var text: String {
        let figures = [
            "lost nodes: \(lostNodes.isEmpty ? "none" : lostNodes.joined(separator: ", "))",
            "modes: \(modes.joined(separator: ", "))",
            "gap \(gapSeconds) s, write RTO \(writeRtoSeconds.map { "\($0) s" } ?? "none")",
            "writes: \(acknowledged) acknowledged, \(refused) refused, \(unknown) unknown",
            "linearizability: \(linearizability)",
        ]
        let reason =
            verdict == .passed
            ? "lost \(lost ?? 0), stale \(stale)" : failures.joined(separator: "; ")
        let lift = liftText.map { ["lifted: \($0)"] } ?? []
        let parts = [figures, lift, scenarios.map(\.line), commands.map(\.line), notes]
        return (parts.joined() + ["\(verdict.rawValue.uppercased()): \(reason)"])
            .joined(separator: "\n")
    }
}
