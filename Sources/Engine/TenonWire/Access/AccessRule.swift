package import TenonCore

/// A kind of access to data.
package enum Verb: UInt8, CaseIterable, Sendable {
    /// Gets of single keys, and conditions, because a failed condition returns the value.
    case read
    /// Scans, up to a number of items per hour.
    case scan
    /// Puts and deletes.
    case write
    /// Scans without a limit.
    case export

    package var name: String {
        switch self {
        case .read: "read"
        case .scan: "scan"
        case .write: "write"
        case .export: "export"
        }
    }
}

/// A built-in role for work on the cluster itself. No duty gives access to data.
package enum Duty: String, CaseIterable, Sendable {
    /// Changes nodes, tablets and keyspaces.
    case `operator`
    /// Changes principals, roles, tokens and certificates, and decides which requests are audited.
    case security
    /// Reads the audit log and the access rules.
    case auditor
    /// Reserved for the keys of encryption at rest. Today a custodian only reads the status.
    case custodian
    /// Reads the status, the metrics and the console, as every other duty may.
    case monitor
}

/// A permission for the keys of a keyspace that begin with a prefix.
package struct AccessRule: Hashable, Sendable {
    /// The name of the keyspace, or ``everyKeyspace``.
    package var keyspaceName: String
    /// The number of the keyspace, which the directory fills in; nil for every keyspace. A new
    /// keyspace with an old name has another number, so the rule does not apply to it.
    package var keyspace: KeyspaceID?
    package var prefix: Bytes
    package var verbs: [Verb]
    /// The first moment at which the rule no longer applies.
    package var until = WallTime.never
    /// The reason for the permission, for people.
    package var purpose = ""
    /// The items that a principal may scan in an hour on each node.
    package var scanItemsPerHour = AccessRule.scanItemsPerHourDefault

    /// The name that stands for all keyspaces of users.
    package static let everyKeyspace = "*"
    package static let scanItemsPerHourDefault: UInt64 = 1_000_000

    package init(keyspaceName: String, prefix: Bytes, verbs: [Verb]) {
        self.keyspaceName = keyspaceName
        self.prefix = prefix
        self.verbs = verbs
    }

    /// Whether the rule contains `verb`. The verb `export` includes `scan`.
    package func permits(_ verb: Verb) -> Bool {
        verbs.contains(verb) || verb == .scan && verbs.contains(.export)
    }

    /// Whether the rule is about a keyspace. No rule is about the directory or the audit log.
    package func concerns(_ id: KeyspaceID) -> Bool { !id.isSystem && (keyspace ?? id) == id }
}

extension AccessRule: WireValue {
    /// Layout: keyspace name · keyspace 4 (0 for all) · prefix · one bit for each verb 1 · until 8
    /// · purpose · scan items 8.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(keyspaceName)
        writer.identifier(keyspace ?? .directory)
        writer.lengthPrefixed(prefix)
        writer.uint8(verbs.reduce(0) { $0 | 1 << $1.rawValue })
        writer.time(until)
        purpose.encode(to: &writer)
        writer.uint64(scanItemsPerHour)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        keyspaceName = try reader.name()
        let id = try reader.identifier(KeyspaceID.self)
        keyspace = id == .directory ? nil : id
        prefix = try reader.lengthPrefixedBytes("prefix", atMost: Limits.borderBytesMax).compacted()
        let bits = try reader.uint8()
        guard bits >> Verb.allCases.count == 0 else {
            throw .unknownKind(field: "verbs", value: UInt64(bits))
        }
        verbs = Verb.allCases.filter { bits & 1 << $0.rawValue != 0 }
        until = try reader.time()
        purpose = try String(from: &reader)
        scanItemsPerHour = try reader.uint64()
    }
}

/// A named list of rules.
package struct AccessRole: Hashable, Sendable {
    package var name: String
    package var rules: [AccessRule]

    /// The largest number of rules in a role.
    package static let rulesMax = 1_024

    package init(name: String, rules: [AccessRule]) {
        self.name = name
        self.rules = rules
    }

    /// The built-in role with all verbs for all keyspaces.
    package static let allData = AccessRole(
        name: "all-data",
        rules: [
            AccessRule(
                keyspaceName: AccessRule.everyKeyspace, prefix: Bytes(), verbs: Verb.allCases)
        ])

    /// The roles that every cluster has, and that nobody can change.
    package static let builtIn =
        Duty.allCases.map { AccessRole(name: $0.rawValue, rules: []) } + [allData]
}

extension AccessRole: WireValue {
    /// Layout: name · rules.
    package func encode(to writer: inout ByteWriter) {
        writer.lengthPrefixed(name)
        writer.list(rules)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.init(
            name: try reader.name(), rules: try reader.list("rules", atMost: AccessRole.rulesMax))
    }
}
