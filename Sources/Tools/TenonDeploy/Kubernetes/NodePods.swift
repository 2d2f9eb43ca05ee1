import TenonText

/// The objects that run the nodes.
///
/// All pods have one template, which does not change with their number. So it lists the secrets of
/// further pods in advance, and each container mounts only the files under its pod's name.
struct NodePods {
    /// The files of a node's identity. `node.json` has either the founders or the nodes to join.
    static let certificateFiles: [String] = ["ca.pem", "node.pem", "node.key"]
    static let settingsFile: String = "node.json"
    static let keyFile: String = "master.key"
    /// The template lists secrets in blocks of this many pods. A further block restarts the pods.
    private static let podsOfBlock: Int = 16
    /// The ConfigMap that says whether empty volumes may become a cluster. Without it, they may not.
    private static let founded: String = "tenon-founded"
    private static let folder: String = "/etc/tenon"

    let workload: Workload
    let count: Int
    let port: Int
    let masterKey: Deployment.MasterKey

    private var kubernetes: Kubernetes { workload.kubernetes }
    private var httpPort: Int { port + 100 }

    /// Allows a new cluster until the first one has answered. The ban holds from the next start of
    /// each container on, restarts no pod, and cannot be undone by older manifests.
    func foundingRule(isFounded: Bool) -> JSON {
        workload.object(
            "v1", "ConfigMap", named: Self.founded,
            ["data": ["founding-wait": isFounded ? "never" : "3s"], "immutable": .bool(isFounded)])
    }

    var objects: [JSON] {
        [
            workload.service(isHeadless: true, ports: ["tenon": port, "https": httpPort]),
            workload.disruptionBudget,
            workload.statefulSet(
                replicas: count, container: container, pod: pod,
                set: ["volumeClaimTemplates": [claim]]),
        ]
    }

    private var container: JSON {
        let fields: JSON = [
            "args": ["serve", .string("--config=\(Self.folder)/\(Self.settingsFile)")],
            "env": .array(variables), "volumeMounts": .array(mounts),
            "resources": Workload.resources(
                cpu: "\(kubernetes.cores)", memoryBytes: kubernetes.memoryBytes),
        ]
        // A node answers /health/live while it reads its log, so it needs no startup probe.
        return fields.adding(
            Workload.probes(
                port: httpPort, scheme: "HTTPS", live: "/health/live", ready: "/health/ready"))
    }

    private var variables: [JSON] {
        let address = kubernetes.address(of: workload.name, pod: "$(POD)")
        var settings: [(name: String, value: String)] = [
            ("name", "$(POD)"), ("data", Kubernetes.data), ("node-certs", Self.folder),
            ("listen", "0.0.0.0:\(port)"), ("http", "0.0.0.0:\(httpPort)"),
            ("advertise", "\(address):\(port)"),
            // A node without a host in its locality counts as a host of its own.
            ("locality", "city=$(REGION),dc=$(ZONE)"),
        ]
        // Kubernetes expands `$(NAME)` in a value, and reads `$$` as `$`.
        func literal(_ text: String) -> String { text.replacing("$", with: "$$") }
        switch masterKey {
        case .none: break
        case .generated: settings.append(("master-key", "file:\(Self.folder)/\(Self.keyFile)"))
        case .given(let source): settings.append(("master-key", literal(source)))
        }
        for setting in kubernetes.settings {
            let text =
                if case .string(let text) = setting.value { text } else { setting.value.text }
            settings.append((setting.name, literal(text)))
        }
        let key: JSON = ["name": .string(Self.founded), "key": "founding-wait", "optional": true]
        let rule: JSON = ["name": "TENON_FOUNDING_WAIT", "valueFrom": ["configMapKeyRef": key]]
        return [Workload.podVariable] + Workload.placeVariables + [rule]
            + settings.map {
                Workload.variable(
                    "TENON_" + $0.name.uppercased().replacing("-", with: "_"), $0.value)
            }
    }

    /// Each file has its own mount. The kubelet empties a mounted folder when any secret changes.
    private var mounts: [JSON] {
        let files =
            Self.certificateFiles + [Self.settingsFile]
            + (masterKey == .generated ? [Self.keyFile] : [])
        let data: JSON = ["name": "data", "mountPath": .string(Kubernetes.volume)]
        return [data]
            + files.map { file -> JSON in
                [
                    "name": "secrets", "mountPath": .string("\(Self.folder)/\(file)"),
                    "subPathExpr": .string("$(POD)/\(file)"), "readOnly": true,
                ]
            }
    }

    private var pod: JSON {
        let apart: JSON = [
            "topologyKey": "kubernetes.io/hostname",
            "labelSelector": ["matchLabels": workload.label],
        ]
        // Without this number, a zone that has no machine yet would not count.
        let spreading = workload.spreading.adding(["minDomains": .integer(kubernetes.places.count)])
        let secrets: JSON = ["defaultMode": .secretMode, "sources": .array(secretSources)]
        return [
            "affinity": [
                "nodeAffinity": workload.nodeAffinity,
                "podAntiAffinity": ["requiredDuringSchedulingIgnoredDuringExecution": [apart]],
            ],
            "topologySpreadConstraints": [spreading],
            "volumes": [["name": "secrets", "projected": secrets]],
        ]
    }

    private var secretSources: [JSON] {
        let blocks = (count + Self.podsOfBlock - 1) / Self.podsOfBlock
        return (0..<blocks * Self.podsOfBlock).map(Kubernetes.pod).flatMap { pod -> [JSON] in
            func source(_ secret: String, _ files: [String]) -> JSON {
                let items = files.map { file -> JSON in
                    ["key": .string(file), "path": .string("\(pod)/\(file)")]
                }
                return [
                    "secret": ["name": .string(secret), "optional": true, "items": .array(items)]
                ]
            }
            let identity = source(
                Kubernetes.identitySecret(ofPod: pod), Self.certificateFiles + [Self.settingsFile])
            guard masterKey == .generated else { return [identity] }
            return [identity, source(Kubernetes.keySecret(ofPod: pod), [Self.keyFile])]
        }
    }

    private var claim: JSON {
        let spec: JSON = [
            "accessModes": ["ReadWriteOnce"],
            "resources": ["requests": ["storage": Workload.quantity(kubernetes.storageBytes)]],
        ]
        let named = kubernetes.storageClass.map { spec.adding(["storageClassName": .string($0)]) }
        return ["metadata": ["name": "data"], "spec": named ?? spec]
    }
}
