import TenonCore
import TenonText

/// The settings of Prometheus. Each monitor watches all nodes, also those of the partner.
struct MonitorFiles {
    /// The alert that always fires, as in `alerts.yml`.
    private static let heartbeat: String = "TenonMonitorAlive"

    private let deployment: Deployment

    init(of deployment: Deployment) { self.deployment = deployment }

    /// Returns the text of `prometheus.yml`.
    ///
    /// - Parameter host: nil for the operator's own Prometheus.
    func settings(on host: Deployment.Host?) -> String {
        var rules: [String] = ["/usr/share/tenon/alerts.yml"]
        if deployment.gateway != nil { rules.append("/usr/share/tenon/gateway-alerts.yml") }
        let receivers = deployment.monitor.alertmanagers
        let labels: JSON = [
            "tenon_runbooks": .string("https://\(nearestNode(to: host))/console/runbooks"),
            "tenon_monitor": .string(host?.name ?? "own"),
        ]
        // An Alertmanager joins the alerts of all monitors if their labels are equal. Only the
        // heartbeat names its monitor.
        let relabeling: JSON = [
            [
                "source_labels": ["alertname", "tenon_monitor"],
                "regex": .string(Self.heartbeat + ";(.*)"), "target_label": "monitor",
            ],
            ["action": "labeldrop", "regex": "tenon_runbooks|tenon_monitor"],
        ]
        let settings: JSON = [
            "global": [
                "scrape_interval": "5s", "evaluation_interval": "5s", "external_labels": labels,
            ],
            "rule_files": .strings(rules),
            "alerting": [
                "alert_relabel_configs": relabeling,
                "alertmanagers": receivers.isEmpty ? [] : [["static_configs": targets(receivers)]],
            ],
            "scrape_configs": jobs(certificates: "certs"),
        ]
        return settings.fileText
    }

    /// Returns the jobs of Prometheus, which finds its own files in the folder `certificates`.
    func jobs(certificates: String) -> JSON {
        let tls: JSON = [
            "ca_file": .string(certificates + "/ca.pem"),
            "cert_file": .string(certificates + "/client.pem"),
            "key_file": .string(certificates + "/client.key"),
        ]
        let jobs = deployment.clustersOfFile.map { cluster -> JSON in
            [
                "job_name": cluster.side == .first ? "tenon" : "tenon-standby", "scheme": "https",
                "tls_config": tls, "static_configs": targets(cluster.nodes.map(\.httpEndpoint)),
            ]
        }
        return .array(jobs + (deployment.gateway.map { [job(of: $0)] } ?? []))
    }

    private func job(of gateway: Deployment.Gateway) -> JSON {
        let port = Deployment.Gateway.monitorPort
        guard let kubernetes = deployment.kubernetes else {
            let hosts = deployment.clustersOfFile.flatMap(\.hosts)
            let list = hosts.filter { gateway.hosts.contains($0.name) }
            return [
                "job_name": "tenon-gateway",
                "static_configs": targets(list.map { $0.endpoint(port: port) }),
            ]
        }
        let pods: JSON = [
            "names": [.string(kubernetes.address(of: Kubernetes.gatewayPeers))], "type": "A",
            "port": .integer(port),
        ]
        return ["job_name": "tenon-gateway", "dns_sd_configs": [pods]]
    }

    private func targets(_ list: [String]) -> JSON { [["targets": .strings(list)]] }

    /// Returns the node that most likely still serves the runbooks when this monitor sends an alert.
    private func nearestNode(to host: Deployment.Host?) -> String {
        let nodes = deployment.nodes
        let near = FailureLevel.allCases.lazy.compactMap { level in
            nodes.first { $0.host.place(at: level) == host?.place(at: level) }
        }
        return (near.first ?? nodes[0]).httpEndpoint
    }
}
