import TenonAudit
import TenonCore
package import TenonText

/// The state of a cluster for an auditor: claims, each with its evidence or without any.
package struct StateReport: Sendable {
    /// One statement about the cluster.
    struct Claim: Sendable {
        /// The name in JSON.
        let id: String
        let title: String
        var statement = ""
        /// The sources of the statement; empty if there are none.
        var evidence: [String] = []
        /// The facts that need attention.
        var findings: [String] = []
        var table = ReportTable([], [])

        /// The claim's state in JSON, for people, and as a colour.
        var state: (name: String, text: String, tone: ReportPage.Tone) {
            if evidence.isEmpty { return ("no-evidence", "No evidence", .plain) }
            return findings.isEmpty ? ("ok", "OK", .good) : ("attention", "Attention", .warn)
        }
    }

    private static let scope =
        "This report states the answers of the cluster at one time. It is not a certification, "
        + "and says nothing about compliance with a standard. Its file is not signed."

    private let facts: ClusterFacts
    private let time: WallTime
    private let auditHead: String?
    let claims: [Claim]

    package init(_ evidence: StateEvidence) {
        (facts, time) = (evidence.facts, evidence.time)
        auditHead = try? evidence.audit.get().head.text
        let all: [Claim?] = [
            evidence.layout, evidence.survival, evidence.drills, evidence.backups, evidence.standby,
            evidence.recoveryDrills, evidence.verification, evidence.encryption, evidence.duties,
            evidence.auditLog,
        ]
        claims = evidence.addingFindings(to: all.compactMap(\.self))
    }

    /// The report for scripts.
    package var json: JSON {
        let claims = claims.map { claim -> JSON in
            [
                "claim": .string(claim.id), "state": .string(claim.state.name),
                "statement": .string(claim.statement), "evidence": .strings(claim.evidence),
                "findings": .strings(claim.findings), "rows": claim.table.json,
            ]
        }
        return [
            "cluster": .string(facts.id), "time": .string(time.text),
            "author": facts.operator.map(JSON.string) ?? .null,
            "release": .string(Release.version), "scope": .string(Self.scope),
            "auditHead": auditHead.map(JSON.string) ?? .null, "claims": .array(claims),
        ]
    }

    /// The statements and findings, for the terminal.
    package var text: String {
        let rows = claims.flatMap { claim in
            [[claim.id, claim.state.name, claim.statement]] + claim.findings.map { ["", "", $0] }
        }
        return TextTable(header: ["claim", "state", "statement"], rows: rows).description
    }

    /// The report as a page.
    package var html: String {
        let rows = claims.map { claim -> [Markup] in
            let finding: [Markup] = claim.findings.prefix(1).map { "<p class=\"note\">\($0)</p>" }
            return [
                "<a href=\"#\(claim.id)\">\(claim.title)</a>",
                ReportPage.badge(claim.state.text, claim.state.tone),
                "\(claim.statement)\(finding)",
            ]
        }
        let summary = ReportPage.section(
            "Summary", ReportTable.markup(["Subject", "State", "Statement"], rows),
            "<p class=\"evidence\">\(Self.scope)</p>")
        return ReportPage.html(
            kind: "cluster report", title: "State of the cluster",
            subtitle: "\(ReportPage.text(of: time)) · cluster \(facts.id) · "
                + "written by \(facts.operatorText)",
            body: [summary] + claims.map(section),
            footer: "<p>Written by <code>tenon report</code> of release \(Release.version).</p>")
    }

    private func section(_ claim: Claim) -> Markup {
        let evidence = claim.evidence.isEmpty ? "None." : claim.evidence.joined(separator: " ")
        return """
            <section id="\(claim.id)">
            <h2>\(claim.title) \(ReportPage.badge(claim.state.text, claim.state.tone))</h2>
            <p>\(claim.statement)</p>\(ReportPage.list(claim.findings))\(claim.table.markup)
            <p class="evidence"><b>Evidence:</b> \(withCode(evidence))</p></section>
            """
    }

    /// Returns the text with the parts between backticks as code.
    private func withCode(_ text: String) -> Markup {
        let parts = text.split(separator: "`", omittingEmptySubsequences: false).map(String.init)
        return parts.enumerated().reduce("") { (all: Markup, part) -> Markup in
            part.offset % 2 == 0 ? "\(all)\(part.element)" : "\(all)<code>\(part.element)</code>"
        }
    }
}
