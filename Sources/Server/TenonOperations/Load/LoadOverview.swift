package import TenonClient
import TenonCore
package import TenonText
import TenonWire

/// The causes of a cluster's load, for `tenon top` and the console.
package struct LoadOverview: Sendable {
    /// The rows of each list, unless the caller wants others.
    package static let rowsDefault = 10
    /// A busy key has at least one in so many requests. Below, the chance of the samples decides.
    private static let keyShareMin: UInt64 = 200

    private let directory: Directory
    private let lists: [Hotspot.Kind: [Hotspot]]
    /// The newest slow requests, newest first.
    private let slow: [(node: String, operation: SlowOperation)]
    /// The nodes that have not answered, and whose load is therefore missing.
    package let missing: [String]

    /// Asks the nodes that have answered a survey. Each node decides which keys to show.
    package init(asking client: TenonClient, after survey: ClusterSurvey, rows: Int = rowsDefault)
        async throws(TenonError)
    {
        let (directory, answering) = (survey.directory, survey.answeringNodes)
        try directory.requireSafeDefaults(for: "the view of the load")
        let answers = await client.askEach(directory.nodes) { node throws(TenonError) in
            guard answering.contains(node) else {
                throw TenonError(.unavailable, .notApplied, "\(node.name) is silent")
            }
            let hotspots = try await client.hotspots(of: node.id)
            return (hotspots, try await client.slowOperations(of: node.id, in: directory))
        }
        try answers.requireAnyRight()
        self.init(directory, answers.map { try? $0.get() }, rows: rows)
    }

    /// - Parameter answers: the answer of each node of the directory; nil for a silent one.
    init(_ directory: Directory, _ answers: [([Hotspot], [SlowOperation])?], rows: Int) {
        var sums = HotspotSums()
        var slow: [(node: String, operation: SlowOperation)] = []
        for case (let node, let (hotspots, operations)?) in zip(directory.nodes, answers) {
            for hotspot in hotspots { sums.add(hotspot) }
            slow += operations.suffix(rows).map { (node.name, $0) }
        }
        var lists: [Hotspot.Kind: [Hotspot]] = [:]
        for kind in Hotspot.Kind.allCases { lists[kind] = sums.largest(rows, of: kind) }
        let total = sums.largest(.max, of: .keyspace).reduce(0) { $0 + $1.count }
        lists[.key]?.removeAll { $0.count < total / Self.keyShareMin }
        (self.directory, self.lists) = (directory, lists)
        self.slow = Array(slow.sorted { $0.operation.time > $1.operation.time }.prefix(rows))
        missing = zip(directory.nodes, answers).filter { $1 == nil }.map(\.0.name)
    }

    // MARK: JSON

    package var json: JSON {
        let head: [JSON.Member] = [
            .init("seconds", .integer(Self.seconds)), .init("missing", .strings(missing)),
            .init("slow", .array(slow.map { $0.operation.json(on: $0.node) })),
        ]
        return .object(
            head + Hotspot.Kind.allCases.map { .init("\($0)s", .array(self[$0].map(json))) })
    }

    private func json(of hotspot: Hotspot) -> JSON {
        let kind = hotspot.subject.kind
        var members: [JSON.Member] = [.init("count", .integer(hotspot.count))]
        if kind != .conflict {
            members += [
                .init("writes", .integer(hotspot.writes)),
                .init("requestBytes", .integer(hotspot.requestBytes)),
                .init("principal", .string(hotspot.source.principal)),
                .init("address", .string(hotspot.source.address)),
                .init("countOfSource", .integer(hotspot.countOfSource)),
            ]
        }
        guard kind != .principal else { return .object(members) }
        members.append(.init("keyspace", .string(keyspace(of: hotspot))))
        guard kind != .keyspace else { return .object(members) }
        members.append(.init("tablet", .integer(hotspot.subject.tablet.rawValue)))
        if kind != .range { members.append(.init("keyDigest", .string(hotspot.digestText))) }
        guard let keys = hotspot.keys else { return .object(members) }
        let shown: [JSON.Member] =
            kind == .range
            ? [.init("firstKey", bytes: keys.lowerBound), .init("lastKey", bytes: keys.upperBound)]
            : [.init("key", bytes: keys.lowerBound)]
        return .object(members + shown)
    }

    // MARK: Text

    package var text: String {
        let figures = ["requests/s", "writes/s", "received/s"]
        let place = ["keyspace", "tablet"]
        let tables = [
            table(.principal, ["principal"] + figures + ["most from"]) {
                [$0.source.principal] + $0.figures + [$0.source.address + $0.shareText]
            },
            table(.keyspace, ["keyspace"] + figures + ["most by"]) {
                [keyspace(of: $0)] + $0.figures + [$0.sourceText]
            },
            table(.range, ["keys in use"] + place + figures + ["most by"]) {
                [$0.rangeText] + self.place(of: $0) + $0.figures + [$0.sourceText]
            },
            table(.key, ["busy key"] + place + figures + ["most by"]) {
                [$0.keyText] + self.place(of: $0) + $0.figures + [$0.sourceText]
            },
            table(.conflict, ["key with conflicts"] + place + ["conflicts/s"]) {
                [$0.keyText] + self.place(of: $0) + [Self.rate($0.count)]
            },
        ].compactMap(\.self)
        let head =
            tables.isEmpty
            ? "no request has arrived in the last \(Self.seconds) s"
            : "the last \(Self.seconds) s, estimated from samples"
        return ([head] + tables + [slowTable].compactMap(\.self)).joined(separator: "\n\n")
    }

    private var slowTable: String? {
        let rows = slow.map { node, operation in
            [
                operation.time.text, operation.client.principal, operation.client.address, node,
                "\(operation.kind)", operation.keyspace, operation.keyText.map { "#" + $0 } ?? "-",
                "\(operation.duration.wholeMilliseconds)",
            ]
        }
        let header = ["slow request", "principal", "from", "node", "op", "keyspace", "key", "ms"]
        return rows.isEmpty ? nil : TextTable(header: header, rows: rows).description
    }

    private func table(_ kind: Hotspot.Kind, _ header: [String], row: (Hotspot) -> [String])
        -> String?
    {
        self[kind].isEmpty ? nil : TextTable(header: header, rows: self[kind].map(row)).description
    }

    private subscript(kind: Hotspot.Kind) -> [Hotspot] { lists[kind] ?? [] }

    private func keyspace(of hotspot: Hotspot) -> String {
        directory.keyspace(hotspot.subject.keyspace)?.name ?? "(unknown)"
    }

    private func place(of hotspot: Hotspot) -> [String] {
        [keyspace(of: hotspot), "\(hotspot.subject.tablet)"]
    }

    fileprivate static let seconds = UInt64(Hotspot.window.wholeMilliseconds / 1_000)

    /// Returns a count of the window as a rate. A small rate has a decimal place.
    fileprivate static func rate(_ count: UInt64) -> String {
        let tenths = (10 * count + seconds - 1) / seconds
        return tenths >= 100 || count == 0 ? "\(tenths / 10)" : "\(tenths / 10).\(tenths % 10)"
    }
}

extension Hotspot {
    fileprivate var figures: [String] {
        [
            LoadOverview.rate(count), LoadOverview.rate(writes),
            ByteSize.rounded(requestBytes / LoadOverview.seconds),
        ]
    }

    fileprivate var shareText: String { " (\(100 * countOfSource / max(1, count)) %)" }
    fileprivate var sourceText: String { source.principal + shareText }
    fileprivate var digestText: String { hexadecimal(subject.keyDigest, digits: 16) }

    fileprivate var keyText: String {
        keys.map { TerminalText.field($0.lowerBound) } ?? "#" + digestText
    }

    fileprivate var rangeText: String {
        guard let keys else { return "(hidden)" }
        let (lowest, highest) = (keys.lowerBound, keys.upperBound)
        return (lowest == highest ? [lowest] : [lowest, highest]).map(TerminalText.field)
            .joined(separator: " … ")
    }
}
