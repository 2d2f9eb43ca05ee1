package import TenonCore

/// A cluster of real nodes on this machine, for tests and drills.
///
/// ```swift
/// try await LocalCluster.withCluster(nodes: 3) { cluster in
///     try await cluster.withClient { tenon in
///         try await tenon.keyspace("default").put("alice", "100")
///         try await cluster.kill(.leader)
///         print(try await tenon.keyspace("default").get("alice")?.text ?? "")  // 100
///     }
/// }
/// ```
///
/// The value stores only a copy of the cluster's description. The pid files and `/proc` tell which
/// nodes run. So any process can open the folder and control the cluster. The files are
/// `DIR/cluster.json`, `DIR/certs` and `DIR/nK/{data,log,pid}`.
public struct LocalCluster: Hashable, Sendable {
    /// The absolute path of the cluster's folder.
    package let directory: String
    /// The settings and nodes of the cluster, as saved in `cluster.json`.
    package var layout: ClusterLayout
    /// The path of the program that new nodes run; nil for the program of this process.
    package var program: String?

    package typealias Node = ClusterLayout.Node

    /// The addresses of all nodes, for a client of your own. The client also needs
    /// ``certificates``.
    public var endpoints: [String] { layout.endpoints }
    package var nodeNames: [String] { layout.nodes.map(\.name) }

    /// Opens the cluster in a folder. Its nodes need not run.
    package static func open(directory: String) throws(ClusterError) -> LocalCluster {
        let root = LocalFile.absolute(directory)
        let file = layoutPath(in: root)
        guard LocalFile.exists(file) else { throw .noCluster(directory: directory) }
        return LocalCluster(
            directory: root, layout: try ClusterLayout.read(from: file), program: nil)
    }

    /// Whether a folder contains a cluster with at least one running node.
    package static func runs(in directory: String) -> Bool {
        guard let cluster = try? open(directory: directory) else { return false }
        return !cluster.runningNodes.isEmpty
    }

    /// Returns the path of the program that new nodes run.
    package func executable() throws(ClusterError) -> String {
        if let program { return program }
        return try ProcessLauncher.ownExecutable()
    }

    /// Returns the node with this name.
    package func node(_ name: String) throws(ClusterError) -> Node {
        guard let node = layout.nodes.first(where: { $0.name == name }) else {
            throw .noSuchNode(name: name, known: nodeNames)
        }
        return node
    }

    /// Returns the node with this number.
    package func node(_ id: NodeID) throws(ClusterError) -> Node {
        guard let node = layout.nodes.first(where: { layout.number(of: $0) == id }) else {
            throw .noSuchNode(name: "number \(id)", known: nodeNames)
        }
        return node
    }

    /// Returns the node that leads the most tablets. Waits for an election or a slow answer.
    package func leader() async throws -> Node {
        let cluster = await findingMissingNumbers()
        guard !runningNodes.isEmpty else { throw ClusterError.noLeader }
        let id = try await ClusterProbe.with(cluster) { try await $0.awaitLeader(seconds: 15) }
        // The result equals the node of this layout, which may have no number.
        return try node(cluster.node(id).name)
    }

    /// The numbers of the nodes, in the order of the layout. A node without a known number has the
    /// number 0 here, which the cluster never assigns.
    package var numbers: [NodeID] { layout.nodes.map { layout.number(of: $0) ?? NodeID(0) } }

    /// Returns the process of a node; nil if the node does not run. A pid file can remain after the
    /// end of its process, and then does not count.
    package func process(of node: Node) -> ProcessIdentity? {
        lastProcess(of: node).flatMap { $0.state == .ended ? nil : $0 }
    }

    /// Returns the process in the pid file of a node, which may have ended.
    func lastProcess(of node: Node) -> ProcessIdentity? {
        (try? LocalFile.read(pidPath(of: node))).flatMap(ProcessIdentity.init(fileText:))
    }

    var runningNodes: [Node] { layout.nodes.filter { process(of: $0) != nil } }

    package func folder(of node: Node) -> String { directory + "/" + node.name }
    package func dataPath(of node: Node) -> String { folder(of: node) + "/data" }
    package func logPath(of node: Node) -> String { folder(of: node) + "/log" }
    func pidPath(of node: Node) -> String { folder(of: node) + "/pid" }

    /// Writes the layout to `cluster.json`.
    package func save() throws(ClusterError) {
        try layout.write(to: Self.layoutPath(in: directory))
    }

    package static func layoutPath(in directory: String) -> String { directory + "/cluster.json" }
}
