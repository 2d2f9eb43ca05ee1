package import TenonCore
import TenonPlacement
package import TenonWire

/// The sites of all nodes, from a copy of the directory. Leaders use the sites to tell witnesses
/// which entries they may drop (Rule C7).
///
/// A site is a host, a datacenter or a city, depending on the loss that the keyspace must survive.
package struct SiteView {
    /// The loss that each keyspace must survive.
    private var levels: [KeyspaceID: FailureLevel]
    /// The sites by level; empty if the cluster has no witness.
    private var sites: [FailureLevel: [NodeID: SiteID]] = [:]

    /// - Complexity: O(keyspaces). If the cluster has a witness, also O(nodes · sites).
    package init(_ directory: Directory) {
        var levels: [KeyspaceID: FailureLevel] = [:]
        for keyspace in directory.keyspaces { levels[keyspace.id] = keyspace.policy.survive }
        if directory.nodes.contains(where: \.isWitness) {
            let goal = PlacementGoals(directory).system.survive
            (levels[.directory], levels[.audit]) = (goal, goal)
            for level in FailureLevel.allCases {
                sites[level] = SiteView.sites(of: directory.nodes, at: level)
            }
        }
        self.levels = levels
    }

    /// Follows a delta that changes neither the nodes nor the cluster version.
    package mutating func follow(_ delta: DirectoryDelta) {
        for id in delta.removedKeyspaces { levels[id] = nil }
        for keyspace in delta.changed.keyspaces where !keyspace.id.isSystem {
            levels[keyspace.id] = keyspace.policy.survive
        }
    }

    /// Returns the sites of all nodes with a known locality, for the tablets of a keyspace. Empty
    /// if the cluster has no witness, or if the keyspace is unknown.
    package func sites(of keyspace: KeyspaceID) -> [NodeID: SiteID] {
        levels[keyspace].flatMap { sites[$0] } ?? [:]
    }

    private static func sites(
        of nodes: [Directory.Node], at level: FailureLevel
    ) -> [NodeID: SiteID] {
        let topology = Topology(nodes)
        let copies = nodes.filter { !$0.isWitness && $0.state != .leaving }
        // With all data on one host, a witness could never drop an entry.
        let countsNodes =
            level == .node && Set(copies.map { topology.node($0.id)?.domain(at: .node) }).count == 1
        var domains: [FailureDomain] = []
        var sites: [NodeID: SiteID] = [:]
        for node in topology.nodes {
            guard
                let domain = countsNodes ? FailureDomain(.node, node.name) : node.domain(at: level)
            else { continue }
            if !domains.contains(domain) { domains.append(domain) }
            let number = (domains.firstIndex(of: domain) ?? 0) + 1
            // A site ID has one byte, so all further sites share the highest ID.
            sites[node.id] = SiteID(UInt8(min(number, Int(UInt8.max))))
        }
        return sites
    }
}
