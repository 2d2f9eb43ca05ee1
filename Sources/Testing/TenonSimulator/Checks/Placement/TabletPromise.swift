internal import TenonCore
internal import TenonWire

/// The promises of a directory to one of its tablets.
///
/// This type counts voters by itself and shares no code with the planner, so that a fault of the
/// planner cannot hide in the check.
struct TabletPromise {
    let directory: Directory
    /// Nil for the directory and the audit log.
    let keyspace: Directory.Keyspace?

    /// The number of voters that the directory and the audit log ask for.
    private static let systemReplicas = 5
    /// The smallest number of voters, or of sites, that survives a loss.
    private static let survivingCount = 3

    /// Returns nil if the directory lacks the keyspace, or drops it.
    init?(of id: KeyspaceID, in directory: Directory) {
        self.directory = directory
        keyspace = id.isSystem ? nil : directory.keyspace(id)
        guard id.isSystem || keyspace?.isDropped == false else { return nil }
    }

    var replicas: Int { keyspace?.replicas ?? Self.systemReplicas }

    /// Whether an operator has drained a site with its voters (Rule G2).
    var hasDrainedSite: Bool { directory.nodes.contains(where: \.yieldsMajority) }

    /// The fewest voters that the tablet may have. Drained and absent nodes count.
    var votersMin: Int {
        let most = min(replicas, usableNodes.count)
        let odd = most - (most + 1) % 2
        // Three voters can survive a site that five do not survive (Rules G1, G2).
        let mayHaveFewer =
            keyspace?.policy.survive != .node || hasDrainedSite || shareHost(usableNodes.map(\.id))
        return mayHaveFewer ? min(odd, Self.survivingCount) : odd
    }

    /// Whether the nodes allow the loss that the keyspace's policy names.
    var isPossible: Bool {
        guard let level = keyspace?.policy.survive, !hasDrainedSite else { return false }
        let sites = Set(usableNodes.compactMap { site(of: $0.id, at: level) })
        return min(replicas, sites.count) >= Self.survivingCount
    }

    private var usableNodes: [Directory.Node] {
        directory.nodes.filter { $0.state != .leaving && !$0.isWitness && admits($0.id) }
    }

    /// Whether the keyspace may have a replica on the node (Rule G3).
    func admits(_ node: NodeID) -> Bool {
        guard let cities = keyspace?.onlyIn, !cities.isEmpty else { return true }
        return site(of: node, at: .city).map(cities.contains) == true
    }

    func isLeaving(_ node: NodeID) -> Bool { directory.node(node)?.state ?? .leaving == .leaving }

    /// Returns the sites without which `voters` have no majority; nil if a site is unknown.
    func fatalSites(of voters: [NodeID], at level: FailureLevel) -> Set<String>? {
        let sites = voters.compactMap { site(of: $0, at: level) }
        guard sites.count == voters.count else { return nil }
        return Set(sites.filter { lost in 2 * sites.count { $0 != lost } <= voters.count })
    }

    /// Whether two of the nodes are on one host.
    func shareHost(_ nodes: [NodeID]) -> Bool {
        Set(nodes.map { site(of: $0, at: .node) }).count < nodes.count
    }

    private static func host(of node: Directory.Node) -> String? {
        (try? Locality(parsing: node.locality))?.host
    }

    private func site(of id: NodeID, at level: FailureLevel) -> String? {
        guard let node = directory.node(id) else { return nil }
        return switch level {
        case .node: Self.host(of: node) ?? node.name
        case .dc: node.sites.dropFirst().first
        case .city: node.sites.first
        }
    }

    /// Returns the change that the tablet still needs, as a text; nil if it needs none.
    func need(of tablet: TabletDescriptor) -> String? {
        let voters = tablet.voters.map(\.node)
        if voters.isEmpty { return "has not started on the nodes \(tablet.target.map(\.node))" }
        if !tablet.target.isEmpty {
            return "moves from the nodes \(voters) to \(tablet.target.map(\.node))"
        }
        if let node = voters.first(where: isLeaving) { return "is on the leaving node \(node)" }
        if voters.count < votersMin { return "has \(voters.count) of \(votersMin) voters" }
        if keyspace != nil, voters.count > replicas { return "has more than \(replicas) voters" }
        guard isPossible, let level = keyspace?.policy.survive,
            let site = fatalSites(of: voters, at: level)?.min()
        else { return nil }
        return "does not survive the loss of \(site) on the nodes \(voters)"
    }
}
