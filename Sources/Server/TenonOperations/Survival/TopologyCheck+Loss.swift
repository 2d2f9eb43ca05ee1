import TenonPlacement

/// The effects of the nodes that are down, for a drill that plans or observes their loss.
extension TopologyCheck {
    /// The names of the keyspaces with a tablet that takes no writes.
    package var stoppedKeyspaces: [String] {
        keyspaces.filter { $0.groups.contains { $0.verdict() != .byItself } }.map(\.name)
    }

    /// The mode of the cluster, as `tenon status` names it.
    package var modeName: String { ClusterMode(self).rawValue }
}
