import TenonChecker
import TenonCore
import TenonDrills
import TenonOperations
import TenonReports
import TenonText
import TenonWire

/// The figures of a ``DeployedDrill``, for the JSON of `--report`. Later versions only add fields.
struct DeployedFigures: Encodable, Sendable {
    private let drill = DeployedDrill.name
    private let id: String
    private let seed: UInt64
    private let operationsPerSecond: Int
    private let lose: [String]
    private let switchOver: Bool
    /// The keyspaces whose rule the drill had to lift.
    private let lifted: [String]
    /// The time from a sudden loss to the lift, in which the rule forbids writes.
    private let liftSeconds: Double?
    private let lostNodes: [String]
    private let modes: [String]
    private let faultSeconds: Double
    private let refused: Int
    private let unknown: Int
    private var gapSeconds = 0.0
    private var writeRtoSeconds: Double?

    init(_ drill: DeployedDrill, id: String, _ outage: Outage, _ recording: Recording) {
        self.id = id
        seed = drill.seed
        operationsPerSecond = drill.rate
        lose = drill.lose
        switchOver = drill.switchesOver
        lifted = outage.procedure.lifts
        liftSeconds = outage.liftedAt?.since(outage.period.lowerBound).seconds
        lostNodes = outage.lostNodes
        modes = outage.modes
        faultSeconds = outage.period.length.seconds
        refused = recording.writes(.fail) + recording.unsent
        unknown = recording.writes(.unknown)
    }

    /// Judges the fault, the commands of the user, and the history of the load.
    ///
    /// - Parameter span: the time from the start to the end of the load.
    mutating func judge(
        _ outage: Outage, _ recording: Recording, span: Range<Instant>, _ plan: DeployedDrill.Plan,
        application: [ShellJob.Outcome], in report: inout DrillReport
    ) {
        report.hasFault = outage.hasHappened
        report.notes += outage.warnings
        if switchOver {
            report.notes.append("note: a switch-over shows nothing about a sudden loss")
        }
        report.check(
            "Exactly the named nodes were lost, and the others served",
            [outage.deviation].compactMap(\.self))
        report.check(
            "The cluster is whole again" + (lifted.isEmpty ? "" : ", with all its rules"),
            [outage.damage].compactMap(\.self))
        report.check(commands: outage.commands + application)
        report.acknowledged = recording.writes(.ok)
        report.checkReads(in: recording.operations)

        // The times count only if the loss has hit the loaded tablets.
        let directory = outage.before.directory.led(as: outage.before.statuses)
        let tablets = plan.shape.tablets(in: directory)
        judgeTimes(recording.operations, Set(tablets.map(\.id)), span: span, outage, in: &report)
        let led = tablets.count { plan.loss.ids.contains($0.leader) }
        report.notes.append(
            "note: \(plan.loss.names) led \(led) of the \(tablets.count) loaded tablets")
        if report.verdict == .passed, plan.shape.isMissed(by: plan.loss.ids, in: directory) {
            writeRtoSeconds = nil
            report.hasFault = false
            report.check(
                "The loss hits a loaded tablet",
                ["no loaded tablet had a voter on \(plan.loss.names)"], isExcused: true)
        }

        var homes: [TabletID: String] = [:]
        for tablet in tablets {
            homes[tablet.id] = directory.node(tablet.leader).map { $0.cityName ?? $0.name }
        }
        report.timeLine = TimeLine(
            operations: recording.operations, homes: homes,
            claims: outage.claims.filter { homes[$0.key] != nil },
            names: Dictionary(directory.nodes.map { ($0.id, $0.name) }) { one, _ in one },
            span: span, fault: outage.period)
        state(in: &report)
    }

    private mutating func judgeTimes(
        _ operations: [HistoryOperation], _ tablets: Set<TabletID>, span: Range<Instant>,
        _ outage: Outage, in report: inout DrillReport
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
        let judged = outage.liftedAt.map(recovery) ?? writeRtoSeconds
        let bound = DeployedLoad.boundSeconds
        let problems = judged.map {
            $0 < bound ? [] : ["writes flowed again after \($0) s; the bound is \(bound) s"]
        }
        report.check("Writes flow again in time", problems ?? ["writes did not flow again"])
    }

    private func state(in report: inout DrillReport) {
        report.figures = [self]
        report.rtoSeconds = writeRtoSeconds
        report.gapSeconds = gapSeconds
        report.gapBoundSeconds = DeployedLoad.boundSeconds + (liftSeconds ?? 0)
        report.lostNodes = lostNodes
        report.facts = [
            .init("Load", "\(operationsPerSecond) operations/s on \(TemporaryKeyspace.name)"),
            .init("Observed modes", modes.joined(separator: ", then ")), .init("Run", id),
        ]
        report.lines = [
            "lost nodes: \(lostNodes.isEmpty ? "none" : lostNodes.joined(separator: ", "))",
            "modes: \(modes.joined(separator: ", "))",
            "gap \(gapSeconds) s, write RTO \(writeRtoSeconds.map { "\($0) s" } ?? "none")",
            "writes: \(report.acknowledged) acknowledged, \(refused) refused, \(unknown) unknown",
        ]
        guard !lifted.isEmpty, report.hasFault, switchOver || liftSeconds != nil else { return }
        let time = liftSeconds.map { "\($0) s after the start of the fault" } ?? "before the fault"
        report.state("Lift", (lifted + [time]).joined(separator: ", "))
    }
}
