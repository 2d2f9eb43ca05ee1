import Foundation
import TenonCore
import TenonWire
import Testing

@testable import TenonOperations

@Suite struct MetricsTests {
    private static let root = URL(filePath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().deletingLastPathComponent()

    /// Returns the lines of a node that has a series of each metric.
    private func page(
        tablets: UInt64 = 1, keyspace name: String = "k", hasCities: Bool = true,
        down: [UInt32] = [], isStandby: Bool = false
    )
        -> [Substring]
    {
        var directory = isStandby ? Sample.standby() : Sample.directory(tablets: tablets)
        for place in directory.nodes.indices where !hasCities {
            directory.nodes[place].locality = "city=sh,dc=\(place)"
        }
        directory.tablets[0].lower = ""
        directory.drills = [
            DrillRecord(name: "d", level: .city, hasPassed: true, gap: .zero, lost: 0)
        ]
        directory.backups = [BackupRecord(name: "b", agent: "a", run: 1, interval: .seconds(60))]
        var summary = Sample.status(of: directory.nodes[0], in: directory)
        let replicas = exchange(&summary.tablets, with: []).map(ReplicaFigures.init)
        summary.clock.time = Sample.time
        summary.peers = [
            NodeStatus.Peer(
                node: NodeID(2), isConnected: true, roundTripMicroseconds: 1, problem: "")
        ]
        var metrics = NodeMetrics()
        metrics.keyspaces = [KeyspaceMetrics(Sample.keyspace, name: name)]
        for span in [100, 3_000] { metrics.logSyncs.record(.milliseconds(span)) }
        var server = ServerFigures(startedAt: Sample.time)
        (server.probes, server.http.answers) = (ServerFigures.Probes(), [200: 1])
        server.certificates = [("node", Sample.time)]
        let reading = NodeReading(
            summary: summary, replicas: replicas, metrics: metrics, directory: directory)
        let check = TopologyCheck(directory, down: Set(down.map { NodeID($0) }))
        let page = MetricsPage(reading, check, server, events: [:])
        return String(decoding: page.bytes, as: UTF8.self).split(separator: "\n")
    }

    @Test func `the buckets of a histogram count all shorter durations too`() {
        let expected: [Substring] = [
            #"bucket{le="0.0625"} 0"#, #"bucket{le="0.125"} 1"#, #"bucket{le="4.0"} 2"#,
            #"bucket{le="+Inf"} 2"#, "sum 3.1", "count 2",
        ]
        let lines = page()
        for line in expected { #expect(lines.contains("tenon_log_sync_duration_seconds_" + line)) }
    }

    @Test func `the number of series does not depend on the number of tablets`() {
        let many = page(tablets: 10_000)
        #expect(many.count == page().count)
        #expect(many.contains(#"tenon_replicas{keyspace="k",role="leader"} 10000"#))
    }

    @Test func `the drill of a city raises no alert in a single city`() {
        let series = page(hasCities: false).filter { $0.hasPrefix("tenon_drill_") }
        #expect(series == [#"tenon_drill_passed_timestamp_seconds{drill="(none)",level="dc"} 0"#])
    }

    @Test(arguments: [0, 1]) func `the metrics have the findings of the status`(stops: Int) {
        let lines = page(down: stops == 1 ? [2, 3, 4] : [2])
        #expect(lines.contains(#"tenon_keyspace_stopped{keyspace="k"} \#(stops)"#))
        #expect(lines.contains(#"tenon_findings{kind="noMajority",severity="stopped"} \#(stops)"#))
    }

    @Test func `only a standby has a lag, and no drill is due on it`() {
        let (alone, standby) = (page(), page(isStandby: true))
        #expect(alone.contains(#"tenon_pair_role{role="none"} 1"#))
        #expect(!alone.contains { $0.hasPrefix("tenon_standby_") })
        let expected: [Substring] = [
            #"tenon_pair_role{role="standby"} 1"#, "tenon_pair_term 1",
            "tenon_standby_lag_seconds 2.0", "tenon_standby_differences 0",
        ]
        for line in expected { #expect(standby.contains(line)) }
        #expect(!standby.contains { $0.hasPrefix("tenon_drill_") })
    }

    @Test func `a name cannot end its label`() {
        #expect(page(keyspace: "a\"\n\\").contains(#"tenon_store_bytes{keyspace="a\"\n\\"} 0"#))
    }

    @Test func `each event with a runbook names a section that exists`() throws {
        let text = try String(
            contentsOf: Self.root.appending(path: "Docs/Guides/Runbooks.md"), encoding: .utf8)
        let sections = text.matches(of: /\n## (.*)/).map {
            $0.1.lowercased().replacing(" ", with: "-")
        }
        #expect(Set(Notice.Event.allCases.compactMap(\.runbook)).isSubset(of: sections))
    }

    @Test func `the reference lists each metric`() throws {
        let file = Self.root.appending(path: "Docs/Reference/Metrics.md")
        let old = try String(contentsOf: file, encoding: .utf8)
        let head = "| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n"
        let lines =
            page().filter { !$0.contains("tenon_standby_") }
            + page(isStandby: true).filter { $0.contains("tenon_standby_") }
        let rows = lines.indices.filter { lines[$0].hasPrefix("# HELP") }.map { place in
            let words = lines[place].split(separator: " ", maxSplits: 3)
            let type = lines[place + 1].split(separator: " ")[3]
            let labels = lines[place + 2].matches(of: /(\w+)="/).map(\.1).filter { $0 != "le" }
            #expect(lines[place + 2].hasPrefix(words[2]), "the sample lacks \(words[2])")
            return "| `\(words[2])` | \(type) | \(labels.joined(separator: ", ")) | \(words[3]) |\n"
        }
        let new = old.components(separatedBy: head)[0] + head + rows.joined()
        if ProcessInfo.processInfo.environment["TENON_WRITE"] != nil {
            return try new.write(to: file, atomically: true, encoding: .utf8)
        }
        #expect(old == new, "write it again: TENON_WRITE=1 swift test --filter MetricsTests")
    }
}
