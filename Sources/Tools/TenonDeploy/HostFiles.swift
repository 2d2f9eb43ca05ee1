import TenonAuthority
import TenonSecurity
import TenonText
import TenonWire

/// The files without secrets for hosts with systemd, and for Ansible.
///
/// The units themselves come with the package. These files only add drop-ins, so a new package also
/// brings its new protections.
struct HostFiles {
    let deployment: Deployment
    let history: DeploymentHistory
    private let folder: DeploymentFolder

    init(_ deployment: Deployment, _ history: DeploymentHistory, _ folder: DeploymentFolder) {
        (self.deployment, self.history, self.folder) = (deployment, history, folder)
    }

    /// The text of each file, by its path in the folder.
    var all: [(name: String, text: String)] {
        var files: [(name: String, text: String)] = []
        for node in deployment.nodes {
            let founders = history.isFounder(node) ? history.founderList : nil
            let settings = NodeSettings.file(of: node, founders: founders, deployment.masterKey)
            files.append((DeploymentFolder.name(of: node) + "/node.json", settings.fileText))
            files.append(dropIn(of: node))
        }
        for host in deployment.hosts {
            if let backup = backup(on: host) { files.append(dropIn(of: backup, on: host)) }
            if let backup = partnerBackup(on: host) {
                files.append(dropIn(following: backup, on: host))
            }
            if deployment.monitor.hosts.contains(host.name) {
                files.append(("hosts/\(host.name)/prometheus.yml", monitors.settings(on: host)))
            }
            if let gateway = gateway(on: host) { files.append(dropIn(of: gateway, on: host)) }
        }
        return files + common
    }

    /// The files that a cluster on Kubernetes has too.
    var common: [(name: String, text: String)] {
        [("prometheus/prometheus.yml", monitors.settings(on: nil)), ("env", environment)]
    }

    private var monitors: MonitorFiles { MonitorFiles(of: deployment) }

    private func backup(on host: Deployment.Host) -> Deployment.Backup? {
        deployment.backup?.hosts.contains(host.name) == true ? deployment.backup : nil
    }

    /// Returns the backup that the host's follower reads. The follower runs beside the first agent.
    private func partnerBackup(on host: Deployment.Host) -> Deployment.Backup? {
        deployment.backup?.hosts.first == host.name ? deployment.partner?.backup : nil
    }

    private func gateway(on host: Deployment.Host) -> Deployment.Gateway? {
        deployment.gateway?.hosts.contains(host.name) == true ? deployment.gateway : nil
    }

    // MARK: Units

    private func dropIn(of node: Deployment.Node) -> (String, String) {
        let own = NodeSettings.folder(of: node)
        return dropIn(
            "tenon@\(node.name)", on: node.host,
            running: "tenon serve --config \(own)/node.json",
            mounted: node.data,
            // This file exists only during the founding of the cluster.
            with: ["EnvironmentFile=-/run/tenon-founding", "ReadWritePaths=\(own)/certs"])
    }

    private func dropIn(of backup: Deployment.Backup, on host: Deployment.Host) -> (String, String)
    {
        let options =
            ["--to=" + backup.location, "--locality=city=\(host.city),dc=\(host.dc)"]
            + backup.options + (backup.isKeptOnEachHost ? ["--name=" + host.name] : [])
        return dropIn(
            "tenon-backup", on: host, running: "tenon backup run " + options.joined(separator: " "),
            mounted: backup.isInS3 ? nil : backup.location,
            with: client("tenon-backup", of: deployment.endpoints, using: backup))
    }

    /// The follower does not wait for a mount, because a promotion needs it after the partner's loss.
    private func dropIn(following backup: Deployment.Backup, on host: Deployment.Host) -> (
        String, String
    ) {
        let options: [String?] = [
            "--from=" + backup.location,
            deployment.masterKey == .none ? nil : "--keys=/etc/tenon-standby/standby.key",
            deployment.delay.map { "--delay=" + $0 },
        ]
        // Only the user of the agents can read a backup in a folder.
        return dropIn(
            "tenon-standby", on: host,
            running: "tenon standby run " + options.compactMap(\.self).joined(separator: " "),
            mounted: nil,
            with: client("tenon-standby", of: deployment.endpoints, using: backup)
                + (backup.isInS3 ? [] : ["User=tenon-backup"]))
    }

