package import TenonCore
package import TenonWire

/// The cities that should lead each tablet, from a copy of the directory.
package struct HomeView {
    /// The tablets whose keyspaces have preferred cities.
    private let tablets: [TabletID: TabletDescriptor]
    private let policies: [KeyspaceID: PlacementPolicy]
    private let cities: [NodeID: String]

    /// - Complexity: O(nodes + keyspaces + tablets).
    package init(_ directory: Directory) {
        var policies: [KeyspaceID: PlacementPolicy] = [:]
        for keyspace in directory.keyspaces
        where !keyspace.policy.homes.isEmpty || !keyspace.policy.failover.isEmpty {
            policies[keyspace.id] = keyspace.policy
        }
        var tablets: [TabletID: TabletDescriptor] = [:]
        for tablet in directory.tablets where policies[tablet.keyspace] != nil {
            tablets[tablet.id] = tablet
        }
        var cities: [NodeID: String] = [:]
        for node in directory.nodes where !policies.isEmpty {
            // An unreadable locality counts as unknown.
            cities[node.id] = (try? Locality(parsing: node.locality))?.name(at: "city")
        }
        self.policies = policies
        self.tablets = tablets
        self.cities = cities
    }

    /// Whether another voter of the tablet is in a more preferred city than `node`.
    package func isRemote(
        _ node: NodeID, _ id: TabletID, ignoring isLost: (NodeID) -> Bool = { _ in false }
    ) -> Bool {
        guard let tablet = tablets[id], let policy = policies[tablet.keyspace] else { return false }
        let home = policy.home(from: tablet.lower, to: tablet.upper)?.city
        let order = [home].compactMap { $0 } + policy.failover
        func rank(_ node: NodeID) -> Int {
            cities[node].flatMap { order.firstIndex(of: $0) } ?? order.count
        }
        let own = rank(node)
        return tablet.voters.contains { rank($0.node) < own && !isLost($0.node) }
    }
}
