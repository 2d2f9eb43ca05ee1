import TenonChecker
import TenonCore
import TenonDrills
import TenonReports
import TenonText
import TenonWire

/// The report of any drill. Its verdict, its text, its JSON and its page follow from this value.
///
/// A drill adds its checks, and the fields that only its own JSON has:
///
///     var report = DrillReport(figures)
///     report.check(lost: lost, of: acknowledged)
///     report.check("No election", elections == 0, else: "\(elections) elections")
///     report.state("Elections", "\(elections)")
package struct DrillReport: Sendable {
    /// A rule or a bound.
    struct Check: Sendable {
        var name: String
        /// The violations; empty if the check has passed.
        var problems: [String]
        /// Whether the violations only make the drill inconclusive, as after a machine's pause.
        var isExcused = false
        /// The observation of a check that has passed.
        var remark = ""

        var verdict: DrillVerdict {
            problems.isEmpty ? .passed : isExcused ? .inconclusive : .failed
        }
        var detail: String { problems.isEmpty ? remark : problems.joined(separator: "; ") }
    }

    /// A setting or an observation.
    struct Fact: Encodable, Sendable {
        var name: String
        var value: String

        init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }

    /// The values whose fields join the common fields of the JSON.
    var figures: [any Encodable & Sendable]
    /// The beginning of the text for the terminal.
    var lines: [String] = []
    private(set) var checks: [Check] = []

    /// The name under which the cluster keeps the last result.
    var drill = ""
    /// The title of the page.
    var subject = ""
    /// The largest loss that the drill has rehearsed.
    var level = FailureLevel.node
    /// Whether the fault has had its effect. Otherwise, there was nothing to recover from.
    var hasFault = true
    /// Nil if the start is unknown.
    var startedAt: WallTime?
    /// ``DrillFiling`` sets this time.
    var endedAt = WallTime.now
    /// The longest time until writes flowed again; nil if it was not measured, or if they did not.
    var rtoSeconds: Double?
    /// The time that the lost writes span; nil if it was not measured.
    var rpoSeconds: Double?
    /// The writes within ``rpoSeconds`` that a rehearsal has saved, but a sudden loss would lose.
    var writesAtRisk: Int?
    /// The longest time between two acknowledged writes of a tablet, and its bound.
    var gapSeconds: Double?
    var gapBoundSeconds: Double?
    var acknowledged = 0
    /// The number of lost writes; nil if the keys could not be read back.
    var lost: Int?
    /// The acknowledged writes that ``lost`` does not cover, because their keys were not served.
    private var unread = 0
    /// The number of stale reads; nil if the drill does not check reads.
    var stale: Int?
    /// `holds`, `violated: …` or `undecided: …`; nil if the drill does not check it.
    private(set) var linearizability: String?
    private(set) var scenarios: [BusinessVerdict] = []
    /// The commands of the user that the drill has run.
    private(set) var commands: [ShellJob.Outcome] = []
    /// The hash of the history file; nil if the drill has none.
    var historySha256: String?
    /// The operations of a drill without rounds, which ``DrillRunner`` writes to that file.
    var operations: [HistoryOperation] = []
    var lostNodes: [String] = []
    var timeLine: TimeLine?
    var cluster: ClusterFacts?
    var facts: [Fact] = []
    /// The limits of the drill's evidence.
    var notes: [String] = []
    /// The rounds, as rows of the page's table. The JSON has them in full.
    var rounds: [[String]] = []

    init(_ figures: any Encodable & Sendable...) { self.figures = figures }

    // MARK: Checks

    /// Adds a check, which has passed if it has no problems.
    mutating func check(
        _ name: String, _ problems: [String], isExcused: Bool = false, remark: String = ""
    ) {
        checks.append(Check(name: name, problems: problems, isExcused: isExcused, remark: remark))
    }

    /// Adds a check with one condition.
    mutating func check(
        _ name: String, _ holds: Bool, else problem: String, isExcused: Bool = false
    ) {
        check(name, holds ? [] : [problem], isExcused: isExcused)
    }

    /// Adds the result of reading back. A load without an acknowledged write proves nothing.
    mutating func check(lost: Int, of acknowledged: Int) {
        self.lost = lost
        self.acknowledged = acknowledged
        guard acknowledged > 0 else {
            return check("Writes are acknowledged", ["no write was acknowledged"])
        }
        check("No acknowledged write is lost", lost == 0, else: "\(lost) acknowledged writes lost")
    }

    /// Adds the result of reading back the ``acknowledged`` writes, as far as they were served.
    mutating func check(_ readBack: PartialReadBack) {
        unread = readBack.unread
        check(lost: readBack.lost, of: acknowledged)
        check("All data is served", readBack.errors.map { "some data is not served: \($0)" })
    }

    /// Judges the reads of a history.
    mutating func checkReads(in history: [HistoryOperation]) {
        check(
            stale: DrillMeasures.staleReads(in: history).count,
            linearizability: RegisterCheck().verdict(of: history).text)
    }

    /// Adds the judgement of reads.
    mutating func check(stale: Int, linearizability: String) {
        self.stale = stale
        self.linearizability = linearizability
        check(
            linearizability.hasPrefix("undecided") ? "No stale reads" : "Reads are linearizable",
            (stale > 0 ? ["\(stale) stale reads"] : [])
                + (linearizability.hasPrefix("violated") ? [linearizability] : []),
            remark: linearizability)
    }

    /// Adds the results of the bank's workloads.
    mutating func check(scenarios: [BusinessVerdict]) {
        self.scenarios = scenarios
        for verdict in scenarios {
            check(
                "Scenario \(verdict.scenario)",
                verdict.problems.map { "\(verdict.scenario): \($0)" },
                remark: "\(verdict.done) operations, \(verdict.checked) checks")
        }
    }

    /// Adds the results of the user's commands.
    mutating func check(commands: [ShellJob.Outcome]) {
        self.commands = commands
        if !commands.isEmpty { check("All commands succeed", commands.compactMap(\.failure)) }
    }

    /// Adds an observation to the page and to the text.
    mutating func state(_ name: String, _ value: String) {
        facts.append(Fact(name, value))
        lines.append("\(name): \(value)")
    }

    // MARK: Results

    /// The worst verdict of all checks.
    package var verdict: DrillVerdict {
        [.failed, .inconclusive].first(where: checks.map(\.verdict).contains) ?? .passed
    }

    /// The reasons for which the drill did not pass.
    var failures: [String] { checks.flatMap(\.problems) }
    /// The ``failures`` in one line.
    package var reason: String { failures.joined(separator: "; ") }

    /// The report for the terminal. Its last line has the verdict.
    package var text: String {
        let counts = [
            lost.map { "lost \($0)" + ($0 > 0 ? ", all inside the stated window" : "") },
            stale.map { "stale \($0)" }, "acknowledged \(acknowledged)",
        ]
        let end = verdict == .passed ? counts.compactMap(\.self).joined(separator: ", ") : reason
        let parts: [[String]] = [
            lines, linearizability.map { ["linearizability: \($0)"] } ?? [], scenarios.map(\.line),
            commands.map(\.line), notes, ["\(verdict.rawValue.uppercased()): \(end)"],
        ]
        return parts.joined().joined(separator: "\n")
    }

    /// The acknowledged writes that the drill has read back.
    var checkedWrites: Int { lost == nil ? 0 : acknowledged - unread }

    /// The RPO, which is 0 only if all writes were read back, and none was lost or at risk.
    var recoveryPoint: Double? {
        guard let lost, acknowledged > 0, hasFault || lost > 0 else { return nil }
        guard lost > 0 || writesAtRisk != nil else { return unread == 0 ? 0 : nil }
        return rpoSeconds.flatMap { $0 > 0 ? $0 : nil }
    }

    /// The result that the directory keeps.
    var record: DrillRecord {
        DrillRecord(
            name: drill, level: level, hasPassed: verdict == .passed,
            gap: .milliseconds(Int((gapSeconds ?? rtoSeconds ?? 0) * 1_000)),
            lost: UInt64((verdict == .passed ? writesAtRisk : nil) ?? lost ?? 0))
    }

    /// Returns the time from the oldest lost write to the fault, or to a later lost write.
    static func rpoSeconds(lost: [HistoryOperation], faultAt: Instant) -> Double {
        let times = lost.compactMap(\.answeredAt)
        guard let oldest = times.min(), let newest = times.max() else { return 0 }
        return max(0.001, max(faultAt, newest).since(oldest).seconds)
    }

    /// Rounds a number to three decimal places.
    static func rounded(_ number: Double) -> Double { (number * 1_000).rounded() / 1_000 }

    /// Returns a number with `digits` decimal places.
    static func text(_ number: Double, digits: Int = 3) -> String {
        JSON.decimal(number, digits: digits).text
    }

    /// Returns a time such as `0.84 s`. A time above zero never reads as zero.
    static func text(seconds: Double) -> String {
        let digits = seconds == seconds.rounded() ? 0 : seconds < 0.1 ? 3 : seconds < 10 ? 2 : 1
        return text(seconds, digits: digits) + " s"
    }
}

extension Verdict {
    /// The verdict as text for a report.
    var text: String {
        switch self {
        case .holds: "holds"
        case .violated(let violation): "violated: \(violation.explanation)"
        case .undecided(let reason): "undecided: \(reason)"
        }
    }
}
