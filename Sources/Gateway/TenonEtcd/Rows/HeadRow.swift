import TenonCore
import TenonWire

/// The counters of a keyspace. Every commit writes this row.
struct HeadRow: Hashable {
    /// The version of the layout of all rows.
    fileprivate static let format: UInt8 = 1
    /// The revisions and terms that a restore skips, because clients may have seen them.
    static let restoreGap: Int64 = 1_000_000_000
    /// The size of an ``origin`` without the term of a pair: cluster 16 · epoch 8 · keyspace 4.
    private static let unpairedOriginBytes = 28

    /// The cluster, its epoch, the keyspace and the pair's term in which the row was written; empty
    /// at first.
    var origin = Bytes()
    /// The number by which etcd's clients know the keyspace.
    var clusterID: UInt64 = 0
    var term: Int64 = 0
    var revision: Int64 = 1
    /// The oldest readable revision; -1 before the first compaction, as in etcd.
    var compacted: Int64 = -1
    /// The revision of a loaded snapshot, or of a compaction in a full keyspace. The log has only
    /// later changes.
    var loaded: Int64 = -1
    /// The last number of a value's row or of a row of the log.
    var serial: Int64 = 0
    /// The size of all current keys and values.
    var liveBytes: Int64 = 0
    /// The number of parts of the journal that are committed, but not applied.
    var journalParts: Int64 = 0

    /// The oldest revision at which a watch can begin.
    var firstWatchable: Int64 { max(compacted, loaded + 1) }

    /// Begins the next term. After a restore, a recovery or a promotion, no old revision stays valid.
    mutating func beginTerm(in current: Bytes) {
        if origin.isEmpty {
            clusterID = .random(in: 1 ... .max)
        } else if origin != current {
            // A forced promotion can have lost the gap of each promotion since this row.
            let promotions = Self.pairTerm(in: current) - Self.pairTerm(in: origin)
            let gap = Self.restoreGap * max(promotions, 1)
            revision += gap
            term += gap
            compacted = revision
        }
        origin = current
        term += 1
    }

    /// Returns the term of the pair in an ``origin``; 1 before the first promotion.
    private static func pairTerm(in origin: Bytes) -> Int64 {
        guard origin.count > unpairedOriginBytes else { return 1 }
        var reader = ByteReader(origin[unpairedOriginBytes..<origin.count])
        return Int64((try? reader.uint32()) ?? 1)
    }
}

extension HeadRow: WireValue {
    /// Layout: format 1 · origin · the eight numbers 8.
    func encode(to writer: inout ByteWriter) {
        writer.uint8(Self.format)
        writer.lengthPrefixed(origin)
        writer.uint64(clusterID)
        for number in [term, revision, compacted, loaded, serial, liveBytes, journalParts] {
            writer.int64(number)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        try reader.requireFormat()
        origin = try reader.lengthPrefixedBytes("origin", atMost: 64)
        clusterID = try reader.uint64()
        term = try reader.counter()
        revision = try reader.counter()
        compacted = try reader.counter()
        loaded = try reader.counter()
        serial = try reader.counter()
        liveBytes = try reader.counter()
        journalParts = try reader.counter()
    }
}

/// The process that may write to a keyspace.
enum OwnerRow: Hashable, WireValue {
    case nobody
    /// `process` is a random number.
    case gateway(url: String, process: UInt64)
    /// Gateways serve nothing until the migration releases the keyspace.
    case migration

    /// Layout: format 1 · kind 1 · for a gateway: URL, process 8.
    func encode(to writer: inout ByteWriter) {
        writer.uint8(HeadRow.format)
        switch self {
        case .nobody: writer.uint8(0)
        case .migration: writer.uint8(1)
        case .gateway(let url, let process):
            writer.uint8(2)
            url.encode(to: &writer)
            writer.uint64(process)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        try reader.requireFormat()
        switch try reader.uint8() {
        case 0: self = .nobody
        case 1: self = .migration
        case 2: self = .gateway(url: try String(from: &reader), process: try reader.uint64())
        case let kind: throw .unknownKind(field: "owner", value: UInt64(kind))
        }
    }
}

extension ByteReader {
    fileprivate mutating func requireFormat() throws(DecodingError) {
        let format = try uint8()
        guard format == HeadRow.format else {
            throw .malformed("the rows have format \(format): use a newer tenon-gateway")
        }
    }
}
