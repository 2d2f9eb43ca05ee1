import FoundationEssentials
import TenonChecker
import TenonCore
import TenonDrills
import TenonReports
import TenonTestTraits
import TenonText
import Testing

@testable import TenonDrillSuite

/// `Tests/HTTP/test_reports.py` opens the pages in a browser.
@Suite(.waits) struct ReportPageTests {
    private var report = DrillReport()

    private func moment(_ milliseconds: Int) -> Instant { .zero + .milliseconds(milliseconds) }

    private func puts(_ times: some Sequence<Int>, tablet: UInt64) -> [HistoryOperation] {
        times.map { time in
            var operation = HistoryOperation(
                worker: 0, sentAt: moment(time), answeredAt: moment(time),
                action: .put(key: "k", value: "v"), result: .ok)
            operation.at = HistoryOperation.Point(tablet: TabletID(tablet), version: Timestamp(1))
            return operation
        }
    }

    /// Ten seconds with a fault from the second 2 to 6. Tablet 4 pauses for 1.5 s, tablet 5 never,
    /// tablet 6 has a slow load, and tablet 7 acknowledges nothing.
    private func line(_ homes: [UInt64: String]) -> TimeLine {
        let steady = stride(from: 0, to: 10_000, by: 10)
        return TimeLine(
            operations: puts(steady.filter { $0 <= 2_000 || $0 >= 3_500 }, tablet: 4)
                + puts(steady, tablet: 5) + puts(stride(from: 0, to: 10_000, by: 500), tablet: 6),
            homes: Dictionary(uniqueKeysWithValues: homes.map { (TabletID($0), $1) }),
            claims: [
                TabletID(4): [
                    .init(at: moment(3_400), term: 2, node: NodeID(3)),
                    .init(at: moment(11_000), term: 3, node: NodeID(1)),
                ]
            ], names: [NodeID(3): "n3"], span: .zero..<moment(10_000),
            fault: moment(2_000)..<moment(6_000))
    }

    @Test func `a row shows an outage, but not a slow load`() {
        let line = line([4: "a", 6: "b", 7: "c"])
        let expected: [[Range<Double>]] = [[0..<1.5], [], [-2..<8]]
        #expect(line.rows.map(\.pauses) == expected)
        #expect(line.rows[0].leaders.map(\.node) == ["n3"] && line.repairedAt == 4)
    }

    @Test func `a busy tablet does not hide the pause of its neighbour`() {
        #expect(line([4: "a", 5: "a"]).rows.map(\.pauses) == [[0..<1.5]])
    }

    @Test mutating func `the picture states the results, the pause and the new leader`() {
        report.timeLine = line([4: "a"])
        report.gapSeconds = 1.5
        report.check(lost: 0, of: 9)
        let picture = DrillPicture(report: report).file
        for text in ["Passed", "1.50 s", "of 9 acknowledged", "paused 1.50 s", "n3"] {
            #expect(picture.contains(">\(text)</text>"))
        }
    }

    @Test mutating func `the RPO is zero only if writes were checked and none was lost`() {
        #expect(report.recoveryPoint == nil)
        report.acknowledged = 9
        #expect(report.recoveryPoint == nil)
        report.lost = 0
        #expect(report.recoveryPoint == 0)
        (report.lost, report.rpoSeconds) = (2, 0)
        #expect(report.recoveryPoint == nil)
        report.rpoSeconds = DrillReport.rpoSeconds(
            lost: puts([1_900, 1_750], tablet: 4), faultAt: moment(2_000))
        #expect(report.recoveryPoint == 0.25)
    }

    @Test mutating func `the worst check decides, and a load without writes proves nothing`() {
        report.check(lost: 0, of: 9)
        #expect(report.text == "PASSED: lost 0, acknowledged 9")
        report.check("Bound", false, else: "late", isExcused: true)
        #expect(report.text == "INCONCLUSIVE: late")
        report.check(lost: 0, of: 0)
        #expect(report.text == "FAILED: late; no write was acknowledged")
    }

    @Test func `interpolated text stays text, even before a combining mark`() {
        let text = "<\u{338}&\"'\u{202E}\u{0}上海"
        let markup: Markup = "<b>\(text)</b>"
        #expect(markup.text == "<b>&#60;\u{338}&#38;&#34;&#39;\u{FFFD}\u{FFFD}上海</b>")
    }

    @Test(arguments: ["report", "report.json"])
    func `a drill without a cluster keeps its fields, and promises no check`(name: String)
        async throws
    {
        let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let plan = DrillPlan.restore
        var runner = DrillRunner(plan, rounds: plan.rounds(1, injections: plan.injections), in: "")
        runner.seed = 7
        var result = RestoreDrill.Figures().report
        runner.name(&result, commit: "v1.0.0")
        let filing = try DrillFiling(result)
        let line = try JSONText.encode(filing.report, pretty: false)
        #expect(line.contains(#""seed":7,"summary":{"#) && !line.contains("unknown"))
        try await filing.file(at: folder.appending(path: name).path, recordingWith: nil) { _ in }
        let files = try FileManager.default.contentsOfDirectory(atPath: folder.path)
        #expect(Set(files) == [name, "report.html", "report.svg"])
        let page = try String(contentsOf: folder.appending(path: "report.html"), encoding: .utf8)
        #expect(page.contains("No audit log has the hash") && !page.contains("drill check"))
    }
}
