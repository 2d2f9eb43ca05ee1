import TenonLocalCluster
import TenonServer

/// Faults of the services around the nodes (Rule S9).
extension DrillFault {
    /// The line that a node logs on its event loop for each order to end faults.
    private static let orderLine = "all faults end by order"

    /// Kills a node and restarts a second node, while the names of both do not resolve.
    ///
    /// With three nodes, the majority then needs two things. The second node must find the third
    /// beside a look-up that hangs. The third must use the last address of the second.
    func silenceNames(killing dead: LocalCluster.Node) async throws -> FaultObservation {
        guard cluster.layout.nodes.count >= 3,
            let restarted = cluster.layout.nodes.first(where: { $0 != dead })
        else { throw ClusterError.badSetting("this drill needs three nodes") }
        let heal: @Sendable () -> Void = { try? cluster.silenceNames(of: []) }
        try await withInterruptCleanUp(heal) {
            defer { heal() }
            try cluster.silenceNames(of: [dead, restarted])
            try await end([dead, restarted])
            try start([restarted])
            try await Task.sleep(for: plan.duration)
        }
        let seen = FaultObservation(endedAt: DrillClock.now)
        try start([dead])
        return seen
    }

    /// Lets all nodes log into full pipes. Afterwards, every line must arrive.
    func stallLogReaders() async throws -> FaultObservation {
        let nodes = cluster.layout.nodes
        let pipes = try nodes.map { try LogPipe(copyingTo: cluster.logPath(of: $0)) }
        for (node, pipe) in zip(nodes, pipes) {
            try await drainAndStop(node) { try cluster.launch(node, log: pipe.path) }
        }
        for pipe in pipes { pipe.fill() }
        let end = ContinuousClock.now + plan.duration
        var orders = 0
        while ContinuousClock.now < end {
            try await session.clearFaults()
            orders += 1
            try await Task.sleep(for: .milliseconds(100))
        }
        try await until("the delayed lines of all nodes have arrived") { _ in
            pipes.allSatisfy { $0.readAll().ranges(of: DrillFault.orderLine).count >= orders }
        }
        for (node, pipe) in zip(nodes, pipes) {
            try await drainAndStop(node) {
                try pipe.copyToFile()
                try cluster.launch(node)
            }
        }
        return FaultObservation(
            endedAt: DrillClock.now, found: "each node kept \(orders) lines for its reader")
    }
}

extension LocalCluster {
    /// Blocks each look-up of the names of `silent`, and lets all other names resolve. The nodes
    /// must accept faults.
    func silenceNames(of silent: [Node]) throws(ClusterError) {
        for (peer, number) in zip(layout.nodes, numbers) {
            for node in layout.nodes {
                let mark = FaultyNames.mark(of: number, in: dataPath(of: node))
                try silent.contains(peer) ? LocalFile.write("", to: mark) : LocalFile.remove(mark)
            }
        }
    }
}
