import TenonCore
import TenonSecurity
import TenonText

/// All objects for Kubernetes, as one list with the secrets before the pods that need them.
///
/// The backup agent and the gateways follow once the cluster has answered, because they need their
/// roles. The secrets of nodes are immutable, so no other folder can replace a key.
struct Manifests {
    /// The secret for Prometheus, and the folder in which the Prometheus Operator mounts it.
    private static let prometheus: String = "tenon-prometheus"
    private static let prometheusFolder: String = "/etc/prometheus/secrets/" + prometheus
    /// The number of pods that a client is given by name. Further pods then restart no client.
    private static let endpointsMax: Int = 3

    let deployment: Deployment
    let kubernetes: Kubernetes
    let record: PodRecord
    let history: DeploymentHistory
    let folder: DeploymentFolder
    /// Whether files may be missing, because a dry run has not written them.
    let isDryRun: Bool

    /// Returns the list. It contains the keys of the folder.
    func list() throws(SecurityError) -> JSON {
        let nodes = NodePods(
            workload: workload(Kubernetes.nodes), count: record.count, port: deployment.port,
            masterKey: deployment.masterKey)
        var items: [JSON] = []
        for ordinal in 0..<record.count { items += try secrets(of: node(ordinal)) }
        items.append(nodes.foundingRule(isFounded: folder.clusterID.exists))
        items += nodes.objects
        if folder.clusterID.exists { items += try clients() }
        return ["apiVersion": "v1", "kind": "List", "items": .array(items)]
    }

    private func workload(_ name: String) -> Workload {
        Workload(name: name, kubernetes: kubernetes, owner: record.owner)
    }

    /// Returns a node, also one that the file no longer has.
    private func node(_ ordinal: Int) -> Deployment.Node {
        let host = kubernetes.host(ofNode: ordinal)
        return Deployment.Node(
            name: host.name, host: host, port: deployment.port, data: Kubernetes.data)
    }

    private func secrets(of node: Deployment.Node) throws(SecurityError) -> [JSON] {
        let certificates = folder.certificates(of: node)
        let settings: JSON =
            certificates.joinFile.exists
            ? ["join": .string(try certificates.joinFile.read().text ?? "")]
            : ["cluster": .string(history.founderList)]
        let identity =
            try read(NodePods.certificateFiles, in: certificates)
            + [(NodePods.settingsFile, Bytes(settings.text))]
        var all = [(Kubernetes.identitySecret(ofPod: node.name), identity)]
        if deployment.masterKey == .generated {
            let key = try read(folder.masterKey(of: node))
            all.append((Kubernetes.keySecret(ofPod: node.name), [(NodePods.keyFile, key)]))
        }
        return all.map {
            secret($0, of: workload(Kubernetes.nodes), $1).adding(["immutable": true])
        }
    }

    private func clients() throws(SecurityError) -> [JSON] {
        let named = (0..<min(record.count, Self.endpointsMax)).map { node($0).endpoint }
        let anyPod = "\(kubernetes.address(of: Kubernetes.nodes)):\(deployment.port)"
        let endpoints = (named + [anyPod]).joined(separator: ",")
        var items: [JSON] = []
        if let backup = deployment.backup {
            let pods = ClientPods(workload: workload(Kubernetes.backup), endpoints: endpoints)
            items.append(secret(pods.secret, of: pods.workload, try files(of: Principal.backup)))
            items += pods.objects(of: backup)
        }
        if let gateway = deployment.gateway {
            let pods = ClientPods(workload: workload(Kubernetes.gateway), endpoints: endpoints)
            items.append(secret(pods.secret, of: pods.workload, try files(of: Principal.gateway)))
            items += pods.objects(of: gateway)
        }
        let jobs = MonitorFiles(of: deployment).jobs(certificates: Self.prometheusFolder)
        let files = try files(of: Principal.prometheus) + [("jobs.yml", Bytes(jobs.fileText))]
        return items + [secret(Self.prometheus, of: workload(Kubernetes.nodes), files)]
    }

    private func secret(_ name: String, of workload: Workload, _ files: [(String, Bytes)]) -> JSON {
        let data = files.map { JSON.Member($0, .string(Base64.encode($1))) }
        return workload.object("v1", "Secret", named: name, ["data": .object(data)])
    }

    private func files(of client: String) throws(SecurityError) -> [(String, Bytes)] {
        try read(["ca.pem", "client.pem", "client.key"], in: folder.certificates(ofClient: client))
    }

    private func read(_ names: [String], in certificates: CertificateFolder) throws(SecurityError)
        -> [(String, Bytes)]
    {
        try names.map { name throws(SecurityError) in
            (name, try read(PrivateFile(name, in: certificates.path)))
        }
    }

    private func read(_ file: PrivateFile) throws(SecurityError) -> Bytes {
        isDryRun && !file.exists ? Bytes() : try file.read()
    }
}
