package import TenonClient
internal import TenonCore
internal import TenonWire

/// The addition and the removal of nodes.
extension LocalCluster {
    /// The longest wait until a new node is a member, in seconds.
    static let joinSecondsMax = 30
    /// The longest wait for the removal of a node, in seconds. The cluster first moves the replicas
    /// of the node to other nodes.
    static let removalSecondsMax = 300

    /// Starts an empty node, and waits until the node is a member and answers.
    ///
    /// - Parameter lost: The node that the new node replaces; nil for none. The new node gets the
    ///   locality and the distances of the lost node. The other nodes send to the new node without
    ///   a delay, because `--distances` lists nodes by number.
    /// - Returns: The cluster with the new node, as saved in `cluster.json`, and the new node.
    package func addNode(inPlaceOf lost: Node? = nil) async throws -> (
        cluster: LocalCluster, node: Node
    ) {
        try await withClient { try await addNode(inPlaceOf: lost, using: $0) }
    }

    /// Adds a node like ``addNode(inPlaceOf:)``, over the connections of an existing client.
    package func addNode(inPlaceOf lost: Node? = nil, using client: TenonClient) async throws -> (
        cluster: LocalCluster, node: Node
    ) {
        let name = "n\(highestNumber + 1)"
        guard layout.nodes.count < ClusterLayout.nodesMax else {
            throw ClusterError.badSetting("there are \(ClusterLayout.nodesMax) nodes already")
        }
        let host = layout.host
        let port = try portAfterTheOthers(on: host)
        var node = Node(
            name: name, address: host.address(port: port), locality: lost?.locality,
            distances: lost?.distances, http: try layout.freeHTTPAddress(beside: port, on: host))
        try await invite(node, using: client)
        // The node is saved before its start, so that every command can find and stop its process.
        var cluster = self
        cluster.layout.founders = layout.founders ?? layout.nodes
        cluster.layout.nodes.append(node)
        try cluster.save()
        try cluster.launch(node)
        node.number = try await cluster.numberOfJoined(node, using: client).rawValue
        cluster.layout.nodes[cluster.layout.nodes.count - 1] = node
        try cluster.save()
        try await cluster.awaitAnswer(of: node, using: client)
        return (cluster, node)
    }

    /// Returns the port after the highest port of the cluster. If that port is in use, returns any
    /// free port.
    private func portAfterTheOthers(on host: LoopbackHost) throws(ClusterError) -> Int {
        let ports = layout.nodes.compactMap { try? $0.port }
        if let last = ports.max(), try layout.claim(last + 1, on: host) { return last + 1 }
        return try LoopbackPorts.free(1, on: host)[0]
    }

    /// Starts the witnesses of a new cluster, and waits until they have joined. Each witness starts
    /// after the previous witness has joined, so the numbers follow the order of the layout.
    ///
    /// - Returns: The cluster with the numbers of the witnesses, as saved in `cluster.json`.
    func joiningWitnesses() async throws -> LocalCluster {
        var cluster = self
        for place in layout.nodes.indices where layout.nodes[place].isToJoin {
            let witness = layout.nodes[place]
            let number = try await withClient(endpoints: endpoints(without: witness)) { client in
                try await cluster.invite(witness, using: client)
                try cluster.launch(witness)
                return try await cluster.numberOfJoined(witness, using: client)
            }
            cluster.layout.nodes[place].number = number.rawValue
            try cluster.save()
        }
        return cluster
    }

    /// Returns the cluster with the numbers of all members. If no node answers, returns the cluster
    /// as it is.
    ///
    /// If `tenon cluster add` is interrupted, `cluster.json` lacks the number of the new node.
    package func findingMissingNumbers() async -> LocalCluster {
        guard numbers.contains(NodeID(0)) else { return self }
        let directory = try? await withClient { client in
            try await client.describe(timeout: .seconds(layout.timerFactor))
        }
        var cluster = self
        for place in layout.nodes.indices where layout.number(of: layout.nodes[place]) == nil {
            let member = directory?.node(named: layout.nodes[place].name)
            cluster.layout.nodes[place].number = member?.id.rawValue
        }
        return cluster
    }

