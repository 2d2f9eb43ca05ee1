import FoundationEssentials
package import TenonAuthority
import TenonCore
package import TenonSecurity

/// The folder of `tenon deploy`. Only its owner can read its files. All calls block.
///
///     topology.json    the file of the last rendering
///     history.json     the founders, and the facts of each node that must not change
///     cluster-id       exists once the cluster has answered
///     ca/              the CA, and the certificates of clients
///     hosts/HOST/      nodes/NODE/ with settings and keys, and systemd/ with the units' settings
///     prometheus/      the settings and the certificates of Prometheus
///     inventory.json   for Ansible
///     manifests.json   for kubectl, with all keys of the pods; pods.json has their number
///     env              the variables for the operator's shell
///     standby.key      the key with which the followers of a pair open the backups
///     standby/         the standby's own history.json, cluster-id, hosts/, prometheus/ and env
///     standby/paired   exists once the clusters have been a pair
package struct DeploymentFolder: Sendable {
    /// The absolute path of the folder with the files of one cluster.
    package var path: String { side == .first ? root : root + "/standby" }

    /// The absolute path of the folder with the files that both clusters of a pair share.
    private let root: String
    private var side: Deployment.Side = .first

    package init(_ path: String) { root = URL(fileURLWithPath: path).standardized.path }

    /// The folder of one cluster.
    package subscript(side: Deployment.Side) -> DeploymentFolder {
        var folder = self
        folder.side = side
        return folder
    }

    package var authority: Authority { Authority(root + "/ca") }
    package var topology: PrivateFile { self[.first].file("topology.json") }
    package var pairKey: PrivateFile { self[.first].file("standby.key") }
    var pairMark: PrivateFile { self[.standby].file("paired") }
    /// The place of a new recovery key, until the operator moves it to a safe place.
    package var recoveryKey: PrivateFile { file("recovery.key") }
    var history: PrivateFile { file("history.json") }
    var clusterID: PrivateFile { file("cluster-id") }

    /// Returns the folder with a client's certificates.
    package func certificates(ofClient name: String) -> CertificateFolder {
        CertificateFolder("\(root)/ca/\(name)", of: .client)
    }

    func certificates(of node: Deployment.Node) -> CertificateFolder {
        CertificateFolder("\(path)/\(Self.name(of: node))/certs", of: .node)
    }

    func masterKey(of node: Deployment.Node) -> PrivateFile {
        file(Self.name(of: node) + "/master.key")
    }

    /// Returns the relative path of a node's folder.
    static func name(of node: Deployment.Node) -> String {
        "hosts/\(node.host.name)/nodes/\(node.name)"
    }

    /// Returns the file at a relative path.
    func file(_ name: String) -> PrivateFile {
        let parts = name.split(separator: "/").map(String.init)
        return PrivateFile(parts.last ?? "", in: ([path] + parts.dropLast()).joined(separator: "/"))
    }

    /// Returns the path of one of this cluster's files, relative to the shared folder.
    func sharedName(of name: String) -> String { side == .first ? name : "standby/" + name }

    /// Records that the pair has begun.
    package func markPaired() throws(SecurityError) {
        if !pairMark.exists { try pairMark.write(Bytes()) }
    }

    /// Records the cluster at the first contact, and afterwards refuses any other one.
    package func bind(toCluster id: String) throws(SecurityError) {
        guard clusterID.exists else { return try clusterID.write(Bytes(id + "\n")) }
        let known = try clusterID.read().text?.filter { !$0.isWhitespace }
        guard known == id else {
            throw SecurityError(
                "\(path) belongs to cluster \(known ?? "?"), but cluster \(id) answers: check "
                    + "the addresses, and render a new cluster into a new folder")
        }
    }
}
