import FoundationEssentials
package import TenonCore
internal import TenonText

/// The settings and nodes of a local cluster, saved in `DIR/cluster.json`. Each later start of a
/// node uses these settings again.
package struct ClusterLayout: Hashable, Codable, Sendable {
    package struct Node: Hashable, Codable, Sendable {
        /// `n1`, `n2`, …
        package var name: String
        /// `HOST:PORT`.
        package var address: String
        /// The number that the directory gave to a node that joined; nil for a founder. The number
        /// of a founder follows from the founders' names: see ``number(of:)``.
        package var number: UInt32?
        /// The value of `tenon serve --locality`; nil for none.
        package var locality: String?
        /// The value of `tenon serve --distances`; nil for none.
        package var distances: String?
        /// Whether the node is a witness. Nil means no.
        package var witness: Bool?
        /// The value of `tenon serve --http`; nil for its default.
        package var http: String?
    }

    /// The version of the file format. A program refuses any other version.
    var format = 1
    /// The nodes, in the order of the numbers in their names.
    package var nodes: [Node]
    /// The nodes that formed the cluster; nil while they are the same as ``nodes``.
    package var founders: [Node]?
    /// The `--cluster` list of all nodes after their move; nil if they have not moved.
    var movedList: String?
    /// The number of data tablets; nil for the default of `tenon serve`.
    package var tablets: Int?
    /// Additional arguments for each `tenon serve`, in the form of a command line.
    package var serveOptions: [String]
    /// Whether the cluster has chosen its own ports, as with `--base-port 0`. Nil means no.
    var choosesPorts: Bool?

    static let newestFormat = 1
    /// The largest number of nodes. Local clusters serve for trials and tests, which need no more.
    package static let nodesMax = 12

    init(addresses: [String], tablets: Int?, serveOptions: [String]) {
        nodes = addresses.enumerated().map { place, address in
            Node(name: "n\(place + 1)", address: address)
        }
        self.tablets = tablets
        self.serveOptions = ClusterLayout.resolvingFlags(serveOptions)
    }

    /// Gives the nodes the localities and distances of `topology`, and marks the witnesses.
    mutating func spread(over topology: TopologyFile) {
        for (place, node) in topology.nodes.enumerated() {
            nodes[place].locality = node.locality
            nodes[place].witness = node.witness == true ? true : nil
            let distances = topology.distances(of: node)
            nodes[place].distances = distances.isEmpty ? nil : distances
        }
        // Only nodes with data form the cluster. The witnesses join later.
        let data = nodes.filter { $0.witness == nil }
        if data.count < nodes.count, founders == nil { founders = data }
        letDistancesBeKept()
    }

    /// Puts the nodes on the simulated hosts `h1`, `h2`, …, neighbours on the same host.
    mutating func spread(overHosts count: Int) throws(ClusterError) {
        guard (1...nodes.count).contains(count) else {
            throw .badSetting("--hosts \(count): give 1 to \(nodes.count), or more --nodes")
        }
        for place in nodes.indices {
            nodes[place].locality = "host=h\(place * count / nodes.count + 1)"
        }
    }

    /// The number of named hosts; nil if no node names one.
    package var hostCount: Int? {
        let count = Set(nodes.compactMap(\.place.host)).count
        return count == 0 ? nil : count
    }

    /// Returns the nodes on the simulated host with this name.
    package func nodes(onHost name: String) -> [Node] {
        nodes.filter { $0.place.name(at: "host") == name }
    }

    /// Adds `--enable-fault-injection` if a node has distances, because `tenon serve` refuses
    /// `--distances` without this option.
    mutating func letDistancesBeKept() {
        guard nodes.contains(where: { $0.distances != nil }), !takesFaults else { return }
        serveOptions.append(ClusterLayout.faultInjection)
    }

    /// Whether the nodes have the localities, distances and witnesses of `topology`.
    func stands(on topology: TopologyFile) -> Bool {
        guard topology.nodes.count == nodes.count else { return false }
        var spread = self
        spread.spread(over: topology)
        return spread.nodes == nodes
    }

    /// The cities of the nodes with data, sorted by name; empty if no node has a city.
    package var cities: [String] {
        Set(nodes.filter { $0.witness == nil }.compactMap { $0.domain(at: .city) }).sorted()
    }

    /// The value of `--cluster`, which must be equal on all founders.
    package var clusterList: String {
        movedList ?? (founders ?? nodes).map { "\($0.name)=\($0.address)" }.joined(separator: ",")
    }

    /// The loopback address on which all nodes listen.
    package var host: LoopbackHost { LoopbackHost(ofAddress: nodes.first?.address ?? "") }

    /// The addresses of all nodes, for the option `--endpoints` of clients.
    var endpoints: [String] { nodes.map(\.address) }

    /// Returns the arguments for the process of a node.
    package func serveArguments(of node: Node, data: String) -> [String] {
        var arguments = [
            "serve", "--name", node.name, "--data", data, "--listen", node.address,
        ]
        if isFounder(node) {
            arguments += ["--cluster", clusterList]
            if let tablets { arguments += ["--tablets", String(tablets)] }
        } else {
            let others = nodes.filter { $0.name != node.name }.map(\.address)
            arguments += ["--join", others.joined(separator: ",")]
            if let movedList { arguments += ["--cluster", movedList] }
            if node.witness == true { arguments.append("--witness") }
        }
        if let locality = node.locality { arguments += ["--locality", locality] }
        if let http = node.http { arguments += ["--http", http] }
        if let distances = node.distances { arguments += ["--distances", distances] }
        return ClusterLayout.keepingLastOptions(arguments + serveOptions)
    }

    /// Whether the node is a founder of the cluster.
    func isFounder(_ node: Node) -> Bool {
        (founders ?? nodes).contains { $0.name == node.name }
    }

    /// Returns the number of the node in the cluster; nil if the node has not joined yet.
    package func number(of node: Node) -> NodeID? {
        if let number = node.number { return NodeID(number) }
        // The nodes number the founders in the order of their names (`ClusterMember.ranked`).
        let ranks = (founders ?? nodes).map(\.name).sorted()
        return ranks.firstIndex(of: node.name).map { NodeID(UInt32($0 + 1)) }
    }

    /// Converts settings of the form `KEY=VALUE` or `KEY` to arguments of `tenon serve`.
    /// A flag keeps its value until a layout takes it, so that `false` can remove a saved flag.
    package static func serveOptions(settings: [String]) throws(ClusterError) -> [String] {
        var arguments: [String] = []
        for setting in settings {
            let parts = setting.split(
                separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let key = parts.first, !key.isEmpty, !key.hasPrefix("-") else {
                throw .badSetting("--serve-option \(setting): give KEY=VALUE, as retention=1s")
            }
            guard !reservedSettings.contains(String(key)) else {
                throw .badSetting("--serve-option \(key): the cluster sets this itself")
            }
            if parts.count == 2, flags.contains("--\(key)"), Bool(String(parts[1])) == nil {
                throw .badSetting("--serve-option \(setting): give \(key)=true or \(key)=false")
            }
            arguments.append("--\(key)")
            if parts.count == 2 { arguments.append(String(parts[1])) }
        }
        return arguments
    }

    /// The `--timer-factor` of the nodes. Waits for such slow nodes are longer by the same factor.
    package var timerFactor: Int {
        let pair = zip(serveOptions, serveOptions.dropFirst()).reversed().first {
            $0.0 == "--timer-factor"
        }
        return min(max(1, pair.flatMap { Int($0.1) } ?? 1), 100)
    }

    /// Adds arguments of `tenon serve`. Each option replaces the earlier option of the same name.
    mutating func merge(serveOptions added: [String]) {
        serveOptions = ClusterLayout.resolvingFlags(serveOptions + added)
    }

    /// Returns the arguments without the options that a later one of the same name replaces.
    private static func keepingLastOptions(_ arguments: [String]) -> [String] {
        var kept: [String] = []
        var isReplaced = false
        for (place, argument) in arguments.enumerated() {
            // Other arguments are values, and follow their option.
            if argument.hasPrefix("--") {
                isReplaced = arguments[(place + 1)...].contains(argument)
            }
            if !isReplaced { kept.append(argument) }
        }
        return kept
    }

    /// The arguments of `tenon serve` that take no value.
    static let flags: Set = [
        volatileFolder, faultInjection, "--allow-core-dumps", "--compress-links",
        "--http-token-alone", "--insecure", "--migrate", "--replicate-at-once", "--witness",
    ]

    /// Returns each option once, and flags without values: `true` keeps a flag, `false` removes it.
    private static func resolvingFlags(_ arguments: [String]) -> [String] {
        var resolved: [String] = []
        for argument in keepingLastOptions(arguments) {
            if let flag = resolved.last, flags.contains(flag), let isSet = Bool(argument) {
                if !isSet { resolved.removeAll { $0 == flag } }
            } else {
                resolved.append(argument)
            }
        }
        return resolved
    }

    /// The argument of `tenon serve` that accepts a file system in memory.
    package static let volatileFolder = "--allow-volatile"

    /// The argument of `tenon serve` that lets clients inject faults.
    package static let faultInjection = "--enable-fault-injection"

    /// Whether clients can inject faults into the nodes.
    package var takesFaults: Bool { serveOptions.contains(ClusterLayout.faultInjection) }

    /// Whether the nodes run without TLS.
    package var isInsecure: Bool { serveOptions.contains("--insecure") }

    /// Settings of `tenon serve` that the layout itself decides.
    private static let reservedSettings = [
        "name", "data", "listen", "cluster", "tablets", "node-certs",
    ]
}

extension ClusterLayout.Node {
    fileprivate var place: Locality { (try? Locality(parsing: locality ?? "")) ?? .unknown }

    /// Returns the name of the failure domain of the node at `level`: its host or else the node
    /// itself, its datacenter or its city. The name of a datacenter includes the city, as in
    /// `shanghai/sh1`. Returns nil if the locality of the node does not name the domain.
    package func domain(at level: FailureLevel) -> String? {
        guard level > .node else { return place.host ?? name }
        let levels = FailureLevel.allCases.filter { $0 >= level }.reversed()
        let names = levels.compactMap { place.name(at: $0.name) }
        return names.count == levels.count ? names.joined(separator: "/") : nil
    }
}

extension ClusterLayout {
    static func read(from path: String) throws(ClusterError) -> ClusterLayout {
        let text = try LocalFile.read(path)
        let layout: ClusterLayout
        do {
            layout = try JSONDecoder().decode(ClusterLayout.self, from: Data(text.utf8))
        } catch {
            throw .badFile(path: path, reason: "not a cluster's description: \(error)")
        }
        guard layout.format == newestFormat else {
            throw .badFile(
                path: path, reason: "format \(layout.format); this program reads \(newestFormat)")
        }
        guard (1...nodesMax).contains(layout.nodes.count) else {
            throw .badFile(path: path, reason: "\(layout.nodes.count) nodes")
        }
        return layout
    }

    package func write(to path: String) throws(ClusterError) {
        let text: String
        do throws(JSONError) {
            text = try JSONText.encode(self, pretty: true)
        } catch {
            throw .badFile(path: path, reason: error.description)
        }
        try LocalFile.write(text + "\n", to: path)
    }
}
