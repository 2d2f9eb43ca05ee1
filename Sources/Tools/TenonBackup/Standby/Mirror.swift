import TenonClient
import TenonCore
import TenonWire

/// Gives a standby the keyspaces, the rights and the safeguards of its primary. Keyspaces match by
/// their names, and keep the standby's own placement. Each step can be repeated.
struct Mirror: Sendable {
    /// The options that the standby takes over after the creation of a keyspace.
    private static let options = KeyspaceOptions.known.filter { $0 != .onlyIn }

    private let client: TenonClient
    private let run: UInt32
    private let location: String
    /// The standby's directory after the last order.
    private(set) var directory: Directory
    /// The rules that were sent last.
    private var sent: AccessRules?

    init(of side: Side, from location: String) {
        client = side.client
        run = side.pairing.run
        directory = side.directory
        self.location = location
    }

    mutating func adopt(_ newer: Directory) {
        if newer.version > directory.version { directory = newer }
    }

    /// Returns the keyspace of the standby with this name; nil if it has none, or drops it.
    func keyspace(named name: String) -> Directory.Keyspace? {
        directory.keyspace(named: name).flatMap { $0.isDropped ? nil : $0 }
    }

    private mutating func send(_ order: DirectoryOrder) async throws {
        let version = try await client.direct(order)
        if version > .zero { directory = try await client.describe(notBefore: version) }
    }

    /// Takes over the rights, the safeguards and the destructions of the newest round. They skip the
    /// delay.
    ///
    /// - Parameter present: the primary's keyspaces whose data the standby has.
    mutating func follow(
        _ settings: ClusterSettings, of newest: Manifest, for present: [Manifest.Keyspace]
    ) async throws {
        let pairs = present.compactMap { theirs in
            keyspace(named: theirs.name).map { (theirs.id, $0.id) }
        }
        let rules = try Self.rules(of: settings, numbers: Dictionary(pairs) { one, _ in one })
        if rules != sent { try await send(.standby(.mirror(rules, run: run))) }
        sent = rules
        guard directory.encryption != nil else { return }
        for origin in directory.custody.origins
        where origin.source.cluster == newest.cluster && !directory.hasDestroyed(origin.keyspace)
            && newest.destroyedKeyspaces.contains(origin.source.keyspace)
        {
            try await send(.key(.destroy(keyspace: origin.name, origin.keyspace)))
        }
    }

    /// Returns the primary's rules with the numbers of the standby's keyspaces.
    private static func rules(of settings: ClusterSettings, numbers: [KeyspaceID: KeyspaceID])
        throws -> AccessRules
    {
        guard var rules = settings.rules else {
            throw BackupError(
                .target,
                "the primary's backup has no access rules: run its agent without "
                    + "--without-access-rules")
        }
        rules.pairing = settings.pairing
        for place in rules.roles.indices {
            rules.roles[place].rules = rules.roles[place].rules.compactMap { rule in
                var own = rule
                own.keyspace = rule.keyspace.flatMap { numbers[$0] }
                return rule.keyspace == nil || own.keyspace != nil ? own : nil
            }
        }
        rules.audited = rules.audited.compactMap { setting in
            numbers[setting.keyspace].map { AuditSetting(keyspace: $0, mode: setting.mode) }
        }
        rules.safeguards = settings.safeguards.renumbered(by: numbers)
        return rules
    }

    mutating func drop(_ name: String) async throws {
        if keyspace(named: name) != nil { try await send(.dropKeyspace(name: name)) }
    }

    /// Creates a keyspace with the primary's tablets. It refuses readers until ``adjust(to:)``.
    mutating func create(_ wanted: ClusterSettings.Keyspace) async throws {
        let name = wanted.record.name
        guard directory.keyspace(named: name)?.isDropped != true else {
            throw BackupError(
                .target, "the former keyspace \(name) is still being dropped: see `tenon status`")
        }
        var builder = ClusterBuilder(
            client: client, credential: .insecure, keyspaces: [(wanted, name)], rules: nil,
            keepsPolicies: false)
        do {
            try await builder.begin(progress: { _ in })
        } catch let error as TenonError where error.kind == .invalid {
            throw BackupError(
                .target,
                "\(error); to choose another placement, run `tenon keyspace create \(name)` on the "
                    + "standby")
        }
        directory = try await client.describeAtLeader()
    }

    /// Records the origins of the keyspaces, by which a destruction finds them (Rule B4).
    mutating func noteOrigins(_ keyspaces: [Manifest.Keyspace], in cluster: ClusterID) async throws
    {
        guard directory.encryption != nil else { return }
        for theirs in keyspaces {
            guard let own = keyspace(named: theirs.name),
                !directory.custody.origins.contains(where: {
                    ($0.keyspace, $0.source.cluster, $0.source.keyspace)
                        == (own.id, cluster, theirs.id)
                })
            else { continue }
            let source = KeyspaceSource(theirs.id, name: theirs.name, of: cluster, in: location)
            try await send(.key(.custody(.noteOrigin(keyspace: own.name, source))))
        }
    }

    /// Takes over the retention, the split size and the quotas of a keyspace.
    mutating func adjust(to wanted: Directory.Keyspace) async throws {
        guard let own = keyspace(named: wanted.name) else { return }
        var settings = KeyspaceSettings()
        if wanted.retention > .zero, own.retention != wanted.retention {
            settings.retention = wanted.retention
        }
        if own.splitAboveBytes != wanted.splitAboveBytes {
            settings.splitAboveBytes = wanted.splitAboveBytes
        }
        for tag in Self.options where own.options[tag] != wanted.options[tag] {
            settings.options[tag] = wanted.options[tag] ?? Bytes()
        }
        guard settings != KeyspaceSettings() else { return }
        try await send(.alterKeyspace(name: own.name, settings))
    }
}

extension Safeguards {
    /// Returns the safeguards of the keyspaces in `numbers`, under their new numbers.
    fileprivate func renumbered(by numbers: [KeyspaceID: KeyspaceID]) -> Safeguards {
        var copy = self
        copy.keyspaces = keyspaces.compactMap { theirs in
            var own = theirs
            guard let id = numbers[theirs.keyspace] else { return nil }
            own.keyspace = id
            return own
        }
        copy.approvals = approvals.compactMap { approval in
            guard let theirs = approval.action.number else { return approval }
            let action = GuardedAction(approval.action.kind, arguments: approval.action.arguments)
            return numbers[theirs].map {
                Approval(action.bound(to: $0), by: approval.person, until: approval.until)
            }
        }
        return copy
    }
}
