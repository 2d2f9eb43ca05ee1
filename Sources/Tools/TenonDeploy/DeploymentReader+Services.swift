import TenonCore
import TenonServer
import TenonText
import TenonWire

/// The sections of the services beside the nodes.
extension DeploymentReader {
    /// The most gateways on Kubernetes.
    private static let gatewaysMax: Int = 16
    /// The most agents or monitors. A cluster keeps the records of eight backups.
    private static let copiesMax: Int = 4
    /// The two spellings of the field that places a service.
    private static let hostFields: [String] = ["hosts", "host"]

    mutating func takeBackup(_ file: Section) throws(JSONError) {
        guard !file.isOff("backup") else { return }
        guard let json = file.fields["backup"] else {
            throw JSONError(
                "\"backup\" is missing: give {\"to\": \"s3://BUCKET/PATH\"}, a folder, or false")
        }
        let places = deployment.kubernetes == nil ? Self.hostFields : ["claim"]
        let section = try Section(
            json, "\"backup\"",
            of: places + [
                "to", "every", "rpo", "keep", "endpoint", "region", "allowHTTP", "shared",
            ])
        var backup = try Deployment.Backup(
            location: section.required("to", .location),
            hosts: hosts(in: section) ?? ServicePlaces(of: deployment).standardHosts(), options: [])
        try takeTimes(of: &backup, section)
        for (name, variable) in [("endpoint", "AWS_ENDPOINT_URL"), ("region", "AWS_REGION")] {
            guard let value = try section.text(name, .word) else { continue }
            guard backup.isInS3 else { throw section.problem(name, "needs a backup in S3") }
            backup.environment.append((variable, value))
        }
        if try allowsHTTP(section) { backup.environment.append(("AWS_ALLOW_HTTP", "true")) }
        backup.isLocal = !backup.isInS3 || backup.store.map(Self.isLoopback) == true
        backup.isShared = try section.fields["shared"]?.flag() ?? false
        if deployment.kubernetes != nil {
            backup.hosts = [Kubernetes.backup]
            try takeClaim(of: backup, section)
        } else if !backup.isInS3 {
            try checkFolder(of: backup, section)
        }
        deployment.backup = backup
    }

    /// Reads the time between the rounds, and the time for which they stay.
    private func takeTimes(of backup: inout Deployment.Backup, _ section: Section) throws(JSONError)
    {
        // A standby reports a backup whose newest round is five minutes old.
        let every = try section.time("every", like: "60s", to: isPair ? "2m" : "10m")
        var rpo = try section.time("rpo", like: "60s", from: "5s", to: isPair ? "10m" : "50m")
        guard every == nil || rpo == nil else {
            throw section.problem("rpo", "sets the time between the rounds: remove \"every\"")
        }
        var keep = try section.time("keep", like: "30d", to: "36500d")
        if isPair, every == nil, rpo == nil {
            // Rounds of a second need a full backup every two hours.
            rpo = ("5s", .seconds(5))
            backup.hasShortDefault = keep == nil
            keep = keep ?? ("24h", .days(1))
        }
        backup.rpo = rpo?.span
        backup.keep = keep?.span ?? .days(30)
        backup.options = [
            rpo.map { "--rpo=\($0.text)" } ?? "--every=\(every?.text ?? "60s")",
            "--keep=\(keep?.text ?? "30d")",
        ]
    }

    /// Whether the host of a URL is the machine that uses it.
    private static func isLoopback(_ url: String) -> Bool {
        let host = url.trimmingPrefix("http://").trimmingPrefix("https://").prefix {
            !":/".contains($0)
        }
        return NetworkAddress(host: String(host), port: 1).isLoopback
    }

    /// Refuses an endpoint without TLS here, because the agent would refuse it on its host.
    private func allowsHTTP(_ section: Section) throws(JSONError) -> Bool {
        if try section.fields["allowHTTP"]?.flag() == true { return true }
        guard let endpoint = try section.text("endpoint", .word), endpoint.hasPrefix("http://")
        else { return false }
        guard Self.isLoopback(endpoint) else {
            throw section.problem(
                "endpoint", "has no TLS: use https://, or accept this with \"allowHTTP\": true")
        }
        return false
    }

    private mutating func takeClaim(of backup: Deployment.Backup, _ section: Section)
        throws(JSONError)
    {
        let claim = try Kubernetes.objectName("claim", in: section)
        guard (claim == nil) == backup.isInS3 else {
            throw section.problem(
                "claim",
                backup.isInS3
                    ? "cannot stand beside a backup in S3"
                    : "is missing: name the PersistentVolumeClaim with the folder")
        }
        deployment.kubernetes?.backupClaim = claim
    }

