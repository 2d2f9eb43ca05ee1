package import TenonCore
import TenonPlacement
import TenonWire

/// The effects of the nodes that are down, for a drill that plans or observes their loss.
extension TopologyCheck {
    /// The names of the keyspaces with a tablet that takes no writes.
    package var stoppedKeyspaces: [String] {
        keyspaces.filter { $0.groups.contains { $0.verdict() != .byItself } }.map(\.name)
    }

    /// Returns the reason why `node` must not stop now; nil if there is none. A tablet that always
    /// needs the node, such as one with a single copy, is no reason.
    ///
    /// - Parameter drained: the nodes that may stop at any moment.
    package func obstacle(toStopping node: NodeID, beside drained: [NodeID] = []) -> String? {
        for keyspace in keyspaces {
            for group in keyspace.groups
            where group.survival.voters.contains(node) && group.verdict() == .byItself
                && group.verdict(losing: Set(drained + [node])) != .byItself
            {
                let others = group.survival.voters.filter { $0 != node }
                guard group.survival.verdict(leaving: others) == .byItself else { continue }
                let names = topology.nodes.filter {
                    others.contains($0.id)
                        && (group.survival.down.contains($0.id) || drained.contains($0.id))
                }.map(\.name)
                return
                    "\(keyspace.name) would take no writes, because tablet \(group.tablet.id) is "
                    + "drained, down, full or behind on \(names.joined(separator: ", "))"
            }
        }
        return nil
    }

    /// The mode of the cluster, as `tenon status` names it.
    package var modeName: String { ClusterMode(self).rawValue }
}
