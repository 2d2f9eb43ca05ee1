package import TenonClient
package import TenonCore
package import TenonWire

/// The status reports of all nodes in a cluster.
package struct StatusReport: Sendable {
    /// A node of the directory, with its status.
    package struct Node: Sendable {
        package let node: Directory.Node
        /// The node's answer; nil if the node did not answer.
        package let status: NodeStatus?
        /// The reason why there is no status; otherwise empty.
        package let problem: String

        package init(
            node: Directory.Node, status: NodeStatus?, problem: String
        ) {
            self.node = node
            self.status = status
            self.problem = problem
        }
    }

    package let nodes: [Node]
    package let encryption: EncryptionReport
    /// The nodes that the cluster itself has lost, whether or not they answer this client.
    package let lost: Set<NodeID>
    /// The mode of the cluster without the ``lost`` nodes; nil if unknown.
    let mode: ClusterMode?
    /// The progress of re-replication; nil if unknown.
    let repair: RepairReport?
    let comparison: ComparisonRecord?
    /// The cluster's part in its pair; nil without a partner.
    let pair: PairState?
    /// The highest applied index of each tablet. The lag of a replica is the distance to this
    /// index.
    private let appliedMax: [TabletID: UInt64]
    let directory: Directory?
    /// The time in which nodes notice that a peer has ended.
    private static let noticeTime = Duration.milliseconds(500)

    /// Requests the status of every node in the directory, all at the same time.
    ///
    /// - Parameters:
    ///   - awaitsLosses: whether to ask again if only the client misses a node. The other nodes
    ///     may not have noticed yet that the node has just failed.
    ///   - spared: silent nodes of an earlier report, which count as silent without a new wait.
    package init(asking client: TenonClient, awaitsLosses: Bool = true, sparing spared: [Node] = [])
        async throws(TenonError)
    {
        var directory = try await client.describe()
        var nodes = try await Self.ask(directory.nodes, client, sparing: spared)
        let silent = Set(nodes.filter { $0.status == nil }.map(\.node.id))
        if awaitsLosses, !silent.isEmpty, !silent.isSubset(of: nodes.lost) {
            try? await Task.sleep(for: Self.noticeTime)
            let answering = nodes.filter { $0.status != nil }.map(\.node)
            // If the second question fails, the first answers still hold.
            let again = (try? await Self.ask(answering, client))?.filter { $0.status != nil } ?? []
            nodes = nodes.map { old in again.first { $0.node.id == old.node.id } ?? old }
        }
        // A principal without rights to data sees the keyspaces only in the layout.
        if directory.isClipped,
            let source = nodes.compactMap(\.status)
                .min(by: { $0.unreadyReasons.count < $1.unreadyReasons.count }),
            let layout = try? await client.layout(of: source.node)
        {
            directory.complete(with: layout)
        }
        self.init(nodes, in: directory)
    }

    private static func ask(
        _ nodes: [Directory.Node], _ client: TenonClient, sparing spared: [Node] = []
    ) async throws(TenonError) -> [Node] {
        let answers = await client.askEach(nodes) { node throws(TenonError) in
            if let earlier = spared.first(where: { $0.node.id == node.id }) {
                throw TenonError(.unavailable, .notApplied, earlier.problem)
            }
            return try await client.status(of: node.id)
        }
        try answers.requireAnyRight()
        return zip(nodes, answers).map { node, answer in
            switch answer {
            case .success(let status): Node(node: node, status: status, problem: "")
            case .failure(let error): Node(node: node, status: nil, problem: error.message)
            }
        }
    }

    package init(_ nodes: [Node], in directory: Directory? = nil) {
        (self.nodes, self.directory) = (nodes, directory)
        encryption = EncryptionReport(directory?.encryption, nodes)
        let down = nodes.lost
        lost = down
        repair = directory.map(RepairReport.init)
        comparison = directory?.comparison
        pair = directory.flatMap { PairState(of: $0, at: nodes.clusterTime) }
        mode = directory.map { down.isEmpty ? .normal : ClusterMode(TopologyCheck($0, down: down)) }
        let replicas = nodes.flatMap { $0.status?.tablets ?? [] }
        appliedMax = Dictionary(replicas.map { ($0.tablet, $0.applied) }, uniquingKeysWith: max)
    }

    /// Returns the findings; nil without a directory. - Complexity: O(tablets + replicas).
    package func verdict() -> Verdict? {
        directory.map { Verdict($0, TopologyCheck($0, as: self), nodes) }
    }

    func lag(_ tablet: NodeStatus.Tablet) -> UInt64 {
        (appliedMax[tablet.tablet] ?? 0) - tablet.applied
    }
}

extension [StatusReport.Node] {
    /// The earliest time that a node reports for the cluster; zero if no node knows the time.
    var clusterTime: WallTime {
        compactMap(\.status?.clock.time).filter { $0.milliseconds > 0 }.min()
            ?? WallTime(milliseconds: 0)
    }
}
