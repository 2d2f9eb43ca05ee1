internal import Glibc
internal import TenonAuthority
import TenonClient
import TenonCore
import TenonWire

/// The creation and the start of a cluster.
extension LocalCluster {
    /// The longest wait until a started cluster with few tablets serves, in seconds.
    package static let startSecondsMax = 60
    /// The number of tablets that add a second to this wait. Two cores hold about 1,000 elections
    /// per second, and far fewer beside other work.
    private static let tabletsPerStartSecond = 100
    /// The longest wait until restarted nodes have met their running peers.
    private static let meetingTime = Duration.seconds(10)
    static let defaultNodes = 3

    /// The wanted properties of a cluster. For an existing cluster, nil accepts the saved value.
    /// For a new cluster, nil selects the default.
    package struct Request: Sendable {
        var nodes: Int?
        /// The port of the first node. The other nodes use the next ports. For a new cluster, nil
        /// selects free ports.
        var basePort: Int?
        /// The loopback address that all nodes listen on.
        var host: LoopbackHost?
        var tablets: Int?
        package var serveOptions: [String] = []
        /// The simulated places of the nodes. For a new cluster, the topology also decides the
        /// number of nodes.
        var topology: TopologyFile?
        /// The number of simulated hosts that the nodes share.
        package var hosts: Int?
        /// The path of the program that the nodes run; nil for the program of this process.
        package var program: String?
        /// Whether this start may migrate older data. The cluster does not save this consent.
        package var migrates = false

        package init(
            nodes: Int? = nil, basePort: Int? = nil, host: LoopbackHost? = nil,
            tablets: Int? = nil, serveOptions: [String] = [], topology: TopologyFile? = nil
        ) {
            self.nodes = nodes
            self.basePort = basePort
            self.host = host
            self.tablets = tablets
            self.serveOptions = serveOptions
            self.topology = topology
        }
    }

    /// Starts a cluster, and returns when the cluster serves. After an error, no node that this
    /// call has started keeps running.
    ///
    /// If the folder already contains a cluster, the method starts this cluster again. The request
    /// may then change only the program and the serve options.
    package static func start(directory: String, as request: Request) async throws -> LocalCluster {
        let isNew = (try? open(directory: directory)) == nil
        let cluster = try make(in: directory, as: request)
        do {
            try cluster.createCertificates()
            let members = cluster.layout.nodes.filter { !$0.isToJoin }
            for node in members { try cluster.launch(node, migrating: request.migrates) }
            try await cluster.awaitServing(launched: members)
            let started = try await cluster.joiningWitnesses()
            if isNew, cluster.layout.hostCount != nil { try await cluster.awaitFirstLayout() }
            // An option that the nodes refuse is never saved, so the next start can succeed.
            try started.save()
            return started
        } catch {
            cluster.kill()
            cluster.forgetIfNeverBegun()
            throw error
        }
    }

    /// Waits until the first tablets have chosen their voters among the founders.
    private func awaitFirstLayout() async throws {
        try await withClient { client in
            try await Polling.require(
                withinSeconds: startSeconds, every: .milliseconds(200),
                else: "the first tablets still have a voter on each founder"
            ) {
                guard let directory = try? await client.describe() else { return false }
                let most = directory.keyspace(.default)?.replicas ?? .max
                return directory.tablets.allSatisfy {
                    $0.keyspace != .default || $0.voters.count <= most
                }
            }
        }
    }

    /// The longest wait for the start of the cluster, in seconds.
    private var startSeconds: Int {
        LocalCluster.startSecondsMax * layout.timerFactor + (layout.tablets ?? 0)
            / LocalCluster.tabletsPerStartSecond
    }

    /// Deletes `cluster.json` if no node has initialized its data folder, for example because the
    /// nodes refused a setting. The next start can then use other settings.
    private func forgetIfNeverBegun() {
        let hasBegun = layout.nodes.contains { LocalFile.exists(dataPath(of: $0) + "/node") }
        // If the removal fails, the next start with other settings reports the conflict.
        if !hasBegun { try? LocalFile.remove(LocalCluster.layoutPath(in: directory)) }
    }

    /// Starts a cluster, runs `body`, and stops the cluster. The nodes also end after an error,
    /// SIGINT, SIGTERM or SIGHUP.
    package static func withOwned<Result>(
        directory: String, request: Request,
        _ body: (LocalCluster) async throws -> Result
    ) async throws -> Result {
        // The clean-up finds the cluster by its folder, because a signal can arrive during the
        // start.
        try await withInterruptCleanUp {
            try? open(directory: directory).kill()
        } body: {
            let cluster = try await start(directory: directory, as: request)
            do {
                let result = try await body(cluster)
                // `body` may have added or removed nodes, so the layout is read again.
                try await open(directory: directory).stop()
                return result
            } catch {
                (try? open(directory: directory))?.kill()
                throw error
            }
        }
    }

