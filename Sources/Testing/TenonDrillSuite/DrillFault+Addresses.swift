import TenonClient
import TenonLocalCluster
import TenonWire

/// The move of all nodes with their disks.
extension DrillFault {
    /// Kills all nodes, and starts each at another address. Most old addresses then belong to other
    /// nodes, so only identities tell the nodes apart. The clients continue with their old routes.
    func moveAllNodes() async throws -> FaultObservation {
        let old = cluster.endpoints
        try await end(cluster.layout.nodes)
        session.change(to: try cluster.shiftingAddresses())
        let moves = Dictionary(zip(old, cluster.endpoints), uniquingKeysWith: { one, _ in one })
        for proxy in session.proxies { proxy.follow(moves) }
        var seen = FaultObservation(backAt: DrillClock.now)
        try start(cluster.layout.nodes)
        // The drill's client can learn the last node's address only from the directory.
        try await until("all nodes answer at their new addresses") { statuses in
            statuses.map { $0?.node } == cluster.numbers
        }
        seen.found = "the nodes serve at \(cluster.endpoints.joined(separator: ", "))"
        return seen
    }
}
