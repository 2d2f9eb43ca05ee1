import TenonText

/// Pods with one unprivileged container, and the objects that select them.
struct Workload {
    private static let region: String = "topology.kubernetes.io/region"
    private static let zone: String = "topology.kubernetes.io/zone"
    /// The user and the group of the image.
    private static let user: Int = 65_532
    /// The silence of a machine after which a pod without data leaves it.
    private static let lostMachineSeconds: Int = 30

    /// The variables with a pod's own name, address and labels. A later value can use `$(POD)`.
    static let podVariable: JSON = variable("POD", from: "metadata.name")
    static let addressVariable: JSON = variable("POD_IP", from: "status.podIP")
    static let placeVariables: [JSON] = [
        variable("REGION", from: "metadata.labels['\(region)']"),
        variable("ZONE", from: "metadata.labels['\(zone)']"),
    ]

    let name: String
    let kubernetes: Kubernetes
    /// See ``PodRecord/owner``.
    let owner: String

    /// The label of all pods.
    var label: JSON { ["app.kubernetes.io/name": .string(name)] }

    // MARK: Objects

    /// Returns an object in the namespace, with `fields` after its metadata.
    func object(_ version: String, _ kind: String, named own: String? = nil, _ fields: JSON) -> JSON
    {
        let metadata: JSON = [
            "name": .string(own ?? name), "namespace": .string(kubernetes.namespace),
            "labels": label,
        ]
        let head: JSON = [
            "apiVersion": .string(version), "kind": .string(kind), "metadata": metadata,
        ]
        return head.adding(fields)
    }

    /// Returns a service. A headless one gives each pod a name, also before the pod is ready.
    func service(named own: String? = nil, isHeadless: Bool, ports: KeyValuePairs<String, Int>)
        -> JSON
    {
        let list = ports.map { name, port -> JSON in
            ["name": .string(name), "port": .integer(port)]
        }
        let spec: JSON = ["selector": label, "ports": .array(list)]
        let headless: JSON = ["clusterIP": "None", "publishNotReadyAddresses": true]
        return object(
            "v1", "Service", named: own, ["spec": isHeadless ? spec.adding(headless) : spec])
    }

    /// Lets one pod end at a time. A pod that is not ready may still vote, so it counts too.
    var disruptionBudget: JSON {
        let spec: JSON = [
            "maxUnavailable": 1, "selector": ["matchLabels": label],
        ]
        return object("policy/v1", "PodDisruptionBudget", ["spec": spec])
    }

    /// Returns a StatefulSet. Its pods start together, and only `deploy/kubernetes/restart` restarts them.
    ///
    /// - Parameters:
    ///   - container, pod, set: further fields of the container, the pod's spec and the set's spec.
    func statefulSet(replicas: Int, container: JSON, pod: JSON, set: JSON) -> JSON {
        let spec: JSON = [
            "serviceName": .string(name), "podManagementPolicy": "Parallel",
            // Kubernetes has given an earlier set a default, which must not stay.
            "updateStrategy": ["type": "OnDelete", "rollingUpdate": .null],
        ]
        let all = pods(replicas, container: container, pod: pod).adding(spec).adding(set)
        return object("apps/v1", "StatefulSet", ["spec": all])
    }

    /// Returns a Deployment. Unlike a StatefulSet, it replaces a pod whose machine is silent.
    func deployment(replicas: Int, container: JSON, pod: JSON, strategy: JSON) -> JSON {
        let tolerations = ["unreachable", "not-ready"].map { state -> JSON in
            [
                "key": .string("node.kubernetes.io/" + state), "operator": "Exists",
                "effect": "NoExecute", "tolerationSeconds": .integer(Self.lostMachineSeconds),
            ]
        }
        let all = pods(
            replicas, container: container, pod: pod.adding(["tolerations": .array(tolerations)]))
        return object("apps/v1", "Deployment", ["spec": all.adding(["strategy": strategy])])
    }

    private func pods(_ replicas: Int, container: JSON, pod: JSON) -> JSON {
        let labels = label.adding(["app.kubernetes.io/instance": .string(owner)])
        let standardContainer: JSON = [
            "name": .string(name), "image": .string(kubernetes.image),
            "securityContext": [
                "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
                "capabilities": ["drop": ["ALL"]],
            ],
        ]
        let security: JSON = [
            "runAsNonRoot": true, "runAsUser": .integer(Self.user), "fsGroup": .integer(Self.user),
            "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": ["type": "RuntimeDefault"],
        ]
        let standardPod: JSON = [
            "automountServiceAccountToken": false,
            // Kubernetes would otherwise set variables that begin with TENON_.
            "enableServiceLinks": false, "terminationGracePeriodSeconds": 40,
            "securityContext": security, "containers": [standardContainer.adding(container)],
        ]
        return [
            "replicas": .integer(replicas), "selector": ["matchLabels": labels],
            "template": ["metadata": ["labels": labels], "spec": standardPod.adding(pod)],
        ]
    }

    // MARK: Parts of a pod

    /// Allows only the machines in the file's places.
    var nodeAffinity: JSON {
        let terms = kubernetes.places.map { place -> JSON in
            let rules = [(Self.region, place.city), (Self.zone, place.zone)].map {
                key, value -> JSON in
                ["key": .string(key), "operator": "In", "values": [.string(value)]]
            }
            return ["matchExpressions": .array(rules)]
        }
        return [
            "requiredDuringSchedulingIgnoredDuringExecution": ["nodeSelectorTerms": .array(terms)]
        ]
    }

    /// Lets the zones differ by at most one pod.
    var spreading: JSON {
        [
            "topologyKey": .string(Self.zone), "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": ["matchLabels": label],
        ]
    }

    /// Returns the resources. A limit for processors would pause event loops, and cause elections.
    static func resources(cpu: String, memoryBytes: UInt64) -> JSON {
        let memory = quantity(memoryBytes)
        return ["requests": ["cpu": .string(cpu), "memory": memory], "limits": ["memory": memory]]
    }

    /// Returns a size as Kubernetes writes it, such as `4Gi`.
    static func quantity(_ bytes: UInt64) -> JSON {
        .string(String(ByteSize.text(of: bytes).dropLast()))
    }

    /// Returns the two probes, which ask `port` at the paths `live` and `ready`.
    static func probes(port: Int, scheme: String, live: String, ready: String) -> JSON {
        func request(_ path: String) -> JSON {
            ["path": .string(path), "port": .integer(port), "scheme": .string(scheme)]
        }
        return [
            "livenessProbe": ["httpGet": request(live), "timeoutSeconds": 5],
            "readinessProbe": ["httpGet": request(ready), "timeoutSeconds": 2, "periodSeconds": 2],
        ]
    }

    static func variable(_ name: String, _ value: String) -> JSON {
        ["name": .string(name), "value": .string(value)]
    }

    private static func variable(_ name: String, from path: String) -> JSON {
        ["name": .string(name), "valueFrom": ["fieldRef": ["fieldPath": .string(path)]]]
    }
}

extension JSON {
    /// The mode of a secret's files: only their owner and the pod's group read them.
    static let secretMode: JSON = .integer(0o440)

    /// Returns an object with the members of both objects.
    func adding(_ other: JSON) -> JSON {
        guard case .object(let own) = self, case .object(let further) = other else {
            preconditionFailure("only objects can be joined")
        }
        return .object(own + further)
    }
}
