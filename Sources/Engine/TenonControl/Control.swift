import TenonCore
package import TenonNodeLoop
package import TenonPeers
package import TenonReplicaHost
package import TenonRequestGate

/// The components by which a node follows its cluster, and directs it while it leads tablet 1.
///
/// This type only wires them. Each component gets the components that were created before it, so
/// none can call a later one. Only TenonNode has all of them.
package final class Control {
    package let health: NodeHealth
    package let leadership: Leadership
    package let time: Timekeeper

    package let replica: DirectoryReplica
    package let rules: RulesSpread
    package let keys: NodeKeys
    package let directory: DirectoryFollower
    package let plane: ControlPlane
    package let orders: OrderQueue

    /// Creates the components above the replicas of `host`.
    package init(_ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ host: ReplicaHost) {
        let tablets = host.tablets
        let access = gate.access

        // Whether this node should lead.
        health = NodeHealth(loop, peers, tablets, host.space, host.idle, host.replicas)
        leadership = Leadership(loop, peers, tablets, host.idle, health)
        time = Timekeeper(loop, peers, gate, tablets, host.idle, leadership)

        // What every node learns from tablet 1.
        replica = DirectoryReplica(loop, tablets)
        rules = RulesSpread(loop, peers, access, tablets, host.floors, replica)
        keys = NodeKeys(loop, peers, access, tablets, host.storeKeys, host.snapshots, replica)
        directory = DirectoryFollower(
            loop, peers, gate, tablets, host.replicas, host.members, host.readiness, replica, rules,
            leadership)

        // What the leader of tablet 1 decides.
        plane = ControlPlane(
            loop, peers, gate, tablets, host.elections, host.merges, replica, rules, health, keys)
        orders = OrderQueue(loop, gate, tablets, replica, plane)
    }
}
