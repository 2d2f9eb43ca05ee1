import TenonCore

/// The part of the directory that a client may see. The borders of tablets and the homes of a
/// policy are keys, so they are data.
extension Directory {
    /// The nodes, keyspaces and replicas without any key. Every duty sees them, as in the console.
    package var layout: Directory {
        var copy = Directory(version: version, nodes: nodes, keyspaces: keyspaces, tablets: tablets)
        (copy.repair, copy.obstacles) = (repair, obstacles)
        copy.logic = logic
        copy.pairing = pairing?.withoutSecret
        copy.standby = standby
        for place in keyspaces.indices { copy.keyspaces[place].policy.homes = [] }
        for place in tablets.indices {
            (copy.tablets[place].lower, copy.tablets[place].upper) = (Bytes(), nil)
        }
        return copy
    }

    /// Replaces the keyspaces and tablets of a clipped directory by all those of a ``layout``.
    package mutating func complete(with layout: Directory) {
        (keyspaces, tablets, isClipped) = (layout.keyspaces, layout.tablets, false)
    }

    /// Returns the directory with only the keyspaces and borders that `rights` concern.
    package func clipped(to rights: Rights) -> Directory {
        var copy = self
        copy.isClipped = true
        copy.keyspaces = []
        if rights.duties.isEmpty { (copy.repair, copy.obstacles) = (RepairRecord(), []) }
        if rights.duties.isEmpty {
            (copy.drills, copy.verification, copy.comparison) = ([], nil, nil)
        }
        if rights.duties.isEmpty, !rights.allowsEverywhere(.export) {
            (copy.backups, copy.drops) = ([], [])
            (copy.encryption, copy.custody) = (nil, KeyCustody())
            copy.standby = nil
        }
        copy.tablets = tablets.filter { $0.id == .directory }
        let byKeyspace = Dictionary(grouping: tablets, by: \.keyspace)
        for var keyspace in keyspaces {
            var prefixes = rights.visiblePrefixes(in: keyspace.id)
            if rights.maySeekGateway(in: keyspace) {
                prefixes = (prefixes + [GatewayMark.ownerKey]).sorted()
            }
            guard !prefixes.isEmpty else { continue }
            keyspace.policy.homes.removeAll { home in
                !prefixes.contains { home.prefix.starts(with: $0) }
            }
            copy.keyspaces.append(keyspace)
            copy.tablets += Directory.clip(byKeyspace[keyspace.id] ?? [], to: prefixes)
        }
        if rights.duties.isEmpty, !rights.allowsEverywhere(.export) {
            copy.safeguards = safeguards.clipped(to: copy.keyspaces)
        }
        return copy
    }

    /// Returns the tablets that have keys with one of the sorted `prefixes`.
    ///
    /// The result still covers all keys, and each border has one of the prefixes. A request for a
    /// foreign key therefore reaches some node, which denies and records the request.
    private static func clip(_ tablets: [TabletDescriptor], to prefixes: [Bytes])
        -> [TabletDescriptor]
    {
        var visible: [TabletDescriptor] = []
        var ahead = prefixes[...]
        for var tablet in tablets {
            ahead = ahead.drop { $0 < tablet.lower && !tablet.lower.starts(with: $0) }
            guard let prefix = ahead.first, tablet.upper.map({ prefix < $0 }) ?? true else {
                continue
            }
            tablet.lower = visible.isEmpty ? Bytes() : max(tablet.lower, prefix)
            tablet.upper = nil
            if !visible.isEmpty { visible[visible.count - 1].upper = tablet.lower }
            visible.append(tablet)
        }
        return visible
    }
}

extension Rights {
    /// Whether the principal may read the audit log.
    package var readsAudit: Bool { duties.contains(.auditor) }

    /// Whether the principal may read ``GatewayMark/ownerKey``, before it sets a safeguard.
    package func maySeekGateway(in keyspace: Directory.Keyspace) -> Bool {
        keyspace.suitsGateway && duties.contains(.security)
    }

    /// Returns the prefixes of a keyspace for which the principal has any right, sorted.
    fileprivate func visiblePrefixes(in keyspace: KeyspaceID) -> [Bytes] {
        if keyspace == .audit { return readsAudit || duties.contains(.security) ? [Bytes()] : [] }
        return rules.filter { $0.rule.concerns(keyspace) }.map(\.rule.prefix).sorted()
    }
}