    /// Creates and saves the description of a new cluster, or reads the saved description. New
    /// serve options for an existing cluster are not saved yet. Throws an error if nodes of the
    /// cluster already run, or if a port is in use.
    static func make(in directory: String, as request: Request) throws(ClusterError) -> LocalCluster
    {
        let root = LocalFile.absolute(directory)
        let file = layoutPath(in: root)
        let cluster: LocalCluster
        if LocalFile.exists(file) {
            cluster = LocalCluster(
                directory: root,
                layout: try ClusterLayout.read(from: file).merged(with: request, in: directory),
                program: request.program)
            let running = cluster.runningNodes.map(\.name)
            guard running.isEmpty else {
                throw .alreadyRunning(directory: directory, nodes: running)
            }
        } else {
            cluster = LocalCluster(
                directory: root, layout: try ClusterLayout(request), program: request.program)
        }
        for node in cluster.layout.nodes
        where try !LoopbackPorts.isFree(node.port, on: LoopbackHost(ofAddress: node.address)) {
            throw .portInUse(address: node.address)
        }
        if !LocalFile.exists(file) {
            try LocalFile.makeFolder(root)
            try cluster.layout.write(to: file)
        }
        return cluster
    }

    /// Starts the process of a node, and writes the pid file. Returns before the node serves.
    ///
    /// - Parameter log: the path for the output; nil for the usual file of the node.
    package func launch(_ node: Node, log: String? = nil, migrating: Bool = false)
        throws(ClusterError)
    {
        guard process(of: node) == nil else { throw .nodeAlreadyRunning(name: node.name) }
        try LocalFile.makeFolder(folder(of: node))
        let program = try executable()
        var arguments = serveArguments(of: node) + (migrating ? ["--migrate"] : [])
        // Founders need not wait if no other member exists. An older program lacks the setting.
        if layout.nodes.allSatisfy(layout.isFounder), !arguments.contains("--founding-wait"),
            try program == ProcessLauncher.ownExecutable()
        {
            arguments += ["--founding-wait", "0s"]
        }
        let identity = try ProcessLauncher.launch(
            program, arguments: arguments, log: log ?? logPath(of: node))
        do throws(ClusterError) {
            try LocalFile.write(identity.fileText, to: pidPath(of: node))
        } catch {
            // Without a pid file, no command could find the process again.
            identity.killAndReap()
            throw error
        }
    }

    /// Restarts `nodes`, and waits until each of them accepts connections and has met its peers.
    ///
    /// If all nodes of the cluster run, the method also waits until the cluster serves. Otherwise,
    /// the running nodes may be too few for a majority.
    package func restart(_ nodes: [Node]) async throws {
        guard layout.isInsecure || LocalFile.exists(authority.path) else {
            throw ClusterError.badSetting(
                "\(directory) has no certificates, like a cluster of release 0.1: run "
                    + "`tenon cluster stop`, then `tenon cluster start --migrate`")
        }
        for node in nodes { try await stop(node) }
        for node in nodes { try launch(node) }
        for node in nodes { try await awaitListening(node) }
        let deadline = ContinuousClock.now + LocalCluster.meetingTime * layout.timerFactor
        for node in nodes { try await awaitPeers(of: node, until: deadline) }
        for node in nodes { try requireRunning(node) }
        guard layout.nodes.allSatisfy({ process(of: $0)?.state == .running }) else { return }
        try await awaitServing(launched: nodes)
    }

    /// Waits until a started node accepts connections.
    private func awaitListening(_ node: Node) async throws {
        try await Polling.require(
            withinSeconds: LocalCluster.startSecondsMax, every: .milliseconds(20),
            else: "\(node.name) accepts no connections"
        ) {
            try requireRunning(node)
            return await AddressProbe.answers(at: layout.host.rawValue, port: try node.port)
        }
    }

    /// Waits until a started node has a link to each running peer. Only then is its folder known to
    /// be current, because any peer can end a node with an old folder (Rule I2).
    ///
    /// A node also runs without reachable peers, so the deadline is no error.
    private func awaitPeers(of node: Node, until deadline: ContinuousClock.Instant) async throws {
        guard let number = layout.number(of: node) else { return }
        try await withClient(endpoints: [node.address]) { client in
            let probe = ClusterProbe(client: client) { [number] }
            _ = try await Polling.holds(within: deadline - .now, every: .milliseconds(20)) {
                try requireRunning(node)
                let others = layout.nodes.filter {
                    $0 != node && process(of: $0)?.state == .running
                }
                let running = others.compactMap(layout.number)
                if running.isEmpty { return true }
                let peers = await probe.status(of: number)?.peers
                return peers?.allSatisfy { $0.isConnected || !running.contains($0.node) } == true
            }
        }
    }

