import ArgumentParser
import TenonClient
import TenonCore
import TenonDeploy
import TenonLocalCluster
import TenonOperations
import TenonSecurity
import TenonTerminal
import TenonWire

/// The options of `tenon explain` for nodes that do not exist yet.
struct PlanOptions: ParsableArguments {
    @Option(help: .file("The planned nodes and round trips, as in deploy/topologies."))
    var topology: String?
    @Option(help: .size("The keys and values that are written in a second (default: 1MiB)."))
    var writeRate: SizeOption?
    @Option(
        help: ArgumentHelp(
            "The site that leads (default: the city of the first node).", valueName: "prefix=city"))
    var home: [HomeOption] = []
    @Option(
        name: .customLong("then"),
        help: ArgumentHelp(
            "The cities that take over (default: the nearest first).", valueName: "city,…"))
    var failover: CityList?
    @Option(help: ArgumentHelp("Keep every replica in these cities.", valueName: "city,…"))
    var onlyIn: CityList?
    @Option(help: ArgumentHelp("Show only policies for this loss.", valueName: "level"))
    var survive: FailureLevel?
    @Option(help: ArgumentHelp("Show only policies with this rule.", valueName: "rule"))
    var ack: AcknowledgementRule?
    @Option(help: "Show only policies with this number of replicas.")
    var replicas: Int?

    private var settings: KeyspaceSettings {
        var settings = KeyspaceSettings(
            replicas: replicas, survive: survive, homes: home.isEmpty ? nil : home.map(\.home),
            failover: failover?.cities, acknowledgement: ack)
        settings.options.onlyIn = onlyIn?.cities
        return settings
    }

    func validate() throws {
        try require(
            topology != nil || settings == KeyspaceSettings() && writeRate == nil,
            "These options need --topology FILE.")
    }

    /// Reads the file, and compares the policies that its nodes could keep.
    func compare() throws -> PolicyComparison {
        let path = topology ?? ""
        let file = try TopologyFile.read(from: path, isOnlyPlan: true, nodes: deployed(path)) {
            Console.note("warning: \($0)")
        }
        let nodes = file.nodes.enumerated().map {
            Directory.Node(
                id: NodeID(UInt32($0 + 1)), name: $1.name, address: "", locality: $1.locality,
                isWitness: $1.witness == true)
        }
        do throws(Refusal) {
            return try PolicyComparison(
                on: nodes, settings(for: file), writeBytesPerSecond: writeRate?.bytes ?? 1 << 20
            ) { file.roundTrip(file.nodes[Int($0.rawValue) - 1], file.nodes[Int($1.rawValue) - 1]) }
        } catch {
            throw TenonError(.invalid, .notApplied, error.message)
        }
    }

    /// Returns the nodes in a file of `tenon deploy`, with the witnesses last; nil for other files.
    private func deployed(_ path: String) throws -> [TopologyFile.Node]? {
        guard let source = try? PrivateFile(path: path).read().array,
            DeploymentReader.describesHosts(source)
        else { return nil }
        let deployment = try Deployment.read(source, from: path).deployment
        if deployment.partner != nil {
            Console.note("note: the standby is left out: `tenon deploy render --dry-run` shows it")
        }
        let nodes = deployment.nodes
        return (nodes.filter { !$0.isWitness } + nodes.filter(\.isWitness)).map {
            TopologyFile.Node(
                name: $0.name, city: $0.host.city, dc: $0.host.dc, witness: $0.isWitness,
                host: $0.host.name)
        }
    }

    /// Returns the settings with a home and an order of cities, on which the latency depends.
    private func settings(for file: TopologyFile) -> KeyspaceSettings {
        var settings = settings
        let able = file.nodes.filter {
            $0.witness != true && onlyIn?.cities.contains($0.city) != false
        }
        let city = home.first?.home.city.prefix { $0 != "/" }
        guard let leader = able.first(where: { city == nil || $0.city[...] == city }) else {
            return settings
        }
        var others: [String] = []
        for node in able.sorted(by: { file.roundTrip(leader, $0) < file.roundTrip(leader, $1) })
        where node.city != leader.city && !others.contains(node.city) {
            others.append(node.city)
        }
        settings.homes = settings.homes ?? [.init(prefix: Bytes(), city: leader.city)]
        settings.failover = settings.failover ?? others
        return settings
    }
}
