package import TenonCore
import TenonPlacement
package import TenonWire

/// The cities that should lead each tablet, from a copy of the directory.
package struct HomeView {
    /// The tablets whose keyspaces have preferred cities.
    private var tablets: [TabletID: TabletDescriptor] = [:]
    private var policies: [KeyspaceID: PlacementPolicy] = [:]
    /// The sites of each node that may lead.
    private var sites: [NodeID: [String]] = [:]

    /// - Complexity: O(nodes + keyspaces + tablets).
    package init(_ directory: Directory) {
        for keyspace in directory.keyspaces { follow(keyspace, in: directory) }
        for node in directory.nodes where node.state == .serving { sites[node.id] = node.sites }
    }

    /// Follows a delta that changes no node, and has led to `directory`.
    package mutating func follow(_ delta: DirectoryDelta, in directory: Directory) {
        for id in delta.removedKeyspaces { policies[id] = nil }
        for id in delta.removedTablets { tablets[id] = nil }
        for keyspace in delta.changed.keyspaces { follow(keyspace, in: directory) }
        for tablet in delta.changed.tablets { follow(tablet) }
    }

    private mutating func follow(_ keyspace: Directory.Keyspace, in directory: Directory) {
        let hasCities = !keyspace.policy.homes.isEmpty || !keyspace.policy.failover.isEmpty
        guard hasCities || policies[keyspace.id] != nil else { return }
        policies[keyspace.id] = hasCities ? keyspace.policy : nil
        for tablet in directory.tablets(of: keyspace.id) { follow(tablet) }
    }

    private mutating func follow(_ tablet: TabletDescriptor) {
        tablets[tablet.id] = policies[tablet.keyspace] == nil ? nil : tablet
    }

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