    /// Waits until a leader serves every tablet of the keyspace `default`.
    ///
    /// - Parameter launched: The nodes that the caller has just started. Their processes may
    ///   already have ended. The method watches only these nodes, because another node may end
    ///   after its removal. If the list is empty, the method watches all running nodes.
    /// - Throws: ``ClusterError/nodeEnded(name:log:)`` as soon as a watched node has ended, and
    ///   ``ClusterError/notServing(seconds:reason:)`` if the wait takes too long.
    package func awaitServing(launched: [Node] = []) async throws {
        let seconds = startSeconds
        let watched = launched.isEmpty ? runningNodes : launched
        var reason = "not asked yet"
        let deadline = ContinuousClock.now + .seconds(seconds)
        try await ClusterProbe.with(self) { probe in
            var reads = TabletReads()
            while ContinuousClock.now < deadline {
                for node in watched { try requireRunning(node) }
                let begin = ContinuousClock.now
                guard let problem = await probe.problem(after: &reads) else { return }
                reason = problem
                // With many tablets, each probe takes time from the elections that it waits for.
                let cost = min(ContinuousClock.now - begin, .seconds(2))
                try await Task.sleep(for: max(.milliseconds(20), cost))
            }
            throw ClusterError.notServing(seconds: seconds, reason: reason)
        }
    }
}

extension ClusterLayout.Node {
    /// Whether the node is a witness that has not joined yet. A witness can join only after the
    /// other nodes have formed the cluster.
    var isToJoin: Bool { witness == true && number == nil }

    var port: Int {
        get throws(ClusterError) {
            guard let port = address.split(separator: ":").last.flatMap({ Int($0) }) else {
                throw .badSetting("\(name)=\(address) has no port")
            }
            return port
        }
    }
}

extension ClusterLayout {
    /// The usual distance of the HTTP port from the port of its node.
    private static let httpPortDistance = 100

    /// Creates the layout of a new cluster on the loopback address.
    fileprivate init(_ request: LocalCluster.Request) throws(ClusterError) {
        let count = request.topology?.nodes.count ?? request.nodes ?? LocalCluster.defaultNodes
        guard (1...ClusterLayout.nodesMax).contains(count) else {
            throw .badSetting("--nodes \(count): between 1 and \(ClusterLayout.nodesMax)")
        }
        let host = request.host ?? .version4
        let ports: [Int]
        if let base = request.basePort {
            let highest = Int(UInt16.max) - count + 1
            guard (1...highest).contains(base) else {
                throw .badSetting(
                    "the ports of \(count) nodes cannot begin at \(base): choose a --base-port "
                        + "from 1 to \(highest), or 0 for any free ports")
            }
            ports = Array(base..<base + count)
        } else {
            ports = try LoopbackPorts.free(count, on: host)
        }
        self.init(
            addresses: ports.map { host.address(port: $0) }, tablets: request.tablets,
            serveOptions: request.serveOptions)
        if request.basePort == nil { choosesPorts = true }
        if let topology = request.topology { spread(over: topology) }
        if let hosts = request.hosts { try spread(overHosts: hosts) }
        for place in nodes.indices {
            nodes[place].http = try freeHTTPAddress(beside: ports[place], on: host)
        }
    }

    /// Whether a new node may use `port`. A cluster that chooses its own ports also reserves the
    /// port, because other clusters may be searching at the same time.
    func claim(_ port: Int, on host: LoopbackHost) throws(ClusterError) -> Bool {
        guard port <= Int(UInt16.max) else { return false }
        if choosesPorts == true { return try LoopbackPorts.reserve(port, on: host) }
        return try LoopbackPorts.isFree(port, on: host)
    }

    /// Returns a free HTTP address for the node that listens on `port`: the default port of
    /// `tenon serve` if possible.
    func freeHTTPAddress(beside port: Int, on host: LoopbackHost) throws(ClusterError) -> String {
        let planned = Set(nodes.flatMap { [$0.address, $0.http] } + [host.address(port: port)])
        let usual = port + Self.httpPortDistance
        if !planned.contains(host.address(port: usual)), try claim(usual, on: host) {
            return host.address(port: usual)
        }
        while true {
            let address = host.address(port: try LoopbackPorts.free(1, on: host)[0])
            if !planned.contains(address) { return address }
        }
    }

    /// Returns this layout with the serve options of the request. Each option replaces the saved
    /// option of the same name, and the other saved options stay. Throws an error if another
    /// setting of the request differs from this layout.
    fileprivate func merged(
        with request: LocalCluster.Request, in directory: String
    ) throws(ClusterError) -> ClusterLayout {
        func check<Value: Equatable>(
            _ setting: String, made: Value?, asked: Value?
        ) throws(ClusterError) {
            guard let asked, asked != made else { return }
            throw .madeOtherwise(
                directory: directory, setting: setting,
                made: made.map { "\($0)" } ?? "left to its default", asked: "\(asked)")
        }
        try check("--nodes", made: nodes.count, asked: request.nodes)
        try check("--hosts", made: hostCount, asked: request.hosts)
        try check("--tablets", made: tablets, asked: request.tablets)
        let firstPort = try? nodes.first?.port
        try check("--base-port", made: firstPort, asked: request.basePort)
        try check("--host", made: host.rawValue, asked: request.host?.rawValue)
        if let topology = request.topology, !stands(on: topology) {
            throw .madeOtherwise(
                directory: directory, setting: "--topology",
                made: nodes.contains { $0.locality != nil } ? "another file" : "no file",
                asked: "this one")
        }
        var layout = self
        layout.merge(serveOptions: request.serveOptions)
        layout.letDistancesBeKept()
        return layout
    }
}
