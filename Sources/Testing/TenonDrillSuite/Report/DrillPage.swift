import TenonCore
import TenonDrills
import TenonReports
import TenonSecurity
import TenonText

/// The HTML page of a drill: the results first, then the cities, then the circumstances.
struct DrillPage {
    let report: DrillReport
    /// The SHA-256 of the JSON beside the page.
    let jsonDigest: Bytes
    /// Whether the drill sends the digests of its files to an audit log.
    let isAudited: Bool

    var html: String {
        let time = ReportPage.text(of: report.endedAt)
        let commands = report.commands.map { command -> [Markup] in
            ["\(command.role)", "<code>\(command.command)</code>", "\(command.result)"]
        }
        let checks = report.checks.map { check -> [Markup] in
            [
                "\(check.name)", ReportPage.badge(check.verdict.title, check.verdict.tone),
                "\(check.detail)",
            ]
        }
        var notes = report.notes.map { String($0.trimmingPrefix("note: ")) }
        if report.rounds.count > 1 {
            notes.append(
                "the drawing and the affected nodes are those of the round with the longest pause")
        }
        let rounds = ReportTable(
            ["Round", "Fault", "Target", "Nodes", "RTO", "Longest pause", "Lost writes"],
            report.rounds)
        return ReportPage.html(
            kind: "drill report", title: report.subject,
            subtitle: "\(time) · drill \(report.drill)",
            body: [
                results, ReportPage.section("Writes during the drill", drawing),
                ReportPage.section("Cluster", identity, report.cluster?.table.markup ?? ""),
                ReportPage.section(
                    "Commands", ReportTable.markup(["Step", "Command", "Result"], commands)),
                ReportPage.section(
                    "Checks", ReportTable.markup(["Check", "Result", "Detail"], checks)),
                ReportPage.section("Rounds", rounds.markup),
                ReportPage.section("Run", circumstances),
                ReportPage.section("Limits of this evidence", ReportPage.list(notes)),
            ], footer: footer)
    }

    private var results: Markup {
        let sentence =
            switch report.verdict {
            case .passed where report.lost ?? 0 > 0:
                "Writes were lost, but only inside the window that the recovery announced."
            case .passed: "No acknowledged write was lost, and no check has failed."
            case .failed: "The drill has failed for these reasons:"
            case .inconclusive: "The drill proves nothing, and must be repeated:"
            }
        let figures = report.headlines.map { figure -> Markup in
            let tone: String = figure.isBad ? "bad" : ""
            return """
                <p>\(figure.name) <b class="\(tone)">\(figure.value)</b>
                <span class="note">\(figure.note)</span></p>
                """
        }
        return """
            <div class="verdict \(report.verdict.tone.rawValue)">
            <strong>\(report.verdict.title)</strong>
            <p>\(sentence)</p>\(ReportPage.list(report.failures))</div>
            <div class="figures">\(figures)</div>
            """
    }

    private var drawing: Markup {
        guard report.timeLine != nil else { return "" }
        return "<div class=\"scroll\" tabindex=\"0\">\(DrillPicture(report: report).inline)</div>"
    }

    private var identity: Markup {
        guard let cluster = report.cluster else { return "" }
        return ReportPage.facts(
            [
                ("Identifier", cluster.id), ("Releases", cluster.releasesText),
                ("Operator", cluster.operatorText),
            ] + cluster.policies.map { ("Policy of \($0.keyspace)", $0.policy) })
    }

    private var circumstances: Markup {
        let own: [(String, String?)] = [
            ("Start", report.startedAt.map { ReportPage.text(of: $0) }),
            ("End", ReportPage.text(of: report.endedAt)),
            ("Program", "tenon \(Release.version)"),
            ("Affected nodes", report.lostNodes.joined(separator: ", ")),
            ("Stale reads", report.stale.map { "\($0)" }),
        ]
        return ReportPage.facts(
            own.map { ($0, $1 ?? "") }.filter { !$0.1.isEmpty }
                + report.facts.map { ($0.name, $0.value) })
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

extension DrillReport {
    /// The four results with which the page and the picture begin.
    var headlines: [(name: String, value: String, note: String, isBad: Bool)] {
        func text(_ seconds: Double?) -> String { seconds.map(Self.text(seconds:)) ?? "–" }
        let lost = lost ?? 0
        let missing = "not measured"
        let spared = writesAtRisk == nil ? "no data was lost" : "after a sudden loss"
        let point = lost == 0 ? spared : "or more of the writes"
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
                "Lost writes", checkedWrites + lost == 0 ? "–" : "\(lost)",
                checkedWrites + lost == 0 ? missing : "of \(checkedWrites) acknowledged", lost > 0
            ),
            (
                "Longest pause", text(gapSeconds), gapSeconds == nil ? missing : bound,
                verdict != .passed && gapSeconds ?? 0 >= gapBoundSeconds ?? .infinity
            ),
        ]
    }
}

extension DrillVerdict {
    /// The verdict as the first word of a heading.
    var title: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }

    fileprivate var tone: ReportPage.Tone {
        switch self {
        case .passed: .good
        case .failed: .bad
        case .inconclusive: .warn
        }
    }
}
