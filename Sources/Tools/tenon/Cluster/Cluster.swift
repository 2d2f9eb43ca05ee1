import ArgumentParser
import TenonClient
import TenonLocalCluster
import TenonTerminal
import TenonText

/// `tenon cluster`: nodes on this machine, for trials, tests and drills.
struct Cluster: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Run a cluster on this machine, and stop, kill or add its nodes.",
        discussion: """
            EXAMPLE
              tenon cluster start
              tenon cluster kill leader
              tenon cluster restart n1 n2
              tenon cluster add
              tenon cluster stop
            """,
        subcommands: [
            ClusterStart.self, ClusterStatus.self, ClusterStop.self, ClusterKill.self,
            ClusterPause.self, ClusterResume.self, ClusterRestart.self, ClusterAdd.self,
            ClusterRemove.self,
        ])
}

/// The folder of a local cluster.
struct ClusterFolder: ParsableArguments {
    @Option(name: .customLong("dir"), help: "The folder of the cluster.")
    var directory = "./.tenon"
}

extension LoopbackHost: ExpressibleByArgument {}

/// Settings of `tenon serve` for all nodes. For an existing cluster, each setting replaces the
/// saved setting of the same name.
struct ClusterServeOptions: ParsableArguments {
    @Option(
        name: .customLong("serve-option"), parsing: .singleValue,
        help: ArgumentHelp(
            "A setting of `tenon serve` for all nodes. The option may be repeated.",
            valueName: "key=value"))
    var settings: [String] = []

    @Flag(help: "Let the nodes accept `tenon drill inject`.")
    var enableFaultInjection = false

    func validate() throws {
        var given: [Substring: String] = [:]
        for setting in settings {
            let key = setting.prefix { $0 != "=" }
            try require(
                given.updateValue(setting, forKey: key) ?? setting == setting,
                "--serve-option \(key) has two values: give the setting once.")
        }
    }

    /// The settings as arguments of `tenon serve`.
    func arguments() throws(ClusterError) -> [String] {
        let given = try ClusterLayout.serveOptions(settings: settings)
        return enableFaultInjection ? given + [ClusterLayout.faultInjection] : given
    }
}

struct ClusterStart: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "start",
        abstract: "Start a cluster, or start a stopped cluster again.",
        discussion: """
            The command returns when the cluster serves. A stopped cluster starts with its saved \
            settings. To change a setting of the nodes, add --serve-option.

            EXAMPLES
              tenon cluster start
              tenon cluster start --nodes 3 --base-port 7501 --tablets 4 --serve-option retention=1s
              tenon cluster start --nodes 9 --hosts 3 --tablets 90
              tenon cluster start --topology deploy/topologies/2-2-1.json
              tenon cluster start --standby
            """)

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var options: ClusterServeOptions

    @Option(help: "The number of nodes (default: 3).")
    var nodes: Int?

    @Option(help: "The number of simulated hosts h1, h2, … that the nodes share.")
    var hosts: Int?
    @Option(
        help: """
            A JSON file with nodes and their cities (instead of --nodes). Distances in it enable \
            fault injection.
            """)
    var topology: String?

    @Option(help: "The port of the first node, or 0 for any free ports (default: 7501).")
    var basePort: Int?

    @Option(help: "The loopback address of all nodes (default: 127.0.0.1).")
    var host: LoopbackHost?

    @Option(help: "The number of tablets of a new cluster (default: 1).")
    var tablets: Int?

    @Flag(help: "Also start a standby cluster in DIR/standby, with the agents and the followers.")
    var standby = false

    @Flag(help: "Migrate data below cluster version 6, for good. Copy the folder first.")
    var migrate = false

    @OptionGroup var output: Output

    func validate() throws {
        if topology != nil, nodes != nil {
            throw ValidationError("Use either --topology or --nodes.")
        }
        if topology != nil, hosts != nil {
            throw ValidationError("With --topology, give each node of the file its \"host\".")
        }
    }

    func run() async throws {
        try await reportingClusterErrors {
            let places = try topology.map { path throws(ClusterError) in
                try TopologyFile.read(from: path) { Console.note("warning: \($0)") }
            }
            let (cluster, second) = try await withInterruptCleanUp {
                try? LocalCluster.open(directory: folder.directory).kill()
            } body: {
                var request = LocalCluster.Request(
                    nodes: nodes, basePort: try portOfFirstNode(), host: host, tablets: tablets,
                    serveOptions: try options.arguments(), topology: places)
                request.hosts = hosts
                request.migrates = migrate
                let cluster = try await LocalCluster.start(directory: folder.directory, as: request)
                return (cluster, try await startStandby(of: cluster))
            }
            try present(cluster, beside: second)
        }
    }

    /// The distance from the ports of a cluster to those of its standby.
    private static let standbyPortOffset = 20

    /// Starts the standby that the cluster has or gets. It has three nodes, or as few as the cluster.
    private func startStandby(of cluster: LocalCluster) async throws -> LocalCluster? {
        let isNew = LocalPair(of: cluster) == nil
        guard standby || !isNew else { return nil }
        let port = try Endpoint(cluster.endpoints[0]).port + Self.standbyPortOffset
        let request =
            isNew
            ? LocalCluster.Request(
                nodes: min(3, cluster.layout.nodes.count), basePort: basePort == 0 ? nil : port,
                host: host, serveOptions: cluster.layout.serveOptions)
            : LocalCluster.Request(serveOptions: try options.arguments())
        do {
            let pair = try await LocalPair(startingBeside: cluster, as: request)
            try await pair.serve()
            return pair.second
        } catch {
            cluster.kill()
            throw error
        }
    }

    /// The port of the first node. Nil means free ports, or the ports that an existing cluster
    /// already has.
    private func portOfFirstNode() throws -> Int? {
        if basePort == 0 { return nil }
        let isMade = (try? LocalCluster.open(directory: folder.directory)) != nil
        return basePort ?? (isMade ? nil : ClusterStart.defaultBasePort)
    }

    private static let defaultBasePort = 7501

    private func present(_ cluster: LocalCluster, beside second: LocalCluster?) throws {
        let nodes = cluster.layout.nodes + (second?.layout.nodes ?? [])
        let urls = nodes.compactMap(\.http).map { "http://" + $0 }
        let answer: JSONFields = [
            "directory": cluster.directory, "endpoints": cluster.endpoints, "urls": urls,
            "certs": cluster.certificates,
        ]
        let endpoints = cluster.endpoints.joined(separator: ",")
        try output.show(
            second.map { answer.adding(["standbyEndpoints": $0.endpoints]) } ?? answer,
            text: "\(cluster.layout.nodes.count) nodes serve at \(endpoints)")
        if let second {
            output.say("the standby serves at \(second.endpoints.joined(separator: ","))")
        }
        output.say("export TENON_ENDPOINTS=\(nodes.map(\.address).joined(separator: ","))")
        if let certificates = cluster.certificates {
            output.say("export TENON_CERTS=\(Console.field(certificates.quotedForShell))")
        }
        let list = urls.joined(separator: ",")
        if !urls.isEmpty { output.say("export TENON_URLS=\(list)") }
    }
}

