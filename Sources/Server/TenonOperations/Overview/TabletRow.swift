import TenonCore
import TenonText
import TenonWire

/// A tablet with the figures of all its replicas.
struct TabletRow: Sendable {
    /// The number of tablets that the console lists.
    private static let listedMax = 200
    /// The largest size that is believed, in bytes. So no report of a node makes a sum overflow.
    private static let bytesMax: UInt64 = 1 << 44

    let tablet: TabletDescriptor
    private(set) var bytes: UInt64 = 0
    private(set) var requestsPerSecond: UInt64 = 0
    /// The number of entries by which the slowest replica is behind.
    private(set) var lag: UInt64 = 0
    /// The live data and the garbage of the leader, or else of another replica.
    private(set) var space: ReplicaSpace?
    /// The problem of a replica; nil if all are whole.
    private(set) var problem: String?

    /// Returns a row for each tablet, in the order of the directory.
    static func all(in survey: ClusterSurvey) -> [TabletRow] {
        var rows = survey.directory.tablets.map { TabletRow(tablet: $0) }
        let places = Dictionary(zip(rows.map(\.tablet.id), rows.indices), uniquingKeysWith: { $1 })
        for node in survey.status.nodes {
            for replica in node.status?.tablets ?? [] {
                guard let place = places[replica.tablet] else { continue }
                rows[place].bytes = max(rows[place].bytes, min(replica.bytesOnDisk, bytesMax))
                rows[place].requestsPerSecond += UInt64(replica.requestsPerSecond)
                rows[place].lag = max(rows[place].lag, survey.status.lag(replica))
                if replica.role == "leader" || rows[place].space == nil && replica.role != "witness"
                {
                    rows[place].space = replica.space
                }
                if replica.health != "whole" {
                    rows[place].problem = "\(node.node.name): \(replica.health)"
                }
            }
        }
        return rows
    }

    /// Returns the tablets with a problem, and those with the most load, lag or size.
    static func mostNotable(of rows: [TabletRow]) -> [TabletRow] {
        guard rows.count > listedMax else { return rows }
        let measures: [(TabletRow) -> UInt64] = [
            { $0.problem != nil ? 2 : $0.tablet.leader == NodeID(0) ? 1 : 0 },
            \.requestsPerSecond, \.lag, \.bytes,
        ]
        let rankings = measures.map { measure in
            let values = rows.map(measure)
            return rows.indices.filter { values[$0] > 0 }.sorted { values[$0] > values[$1] }
        }
        // The rankings take turns. If they have too few tablets, the first tablets fill the list.
        let candidates = (0..<listedMax).flatMap { rank in
            rankings.compactMap { rank < $0.count ? $0[rank] : nil }
        }
        var chosen = Set<Int>()
        for place in candidates + (0..<listedMax) where chosen.count < listedMax {
            chosen.insert(place)
        }
        return chosen.sorted().map { rows[$0] }
    }

    /// Returns the row as JSON. The borders are keys, so they need the right to read them.
    func json(in survey: ClusterSurvey, for rights: Rights) -> JSON {
        let keyspace = survey.check.keyspaces.first { $0.id == tablet.keyspace }
        var members: [JSON.Member] = [
            .init("tablet", .integer(tablet.id.rawValue)),
            .init("keyspace", .string(keyspace?.name ?? "(dropped)")),
            .init("leader", survey.name(of: tablet.leader)),
            .init("voters", .array(tablet.voters.map { survey.name(of: $0.node) })),
            .init("moving", .bool(!tablet.target.isEmpty)), .init("bytes", .integer(bytes)),
            .init("requestsPerSecond", .integer(requestsPerSecond)),
            .init("space", space?.json ?? .null),
            .init("lagEntries", .integer(lag)), .init("problem", problem.map(JSON.string) ?? .null),
        ]
        for (name, key) in [("from", tablet.lower), ("to", tablet.upper)] {
            guard let key, rights.allows(.read, key, in: tablet.keyspace) else { continue }
            members.append(.init(name, bytes: key))
        }
        return .object(members)
    }
}
