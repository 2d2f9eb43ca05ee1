import TenonBackup
package import TenonClient
import TenonCore
import TenonOperations
import TenonText
import TenonWire

/// The two clusters of a ``RecoveryDrill``, by their roles at its start.
package struct DrilledPair: Sendable {
    /// Each of these clients knows only one cluster.
    package let primary: TenonClient
    package let standby: TenonClient
    /// A client that knows both clusters, and follows the primary.
    package let both: TenonClient

    /// Runs `body` with the pair of a cluster. Throws unless the roles are settled.
    ///
    /// - Parameter client: knows one of the clusters, or both.
    package static func with<Result>(
        _ client: TenonClient, _ configuration: TenonClient.Configuration,
        _ body: (DrilledPair) async throws -> Result
    ) async throws -> Result {
        func connect(_ list: String, _ body: (TenonClient) async throws -> Result) async throws
            -> Result
        {
            let endpoints = try Endpoint.list(list).map(\.description)
            return try await withTenonClient(
                endpoints: endpoints, configuration: configuration, body)
        }
        let named = try await Side(client)
        let farEndpoints = named.pairing.partnerEndpoints
        return try await connect(farEndpoints) { farClient in
            let far = try await Side(farClient, beside: named)
            let nearEndpoints = far.pairing.partnerEndpoints
            return try await connect(nearEndpoints) { nearClient in
                let near = try await Side(nearClient, beside: far)
                return try await connect(nearEndpoints + "," + farEndpoints) { both in
                    try await body(DrilledPair(of: [near, far], both: both))
                }
            }
        }
    }

    private init(of sides: [Side], both: TenonClient) throws {
        guard let primary = sides.first(where: { $0.pairing.role == .primary }),
            let standby = sides.first(where: { $0.pairing.role == .standby })
        else {
            let roles = sides.map(\.pairing.role.name).joined(separator: " and ")
            throw InputError(
                "the pair is not ready, because its roles are \(roles): see `tenon standby status`")
        }
        self.primary = primary.client
        self.standby = standby.client
        self.both = both
    }

    /// Throws unless the roles can change and return. Returns notes for the operator.
    func requireReadiness(for drill: RecoveryDrill) async throws -> [String] {
        let (old, new) = (try await Side(primary), try await Side(standby))
        for side in [old, new] {
            let now = try await side.client.wallTime()
            if let problem = PairState(side.pairing, of: side.directory, at: now).problems.first {
                throw InputError("the pair is not ready, because \(problem.text)")
            }
            let end = now.later(by: .seconds(drill.settings.seconds))
            try side.requirePromotion(at: end)
        }
        guard new.progress.readAt > .zero, !new.progress.isCopying else {
            throw InputError("the standby has no whole copy yet: see `tenon standby status`")
        }
        try await Promotion(of: new, partner: primary) { _ in }.rehearseSwitchOver()
        do {
            _ = try await ClusterHealth.awaitWhole(standby, within: DeployedDrill.healthPatience)
            try await DeployedDrill.requireNoDrop(standby)
        } catch {
            throw InputError("on the standby, \(error)")
        }
        if drill.kind == .promotion {
            _ = try await drill.openBackup(of: new.directory.cluster)
            try await requireExport(from: old)
        }
        return new.progress.delay > .zero
            ? ["note: the standby gives up its delay before the drill, so the RTO lacks that time"]
            : []
    }

    /// A fail-back reads all values. The probe needs the same right, but returns no value.
    private func requireExport(from old: Side) async throws {
        let version = old.directory.version
        let probe = BackupRequest(
            .rangeDeletions, of: .everything, after: version.previous, through: version)
        for keyspace in old.directory.keyspaces where !keyspace.id.isSystem && !keyspace.isDropped {
            do throws(TenonError) {
                _ = try await primary.backupPage(probe, of: keyspace.id)
            } catch {
                guard error.kind == .denied else { continue }
                throw InputError("the fail-back must export \(keyspace.name), but \(error.message)")
            }
        }
    }
}

extension Side {
    /// Throws unless the two-person rule lets the client promote this cluster at `time`.
    func requirePromotion(at time: WallTime) throws(InputError) {
        do {
            try directory.requireApproval(
                of: GuardedAction(.promote), for: client.certifiedName, at: time)
        } catch {
            throw InputError("in cluster \(directory.cluster), \(error)")
        }
    }
}