    private func dropIn(of gateway: Deployment.Gateway, on host: Deployment.Host) -> (
        String, String
    ) {
        let (port, monitorPort) = (Deployment.Gateway.port, Deployment.Gateway.monitorPort)
        return dropIn(
            "tenon-gateway", on: host,
            running: "tenon-gateway serve --keyspace=\(gateway.keyspace) "
                + "--listen=\(host.listener(port: port)) --advertise=\(host.endpoint(port: port)) "
                + "--monitor=\(host.listener(port: monitorPort))",
            mounted: nil, with: client("tenon-gateway", of: deployment.clientEndpoints, using: nil))
    }

    /// Returns the lines with the variables of a service that is a client of the cluster.
    private func client(_ service: String, of endpoints: String, using backup: Deployment.Backup?)
        -> [String]
    {
        var variables = [("TENON_ENDPOINTS", endpoints), ("TENON_CERTS", "/etc/" + service)]
        if let backup, backup.isInS3 {
            variables.append(("AWS_SHARED_CREDENTIALS_FILE", "/etc/\(service)/s3-credentials"))
            variables += backup.environment.map { ($0.name, $0.value) }
        }
        return variables.map { "Environment=\($0)=\($1)" }
    }

    /// - Parameter mounted: the folder that the service writes, and whose mount it waits for.
    private func dropIn(
        _ unit: String, on host: Deployment.Host, running command: String, mounted: String?,
        with lines: [String]
    ) -> (String, String) {
        let all =
            ["# Written by `tenon deploy render`."]
            + (mounted.map { ["[Unit]", "RequiresMountsFor=\($0)", ""] } ?? [])
            + ["[Service]", "Environment=", "EnvironmentFile="] + lines
            + (mounted.map { ["ReadWritePaths=\($0)"] } ?? [])
            + ["ExecStart=", "ExecStart=/usr/bin/" + command, ""]
        return (
            "hosts/\(host.name)/systemd/\(unit).service.d/topology.conf",
            all.joined(separator: "\n")
        )
    }

    // MARK: The operator's tools

    /// The cluster's group in Ansible's inventory.
    var group: JSON.Member {
        let hosts = deployment.hosts.map { JSON.Member($0.name, variables(of: $0)) }
        return JSON.Member(
            deployment.side == .first ? "tenon" : "tenon_standby",
            [
                "vars": ["tenon_operator": .string(deployment.principal(with: .operator))],
                "hosts": .object(hosts),
            ])
    }

    private func variables(of host: Deployment.Host) -> JSON {
        let nodes = deployment.nodes.filter { $0.host.name == host.name }.map { node -> JSON in
            [
                "name": .string(node.name), "data": .string(node.data),
                "founder": .bool(history.isFounder(node)),
                "has_master_key": .bool(deployment.masterKey == .generated),
            ]
        }
        let all: JSON = [
            "ansible_host": .string(host.address), "tenon_nodes": .array(nodes),
            "tenon_backup": .string(backup(on: host)?.location ?? ""),
            "tenon_gateway": .bool(gateway(on: host) != nil),
            "tenon_prometheus": .bool(deployment.monitor.hosts.contains(host.name)),
        ]
        guard let followed = partnerBackup(on: host) else { return all }
        return all.adding(["tenon_follower": .string(followed.location)])
    }

    private var environment: String {
        [
            ("TENON_ENDPOINTS", deployment.operatorEndpoints), ("TENON_CA", folder.authority.path),
            (
                "TENON_CERTS",
                folder.certificates(ofClient: deployment.principal(with: .operator)).path
            ),
        ].map { "export \($0)='\($1.replacing("'", with: #"'\''"#))'\n" }.joined()
    }
}
