package import TenonClient
package import TenonCore
package import TenonWire

/// Reads the state of a local cluster from its nodes.
package struct ClusterProbe: Sendable {
    package let client: TenonClient
    /// Returns the numbers of the present nodes, which can change while the probe is in use.
    let nodes: @Sendable () -> [NodeID]
    /// The localities with which the nodes were started. The directory records them shortly after
    /// it begins to serve.
    private var localities: [NodeID: String] = [:]
    /// Whether the nodes use TLS, and therefore create the keyspace `audit`.
    private var expectsAuditLog = false

    package init(client: TenonClient, nodes: @escaping @Sendable () -> [NodeID]) {
        self.client = client
        self.nodes = nodes
    }

    /// The longest wait for an answer. A healthy node on this machine answers much sooner.
    var timeout = Duration.seconds(1)

    /// Runs `body` with a probe of `cluster`.
    package static func with<Result>(
        _ cluster: LocalCluster, _ body: (ClusterProbe) async throws -> Result
    ) async throws -> Result {
        try await cluster.withClient { client in
            var probe = ClusterProbe(client: client) { cluster.numbers }
            for (node, number) in zip(cluster.layout.nodes, cluster.numbers) {
                probe.localities[number] = node.locality
            }
            probe.timeout *= cluster.layout.timerFactor
            probe.expectsAuditLog = !cluster.layout.isInsecure
            return try await body(probe)
        }
    }

    /// Returns nil if a leader serves every tablet of the keyspace `default`, and the directory has
    /// recorded the localities of the nodes. Otherwise returns the reason.
    ///
    /// The probe sends a linearizable read to each tablet, because a status can be out of date.
    ///
    /// - Parameter reads: the progress of the earlier calls. The directory of thousands of tablets
    ///   is expensive, so the probe asks for it again only when all known tablets have answered.
    func problem(after reads: inout TabletReads) async -> String? {
        do throws(TenonError) {
            try await finish(&reads)
            let directory = try await client.describe(timeout: timeout)
            reads.add(directory.tablets.filter { $0.keyspace == .default })
            try await finish(&reads)
            if expectsAuditLog, !directory.isClipped, directory.tablets.last?.keyspace != .audit {
                return "the audit log does not exist yet"
            }
            let isPlaced = directory.nodes.allSatisfy {
                localities[$0.id] == nil || localities[$0.id] == $0.locality
            }
            return isPlaced ? nil : "where the nodes stand is not written down yet"
        } catch {
            // If `admin` has lost its rights, a denial is the only sign that the cluster serves.
            guard error.kind != .denied else { return nil }
            // Of a pair, only the primary answers these reads.
            let role = (try? await client.describe(timeout: timeout))?.pairing?.role
            return role ?? .primary == .primary ? error.message : nil
        }
    }

    private func finish(_ reads: inout TabletReads) async throws(TenonError) {
        while !reads.nextKeys.isEmpty {
            _ = try await client.keyspace("default").readEach(
                reads.nextKeys, timeout: timeout)
            reads.nextKeysAnswered()
        }
    }

    /// Returns the status of each node, in the order of the nodes; nil for a node that does not
    /// answer.
    package func statuses() async -> [NodeStatus?] {
        let nodes = nodes()
        return await withTaskGroup(of: (Int, NodeStatus?).self) { group in
            for (place, node) in nodes.enumerated() {
                group.addTask { (place, await status(of: node)) }
            }
            var statuses = [NodeStatus?](repeating: nil, count: nodes.count)
            for await (place, status) in group { statuses[place] = status }
            return statuses
        }
    }

    /// Returns the status of a node; nil if the node does not answer.
    package func status(of node: NodeID) async -> NodeStatus? {
        try? await client.status(of: node, timeout: timeout)
    }

    /// Returns the node that leads the most tablets; nil if no node leads. Among equals, the node
    /// with the lowest number wins.
    package static func leader(in statuses: [NodeStatus?]) -> NodeID? {
        var counts: [NodeID: Int] = [:]
        for node in leaders(in: statuses).values { counts[node, default: 0] += 1 }
        return counts.max { left, right in
            left.value == right.value ? left.key > right.key : left.value < right.value
        }?.key
    }

    /// Waits until a node leads a tablet, and returns the node that leads the most tablets.
    package func awaitLeader(seconds: Int = 60) async throws -> NodeID {
        let leader = try await Polling.value(within: .seconds(seconds), every: .milliseconds(20)) {
            ClusterProbe.leader(in: await statuses())
        }
        guard let leader else { throw ClusterError.noLeader }
        return leader
    }

    /// Returns the leader of each data tablet.
    package static func leaders(in statuses: [NodeStatus?]) -> [TabletID: NodeID] {
        let answers = statuses.compactMap { $0 }
        let system = Set([.directory] + answers.map(\.auditTablet))
        return NodeStatus.leaders(in: answers).filter { !system.contains($0.key) }
    }
}
