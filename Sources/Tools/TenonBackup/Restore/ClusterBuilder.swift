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
    /// The identity of the client.
    let credential: Credential
    /// The keyspaces of the backup, each with its name in the cluster.
    let keyspaces: [(settings: ClusterSettings.Keyspace, name: String)]
    /// The access rules; nil if they are not restored.
    let rules: AccessRules?
    let keepsPolicies: Bool
    var safeguards = Safeguards()
    /// Settings that were left out, each with its remedy.
    private(set) var notes: [String] = []
    /// The version of the directory in which all keyspaces refuse their clients.
    private(set) var closedAt = Timestamp.zero
    /// The orders with which ``finish()`` lets the clients in.
    private(set) var openings: [DirectoryOrder] = []

    /// Gives all orders to a model of the cluster, and throws the first refusal. Returns notes.
    func rehearse() async throws -> [String] {
        var cluster = try await model()
        let plan = accessPlan(in: cluster)
        for order in plan?.revocations ?? [] { try cluster.apply(.access(order)) }
        for (settings, name) in keyspaces {
            let cities =
                settings.record.onlyIn.isEmpty
                ? "" : "; to allow other cities, first create \(name) with your own --only-in"
            try cluster.apply(
                order(for: settings, as: name, in: cluster.directory),
                remedy: (keepsPolicies ? "; or give --without-policies" : "") + cities)
            try cluster.requireDataRights(in: name)
        }
        for order in optionOrders { try cluster.apply(order) }
        for order in safeguardPlan.beforeLoad + safeguardPlan.afterLoad {
            try cluster.apply(.access(order))
        }
        for order in openingOrders { try cluster.apply(order) }
        for order in plan?.rights ?? [] { try cluster.apply(.access(order)) }
        let unchecked = "without the role auditor or security, your rights for data are unchecked"
        return (plan?.notes ?? []) + stateNotes
            + (cluster.sender == nil ? [unchecked] : [])
    }

    /// Revokes certificates, and creates the keyspaces.
    mutating func begin(progress: (String) -> Void) async throws {
        if rules != nil, let plan = accessPlan(in: try await model()) {
            for order in plan.revocations { try await client.direct(.access(order)) }
            notes += plan.notes
        }
        for (settings, name) in keyspaces {
            progress("creating \(name)")
            try await create(settings, as: name)
        }
        let directory = try await client.describeAtLeader()
        await client.awaitDirectory(max(directory.version, closedAt), on: directory.nodes)
        notes += stateNotes
        openings = openingOrders
        try await enforce(safeguardPlan.beforeLoad)
    }

    /// Returns the orders that let clients in, except where the backup itself has only a part.
    private var openingOrders: [DirectoryOrder] {
        var settings = KeyspaceSettings()
        settings.options.setRestoring(false)
        return keyspaces.filter { !$0.settings.wasHalfRestored }
            .map { .alterKeyspace(name: $0.name, settings) }
    }

    private var stateNotes: [String] {
        keyspaces.filter(\.settings.wasHalfRestored).map {
            "\($0.name) was half restored at that time, and refuses clients until "
                + "`tenon keyspace alter \($0.name) --end-restore`"
        }
    }

    private var safeguardPlan: SafeguardPlan { SafeguardPlan(safeguards, of: keyspaces) }

    /// Gives orders, and waits until all tablets follow them.
    private func enforce(_ orders: [AccessOrder]) async throws {
        guard let last = orders.last else { return }
        for order in orders.dropLast() { try await client.direct(.access(order)) }
        guard try await client.changeAccess(last)?.tabletsBehind.isEmpty == true else {
            throw BackupError(
                .refused,
                "some tablets lack their safeguards: see `tenon status`, then give --resume")
        }
    }

    /// The orders that set the options. They follow the load, which a quota would slow or refuse.
    private var optionOrders: [DirectoryOrder] {
        keyspaces.filter { !$0.settings.record.options.isEmpty }.map { keyspace, name in
            var settings = KeyspaceSettings()
            settings.options = keyspace.record.options
            settings.options[.lift] = nil
            settings.options.onlyIn = nil
            return .alterKeyspace(name: name, settings)
        }
    }

    /// Sets the options, lets clients in, and replaces the roles, grants and tokens. It plans again,
    /// because grants end during a long load.
    func finish() async throws {
        for order in optionOrders { try await client.direct(order) }
        try await enforce(safeguardPlan.afterLoad)
        for order in openings { try await client.direct(order) }
        guard rules != nil, let plan = accessPlan(in: try await model()) else { return }
        for order in plan.rights { try await client.direct(.access(order)) }
    }

    private func model() async throws -> ClusterModel {
        let directory = try await client.describe(notBefore: Timestamp(1))
        guard !directory.isClipped else {
            throw BackupError(
                .refused, "a restore needs the role operator: see `tenon access grant`")
        }
        do {
            let report = try await client.accessReport()
            return try ClusterModel(
                directory, rules: report.rules, at: report.time, sender: credential)
        } catch let error as TenonError where error.kind == .denied && rules == nil {
            let now = try await client.wallTime()
            return try ClusterModel(directory, rules: .founding, at: now, sender: nil)
        }
    }

    private func accessPlan(in cluster: ClusterModel) -> AccessPlan? {
        rules.map { AccessPlan($0, of: keyspaces.map(\.settings.record), in: cluster) }
    }

    private func order(
        for keyspace: ClusterSettings.Keyspace, as name: String, in directory: Directory
    ) -> DirectoryOrder {
        var settings = KeyspaceSettings(keyspace.record, withPolicy: keepsPolicies)
        // Data residency is a duty. Only an explicit list of the operator replaces it (Rule G3).
        if directory.keyspace(named: name)?.onlyIn.isEmpty == false {
            settings.options.onlyIn = nil
        }
        settings.options.setRestoring(true)
        return directory.keyspace(named: name) == nil
            ? .createKeyspace(name: name, settings) : .alterKeyspace(name: name, settings)
    }

    /// Creates a keyspace, and splits it at its borders.
    private mutating func create(_ keyspace: ClusterSettings.Keyspace, as name: String) async throws
    {
        let version = try await client.direct(
            order(for: keyspace, as: name, in: client.describe(notBefore: .zero)))
        closedAt = max(closedAt, version)
        try await awaitResidency(of: name, since: version)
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

    /// Waits until an existing keyspace has left the cities that must not get its data (Rule G3).
    private func awaitResidency(of name: String, since version: Timestamp) async throws {
        let end = ContinuousClock.now + ClusterBuilder.patience
        while case let directory = try await client.describe(notBefore: version),
            let keyspace = directory.keyspace(named: name),
            let node = directory.nodes(outsideOf: keyspace).first
        {
            guard .now < end else {
                throw BackupError(
                    .refused,
                    "\(name) still has a replica on \(node.name), against --only-in: see "
                        + "`tenon explain \(name)`, then give --resume")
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
}

extension ClusterSettings.Keyspace {
    /// Whether the backup has copied the keyspace during a restore.
    fileprivate var wasHalfRestored: Bool { record.options[.restoring] != nil }
}

extension KeyspaceSettings {
    /// Creates the settings of an existing keyspace.
    fileprivate init(_ keyspace: Directory.Keyspace, withPolicy: Bool) {
        self.init(
            retention: keyspace.retention > .zero ? keyspace.retention : nil,
            splitAboveBytes: keyspace.splitAboveBytes)
        options.onlyIn = keyspace.options.onlyIn
        if keyspace.options.loadSplits == .off { options.loadSplits = .off }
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