    private func checkFolder(of backup: Deployment.Backup, _ section: Section) throws(JSONError) {
        try requireVisible(backup.location, "to", section)
        guard try hosts(in: section) != nil else {
            throw section.problem("hosts", "is missing: name the hosts with the folder")
        }
        for node in deployment.nodes
        where backup.hosts.contains(node.host.name)
            && (node.data + "/").overlaps(path: backup.location + "/")
        {
            throw section.problem("to", "overlaps the data of \(node.name)")
        }
    }

    /// - Parameter otherHosts: the hosts of the standby, which can have gateways too.
    mutating func takeGateway(_ file: Section, otherHosts: [Deployment.Host]) throws(JSONError) {
        guard let json = file.fields["gateway"], !file.isOff("gateway") else { return }
        let place = deployment.kubernetes == nil ? "hosts" : "pods"
        let section = try Section(json, "\"gateway\"", of: [place, "keyspace"])
        let gateway = try Deployment.Gateway(
            hosts: deployment.kubernetes == nil
                ? hosts("hosts", in: section, or: otherHosts) : addPods(section),
            keyspace: section.text("keyspace", .name) ?? "etcd")
        guard !gateway.hosts.isEmpty else { throw section.problem("hosts", "must name a host") }
        // A gateway's keyspace has a single tablet.
        let listed = deployment.keyspaces.first { $0.name == gateway.keyspace }
        guard listed?.settings.splitAboveBytes ?? 0 == 0 else {
            throw section.problem("keyspace", "must not split: remove its \"split-above\"")
        }
        deployment.keyspaces.removeAll { $0.name == gateway.keyspace }
        try addKeyspace(gateway.keyspace, (listed?.options ?? []) + ["--split-above=never"])
        deployment.gateway = gateway
    }

    /// Adds a host for each gateway's pod, and returns their names.
    private mutating func addPods(_ section: Section) throws(JSONError) -> [String] {
        guard let kubernetes = deployment.kubernetes else { return [] }
        let count = try section.number("pods", in: 1...Self.gatewaysMax) ?? 2
        let pods = (0..<count).map(kubernetes.host(ofGateway:))
        deployment.hosts += pods
        return pods.map(\.name)
    }

    mutating func takeMonitor(_ file: Section) throws(JSONError) {
        guard !file.isOff("monitor") else { return }
        // On Kubernetes, the operator has their own Prometheus.
        let isOnHosts = deployment.kubernetes == nil
        let places = ServicePlaces(of: deployment)
        if isOnHosts {
            let ofBackup = deployment.backup?.hosts ?? []
            deployment.monitor.hosts =
                ofBackup.count > 1 ? ofBackup : places.standardHosts(beginningWith: ofBackup.first)
        }
        if let json = file.fields["monitor"], (try? json.flag()) != true {
            try takeMonitor(json, isOnHosts: isOnHosts)
        }
    }

    private mutating func takeMonitor(_ json: JSONField, isOnHosts: Bool) throws(JSONError) {
        let section = try Section(
            json, "\"monitor\"", of: (isOnHosts ? Self.hostFields : []) + ["alertmanagers"])
        deployment.monitor.hosts = try hosts(in: section) ?? deployment.monitor.hosts
        guard section.fields["alertmanagers"] != nil else { return }
        deployment.monitor.alertmanagers = try section.texts("alertmanagers", .endpoint)
    }

    /// Returns the hosts of the agents or of the monitors; nil if the section names none.
    private func hosts(in section: Section) throws(JSONError) -> [String]? {
        let given = Self.hostFields.filter { section.fields[$0] != nil }
        guard let field = given.first else { return nil }
        guard given.count == 1 else {
            throw section.problem("host", "stands beside \"hosts\": remove it")
        }
        let names = try hosts(field, in: section)
        guard (1...Self.copiesMax).contains(names.count) else {
            throw section.problem(field, "must name 1 to \(Self.copiesMax) hosts")
        }
        return names
    }

    /// Returns the hosts that a field names.
    private func hosts(_ name: String, in section: Section, or others: [Deployment.Host] = [])
        throws(JSONError) -> [String]
    {
        let names = try section.texts(name, .name)
        for host in names where !(deployment.hosts + others).contains(where: { $0.name == host }) {
            throw section.problem(name, "names \(host), which is not in \"hosts\"")
        }
        guard Set(names).count == names.count else {
            throw section.problem(name, "names a host twice")
        }
        return names
    }
}
