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
    private var given: ConnectionOptions
    private let deployment: Deployment
    private let folder: DeploymentFolder
    /// Whether the file's person for security has this role already.
    private var isGranted: Bool = false
    /// The operator of a standby, on which a new person has no role until the primary grants it.
    private var actingOperator: String?

    init(_ given: ConnectionOptions, _ deployment: Deployment, _ folder: DeploymentFolder) {
        self.given = given
        self.deployment = deployment
        self.folder = folder[deployment.side]
        // The shell's variables may name another cluster.
        self.given.endpoints = given.endpoints ?? deployment.operatorEndpoints
    }

    /// The principal that has all duties in a new cluster.
    private var admin: ConnectionOptions { connection(as: AccessRules.firstPrincipal) }

    subscript(duty: Duty) -> ConnectionOptions {
        connection(
            as: (duty == .operator ? actingOperator : nil) ?? deployment.principal(with: duty))
    }

    /// Returns the connection for a command of ``Convergence``, after ``describe(within:)``.
    func connection(for command: [String]) -> ConnectionOptions {
        let isFirstGrant = !isGranted && command.starts(with: ["access", "grant"])
        return isFirstGrant ? admin : self[Convergence.duty(for: command)]
    }

    private func connection(as name: String) -> ConnectionOptions {
        var connection = given
        connection.certs = given.certs ?? folder.certificates(ofClient: name).path
        return connection
    }

    /// Waits for the cluster, which may just be starting.
    mutating func describe(within patience: Duration) async throws -> Convergence.Cluster {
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
        isGranted = found != nil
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
        try await (name.map(connection(as:)) ?? admin).withClient { client in
            directory = try await client.describeAtLeader()
            let nodes = try await StatusReport(asking: client).nodes
            silent = Set(nodes.filter { $0.status == nil }.map(\.node.id))
        }
        (directory.encryption, directory.custody) = (guarded.encryption, guarded.custody)
        if directory.pairing?.role ?? .primary != .primary { actingOperator = name }
        return Convergence.Cluster(directory, access.rules, silent: silent, at: access.time)
    }
}
