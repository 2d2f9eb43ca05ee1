import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// The section "kubernetes" of a topology file, and the names that follow from it.
///
/// Each pod stands as a host in the ``Deployment``, because no two nodes share a machine.
struct Kubernetes: Sendable {
    /// The labels `topology.kubernetes.io/region` and `…/zone` of a machine.
    struct Place: Sendable {
        let city: String
        let zone: String

        var text: String { "\(city)/\(zone)" }
    }

    /// The names of the workloads. The pod of a node has this name and its ordinal.
    static let nodes: String = "tenon"
    static let backup: String = "tenon-backup"
    static let gateway: String = "tenon-gateway"
    /// The service with the address of each gateway, for Prometheus.
    static let gatewayPeers: String = "tenon-gateways"
    /// The mount point of a node's volume. Its top folder can contain files such as `lost+found`.
    static let volume: String = "/var/lib/tenon"
    static let data: String = volume + "/data"
    /// The file for kubectl, relative to the ``DeploymentFolder``.
    static let manifests: String = "manifests.json"

    var namespace: String
    var image: String
    var places: [Place]
    var storageBytes: UInt64
    /// Nil for the default class.
    var storageClass: String?
    var cores: Int
    var memoryBytes: UInt64
    /// Further settings of `tenon serve`.
    var settings: [JSON.Member] = []
    /// The claim with the backup's folder; nil for a backup in S3.
    var backupClaim: String?

    static func pod(_ ordinal: Int) -> String { "\(nodes)-\(ordinal)" }

    /// Returns nil for a name that no pod of a node has.
    static func ordinal(ofPod name: String) -> Int? {
        Int(name.dropFirst(nodes.count + 1)).flatMap { $0 >= 0 && pod($0) == name ? $0 : nil }
    }

    /// Returns the name of the secret with a node's certificate, and its way into the cluster.
    static func identitySecret(ofPod pod: String) -> String { pod + "-identity" }
    static func keySecret(ofPod pod: String) -> String { pod + "-key" }

    /// Returns the name of a service or of one of its pods, which resolves in all namespaces.
    func address(of service: String, pod: String? = nil) -> String {
        [pod, service, namespace, "svc"].compactMap { $0 }.joined(separator: ".")
    }

    /// Returns the host of a node. The scheduler may give the places to the pods in another order.
    func host(ofNode ordinal: Int) -> Deployment.Host {
        var host = host(Self.pod(ordinal), ordinal, in: Self.nodes)
        (host.data, host.settings) = ([Self.data], settings)
        return host
    }

    func host(ofGateway ordinal: Int) -> Deployment.Host {
        host("\(Self.gateway)-\(ordinal)", ordinal, in: Self.gatewayPeers)
    }

    /// The names under which clients of etcd reach any gateway.
    var gatewayAddresses: [String] { [Self.gateway, address(of: Self.gateway)] }

    /// Throws unless the zones of the `remaining` members differ by at most one node. Otherwise,
    /// the scheduler would refuse the next pod of the fullest zone, whose volume is in that zone.
    func requireBalance(of remaining: [Directory.Node]) throws(SecurityError) {
        let zones = remaining.map { try? Locality(parsing: $0.locality).name(at: "dc") }
        let counts = places.map { place in zones.count { $0 == place.zone } }
        guard let most = counts.max(), counts.contains(where: { $0 + 1 < most }) else { return }
        let list = zip(places, counts).map { "\($1) in \($0.zone)" }.joined(separator: ", ")
        throw SecurityError(
            "the remaining nodes would stand as \(list), and a restarted pod could not be "
                + "scheduled: choose another number of \"nodes\"")
    }

    private func host(_ pod: String, _ ordinal: Int, in service: String) -> Deployment.Host {
        let place = places[ordinal % places.count]
        return Deployment.Host(
            name: pod, address: address(of: service, pod: pod), city: place.city, dc: place.zone)
    }
}
