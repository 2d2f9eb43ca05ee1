import TenonClient
import TenonCore
import TenonText
import TenonWire

/// Gives the cluster of a restore the keyspaces and the access rules of a backup. Each step can be
/// repeated.
struct ClusterBuilder {
    /// The longest time without progress while tablets are created or split.
    private static let patience = Duration.seconds(60)

    let client: TenonClient
    /// Settings that were left out, each with its remedy.
    private(set) var notes: [String] = []

    /// Creates a keyspace, and splits it at its borders.
    mutating func create(_ keyspace: ClusterSettings.Keyspace, as name: String, withPolicy: Bool)
        async throws
    {
        let settings = KeyspaceSettings(keyspace.record, withPolicy: withPolicy)
        let exists = try await client.describe(notBefore: .zero).keyspace(named: name) != nil
        do throws(TenonError) {
            try await client.direct(
                exists
                    ? .alterKeyspace(name: name, settings) : .createKeyspace(name: name, settings))
        } catch {
            guard error.kind == .invalid, withPolicy else { throw error }
            throw BackupError(.refused, "\(error.message); or give --without-policies")
        }
        var (left, since) = (Int.max, ContinuousClock.now)
        while case let missing = try await split(name, at: keyspace.borders), missing > 0 {
            if missing < left { (left, since) = (missing, .now) }
            guard .now < since + ClusterBuilder.patience else {
                return notes.append(
                    "\(name) has fewer tablets than before: see `tenon tablet list`")
            }
            // Nodes do not announce changes of the directory to clients.
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Orders each tablet to split at the middle of its missing borders. Returns their number.
    private func split(_ name: String, at borders: [Bytes]) async throws -> Int {
        let directory = try await client.describe(notBefore: .zero)
        var missing: [TabletID: [Bytes]] = [:]
        guard let id = directory.keyspace(named: name)?.id,
            directory.tablet(of: id, holding: Bytes()) != nil
        else { return borders.count + 1 }
        for border in borders {
            guard let tablet = directory.tablet(of: id, holding: border) else {
                return borders.count
            }
            if tablet.lower != border { missing[tablet.id, default: []].append(border) }
        }
        for (tablet, keys) in missing {
            do throws(TenonError) {
                try await client.direct(.splitTablet(tablet, at: keys[keys.count / 2]))
            } catch {
                // An earlier split or a move of this tablet is still under way.
                guard error.kind == .invalid || error.kind == .unavailable else { throw error }
            }
        }
        return missing.values.reduce(0) { $0 + $1.count }
    }

    /// Replaces the access rules. The orders that could lock this client out come last.
    mutating func restore(_ rules: AccessRules?, of keyspaces: [Directory.Keyspace]) async throws {
        guard let rules else {
            return notes.append("the backup has no access rules, because its agent was no auditor")
        }
        let (present, nodes) = (try await client.accessReport(), try await client.describe().nodes)
        let names = Dictionary(keyspaces.map { ($0.id, $0.name) }) { first, _ in first }
        var orders: [AccessOrder] = rules.roles.map { role in
            let kept = role.rules.filter { $0.keyspace.map { names[$0] != nil } ?? true }
            let exists = present.rules.role(named: role.name) != nil
            return .defineRole(AccessRole(name: role.name, rules: kept), isReplacing: exists)
        }
        let soon = present.time.later(by: .seconds(60))
        let grants = rules.grants.filter { $0.until > soon }.sorted { $0.until > $1.until }
        orders += grants.map(AccessOrder.grant) + rules.tokens.map(AccessOrder.addToken)
        orders += rules.audited.compactMap { setting in
            names[setting.keyspace].map { .setAudit(keyspace: $0, setting.mode) }
        }
        for revocation in rules.revocations {
            if let node = nodes.first(where: { .node($0.id) == revocation.holder }) {
                notes.append("old certificates of \(node.name) are valid: run `tenon cert renew`")
            } else {
                orders.append(.revokeCertificates(revocation))
            }
        }
        let surplus = present.rules.grants.filter { old in
            !grants.contains { $0.principal == old.principal && $0.role == old.role }
        }
        let security = Duty.security.rawValue
        orders += (surplus.filter { $0.role != security } + surplus.filter { $0.role == security })
            .map { .revoke(principal: $0.principal, role: $0.role) }
        for order in orders { try await client.direct(.access(order)) }
    }
}

extension KeyspaceSettings {
    /// Creates the settings of an existing keyspace.
    fileprivate init(_ keyspace: Directory.Keyspace, withPolicy: Bool) {
        self.init(
            retention: keyspace.retention > .zero ? keyspace.retention : nil,
            splitAboveBytes: keyspace.splitAboveBytes)
        guard withPolicy else { return }
        let policy = keyspace.policy
        (replicas, survive, homes, failover) = (
            keyspace.replicas, policy.survive, policy.homes, policy.failover
        )
        (reads, acknowledgement, localReadsWithin) = (
            policy.reads, policy.acknowledgement, policy.localReadsWithin
        )
    }
}
