import Foundation
import TenonCore
import TenonDrills
import TenonReports
import TenonSecurity
import TenonText

/// The HTML page of a drill: the results first, then the cities, then the circumstances.
struct DrillPage {
    let summary: DrillSummary
    /// The SHA-256 of the JSON beside the page.
    let jsonDigest: Bytes
    /// Whether the drill sends the digests of its files to an audit log.
    let isAudited: Bool

    var html: String {
        let time = ReportPage.text(of: WallTime(summary.endedAt))
        let commands = summary.commands.map { command -> [Markup] in
            ["\(command.role)", "<code>\(command.text)</code>", "\(command.result)"]
        }
        let checks = summary.checks.map { check -> [Markup] in
            let badge = ReportPage.badge(
                check.passed ? "Passed" : "Failed", check.passed ? .good : .bad)
            return ["\(check.name)", badge, "\(check.detail)"]
        }
        let notes = summary.notes.map { String($0.trimmingPrefix("note: ")) }
        return ReportPage.html(
            kind: "drill report", title: summary.subject,
            subtitle: "\(time) · drill \(summary.drill)",
            body: [
                results, ReportPage.section("Writes during the drill", drawing),
                ReportPage.section("Cluster", identity, summary.cluster?.table.markup ?? ""),
                ReportPage.section(
                    "Commands", ReportTable.markup(["Step", "Command", "Result"], commands)),
                ReportPage.section(
                    "Checks", ReportTable.markup(["Check", "Result", "Detail"], checks)),
                ReportPage.section("Rounds", summary.rounds.markup),
                ReportPage.section("Run", circumstances),
                ReportPage.section("Limits of this evidence", ReportPage.list(notes)),
            ], footer: footer)
    }

    private var results: Markup {
        let (tone, sentence): (ReportPage.Tone, String) =
            switch summary.verdict {
            case .passed where summary.lost > 0:
                (.good, "Writes were lost, but only inside the window that the recovery announced.")
            case .passed: (.good, "No acknowledged write was lost, and no check has failed.")
            case .failed: (.bad, "The drill has failed for these reasons:")
            case .inconclusive: (.warn, "The drill proves nothing, and must be repeated:")
            }
        let figures = summary.figures.map { figure -> Markup in
            let tone: String = figure.isBad ? "bad" : ""
            return """
                <p>\(figure.name) <b class="\(tone)">\(figure.value)</b>
                <span class="note">\(figure.note)</span></p>
                """
        }
        return """
            <div class="verdict \(tone.rawValue)">
            <strong>\(summary.verdict.rawValue.capitalized)</strong>
            <p>\(sentence)</p>\(ReportPage.list(summary.failures))</div>
            <div class="figures">\(figures)</div>
            """
    }

    private var drawing: Markup {
        guard summary.timeLine != nil else { return "" }
        return "<div class=\"scroll\" tabindex=\"0\">\(DrillPicture(summary: summary).inline)</div>"
    }

    private var identity: Markup {
        guard let cluster = summary.cluster else { return "" }
        return ReportPage.facts(
            [
                ("Identifier", cluster.id), ("Releases", cluster.releasesText),
                ("Operator", cluster.operatorText),
            ] + cluster.policies.map { ("Policy of \($0.keyspace)", $0.policy) })
    }

    private var circumstances: Markup {
        let own: [(String, String?)] = [
            ("Start", summary.startedAt.map { ReportPage.text(of: WallTime($0)) }),
            ("End", ReportPage.text(of: WallTime(summary.endedAt))),
            ("Program", "tenon \(Release.version)"),
            ("Affected nodes", summary.lostNodes.joined(separator: ", ")),
            ("Stale reads", summary.stale.map { "\($0)" }),
        ]
        return ReportPage.facts(
            own.map { ($0, $1 ?? "") }.filter { !$0.1.isEmpty }
                + summary.facts.map { ($0.name, $0.value) })
    }

    private var footer: Markup {
        let check: Markup =
            isAudited
            ? "<code>tenon drill check FILE</code> compares this page with the signed audit log."
            : "No audit log has the hash of this report, so a change cannot be detected."
        return """
            <p>\(check)</p>
            <p>SHA-256 of the JSON report: <code>\(jsonDigest.hexadecimalText)</code></p>
            """
    }
}

extension DrillSummary {
    /// The four results with which the page and the picture begin.
    var figures: [(name: String, value: String, note: String, isBad: Bool)] {
        func text(_ seconds: Double?) -> String { seconds.map(Self.text(seconds:)) ?? "–" }
        let missing = "not measured"
        let point = lost == 0 ? "no data was lost" : "or more of the writes"
        let bound = gapBoundSeconds.map { "the bound is \(text($0))" } ?? "between two writes"
        return [
            (
                "Recovery time (RTO)", text(rtoSeconds),
                rtoSeconds == nil ? missing : "until service was back", false
            ),
            (
                "Recovery point (RPO)", text(recoveryPoint), recoveryPoint == nil ? missing : point,
                lost > 0
            ),
            (
                "Lost writes", acknowledged + lost == 0 ? "–" : "\(lost)",
                acknowledged + lost == 0 ? missing : "of \(acknowledged) acknowledged", lost > 0
            ),
            (
                "Longest pause", text(gapSeconds), gapSeconds == nil ? missing : bound,
                verdict != .passed && gapSeconds ?? 0 >= gapBoundSeconds ?? .infinity
            ),
        ]
    }

    /// Returns a time such as `0.84 s`. A time above zero never reads as zero.
    static func text(seconds: Double) -> String {
        let digits = seconds == seconds.rounded() ? 0 : seconds < 0.1 ? 3 : seconds < 10 ? 2 : 1
        return String(format: "%.\(digits)f s", seconds)
    }
}
