import TenonText

/// The objects that run a client of the cluster: the backup agent or the gateways.
struct ClientPods {
    /// The operator's secret with the files `credentials` and `ca.pem` for an S3 store.
    static let s3Secret: String = "tenon-s3"
    private static let certificates: String = "/etc/tenon"
    private static let s3Folder: String = "/etc/tenon-s3"
    private static let backupVolume: String = "/backup"
    private static let backupMemoryBytes: UInt64 = 1 << 30
    private static let gatewayMemoryBytes: UInt64 = 3 << 30

    let workload: Workload
    /// The value of `TENON_ENDPOINTS`.
    let endpoints: String

    /// The secret with the client's certificate. A renewal changes it, so each folder has its own.
    var secret: String { "\(workload.name)-\(workload.owner)" }

    /// Returns the agent's Deployment. A new pod takes over when the old one has missed three rounds.
    func objects(of backup: Deployment.Backup) -> [JSON] {
        var (location, variables) = (backup.location, backup.environment)
        let (volume, path): (JSON, String)
        if let claim = workload.kubernetes.backupClaim {
            (volume, path) = (
                ["persistentVolumeClaim": ["claimName": .string(claim)]], Self.backupVolume
            )
            location = path + location
        } else {
            (volume, path) = (Self.volume(ofSecret: Self.s3Secret), Self.s3Folder)
            variables.append(("AWS_SHARED_CREDENTIALS_FILE", path + "/credentials"))
            // The image trusts no CA.
            if !backup.environment.contains(where: { $0.value.hasPrefix("http://") }) {
                variables.append(("AWS_CA_BUNDLE", path + "/ca.pem"))
            }
        }
        let container: JSON = [
            "args": .strings(["backup", "run", "--to=" + location] + backup.options),
            "env": .array(clientVariables + variables.map { Workload.variable($0.name, $0.value) }),
            "resources": Workload.resources(cpu: "100m", memoryBytes: Self.backupMemoryBytes),
            "volumeMounts": [certificatesMount, ["name": "store", "mountPath": .string(path)]],
        ]
        let pod: JSON = ["volumes": [certificatesVolume, volume.adding(["name": "store"])]]
        // Often, only one machine at a time can mount a claim.
        let strategy: JSON = ["type": "Recreate"]
        return [
            workload.deployment(replicas: 1, container: container, pod: pod, strategy: strategy)
        ]
    }

    func objects(of gateway: Deployment.Gateway) -> [JSON] {
        let (port, monitorPort) = (Deployment.Gateway.port, Deployment.Gateway.monitorPort)
        let address = workload.kubernetes.address(of: Kubernetes.gateway)
        let container: JSON = [
            "command": ["tenon-gateway", "serve"],
            "args": .strings([
                "--keyspace=\(gateway.keyspace)", "--listen=0.0.0.0:\(port)",
                "--advertise=[$(POD_IP)]:\(port)", "--advertise-clients=\(address):\(port)",
                "--monitor=0.0.0.0:\(monitorPort)",
            ]),
            "env": .array([Workload.addressVariable] + clientVariables),
            "resources": Workload.resources(cpu: "500m", memoryBytes: Self.gatewayMemoryBytes),
            // The service stops sending new connections before the gateway hands over.
            "lifecycle": ["preStop": ["sleep": ["seconds": 5]]],
            "volumeMounts": [certificatesMount],
        ]
        let probes = Workload.probes(
            port: monitorPort, scheme: "HTTP", live: "/livez", ready: "/readyz")
        let pod: JSON = [
            "affinity": ["nodeAffinity": workload.nodeAffinity],
            // A gateway has no volume, so it may leave a lost zone.
            "topologySpreadConstraints": [workload.spreading.adding(["nodeTaintsPolicy": "Honor"])],
            "volumes": [certificatesVolume],
        ]
        return [
            workload.service(isHeadless: false, ports: ["etcd": port]),
            workload.service(
                named: Kubernetes.gatewayPeers, isHeadless: true,
                ports: ["etcd": port, "monitor": monitorPort]),
            workload.disruptionBudget,
            workload.deployment(
                replicas: gateway.hosts.count, container: container.adding(probes), pod: pod,
                strategy: ["rollingUpdate": ["maxUnavailable": 0, "maxSurge": 1]]),
        ]
    }

    private var clientVariables: [JSON] {
        [
            Workload.variable("TENON_ENDPOINTS", endpoints),
            Workload.variable("TENON_CERTS", Self.certificates),
        ]
    }

    private var certificatesMount: JSON {
        ["name": "certs", "mountPath": .string(Self.certificates), "readOnly": true]
    }

    private var certificatesVolume: JSON { Self.volume(ofSecret: secret).adding(["name": "certs"]) }

    private static func volume(ofSecret name: String) -> JSON {
        ["secret": ["secretName": .string(name), "defaultMode": .secretMode]]
    }
}
