import TenonCore
package import TenonText
package import TenonWire

/// The cluster that a topology file describes. ``DeploymentReader`` has checked all values.
package struct Deployment: Sendable {
    /// A machine. One without nodes runs only the backup agent, a gateway or Prometheus.
    package struct Host: Sendable {
        package var name: String
        /// A host name or an IP address, without brackets.
        package var address: String
        package var city: String
        package var dc: String
        var isWitness: Bool = false
        /// The data directory of each node.
        var data: [String] = []
        /// Further settings of `tenon serve`.
        var settings: [JSON.Member] = []

        /// Returns `HOST:PORT`.
        func endpoint(port: Int) -> String {
            address.contains(":") ? "[\(address)]:\(port)" : "\(address):\(port)"
        }

        /// Returns the address on which a service listens. A host often resolves its own name to
        /// loopback, so a name stands for all addresses.
        func listener(port: Int) -> String {
            let isNumeric = address.contains(":") || !address.contains(where: \.isLetter)
            return isNumeric ? endpoint(port: port) : "0.0.0.0:\(port)"
        }
    }

    package struct Node: Sendable {
        package let name: String
        package let host: Host
        let port: Int
        let data: String

        /// The port for metrics, health checks and HTTPS.
        var httpPort: Int { port + 100 }
        var endpoint: String { host.endpoint(port: port) }
        var httpEndpoint: String { host.endpoint(port: httpPort) }
        package var isWitness: Bool { host.isWitness }
        var locality: String { "city=\(host.city),dc=\(host.dc),host=\(host.name)" }
    }

    package struct Keyspace: Sendable {
        package let name: String
        /// The options of `tenon keyspace create`.
        let options: [String]
        package let settings: KeyspaceSettings
        /// The options that each cluster of a pair chooses for itself, and their settings.
        var placement: (options: [String], settings: KeyspaceSettings) = ([], KeyspaceSettings())

        /// The options that a standby gets from its primary.
        var mirroredOptions: [String] { options.filter { !placement.options.contains($0) } }
    }

    /// The source of the nodes' master keys.
    enum MasterKey: Hashable, Sendable {
        /// The cluster is not encrypted.
        case none
        /// Each node gets a key of its own, in a file.
        case generated
        /// The value of `tenon serve --master-key`.
        case given(String)
    }

    struct Backup: Sendable {
        /// An absolute path, or `s3://BUCKET/PATH`.
        var location: String
        /// The hosts of the agents. A follower runs on the first.
        var hosts: [String]
        /// The options of `tenon backup run` besides `--to`.
        var options: [String]
        /// The variables that name an S3 store.
        var environment: [(name: String, value: String)] = []
        var rpo: TimeSpan?
        var keep: TimeSpan = .zero
        /// Whether ``keep`` is the default of a pair, which is shorter than that of a single cluster.
        var hasShortDefault: Bool = false
        /// Whether the location is a folder or a loopback address, which other hosts may not see.
        var isLocal: Bool = false
        /// Whether the file confirms that all agents and the partner's follower see the same files.
        var isShared: Bool = false

        /// Whether each agent makes a backup of its own. Otherwise, the agents take turns.
        var isKeptOnEachHost: Bool { isLocal && !isShared && hosts.count > 1 }
        var isInS3: Bool { location.hasPrefix("s3://") }
        /// The endpoint of the S3 store; nil for a folder and for AWS.
        var store: String? { environment.first { $0.name == "AWS_ENDPOINT_URL" }?.value }
    }

    struct Gateway: Sendable {
        /// The port for etcd's clients.
        static let port: Int = 2379
        /// The port for metrics and health checks.
        static let monitorPort: Int = 2381

        var hosts: [String]
        var keyspace: String
    }

    struct Monitor: Sendable {
        /// The hosts on which the role installs Prometheus; none if the operator has their own.
        var hosts: [String] = []
        /// `HOST:PORT` of each Alertmanager.
        var alertmanagers: [String] = []
    }

    package var hosts: [Host] = []
    /// The person with each duty. Empty if `admin` keeps all duties.
    var persons: [Duty: String] = [:]
    /// The port of each host's first node. Further nodes have the next ports.
    var port: Int = 7501
    package var keyspaces: [Keyspace] = []
    var masterKey: MasterKey = .generated
    var backup: Backup?
    var gateway: Gateway?
    var monitor: Monitor = Monitor()
    /// Nil for a cluster on hosts.
    var kubernetes: Kubernetes?
    package var side: Side = .first
    /// The value of `tenon standby run --delay`, for the cluster that is the standby at the time.
    var delay: String?
    /// The storage of ``partner``, with at most one element.
    var partners: [Deployment] = []

    /// All nodes. The first node of a host has the host's name, so a further one renames none.
    package var nodes: [Node] {
        hosts.flatMap { host in
            host.data.enumerated().map { place, data in
                Node(
                    name: Self.nodeName(on: host.name, at: place), host: host, port: port + place,
                    data: data)
            }
        }
    }

    static func nodeName(on host: String, at place: Int) -> String {
        place == 0 ? host : "\(host)-\(place + 1)"
    }

    /// Returns the client that has a duty.
    package func principal(with duty: Duty) -> String {
        persons[duty] ?? AccessRules.firstPrincipal
    }

    /// The value of `TENON_ENDPOINTS`.
    package var endpoints: String {
        nodes.filter { !$0.isWitness }.map(\.endpoint).joined(separator: ",")
    }

    /// The addresses for the operator, who reaches pods through a forwarded port.
    package var operatorEndpoints: String { kubernetes == nil ? endpoints : "127.0.0.1:\(port)" }

    /// Returns the names under which programs reach a node with HTTPS.
    func certifiedNames(of node: Node) -> [String] {
        [node.host.address] + (kubernetes.map { [$0.address(of: Kubernetes.nodes)] } ?? [])
    }

    /// The nodes as a directory would list them.
    package var members: [Directory.Node] {
        nodes.enumerated().map { place, node in
            Directory.Node(
                id: NodeID(UInt32(place + 1)), name: node.name, address: node.endpoint,
                locality: node.locality, isWitness: node.isWitness)
        }
    }

    /// The nodes of each datacenter, in which a misspelt place stands out.
    package var layout: TextTable {
        let places = Dictionary(grouping: nodes) { [$0.host.city, $0.host.dc] }
        let rows = places.map { place, nodes in
            place + [
                nodes.map { $0.name + ($0.isWitness ? " (witness)" : "") }.joined(separator: ", ")
            ]
        }
        return TextTable(
            header: ["city", "dc", "nodes"], rows: rows.sorted { $0.lexicographicallyPrecedes($1) })
    }

    /// The choices for this cluster that an operator should know about.
    var ownWarnings: [String] {
        var warnings = ServicePlaces(of: self).singlePoints
        if masterKey == .none { warnings.append("disks and backups are not encrypted") }
        if persons.isEmpty { warnings.append("admin has all duties: give \"persons\"") }
        if backup == nil { warnings.append("there is no backup") }
        if let backup, !backup.isInS3, !backup.isShared,
            backup.hosts.allSatisfy(nodes.map(\.host.name).contains)
        {
            let names = backup.hosts.joined(separator: " and ")
            warnings.append(
                "the backup is on \(names), beside a node: mount other storage at "
                    + "\(backup.location), or use S3")
        }
        if let claim = kubernetes?.backupClaim {
            warnings.append(
                "the backup is in the claim \(claim): its storage must outlast this Kubernetes, "
                    + "or use S3")
        }
        if !monitor.hosts.isEmpty, monitor.alertmanagers.isEmpty {
            warnings.append("alerts reach no person: give \"alertmanagers\" in \"monitor\"")
        }
        if monitor.hosts.count > 1, monitor.alertmanagers.count == 1 {
            warnings.append(
                "all alerts depend on \(monitor.alertmanagers[0]): add an Alertmanager in another "
                    + "place to \"alertmanagers\"")
        }
        for host in hosts
        where host.data.count > 1 && !host.settings.contains(where: { $0.name == "cores" }) {
            warnings.append(
                "each node of \(host.name) would start threads for all cores: give \"cores\" in "
                    + "its \"settings\"")
        }
        return warnings
    }
}
