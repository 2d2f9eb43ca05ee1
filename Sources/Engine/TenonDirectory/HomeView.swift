package import TenonCore
import TenonPlacement
package import TenonWire

/// The sites of the nodes that may lead, by which a node tells whether it is a tablet's home.
package struct HomeView {
    private var sites: [NodeID: [String]] = [:]

    /// - Complexity: O(nodes).
    package init(_ nodes: [Directory.Node]) {
        for node in nodes where node.state == .serving { sites[node.id] = node.sites }
    }

    /// Whether another voter of the tablet is in a site that `policy` prefers to that of `node`.
    package func isRemote(
        _ node: NodeID, _ tablet: TabletDescriptor, by policy: PlacementPolicy,
        ignoring isLost: (NodeID) -> Bool
    ) -> Bool {
        guard !policy.homes.isEmpty || !policy.failover.isEmpty else { return false }
        let home = policy.home(from: tablet.lower, to: tablet.upper)?.city
        let preference = LeaderPreference(home: home, failover: policy.failover)
        func rank(_ node: NodeID) -> Int { preference.rank(of: sites[node] ?? []) }
        let own = rank(node)
        return tablet.voters.contains { rank($0.node) < own && !isLost($0.node) }
    }
}