    /// Removes a node from the cluster, and waits until the node is no longer a member. The cluster
    /// first moves the replicas of the node to other nodes. Then the process of the node ends, and
    /// its files stay.
    ///
    /// - Parameter replacement: The node that gets the replicas; nil lets the cluster choose.
    /// - Returns: The cluster without the node, as saved in `cluster.json`.
    package func removeNode(_ node: Node, replacement: Node? = nil) async throws -> LocalCluster {
        try await withClient(endpoints: endpoints(without: node)) {
            try await removeNode(node, replacement: replacement, using: $0)
        }
    }

    /// Removes a node like ``removeNode(_:replacement:)``, over the connections of an existing
    /// client.
    package func removeNode(_ node: Node, replacement: Node?, using client: TenonClient)
        async throws -> LocalCluster
    {
        var version = Timestamp.zero
        do throws(TenonError) {
            // A local cluster only plays its places, so it needs to keep only the policies.
            let order = DirectoryOrder.remove(node: node.name, replacement: replacement?.name)
            version = try await client.direct(.forced(order))
        } catch {
            // After `tenon node remove`, only the file `cluster.json` still has the node.
            guard error.kind == .invalid,
                try await client.describeAtLeader().node(named: node.name) == nil
            else { throw error }
        }
        try await awaiting("\(node.name) is no member", LocalCluster.removalSecondsMax) {
            let directory = try? await client.describe(timeout: .seconds(layout.timerFactor))
            return directory.map { $0.version >= version && $0.node(named: node.name) == nil }
                ?? false
        }
        if try await !ends(node, withinSeconds: LocalCluster.stopSecondsMax) {
            try await stop(node)
        }
        var cluster = self
        cluster.layout.founders = layout.founders ?? layout.nodes
        cluster.layout.nodes.removeAll { $0 == node }
        try cluster.save()
        return cluster
    }

    private func endpoints(without node: Node) -> [String] {
        endpoints.filter { $0 != node.address }
    }

    /// The highest number in the name of a present or former node. The next node gets a higher
    /// number, so its folder is new.
    private var highestNumber: Int {
        let named = (layout.nodes + (layout.founders ?? [])).compactMap {
            Int($0.name.dropFirst())
        }
        var highest = named.max() ?? 0
        while LocalFile.exists(directory + "/n\(highest + 1)") { highest += 1 }
        return highest
    }

    /// Waits until a node is a member, and returns its number.
    private func numberOfJoined(_ node: Node, using client: TenonClient) async throws -> NodeID {
        var number: NodeID?
        try await awaiting("\(node.name) is a member", LocalCluster.joinSecondsMax) {
            try requireRunning(node)
            let directory = try? await client.describe(timeout: .seconds(layout.timerFactor))
            number = directory?.node(named: node.name)?.id
            return number != nil
        }
        return number ?? NodeID(0)
    }

    /// Waits until a member answers. The directory lists a new node before the node has opened its
    /// log and listens.
    private func awaitAnswer(of node: Node, using client: TenonClient) async throws {
        guard let number = layout.number(of: node) else { return }
        var probe = ClusterProbe(client: client) { [number] }
        probe.timeout *= layout.timerFactor
        try await awaiting("\(node.name) answers", LocalCluster.joinSecondsMax) {
            try requireRunning(node)
            return await probe.status(of: number) != nil
        }
    }

    /// Throws an error with the end of the node's log if the node's process has ended.
    func requireRunning(_ node: Node) throws(ClusterError) {
        guard process(of: node) == nil else { return }
        throw .nodeEnded(name: node.name, log: LocalFile.tail(logPath(of: node), lines: 5))
    }

    private func awaiting(
        _ what: String, _ seconds: Int, _ isReached: () async throws -> Bool
    ) async throws {
        try await Polling.require(
            withinSeconds: seconds * layout.timerFactor, else: "waited in vain until \(what)",
            isReached)
    }
}
