import FoundationEssentials
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonText

/// Rebuilds a lost or outdated ``DeploymentFolder`` from the files that `adopt.yml` has found on the
/// hosts. Each step can be repeated, and the folder is bound to the cluster last.
///
///     found/confirmed      without this file, only a dry run sees the others
///     found/HOST/cluster-id
///     found/HOST/standby.key
///     found/HOST/NODE/     ca.pem, node.pem, node.json, and master.key if the node has one
struct Adoption {
    static let name: String = "found"

    private let deployment: Deployment
    private let folder: DeploymentFolder

    /// Returns nil if the folder has no such files.
    init?(_ deployment: Deployment, in folder: DeploymentFolder, isDryRun: Bool) {
        guard folder.file(isDryRun ? Self.name : Self.name + "/confirmed").exists else {
            return nil
        }
        (self.deployment, self.folder) = (deployment, folder)
    }

    /// Checks that the files belong together. Returns a line for each change.
    func plan() throws(SecurityError) -> [String] {
        var lines: [String] = []
        for cluster in deployment.clusters {
            let (id, own) = (try clusterID(of: cluster), folder[cluster.side])
            if own.clusterID.exists {
                try own.bind(toCluster: id)
            } else {
                lines.append("bind \(own.path) to cluster \(id)")
            }
            let keys = cluster.nodes.filter { node in
                let key = try? file("master.key", of: node).read()
                return key != nil && key != (try? own.masterKey(of: node).read())
            }
            if !keys.isEmpty {
                lines.append("copy the master keys of \(keys.map(\.name).joined(separator: ", "))")
            }
        }
        if missingPairKey != nil { lines.append("copy the key of the followers") }
        let lost = try lostAuthorities().map(\.subject).joined(separator: ", ")
        return lines + (lost.isEmpty ? [] : ["create a new CA, which succeeds \(lost)"])
    }

    func carryOut(at time: WallTime) throws(SecurityError) {
        _ = try plan()
        let lost = try lostAuthorities()
        if !lost.isEmpty {
            try discard(folder.authority.path, isUsed: folder.clusterID.exists, at: time)
            try folder.authority.create(succeeding: lost, at: time)
        }
        if let missingPairKey { try folder.pairKey.write(missingPairKey.read()) }
        for cluster in deployment.clusters {
            for node in foundNodes(of: cluster) {
                try takeFiles(of: node, in: folder[cluster.side])
            }
            try takeHistory(of: cluster)
            try folder[cluster.side].bind(toCluster: clusterID(of: cluster))
        }
        try discard(folder.file(Self.name).path, isUsed: false, at: time)
    }

    private func file(_ name: String, of node: Deployment.Node) -> PrivateFile {
        folder.file("\(Self.name)/\(node.host.name)/\(node.name)/\(name)")
    }

    /// A follower's copy of the pair's key, if the folder lacks it.
    private var missingPairKey: PrivateFile? {
        guard !folder.pairKey.exists else { return nil }
        let hosts = deployment.clusters.flatMap(\.hosts)
        return hosts.map { folder.file("\(Self.name)/\($0.name)/standby.key") }.first(
            where: \.exists)
    }

    /// The nodes that have run. The file can name further ones.
    private func foundNodes(of cluster: Deployment) -> [Deployment.Node] {
        cluster.nodes.filter { file("node.pem", of: $0).exists }
    }

    private func clusterID(of cluster: Deployment) throws(SecurityError) -> String {
        var ids: Set<String> = []
        for node in foundNodes(of: cluster) {
            let text = try folder.file("\(Self.name)/\(node.host.name)/cluster-id").read().text
            ids.insert(text?.filter { !$0.isWhitespace } ?? "")
        }
        guard let id = ids.first, ids.count == 1 else {
            throw SecurityError(
                "the hosts of \(cluster.nodes[0].name) belong to \(ids.count) clusters: the file "
                    + "must name the hosts and nodes of the running cluster")
        }
        return id
    }

    /// Returns the CAs that the nodes trust; none if the folder can issue certificates for them, or
    /// has succeeded them already.
    private func lostAuthorities() throws(SecurityError) -> [Certificate] {
        var trusted: [Certificate] = []
        for node in deployment.clusters.flatMap(foundNodes) {
            trusted += try file("ca.pem", of: node).certificates().filter { !trusted.has($0) }
        }
        let own = (try? folder.authority.trusted()) ?? []
        return own.first.map(trusted.has) == true || trusted.allSatisfy(own.has) ? [] : trusted
    }

    private func takeFiles(of node: Deployment.Node, in own: DeploymentFolder) throws(SecurityError)
    {
        // A new folder has invented keys for all nodes. The certificate marks the node as a member.
        let certificates = own.certificates(of: node).path
        if !own.clusterID.exists { try PrivateFile("node.key", in: certificates).remove() }
        try PrivateFile("node.pem", in: certificates).write(file("node.pem", of: node).read())
        let (key, copy) = (file("master.key", of: node), own.masterKey(of: node))
        guard key.exists else {
            guard copy.exists else { return }
            throw SecurityError(
                "\(node.name) has no master.key: give \"encryption\" the value of the running cluster"
            )
        }
        guard try key.read() != (try? copy.read()) else { return }
        if own.clusterID.exists, copy.exists {
            try PrivateFile("master.key.former", in: own.file(DeploymentFolder.name(of: node)).path)
                .write(copy.read())
        }
        try copy.write(key.read())
    }

    /// A folder that was bound to the cluster knows the founders already.
    private func takeHistory(of cluster: Deployment) throws(SecurityError) {
        let own = folder[cluster.side]
        guard !own.clusterID.exists else { return }
        var founders = ""
        for node in foundNodes(of: cluster) where founders.isEmpty {
            let settings = file("node.json", of: node)
            let bytes = try settings.read().array
            do throws(JSONError) {
                let fields = try JSONFile.parse(written: bytes).object(of: ["cluster"]).known
                founders = try fields["cluster"]?.text() ?? ""
            } catch {
                throw SecurityError("\(settings.path) is damaged (\(error)): repeat the playbook")
            }
        }
        var history = try DeploymentHistory(in: own)
        try history.take(cluster)
        history.adopt(founders: founders)
        try own.history.write(Bytes(history.json.fileText))
    }

    /// Removes a folder, or renames it if a cluster may have used it.
    private func discard(_ path: String, isUsed: Bool, at time: WallTime) throws(SecurityError) {
        let files = FileManager.default
        guard files.fileExists(atPath: path) else { return }
        do {
            if isUsed {
                try files.moveItem(atPath: path, toPath: "\(path).former-\(time.milliseconds)")
            } else {
                try files.removeItem(atPath: path)
            }
        } catch {
            throw SecurityError("\(path) cannot be replaced: \(error)")
        }
    }
}
