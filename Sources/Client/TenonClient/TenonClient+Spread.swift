package import TenonCore
internal import TenonDispatch
package import TenonWire

/// The spread of a change of the directory. Each node enforces the change by its own copy.
extension TenonClient {
    /// The time after which a node without an answer counts as absent.
    private static let nodePatience = Duration.seconds(2)

    /// Waits until each of `nodes` that answers has the directory of `version`, or a newer one.
    ///
    /// - Returns: the nodes that do not answer, or that stay behind until the client's timeout.
    @discardableResult
    package func awaitDirectory(_ version: Timestamp, on nodes: [Directory.Node]) async
        -> [Directory.Node]
    {
        await withTaskGroup(of: NodeID?.self) { group in
            for node in nodes {
                group.addTask { await self.awaitDirectory(version, on: node.id) ? nil : node.id }
            }
            var absent: Set<NodeID> = []
            for await case let id? in group { absent.insert(id) }
            return nodes.filter { absent.contains($0.id) }
        }
    }

    private func awaitDirectory(_ version: Timestamp, on node: NodeID) async -> Bool {
        let end = deadline(after: nil)
        while case .directory(let copy)? = try? await perform(
            .ask(.describe), .node(node), deadline: min(end, deadline(after: Self.nodePatience)))
        {
            if copy.version >= version { return true }
            // Nodes do not announce new directories to clients. The deadline ends this loop.
            try? await surroundings.pause(.milliseconds(20))
        }
        return false
    }
}
