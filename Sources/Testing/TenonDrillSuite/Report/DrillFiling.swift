package import TenonClient
import TenonCore
import TenonDrills
import TenonLocalCluster
import TenonReports
import TenonSecurity
import TenonText
import TenonWire

/// Writes the JSON, the page and the picture of a drill, and records the result in the cluster.
package struct DrillFiling: Sendable {
    /// The report, with the time of its end.
    package let report: DrillReport
    private let json: String

    package init(_ report: DrillReport) throws {
        var report = report
        report.endedAt = .now
        json = try JSONText.encode(report, pretty: true) + "\n"
        self.report = report
    }

    /// Returns the path of the page or the picture that belongs to a JSON report.
    package static func path(beside report: String, ending: String) -> String {
        (report.hasSuffix(".json") ? String(report.dropLast(5)) : report) + "." + ending
    }

    /// Writes the files, and then records the result with their digests.
    ///
    /// - Parameters:
    ///   - path: the path of the JSON; nil for no files.
    ///   - client: a client with the role `operator`; nil if the cluster keeps no result.
    package func file(
        at path: String?, recordingWith client: TenonClient?, note: (String) -> Void
    ) async throws {
        // An inconclusive drill must neither raise nor end an alert.
        let client = report.verdict == .inconclusive ? nil : client
        let isAudited = client != nil && report.cluster?.hasAuditLog == true
        // A full disk must not hide a failed drill from the cluster.
        let written = Result { try path.map { try write(to: $0, isAudited: isAudited) } }
        let digests = isAudited ? try? written.get() : nil
        try await client?.direct(
            .recordDrill(report.record, report: digests), timeout: .seconds(30))
        guard try written.get() != nil, let path else { return }
        note("the report's page is \(Self.path(beside: path, ending: "html"))")
        guard let client else { return }
        guard isAudited else {
            return note(
                "note: the cluster has the result, but not the report's hash: that needs TLS")
        }
        try await client.awaitAuditEvents()
    }

    private func write(to path: String, isAudited: Bool) throws -> ReportDigests {
        let digest = Bytes(json).sha256
        let page = DrillPage(report: report, jsonDigest: digest, isAudited: isAudited).html
        let picture = DrillPicture(report: report).file
        try LocalFile.write(json, to: path)
        try LocalFile.write(page, to: Self.path(beside: path, ending: "html"))
        try LocalFile.write(picture, to: Self.path(beside: path, ending: "svg"))
        return ReportDigests(json: digest, page: Bytes(page).sha256, picture: Bytes(picture).sha256)
    }
}
