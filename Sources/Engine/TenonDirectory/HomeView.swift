package import TenonCore
import TenonPlacement
package import TenonWire

/// The cities that should lead each tablet, from a copy of the directory.
package struct HomeView {
    /// The tablets whose keyspaces have preferred cities.
    private let tablets: [TabletID: TabletDescriptor]
    private let policies: [KeyspaceID: PlacementPolicy]
    /// The sites of each node that may lead.
    private let sites: [NodeID: [String]]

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
        var sites: [NodeID: [String]] = [:]
        for node in directory.nodes where !policies.isEmpty && node.state == .serving {
            sites[node.id] = node.sites
        }
        self.policies = policies
        self.tablets = tablets
        self.sites = sites
    }

    /// Whether no keyspace has preferred cities.
    package var isEmpty: Bool { policies.isEmpty }

    /// Whether another voter of the tablet is in a more preferred site than `node`.
    package func isRemote(
        _ node: NodeID, _ id: TabletID, ignoring isLost: (NodeID) -> Bool = { _ in false }
    ) -> Bool {
        guard let tablet = tablets[id], let policy = policies[tablet.keyspace] else { return false }
        let home = policy.home(from: tablet.lower, to: tablet.upper)?.city
        let preference = LeaderPreference(home: home, failover: policy.failover)
        func rank(_ node: NodeID) -> Int { preference.rank(of: sites[node] ?? []) }
        let own = rank(node)
        return tablet.voters.contains { rank($0.node) < own && !isLost($0.node) }
    }
}
