package import TenonLocalCluster
package import TenonRecovery
internal import TenonServer
internal import TenonText

/// Recovery from the survivors after the loss of a majority (Rule C10).
extension LocalCluster {
    /// Stops the survivors, recovers the cluster without the lost nodes, and starts the survivors
    /// again. If the plan leaves no tablet without a majority, the method waits until the cluster
    /// serves.
    ///
    /// - Parameters:
    ///   - names: The names of the lost nodes.
    ///   - makePlan: Creates the plan from the survivors' reports. If this closure throws an error,
    ///     no data changes, and the survivors that ran before run again.
    /// - Returns: The cluster without the lost nodes, and the plan.
    package func recover(
        lost names: [String], _ makePlan: ([SurvivorReport]) async throws -> RecoveryPlan
    ) async throws -> (cluster: LocalCluster, plan: RecoveryPlan) {
        for name in names where !isFormerNode(name) { _ = try node(name) }
        let running = survivors(of: names).filter { process(of: $0) != nil }
        for node in running { try await stop(node) }
        let plan: RecoveryPlan
        do {
            plan = try await makePlan(try survivorReports(lost: names))
        } catch {
            for node in running { try launch(node) }
            throw error
        }
        let recovered = try recovered(by: plan)
        for node in recovered.layout.nodes { try recovered.launch(node) }
        if plan.abandoned.isEmpty, plan.newTablets.isEmpty {
            try await recovered.awaitServing(launched: recovered.layout.nodes)
        }
        return (recovered, plan)
    }

    /// Reads the folders of the surviving nodes, which must not run.
    package func survivorReports(lost: [String]) throws -> [SurvivorReport] {
        try survivors(of: lost).map {
            try SurvivorReport.read(
                dataPath(of: $0), fileSystem: PosixFileSystem(), masterKey: masterKeys())
        }
    }

    /// Returns the plan of an interrupted recovery from the loss of the same nodes; nil if there is
    /// none.
    package func unfinishedPlan(lost names: [String]) throws -> RecoveryPlan? {
        for node in survivors(of: names) {
            let plan = try FolderRecovery.unfinishedPlan(
                in: dataPath(of: node), fileSystem: PosixFileSystem(), masterKey: masterKeys())
            if let plan, Set(plan.lost.map(\.name)) == Set(names) { return plan }
        }
        return nil
    }

    /// Whether the cluster once had a node with this name. A recovery takes the lost nodes out of
    /// the layout, but a later recovery can concern the same nodes.
    private func isFormerNode(_ name: String) -> Bool {
        layout.founders?.contains { $0.name == name } ?? false
            || LocalFile.exists(directory + "/" + name)
    }

    private func survivors(of lost: [String]) -> [Node] {
        layout.nodes.filter { !lost.contains($0.name) }
    }

    /// Applies the plan to the folders of the survivors.
    ///
    /// The plan is first saved in all folders. If the process ends early, ``unfinishedPlan(lost:)``
    /// finds the plan in each folder that still needs it.
    ///
    /// - Returns: The cluster without the lost nodes, as saved in `cluster.json`. Its nodes do not
    ///   run yet.
    private func recovered(by plan: RecoveryPlan) throws -> LocalCluster {
        let survivors = survivors(of: plan.lost.map(\.name))
        for node in survivors {
            try FolderRecovery.save(
                plan, in: dataPath(of: node), fileSystem: PosixFileSystem(), masterKey: masterKeys()
            )
        }
        var cluster = self
        cluster.layout.founders = layout.founders ?? layout.nodes
        cluster.layout.nodes = survivors
        try cluster.save()
        for node in survivors {
            _ = try FolderRecovery.apply(
                plan, to: dataPath(of: node), fileSystem: PosixFileSystem(), masterKey: masterKeys()
            )
        }
        return cluster
    }
}

extension RecoveryPlan {
    /// Returns a lost node whose address accepts connections; nil if there is none. The process of
    /// such a node may still run.
    ///
    /// - Parameter warn: receives a warning for each node that the name server hides.
    package func lostNodeThatAnswers(warn: (String) -> Void = { _ in }) async -> Node? {
        let places = lost.flatMap { node in node.address.split(separator: "+").map { (node, $0) } }
        for (node, text) in places {
            // A node without a known address cannot be asked.
            guard let address = try? NetworkAddress(parsing: String(text))
            else { continue }
            if await AddressProbe.isInDoubt(address.host) {
                warn(
                    "\(node.name) may still run: the name server does not answer for "
                        + "\(address). Make sure that the node is stopped before you start the survivors"
                )
            } else if await AddressProbe.answers(at: address.host, port: address.port) {
                return node
            }
        }
        return nil
    }
}
