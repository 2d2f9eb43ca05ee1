internal import TenonCore

/// New addresses for the nodes of a cluster.
extension LocalCluster {
    /// Gives each node the address of the next node, and the last node a free port. The nodes must be
    /// stopped.
    ///
    /// - Returns: The cluster with the new addresses, as saved in `cluster.json`.
    package func shiftingAddresses() throws(ClusterError) -> LocalCluster {
        let host = layout.host
        let spare = try LoopbackPorts.free(layout.nodes.count * 2 + 1, on: host).map(host.address)
            .filter { free in !layout.nodes.contains { $0.address == free || $0.http == free } }
        var moved = self
        for (place, address) in zip(layout.nodes.indices, layout.endpoints.dropFirst() + spare) {
            moved.layout.nodes[place].address = address
        }
        let nodes = moved.layout.nodes
        let founders = layout.founders?.compactMap { old in nodes.first { $0.name == old.name } }
        // A removed founder leaves the list, so the numbers no longer follow from the names.
        for place in nodes.indices {
            moved.layout.nodes[place].number = layout.number(of: nodes[place])?.rawValue
        }
        moved.layout.founders = founders
        moved.layout.movedList = nodes.map { "\($0.name)=\($0.address)" }.joined(separator: ",")
        try moved.save()
        return moved
    }
}
