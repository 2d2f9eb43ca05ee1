package import TenonCore

/// The key of a directory record in tablet 1. Keys are text, so that people can read a scan of the
/// tablet. Numbers have leading zeros, so that keys are sorted by number.
package enum DirectoryKey: Hashable, Sendable {
    /// The record with the next unused numbers (``DirectoryNumbers``). Its existence shows that the
    /// directory was set up.
    case numbers
    case node(NodeID)
    case keyspace(KeyspaceID)
    case tablet(TabletID)
    /// The record of a split in progress, under the number of the old tablet.
    case split(TabletID)
    /// The record of a merge in progress, under the number of its source.
    case merge(TabletID)
    /// A record that the cluster has chosen the first key of this tablet, and may merge it away.
    case looseBorder(TabletID)
    /// The members of a dropped tablet, of which a minority still has to remove its replicas.
    case leftover(TabletID)
    /// A record that an operator has moved a replica of this tablet, at the version of the record.
    case manualMove(TabletID)
    /// The ``AccessRules``; missing while the cluster has the founding rules.
    case access
    /// The ``AuditEvent`` of a cluster change under a random number, until the audit log has it.
    case event(UInt64)
    /// The list of ``DrillRecord``; missing before the first drill.
    case drills
    /// The ``RepairRecord``; missing until it differs from its default.
    case repair
    /// The list of ``MoveObstacle``; missing before the first obstacle.
    case obstacles
    /// The ``VerificationRecord``; missing before the first `tenon verify`.
    case verification
    /// The ``ComparisonRecord``; missing before the first scheduled comparison.
    case comparison
    /// The ``EncryptionPlan``; missing while encryption is off.
    case encryption
    /// The ``KeyCustody``; missing while it is empty.
    case custody
    /// The ``ClusterLogic``; missing while the cluster has the first cluster version.
    case logic
    /// The list of ``BackupRecord``; missing before the first backup.
    case backups
    /// The ``StandbyProgress``; missing unless the cluster follows a primary.
    case standby

    package var bytes: Bytes {
        switch self {
        case .numbers: Bytes("numbers")
        case .access: Bytes("access")
        case .drills: Bytes("drills")
        case .repair: Bytes("repair")
        case .obstacles: Bytes("obstacles")
        case .verification: Bytes("verification")
        case .comparison: Bytes("comparison")
        case .encryption: Bytes("encryption")
        case .custody: Bytes("custody")
        case .logic: Bytes("logic")
        case .backups: Bytes("backups")
        case .standby: Bytes("standby")
        case .event(let number): Bytes("event/" + DirectoryKey.decimal(number))
        case .node(let id): Bytes("node/" + DirectoryKey.decimal(UInt64(id.rawValue)))
        case .keyspace(let id): Bytes("keyspace/" + DirectoryKey.decimal(UInt64(id.rawValue)))
        case .tablet(let id): Bytes("tablet/" + DirectoryKey.decimal(id.rawValue))
        case .merge(let id): Bytes("merge/" + DirectoryKey.decimal(id.rawValue))
        case .looseBorder(let id): Bytes("loose/" + DirectoryKey.decimal(id.rawValue))
        case .leftover(let id): Bytes("leftover/" + DirectoryKey.decimal(id.rawValue))
        case .manualMove(let id): Bytes("manual/" + DirectoryKey.decimal(id.rawValue))
        case .split(let id): Bytes("split/" + DirectoryKey.decimal(id.rawValue))
        }
    }

    /// - Throws: `DecodingError.malformed` if the directory has no such key.
    package init(_ bytes: Bytes) throws(DecodingError) {
        if let single = DirectoryKey.singles.first(where: { $0.bytes == bytes }) {
            self = single.key
        } else if let number = DirectoryKey.number(bytes, after: "event/") {
            self = .event(number)
        } else if let number = DirectoryKey.number(bytes, after: "node/"),
            let node = UInt32(exactly: number)
        {
            self = .node(NodeID(node))
        } else if let number = DirectoryKey.number(bytes, after: "keyspace/"),
            let keyspace = UInt32(exactly: number)
        {
            self = .keyspace(KeyspaceID(keyspace))
        } else if let number = DirectoryKey.number(bytes, after: "tablet/") {
            self = .tablet(TabletID(number))
        } else if let number = DirectoryKey.number(bytes, after: "split/") {
            self = .split(TabletID(number))
        } else if let number = DirectoryKey.number(bytes, after: "merge/") {
            self = .merge(TabletID(number))
        } else if let number = DirectoryKey.number(bytes, after: "loose/") {
            self = .looseBorder(TabletID(number))
        } else if let number = DirectoryKey.number(bytes, after: "leftover/") {
            self = .leftover(TabletID(number))
        } else if let number = DirectoryKey.number(bytes, after: "manual/") {
            self = .manualMove(TabletID(number))
        } else {
            throw .malformed("a key that the directory does not know")
        }
    }

    /// The keys without a number.
    private static let singles = [
        DirectoryKey.numbers, .access, .drills, .logic, .backups, .encryption, .verification,
        .repair, .custody, .comparison, .obstacles, .standby,
    ].map {
        (key: $0, bytes: $0.bytes)
    }

    private static let digits = 20

    /// Returns a number in 20 digits.
    static func decimal(_ number: UInt64) -> String {
        let text = String(number)
        return String(repeating: "0", count: digits - text.utf8.count) + text
    }

    /// Returns the number of 20 digits that follows `prefix`; nil for any other key.
    static func number(_ bytes: Bytes, after prefix: String) -> UInt64? {
        let prefix = Array(prefix.utf8)
        let text = bytes.array
        guard text.count == prefix.count + digits, text.starts(with: prefix) else { return nil }
        var number: UInt64 = 0
        for digit in text[prefix.count...] {
            guard (0x30...0x39).contains(digit) else { return nil }
            let (tens, isOver) = number.multipliedReportingOverflow(by: 10)
            let (sum, isOverAgain) = tens.addingReportingOverflow(UInt64(digit - 0x30))
            guard !isOver, !isOverAgain else { return nil }
            number = sum
        }
        return number
    }
}

/// The lowest unused numbers of nodes, keyspaces and tablets. No number is used twice (Rule I3).
package struct DirectoryNumbers: Hashable, Sendable {
    package var node: NodeID
    package var keyspace: KeyspaceID
    package var tablet: TabletID

    package init(node: NodeID, keyspace: KeyspaceID, tablet: TabletID) {
        self.node = node
        self.keyspace = keyspace
        self.tablet = tablet
    }

    /// Layout: node 4 · keyspace 4 · tablet 8.
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(node)
        writer.identifier(keyspace)
        writer.identifier(tablet)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        node = try reader.identifier(NodeID.self)
        keyspace = try reader.identifier(KeyspaceID.self)
        tablet = try reader.identifier(TabletID.self)
    }
}
