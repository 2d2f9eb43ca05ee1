package import TenonCore

/// A copy of the directory: all nodes, keyspaces and tablets. Clients use the copy to find the
/// leader of a key's tablet.
package struct Directory: Hashable, Sendable {
    /// The cluster of this directory. A joining node adopts `cluster`, `epoch` and
    /// `memberListDigest` (Rule I1).
    package var cluster = ClusterID.none
    package var epoch = Epoch.first
    /// A digest of the settings that must always be equal on all nodes: the `--cluster` list and
    /// the number of tablets.
    package var memberListDigest: UInt64 = 0
    /// The version of tablet 1 at which this copy was taken; 0 if the copy does not come from
    /// tablet 1.
    package var version: Timestamp
    /// The nodes, sorted by number. Removed nodes are not listed.
    package var nodes: [Node]
    /// The keyspaces, sorted by number.
    package var keyspaces: [Keyspace]
    /// The tablets, sorted by keyspace and lower bound. The tablets of a keyspace cover all keys
    /// without gaps or overlaps.
    package var tablets: [TabletDescriptor]
    /// The last result of each drill, sorted by name.
    package var drills: [DrillRecord] = []
    /// The last result of `tenon verify`; nil if none is recorded.
    package var verification: VerificationRecord?
    /// The scheduled comparison of replicas; nil before its first pass.
    package var comparison: ComparisonRecord?
    package var logic = ClusterLogic(.first)
    /// The settings and the progress of re-replication.
    package var repair = RepairRecord()
    /// The reasons why needed moves do not end.
    package var obstacles: [MoveObstacle] = []
    /// The plan for encryption at rest; nil while encryption is off.
    package var encryption: EncryptionPlan?
    package var custody = KeyCustody()
    /// The records of backups, sorted by name.
    package var backups: [BackupRecord] = []
    /// The dropped keyspaces that are still listed, sorted by number.
    package var drops: [KeyspaceDrop] = []
    /// The safeguards of the access rules, for clients. Nodes decide by their copy of the rules.
    package var safeguards = Safeguards()
    /// The pairing of the access rules, for clients; nil if the cluster has never had a partner.
    package var pairing: Pairing?
    /// The state of the follower; nil unless the cluster follows a primary.
    package var standby: StandbyProgress?
    /// Whether the copy has only the keyspaces that a client may use. Only answers carry this
    /// field.
    package var isClipped = false
    /// The revoked certificates of nodes. Only answers carry this field.
    package var revokedNodes: [Revocation] = []

    package init(
        version: Timestamp = .zero, nodes: [Node], keyspaces: [Keyspace],
        tablets: [TabletDescriptor]
    ) {
        self.version = version
        self.nodes = nodes
        self.keyspaces = keyspaces
        self.tablets = tablets
    }

    /// The largest numbers of nodes, keyspaces and tablets.
    package static let nodesMax = 1_000
    package static let keyspacesMax = 10_000
    package static let tabletsMax = 100_000
    /// The total size of all records at which the directory stops accepting tablets and keyspaces,
    /// in bytes. A client gets the directory in one frame, so the bound is well below
    /// ``Limits/frameBytesMax``.
    package static let bytesMax = 12 << 20

    package func node(_ id: NodeID) -> Node? { nodes.first { $0.id == id } }
    package func node(named name: String) -> Node? { nodes.first { $0.name == name } }
    /// Whether a node is leaving, so that its replicas move to other nodes.
    package var hasLeavingNode: Bool { nodes.contains { $0.state == .leaving } }
    /// - Complexity: O(log keyspaces).
    package func keyspace(_ id: KeyspaceID) -> Keyspace? {
        let place = keyspaces.firstPlace { $0.id >= id }
        return place < keyspaces.count && keyspaces[place].id == id ? keyspaces[place] : nil
    }

    /// Returns the tablets of a keyspace. - Complexity: O(log tablets).
    package func tablets(of keyspace: KeyspaceID) -> ArraySlice<TabletDescriptor> {
        let first = tablets.firstPlace { $0.keyspace >= keyspace }
        return tablets[first..<max(first, tablets.firstPlace { $0.keyspace > keyspace })]
    }

    package func keyspace(named name: String) -> Keyspace? {
        keyspaces.first { $0.name == name }
    }

    /// Returns the tablet of `keyspace` that contains `key`.
    ///
    /// - Complexity: O(log tablets).
    package func tablet(of keyspace: KeyspaceID, holding key: Bytes) -> TabletDescriptor? {
        let low = tablets.firstPlace {
            $0.keyspace > keyspace || $0.keyspace == keyspace && $0.lower > key
        }
        guard low > 0 else { return nil }
        let candidate = tablets[low - 1]
        guard candidate.keyspace == keyspace else { return nil }
        if let upper = candidate.upper, key >= upper { return nil }
        return candidate
    }

    /// Layout, with each node, keyspace and tablet as its record:
    ///
    ///     cluster 16 · epoch 8 · member list digest 8 · version 8 · node count 4 · nodes ·
    ///     keyspace count 4 · keyspaces · tablet count 4 · tablets · drill count 4 · drills ·
    ///     cluster versions 4 · later fields (backup count 4 · backups · drop count 4 · drops ·
    ///     the options of each keyspace · safeguards · encryption · verification · comparison ·
    ///     the other addresses of each node · repair · the later part of the safeguards · custody ·
    ///     obstacles · the checks of the backups · pairing · the follower's progress)
    package func encode(to writer: inout ByteWriter) {
        writer.identifier(cluster)
        writer.identifier(epoch)
        writer.uint64(memberListDigest)
        writer.identifier(version)
        writer.uint32(UInt32(nodes.count))
        for var node in nodes {
            // Released clients read only one address here, and skip the later fields.
            node.otherAddresses = []
            node.encode(to: &writer)
        }
        writer.uint32(UInt32(keyspaces.count))
        for keyspace in keyspaces { keyspace.encode(to: &writer, withOptions: false) }
        writer.uint32(UInt32(tablets.count))
        for tablet in tablets { tablet.encode(to: &writer) }
        writer.list(drills)
        logic.encode(to: &writer)
        writer.laterFields {
            $0.list(backups)
            $0.list(drops)
            for keyspace in keyspaces { keyspace.options.encode(to: &$0) }
            safeguards.encode(to: &$0)
            $0.flag(encryption != nil)
            encryption?.encode(to: &$0)
            let hasChecks = backups.hasChecks || pairing != nil
            let hasObstacles = !obstacles.isEmpty || hasChecks
            let hasCustody = !custody.isEmpty || hasObstacles
            let hasSafeguards = safeguards.hasLaterPart || hasCustody
            let hasRepair = repair != RepairRecord() || hasSafeguards
            let hasAddresses = hasRepair || nodes.contains { !$0.otherAddresses.isEmpty }
            guard verification != nil || comparison != nil || hasAddresses else { return }
            $0.uint8((verification == nil ? 0 : 1) | (comparison == nil ? 0 : 2))
            verification?.encode(to: &$0)
            comparison?.encode(to: &$0)
            for node in nodes where hasAddresses { $0.list(node.otherAddresses) }
            if hasRepair { repair.encode(to: &$0) }
            if hasSafeguards { safeguards.encodeLaterPart(to: &$0) }
            if hasCustody { custody.encode(to: &$0) }
            if hasObstacles { $0.list(obstacles) }
            if hasChecks { backups.encodeChecks(to: &$0) }
            guard let pairing else { return }
            pairing.encode(to: &$0)
            $0.optional(value: standby)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        cluster = try reader.identifier(ClusterID.self)
        epoch = try reader.identifier(Epoch.self)
        memberListDigest = try reader.uint64()
        version = try reader.identifier(Timestamp.self)
        nodes = []
        keyspaces = []
        tablets = []
        for _ in 0..<(try reader.count("nodes", itemBytes: 16, atMost: Directory.nodesMax)) {
            nodes.append(try Node(from: &reader))
        }
        let keyspaceCount = try reader.count(
            "keyspaces", itemBytes: 8, atMost: Directory.keyspacesMax)
        for _ in 0..<keyspaceCount { keyspaces.append(try Keyspace(from: &reader)) }
        let tabletCount = try reader.count("tablets", itemBytes: 29, atMost: Directory.tabletsMax)
        tablets.reserveCapacity(tabletCount)
        for _ in 0..<tabletCount { tablets.append(try TabletDescriptor(from: &reader)) }
        drills = try reader.list("drills", atMost: DrillRecord.keptMax)
        logic = try ClusterLogic(from: &reader)
        var later = try reader.laterFields()
        guard !later.isAtEnd else { return }
        backups = try later.list("backups", atMost: BackupRecord.keptMax)
        drops = try later.list("drops", atMost: Directory.keyspacesMax)
        guard !later.isAtEnd else { return }
        for place in keyspaces.indices {
            keyspaces[place].options = try KeyspaceOptions(from: &later)
        }
        guard !later.isAtEnd else { return }
        safeguards = try Safeguards(from: &later)
        guard !later.isAtEnd else { return }
        if try later.flag("encryption") { encryption = try EncryptionPlan(from: &later) }
        guard !later.isAtEnd else { return }
        let checks = try later.uint8()
        guard checks < 4 else { throw .unknownKind(field: "checks", value: UInt64(checks)) }
        if checks & 1 != 0 { verification = try VerificationRecord(from: &later) }
        if checks & 2 != 0 { comparison = try ComparisonRecord(from: &later) }
        guard !later.isAtEnd else { return }
        for place in nodes.indices {
            nodes[place].otherAddresses = try later.list(
                "addresses", atMost: Limits.addressesMax - 1)
        }
        guard !later.isAtEnd else { return }
        repair = try RepairRecord(from: &later)
        if !later.isAtEnd { try safeguards.readLaterPart(from: &later) }
        if !later.isAtEnd { custody = try KeyCustody(from: &later) }
        if !later.isAtEnd { obstacles = try later.list("obstacles", atMost: MoveObstacle.keptMax) }
        if !later.isAtEnd { try backups.readChecks(from: &later) }
        guard !later.isAtEnd else { return }
        pairing = try Pairing(from: &later)
        standby = try later.optionalValue("standby")
    }
}

extension Array {
    /// Returns the first index whose element satisfies `isPast`; the count if there is none. All
    /// later elements must satisfy it, too. - Complexity: O(log count).
    @inlinable package func firstPlace(where isPast: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isPast(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
