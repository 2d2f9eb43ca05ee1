import TenonCore
import TenonWire

/// Everything besides data that a restore needs.
struct ClusterSettings: Hashable, Sendable {
    /// A keyspace, and the first keys of its tablets.
    struct Keyspace: Hashable, Sendable {
        var record: Directory.Keyspace
        var borders: [Bytes]
    }

    var keyspaces: [Keyspace]
    /// Nil if the agent lacked the right to read the rules.
    var rules: AccessRules?
    /// The safeguards, with only the approvals to prune, and those that a standby needs.
    var safeguards = Safeguards()
    /// The cluster's part in its pair, without the key; nil if it has no partner.
    var pairing: Pairing?

    init(_ directory: Directory, rules: AccessRules?) {
        let tablets = Dictionary(grouping: directory.tablets, by: \.keyspace)
        keyspaces = directory.keyspaces.filter { !$0.id.isSystem }.map {
            Keyspace(record: $0, borders: (tablets[$0.id] ?? []).dropFirst().map(\.lower))
        }
        self.rules = rules
        safeguards = directory.safeguards
        let isPaired = directory.pairing?.isPaired == true
        safeguards.approvals.removeAll { $0.action.kind != .prune && !(isPaired && $0.isStanding) }
        pairing = isPaired ? directory.pairing : nil
        pairing?.recipient = nil
    }
}

extension ClusterSettings: WireValue {
    /// Layout: count 4 · (keyspace · count 4 · borders)… · (flag 1, access rules) ·
    /// safeguards, if any · their later part, if the rule has covers · pairing, if any.
    func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(keyspaces.count))
        for keyspace in keyspaces {
            keyspace.record.encode(to: &writer)
            writer.uint32(UInt32(keyspace.borders.count))
            for border in keyspace.borders { writer.lengthPrefixed(border) }
        }
        writer.flag(rules != nil)
        rules?.encode(to: &writer)
        if !safeguards.isEmpty || pairing != nil { safeguards.encode(to: &writer) }
        if !safeguards.covers(of: keyspaces.map(\.record)).isEmpty || pairing != nil {
            safeguards.encodeLaterPart(to: &writer)
        }
        pairing?.encode(to: &writer)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        keyspaces = []
        for _ in 0..<(try reader.count("keyspaces", itemBytes: 8, atMost: Directory.keyspacesMax)) {
            var keyspace = Keyspace(record: try Directory.Keyspace(from: &reader), borders: [])
            for _ in 0..<(try reader.count("borders", itemBytes: 4, atMost: Directory.tabletsMax)) {
                keyspace.borders.append(try reader.rangeBound())
            }
            keyspaces.append(keyspace)
        }
        rules = try reader.flag("rules") ? AccessRules(from: &reader) : nil
        if !reader.isAtEnd { safeguards = try Safeguards(from: &reader) }
        if !reader.isAtEnd { try safeguards.readLaterPart(from: &reader) }
        if !reader.isAtEnd { pairing = try Pairing(from: &reader) }
    }
}