struct ClusterStop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stop",
        abstract: "Stop all nodes and keep their data.",
        example: "tenon cluster stop --dir ./.tenon")

    @OptionGroup var folder: ClusterFolder

    func run() async throws {
        try await reportingClusterErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            let killed = try await cluster.stop()
            for name in killed {
                Console.note("\(name) did not stop in time and was killed")
            }
            print("stopped")
        }
    }
}

struct ClusterKill: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kill",
        abstract: "Kill a node with SIGKILL, like a crash.",
        example: "tenon cluster kill n2")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var target: ClusterTarget

    func run() async throws {
        try await target.act(in: folder, saying: "killed") { cluster, node in
            try await cluster.kill(node)
        }
    }
}

struct ClusterPause: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "pause",
        abstract: "Freeze a node with SIGSTOP; its connections stay open.",
        example: "tenon cluster pause leader")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var target: ClusterTarget

    func run() async throws {
        try await target.act(in: folder, saying: "paused") { cluster, node in
            try await cluster.pause(node)
        }
    }
}

struct ClusterResume: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "resume",
        abstract: "Let a frozen node continue.",
        example: "tenon cluster resume n1")

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var target: ClusterTarget

    func run() async throws {
        try await target.act(in: folder, saying: "resumed") { cluster, node in
            try cluster.resume(node)
        }
    }
}

struct ClusterRestart: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restart",
        abstract: "Start killed nodes again, or restart running ones.",
        discussion: """
            Each node starts with its earlier settings. The command returns when the nodes accept \
            connections and have met their reachable peers. If all nodes of the cluster run then, \
            it also waits until the cluster serves. To replace a node whose data is refused, see \
            `tenon cluster remove --help`.

            EXAMPLES
              tenon cluster restart n1
              tenon cluster restart n1 n2 n3
            """)

    @OptionGroup var folder: ClusterFolder
    @OptionGroup var target: ClusterTarget

    func run() async throws {
        try await reportingClusterErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            let nodes = try await target.nodes(of: cluster)
            try await cluster.restart(nodes)
            for node in nodes { print("\(node.name) restarted") }
        }
    }
}

/// The nodes that a command acts on.
struct ClusterTarget: ParsableArguments {
    @Argument(
        help: ArgumentHelp(
            "One or more nodes: n1, n2, …, a host such as h1, or `leader`, the node that leads "
                + "most tablets.",
            valueName: "node"))
    var names: [String]

    /// The named nodes, each once.
    func nodes(of cluster: LocalCluster) async throws -> [LocalCluster.Node] {
        var nodes: [LocalCluster.Node] = []
        for name in names {
            var named = cluster.layout.nodes(onHost: name)
            if named.isEmpty || cluster.nodeNames.contains(name) {
                named = [name == "leader" ? try await cluster.leader() : try cluster.node(name)]
            }
            nodes += named.filter { !nodes.contains($0) }
        }
        return nodes
    }

    /// Runs `action` on each node in turn. After each node, prints its name with `past`, for
    /// example `n1 killed`.
    func act(
        in folder: ClusterFolder, saying past: String,
        _ action: (LocalCluster, LocalCluster.Node) async throws -> Void
    ) async throws {
        try await reportingClusterErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            for node in try await nodes(of: cluster) {
                try await action(cluster, node)
                print("\(node.name) \(past)")
            }
        }
    }
}

extension String {
    /// The text as one word of a shell.
    var quotedForShell: String {
        guard contains(where: { !$0.isLetter && !$0.isNumber && !"/._-".contains($0) }) else {
            return self
        }
        return "'"
            + split(separator: "'", omittingEmptySubsequences: false).joined(separator: "'\\''")
            + "'"
    }
}
