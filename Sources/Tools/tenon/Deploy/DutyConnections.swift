import TenonClient
import TenonCore
import TenonDeploy
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonText
import TenonWire

/// Connects to a deployed cluster as the principal with a duty. `--certs` replaces all of them.
struct DutyConnections {
    private let given: ConnectionOptions
    private let deployment: Deployment
    private let folder: DeploymentFolder

    init(_ given: ConnectionOptions, _ deployment: Deployment, _ folder: DeploymentFolder) {
        (self.given, self.deployment, self.folder) = (given, deployment, folder)
    }

    /// The principal that has all duties in a new cluster.
    var admin: ConnectionOptions { connection(as: AccessRules.firstPrincipal) }

    subscript(duty: Duty) -> ConnectionOptions { connection(as: deployment.principal(with: duty)) }

    private func connection(as name: String) -> ConnectionOptions {
        var connection = given
        connection.certs = given.certs ?? folder.certificates(ofClient: name).path
        return connection
    }

    /// Waits for the cluster, which may just be starting.
    ///
    /// - Returns: its state, and whether the file's person for security has this role already.
    func describe(within patience: Duration) async throws -> (Convergence.Cluster, isGranted: Bool)
    {
        var found: (access: AccessReport, directory: Directory)?
        func read(_ client: TenonClient) async throws {
            found = try await Polling.retrying(
                within: patience, after: { ($0 as? TenonError)?.kind == .unavailable },
                { (try await client.accessReport(), try await client.describeAtLeader()) })
        }
        try await self[.security].withClient { client in
            do {
                try await read(client)
            } catch let error as TenonError where error.kind == .denied {
                found = nil
            }
        }
        let isGranted = found != nil
        if !isGranted { try await admin.withClient(read) }
        guard let (access, guarded) = found else { throw InputError("the cluster gave no answer") }
        try folder.bind(toCluster: "\(guarded.cluster)")

        // Only the role security sees the keys, and only the role operator all tablets.
        var (directory, silent): (Directory, Set<NodeID>) = (guarded, [])
        let operators = access.rules.grants.filter { $0.role == Duty.operator.rawValue }.map(
            \.principal)
        // A new person in the file has no role yet, but the folder still has the former one's keys.
        let name = ([deployment.principal(with: .operator)] + operators).first {
            operators.contains($0) && folder.certificates(ofClient: $0).exists
        }
        try await (name.map(connection) ?? admin).withClient { client in
            directory = try await client.describeAtLeader()
            let nodes = try await StatusReport(asking: client).nodes
            silent = Set(nodes.filter { $0.status == nil }.map(\.node.id))
        }
        (directory.encryption, directory.custody) = (guarded.encryption, guarded.custody)
        return (
            Convergence.Cluster(directory, access.rules, silent: silent, at: access.time), isGranted
        )
    }
}
