import FoundationEssentials

/// Local clusters for tests, in this package and in other packages.
extension LocalCluster {
    /// A node, named by its role or by its name.
    public struct NodeChoice: Hashable, Sendable, CustomStringConvertible {
        /// `leader`, `follower`, or the name of the node.
        public let description: String

        /// The node that leads most tablets.
        public static let leader = NodeChoice(description: "leader")
        /// The first node that runs and is not the ``leader``.
        public static let follower = NodeChoice(description: "follower")

        /// The node with this name: `n1`, `n2`, ….
        public static func named(_ name: String) -> NodeChoice { NodeChoice(description: name) }
    }

    /// Starts a cluster, runs `body`, and stops the cluster.
    ///
    /// The call returns the result of `body`. The nodes also stop after an error or Ctrl-C.
    ///
    /// - Parameters:
    ///   - nodes: The number of nodes, from 1 to 12.
    ///   - tablets: The number of tablets.
    ///   - settings: Settings of `tenon serve` for all nodes, such as `retention=1s`.
    ///   - directory: A new folder for the data and the logs, which remains after the call. If nil,
    ///     the cluster uses a temporary folder.
    ///   - program: The path of the program `tenon`. If nil, the environment variable
    ///     `TENON_BINARY` names the program. Without this variable, the first `tenon` in the PATH
    ///     is used.
    ///   - body: The work to do with the cluster. All nodes serve when `body` begins.
    public static func withCluster<Result>(
        nodes: Int = 3, tablets: Int = 1, settings: [String] = [], directory: String? = nil,
        program: String? = nil, _ body: (LocalCluster) async throws -> Result
    ) async throws -> Result {
        let temporary = FileManager.default.temporaryDirectory
            .appending(path: "tenon-cluster-\(UUID().uuidString)").path
        defer { if directory == nil { try? LocalFile.remove(temporary) } }
        var request = Request(nodes: nodes, tablets: tablets)
        // Tests kill nodes, but not the machine. So a file system in memory loses no data.
        request.serveOptions = try ClusterLayout.serveOptions(
            settings: settings + ["allow-volatile"])
        request.program = try program ?? ProcessLauncher.installedProgram()
        return try await withOwned(directory: directory ?? temporary, request: request, body)
    }

    /// Kills a node with SIGKILL, like a crash. Its data stays.
    ///
    /// - Returns: The name of the node, for ``restart(_:)``.
    @discardableResult
    public func kill(_ choice: NodeChoice) async throws -> NodeChoice {
        let node = try await node(choice)
        try await kill(node)
        return .named(node.name)
    }

    /// Freezes a node with SIGSTOP, like a stalled virtual machine. Its connections stay open.
    ///
    /// - Returns: The name of the node, for ``resume(_:)``.
    @discardableResult
    public func pause(_ choice: NodeChoice) async throws -> NodeChoice {
        let node = try await node(choice)
        try await pause(node)
        return .named(node.name)
    }

    /// Lets a frozen node continue.
    public func resume(_ choice: NodeChoice) async throws { try resume(try await node(choice)) }

    /// Starts a killed node again, or restarts a running node. Returns when the node accepts
    /// connections. If all nodes run, the method also waits until the cluster serves.
    public func restart(_ choice: NodeChoice) async throws {
        try await restart([try await node(choice)])
    }

    private func node(_ choice: NodeChoice) async throws -> Node {
        guard choice == .leader || choice == .follower else { return try node(choice.description) }
        let leader = try await ClusterProbe.with(self) { try await $0.awaitLeader() }
        if choice == .leader { return try node(leader) }
        guard let other = runningNodes.first(where: { layout.number(of: $0) != leader }) else {
            throw ClusterError.noFollower
        }
        return other
    }
}
