import TenonAuthority
import TenonCore
import TenonNode
import TenonNodeSettings
package import TenonSecurity
import TenonText
import TenonWire

/// Brings a ``DeploymentFolder`` up to date with a topology file, without the cluster.
package struct Rendering {
    /// The rest of its lifetime at which a client's certificate is renewed.
    private static let renewalMargin: TimeSpan = .days(90)

    /// The files and folders that have changed, or would change, relative to the folder.
    package private(set) var changes: [String] = []

    /// The steps with which the folder has adopted a running cluster, or would do so.
    package private(set) var adoption: [String] = []

    private let deployment: Deployment
    private let folder: DeploymentFolder
    private let isDryRun: Bool
    private let time: WallTime

    /// Checks the file against the folder, and only then writes.
    ///
    /// - Parameter source: the bytes of the topology file.
    package init(
        _ deployment: Deployment, source: [UInt8], in folder: DeploymentFolder,
        isDryRun: Bool = false
    ) throws(SecurityError) {
        try self.init(deployment, source: source, in: folder, isDryRun: isDryRun, at: .now)
    }

    /// - Parameter members: as for ``PodRecord``.
    init(
        _ deployment: Deployment, source: [UInt8], in folder: DeploymentFolder, isDryRun: Bool,
        at time: WallTime, members: [String]? = nil
    ) throws(SecurityError) {
        (self.deployment, self.folder, self.isDryRun, self.time) = (
            deployment, folder, isDryRun, time
        )
        try checkStandby()
        if let found = Adoption(deployment, in: folder, isDryRun: isDryRun) {
            adoption = try found.plan()
            guard note(Adoption.name) else { return }
            try found.carryOut(at: time)
        }
        var parts: [HostFiles] = []
        for cluster in deployment.clusters {
            var history = try DeploymentHistory(in: folder[cluster.side])
            try requireSecrets(of: cluster, history)
            try history.take(cluster)
            parts.append(HostFiles(cluster, history, folder[cluster.side]))
        }
        try checkServices(source)
        let pods = try deployment.kubernetes.map { kubernetes throws(SecurityError) in
            try PodRecord(
                kubernetes, nodeCount: deployment.nodes.count, members: members, in: folder)
        }

        if !folder.authority.exists, note("ca") { try folder.authority.create(at: time) }
        for client in Principal.builtIn(of: deployment) + Principal.persons(of: deployment) {
            try issue(client)
        }
        for part in parts { try write(part) }
        if let pods, let kubernetes = deployment.kubernetes {
            let manifests = Manifests(
                deployment: deployment, kubernetes: kubernetes, record: pods,
                history: parts[0].history,
                folder: folder, isDryRun: isDryRun)
            try write(PodRecord.file, pods.json.fileText)
            try write(Kubernetes.manifests, manifests.list().fileText)
        } else {
            try write("inventory.json", JSON.object(parts.map(\.group)).fileText)
        }
        try write("topology.json", Bytes(source))
    }

    /// Refuses a single point of failure. The unchanged file of a running cluster still renews its
    /// certificates, and gets a warning.
    private func checkServices(_ source: [UInt8]) throws(SecurityError) {
        guard !folder.clusterID.exists || (try? folder.topology.read().array) != source else {
            return
        }
        let problems = deployment.clusters.flatMap { cluster in
            ServicePlaces(of: cluster).singlePoints.map {
                cluster.side == .first ? $0 : $0 + " of \"standby\""
            }
        }
        guard problems.isEmpty else { throw SecurityError(problems.joined(separator: "; ")) }
    }

    /// Refuses to lose sight of a standby, or to shorten a backup for a new one unasked.
    private func checkStandby() throws(SecurityError) {
        let standby = folder[.standby]
        guard deployment.partner != nil || !standby.clusterID.exists else {
            throw SecurityError(
                "the file lacks the \"standby\" of \(standby.path): add it again, or end the pair "
                    + "with `tenon standby remove`, stop the standby's hosts, and move that folder "
                    + "away")
        }
        if deployment.backup?.hasShortDefault == true, folder.clusterID.exists,
            !standby.history.exists
        {
            throw SecurityError(
                "with a standby, the backup would keep 24h and no longer 30d, and lose its older "
                    + "rounds: give \"keep\" in the file's \"backup\"")
        }
    }

    /// Writes the files of one cluster.
    private mutating func write(_ files: HostFiles) throws(SecurityError) {
        let (cluster, own) = (files.deployment, folder[files.deployment.side])
        for node in cluster.nodes { try writeSecrets(of: node, in: cluster, files.history) }
        // The history follows the keys, so that it never names a key that was not written.
        try write(own.sharedName(of: "history.json"), files.history.json.fileText)
        for (name, text) in cluster.kubernetes == nil ? files.all : files.common {
            try write(own.sharedName(of: name), text)
        }
        try copyCertificates(
            ofClient: Principal.prometheus, to: own.sharedName(of: "prometheus/certs"))
    }

    /// A new secret in place of a lost one would lock the operator or a node out.
    private func requireSecrets(of cluster: Deployment, _ history: DeploymentHistory)
        throws(SecurityError)
    {
        let own = folder[cluster.side]
        guard own.clusterID.exists else { return }
        let keys = cluster.nodes.filter(history.hasGeneratedKey).map(own.masterKey)
        let needed = [folder.file("ca/ca.key")] + (cluster.masterKey == .generated ? keys : [])
        if let lost = needed.first(where: { !$0.exists }) {
            throw SecurityError(
                "\(lost.path) is missing, and the cluster uses it: restore it, or run the playbook adopt.yml"
            )
        }
    }

    private mutating func issue(_ client: Principal) throws(SecurityError) {
        let files = folder.certificates(ofClient: client.name)
        // A retired administrator stays retired, unless a new cluster needs its first grants.
        if client.name == AccessRules.firstPrincipal, !files.exists,
            deployment.clusters.allSatisfy({ folder[$0.side].clusterID.exists })
        {
            return
        }
        if let present = try? files.load().certificate, Set(present.hosts) == Set(client.hosts),
            present.expiresAt > time.later(by: Self.renewalMargin),
            try present.issuer == folder.authority.trusted()[0].subject
        {
            return
        }
        guard note("ca/" + client.name) else { return }
        try folder.authority.issueFolder(
            for: .client(client.name), in: files.path, hosts: client.hosts, at: time)
    }

    private mutating func writeSecrets(
        of node: Deployment.Node, in cluster: Deployment, _ history: DeploymentHistory
    ) throws(SecurityError) {
        let own = folder[cluster.side]
        let (name, key) = (
            own.sharedName(of: DeploymentFolder.name(of: node)), own.masterKey(of: node)
        )
        if cluster.masterKey == .generated, !key.exists, note(name + "/master.key") {
            try key.write(Bytes(Base64.encode(Bytes.random(count: 32)) + "\n"))
        }
        // Once the cluster runs, a node gets certificates only by an invitation or a renewal.
        guard !own.clusterID.exists,
            let founder = ClusterMember.ranked(history.founders).first(where: {
                $0.name == node.name
            })
        else { return }
        let (files, hosts) = (own.certificates(of: node), cluster.certifiedNames(of: node))
        let present = try? files.load().certificate
        // A running node keeps its key, also if its certificate lacks the name of the service.
        let fits = present?.holder == .node(founder.id) && present?.hosts.first == node.host.address
        guard !fits, note(name + "/certs") else { return }
        try folder.authority.issueFolder(
            for: .node(founder.id), in: files.path, hosts: hosts, at: time)
    }

    private mutating func copyCertificates(ofClient name: String, to target: String)
        throws(SecurityError)
    {
        for file in ["ca.pem", "client.pem", "client.key"] {
            let source = folder.file("ca/\(name)/\(file)")
            try write("\(target)/\(file)", isDryRun && !source.exists ? Bytes() : source.read())
        }
    }

    private mutating func write(_ name: String, _ text: String) throws(SecurityError) {
        try write(name, Bytes(text))
    }

    private mutating func write(_ name: String, _ bytes: Bytes) throws(SecurityError) {
        let file = folder.file(name)
        if (try? file.read()) != bytes, note(name) { try file.write(bytes) }
    }

    /// Records a change, and returns whether to make it.
    private mutating func note(_ name: String) -> Bool {
        changes.append(name)
        return !isDryRun
    }
}

extension JSON {
    /// The value as the text of a file, which is also YAML. Each member has a line of its own.
    var fileText: String { lines(indent: "") + "\n" }

    private func lines(indent: String) -> String {
        let inner = indent + "  "
        switch self {
        case .object(let members) where !members.isEmpty:
            let rows = members.map {
                "\(inner)\(JSON.string($0.name).text): \($0.value.lines(indent: inner))"
            }
            return "{\n\(rows.joined(separator: ",\n"))\n\(indent)}"
        case .array(let items) where !items.isEmpty:
            let rows = items.map { inner + $0.lines(indent: inner) }
            return "[\n\(rows.joined(separator: ",\n"))\n\(indent)]"
        default: return text
        }
    }
}
