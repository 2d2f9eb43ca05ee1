package import TenonCore
import TenonDirectory
package import TenonSecurity
package import TenonWire

/// The commands that a running cluster still needs to match its topology file.
///
/// The commands are those of the manual, so they make their own checks. After an interruption, a
/// new value lists only the rest.
package struct Convergence {
    /// The state of the running cluster.
    package struct Cluster {
        let directory: Directory
        let rules: AccessRules
        /// The members that do not answer.
        let silent: Set<NodeID>
        let time: WallTime

        package init(
            _ directory: Directory, _ rules: AccessRules, silent: Set<NodeID>, at time: WallTime
        ) {
            (self.directory, self.rules, self.silent, self.time) = (directory, rules, silent, time)
        }
    }

    /// The operator's decisions. A name stands for a node, or for all nodes of a host.
    package struct Consent {
        package var removals: [String] = []
        /// The members that have lost their disks.
        package var replacements: [String] = []
        /// Whether a restore follows, which brings the keyspaces, the roles and the recovery key.
        package var isForRestore: Bool = false

        package init() {}
    }

    /// The least time for which an invitation must still be valid.
    private static let invitationMargin: TimeSpan = .seconds(3_600)

    /// The arguments of each command, in order.
    package private(set) var commands: [[String]] = []
    /// The invited nodes, which must be started before the other steps.
    package private(set) var joining: [String] = []
    /// The joining nodes that may have left a data directory and a certificate behind.
    private(set) var successors: [String] = []
    /// The members that the file does not name, and whose removal the operator has not confirmed.
    package private(set) var unlisted: [String] = []
    /// The keyspaces that stay as they are, because only an operator may end the lift of a rule.
    package private(set) var lifted: [String] = []
    /// The differences that are left alone on purpose.
    package private(set) var notes: [String] = []

    private let deployment: Deployment
    private let folder: DeploymentFolder
    private let cluster: Cluster
    private let consent: Consent
    private let history: DeploymentHistory
    private let isPrimary: Bool

    package init(
        _ deployment: Deployment, in folder: DeploymentFolder, _ cluster: Cluster,
        _ consent: Consent
    ) throws(SecurityError) {
        (self.deployment, self.folder, self.cluster, self.consent) = (
            deployment, folder[deployment.side], cluster, consent
        )
        history = try DeploymentHistory(in: self.folder)
        isPrimary = cluster.isPrimary(as: deployment, in: folder)
        try checkConsent()
        notePair()
        for person in Principal.persons(of: deployment) where hasOwnRights {
            planRights(of: person)
        }
        for node in deployment.nodes {
            try planVacancy(for: node)
            planMembership(of: node)
        }
        // Policies and removals can depend on the new nodes.
        guard joining.isEmpty else { return }
        planEncryption()
        guard !consent.isForRestore else { return }
        for keyspace in deployment.keyspaces { plan(keyspace) }
        if hasOwnRights { planServices() }
        planRemovals()
        guard !consent.removals.isEmpty else { return }
        try deployment.kubernetes?.requireBalance(
            of: deployment.nodes.compactMap { cluster.directory.node(named: $0.name) })
    }

    /// Returns the duty that one of the ``commands`` needs.
    package static func duty(for command: [String]) -> Duty {
        let changesCluster = command[0] == "keyspace" || command.starts(with: ["node", "remove"])
        return changesCluster || command.last == "--consent" ? .operator : .security
    }

    /// Whether the cluster takes changes of rights. A standby gets them from its primary.
    private var hasOwnRights: Bool { isPrimary || !cluster.isPaired }

    private mutating func notePair() {
        guard let pairing = cluster.directory.pairing, pairing.isPaired else { return }
        if deployment.partner == nil {
            notes.append("the file lacks the cluster's partner at \(pairing.partnerEndpoints)")
        }
        guard !isPrimary else { return }
        notes.append(
            "the cluster of \(deployment.nodes[0].name) has the role \(pairing.role.name): "
                + "keyspaces and rights change only on the primary")
    }

    private func isNamed(_ node: String, in names: [String]) -> Bool {
        names.contains(node) || history.host(ofNode: node).map(names.contains) == true
    }

    private func checkConsent() throws(SecurityError) {
        let nodes = deployment.clusters.flatMap(\.nodes)
        for name in consent.replacements
        where !nodes.contains(where: { [$0.name, $0.host.name].contains(name) }) {
            throw SecurityError("\(name) cannot be replaced: the file has no such node or host")
        }
        for name in consent.removals where deployment.nodes.contains(where: { $0.name == name }) {
            throw SecurityError(
                "\(name) is still in the file: delete it there, and run `tenon deploy render`")
        }
    }

    // MARK: Members

    /// No node can join at the address of a member. A running member leaves first. The others may
    /// be unable to take the replicas of a lost one, so it leaves when its successor joins.
    private mutating func planVacancy(for node: Deployment.Node) throws(SecurityError) {
        for old in cluster.directory.nodes
        where old.address == node.endpoint && old.name != node.name {
            guard old.state == .leaving || isNamed(old.name, in: consent.removals) else {
                throw SecurityError(
                    "\(node.name) has the address of the member \(old.name): confirm the removal of "
                        + "\(old.name), or keep its name and replace its disk")
            }
            guard cluster.silent.contains(old.id), cluster.directory.logic.inForce >= .safeDefaults
            else {
                remove(old)
                continue
            }
            commands.append(["node", "invite", old.name, "--consent"])
        }
    }

    private mutating func remove(_ member: Directory.Node) {
        commands.append(["node", "remove", member.name, "--wait=7d"])
    }

    private mutating func planMembership(of node: Deployment.Node) {
        let files = folder.certificates(of: node)
        let invited = files.joinFile.exists ? try? files.load().holder : nil
        let member = cluster.directory.node(named: node.name)
        if let member, !cluster.silent.contains(member.id) {
            // The renewal makes the key of the invitation worthless. A pod cannot write its keys.
            let isRenewed = cluster.rules.revocations.contains { $0.holder == invited }
            if invited == .node(member.id), !isRenewed, deployment.kubernetes == nil {
                commands.append(["cert", "renew", node.name])
            }
            return
        }
        let isInvited = cluster.rules.invitations.contains {
            $0.name == node.name && invited == .node($0.node) && $0.node != member?.id
                && $0.until > cluster.time.later(by: Self.invitationMargin)
        }
        guard member == nil || isNamed(node.name, in: consent.replacements) else {
            return notes.append("\(node.name) does not answer")
        }
        joining.append(node.name)
        if member != nil || files.exists && !isInvited { successors.append(node.name) }
        guard !isInvited else { return }
        if member != nil, !deployment.persons.isEmpty {
            commands.append(["node", "invite", node.name, "--consent"])
        }
        commands.append(
            ["node", "invite", node.name]
                + deployment.certifiedNames(of: node).map { "--host=" + $0 }
                + ["--out=" + files.path] + (member == nil ? [] : ["--replace"]))
    }

    private mutating func planRemovals() {
        let listed = Set(deployment.nodes.map(\.name))
        // A replaced member has no address, and leaves by itself.
        for member in cluster.directory.nodes
        where !listed.contains(member.name) && !member.address.isEmpty {
            if member.state == .leaving || isNamed(member.name, in: consent.removals) {
                remove(member)
            } else {
                unlisted.append(member.name)
            }
        }
    }

    // MARK: Keys, keyspaces and rights

    private mutating func planEncryption() {
        guard deployment.masterKey != .none else { return }
        if cluster.directory.encryption == nil { commands.append(["key", "enable"]) }
        guard cluster.directory.custody.recipient == nil, !consent.isForRestore else { return }
        let file = folder.recoveryKey
        commands.append(
            ["key", "recovery"]
                + (file.exists ? ["set", file.path] : ["create", "--out", file.path]))
    }

    private mutating func plan(_ keyspace: Deployment.Keyspace) {
        let name = keyspace.name
        // The follower brings all but the placement, and a future standby must stay empty.
        guard
            isPrimary
                || cluster.directory.pairing?.role == .standby
                    && !keyspace.placement.options.isEmpty
        else { return }
        let (options, settings) =
            isPrimary ? (keyspace.options, keyspace.settings) : keyspace.placement
        guard let present = cluster.directory.keyspace(named: name) else {
            return commands.append(["keyspace", "create", name] + keyspace.options)
        }
        guard present.lift == nil else { return lifted.append(name) }
        guard !options.isEmpty else { return }
        // If the directory would refuse the change, the command gives the reason.
        let wanted = try? cluster.directory.rehearsing(
            .alterKeyspace(name: name, settings))
        if wanted?.keyspace(named: name) != present {
            commands.append(["keyspace", "alter", name] + options)
        }
    }

    private mutating func planServices() {
        // The role of the gateways names their keyspace.
        for client in Principal.builtIn(of: deployment)
        where isPrimary || client.name != Principal.gateway {
            planRights(of: client)
        }
        let admin = AccessRules.firstPrincipal
        if !deployment.persons.isEmpty,
            cluster.rules.grants.contains(where: { $0.principal == admin })
        {
            commands.append(["access", "revoke", admin])
        }
    }

    private mutating func planRights(of client: Principal) {
        var roles = client.duties
        if let rule = client.rule {
            roles.append(client.name)
            if cluster.rules.role(named: client.name) == nil {
                commands.append(["access", "role", "create", client.name, "--allow=" + rule])
            }
        }
        for role in roles
        where !cluster.rules.grants.contains(where: {
            $0.principal == client.name && $0.role == role
        }) {
            commands.append(["access", "grant", client.name, role])
        }
    }
}
