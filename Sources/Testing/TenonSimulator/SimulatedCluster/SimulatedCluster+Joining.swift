package import TenonCore
internal import TenonDataDirectory
internal import TenonNode
internal import TenonNodeLoop
internal import TenonNodeSettings
package import TenonWire

/// Nodes that join and leave, as if an operator ran the commands.
extension SimulatedCluster {
    /// The name of the node on a machine. After a removal, the next node on the machine gets a new
    /// name.
    func nodeName(of host: SimulatedHost) -> String {
        host.lives == 0 ? host.name : "\(host.name)-\(host.lives)"
    }

    /// Sends an order to the directory. Returns nil if the order succeeded, and the problem
    /// otherwise.
    package func direct(
        _ order: DirectoryOrder, within timeout: TimeSpan = .seconds(10)
    ) -> String? {
        switch call(.direct(order), tablet: .directory, within: timeout) {
        case .answer(.done): return nil
        case .answer(.outcome(.transaction(_, let succeeded, _), _)):
            return succeeded ? nil : "the directory changed meanwhile"
        case .notApplied(let refusal), .unknown(let refusal):
            return refusal?.message ?? "no answer"
        case .answer(let other): return "answered \(other)"
        }
    }

    /// Returns a drain, a removal or a move as a simulated operator gives it, often with force.
    func perhapsForced(_ order: DirectoryOrder, _ draws: inout SeededGenerator) -> DirectoryOrder {
        let percent = options.forcedPercent
        return percent == 100 || draws.happens(percent: percent) ? .forced(order) : order
    }

    /// The directory's content according to its leader; nil if there is no leader.
    package var directory: Directory? {
        guard let leader = leader(of: .directory),
            case .directory(let directory)? = ask(leader, .describe)
        else { return nil }
        return directory
    }

    /// The newest copy of the directory on the running nodes.
    var newestDirectory: Directory? {
        hosts.compactMap { $0.node?.cluster.directory }.max { $0.version < $1.version }
    }

    /// The same copy, as its node describes it to clients.
    var newestDescription: Directory? {
        hosts.compactMap { $0.node?.describe() }.max { $0.version < $1.version }
    }

    /// Opens the data folder of a machine, or creates it.
    func openFolder(of host: SimulatedHost) throws -> DataDirectory {
        try DataDirectory.open(
            fileSystem: host.disk, directory: SimulatedHost.directory,
            configuration: configuration(of: host), generator: &generator)
    }

    /// Returns the order that adds the node of a machine.
    func joinOrder(of host: SimulatedHost, folder: FolderID) -> DirectoryOrder {
        .join(
            name: nodeName(of: host), address: "10.0.0.\(host.id):7501",
            locality: configuration(of: host).locality, folder: folder, isWitness: host.isWitness)
    }

    /// Adds the node of a spare machine to the cluster, and starts the node.
    ///
    /// - Returns: nil if the node runs, otherwise the problem.
    package func join(_ node: Int, within timeout: TimeSpan = .seconds(10)) -> String? {
        let host = host(node)
        precondition(host.isJoining && !host.isRunning, "\(host.name) is no spare machine")
        do {
            var folder = try openFolder(of: host)
            if folder.identity.cluster == .none {
                let order = joinOrder(of: host, folder: folder.identity.folder)
                if let problem = direct(order, within: timeout) { return problem }
                var joined: Directory?
                let isThere = run(within: timeout, every: .milliseconds(20)) {
                    joined = directory
                    return joined?.node(named: nodeName(of: host)) != nil
                }
                guard isThere, let joined, let own = joined.node(named: nodeName(of: host)) else {
                    return "the directory does not show \(host.name)"
                }
                try folder.prepareKeys(for: joined, configuration(of: host).keyProvider)
                try folder.join(as: own.id, joined)
            }
            host.nodeID = folder.identity.node
        } catch {
            return "\(error)"
        }
        return start(node) ? nil : host.endReason ?? "it does not start"
    }

    /// Copies the folder of a founder to a spare machine, which then starts as the same node.
    /// Only `peer` has links with the copy, and it has none with the original.
    package func double(_ node: Int, on spare: Int, for peer: Int) {
        let (original, copy) = (host(node), host(spare))
        copy.disk = original.disk.copy(seed: generator.next())
        (copy.nodeID, copy.isJoining) = (original.nodeID, false)
        copy.adjust = { [name = original.name] in $0.name = name }
        for link in links {
            func joins(_ end: SimulatedHost) -> Bool { link.from === end || link.to === end }
            guard joins(joins(host(peer)) ? original : copy) else { continue }
            link.isRemoved = true
            breakLink(link, "another address", isReset: false)
        }
        links.removeAll(where: \.isRemoved)
    }

    /// Empties a machine whose node was removed, so that another node can join from the machine.
    package func reuse(_ node: Int, keepingName: Bool = false) {
        let host = host(node)
        if host.isRunning { crash(node) }
        if !keepingName { host.lives += 1 }
        host.isJoining = true
        host.nodeID = NodeID(0)
        host.disk = SimulatedDisk(seed: generator.next())
        host.disk.hasWarmPages = true
    }
}
