package import TenonCore
package import TenonPlacement
package import TenonWire

/// The policy and the number of voters of each tablet. The planner and all commands that state a
/// survival take them from here, so they agree.
package struct PlacementGoals {
    /// The policy of the directory and of the audit log.
    package let system: Placement.Policy
    private let layout: VoterLayout
    /// The keyspaces of users.
    private let keyspaces: [KeyspaceID: Directory.Keyspace]
    private var counts: [Placement.Policy: [Int: Int]] = [:]

    package init(_ directory: Directory) {
        layout = VoterLayout(directory.nodes.map { Placement.Node($0, isAlive: true) })
        system = layout.systemPolicy()
        keyspaces = Dictionary(
            directory.keyspaces.filter { !$0.id.isSystem }.map { ($0.id, $0) },
            uniquingKeysWith: { one, _ in one })
    }

    /// Returns the policy of a tablet.
    func policy(of tablet: TabletDescriptor) -> Placement.Policy {
        keyspaces[tablet.keyspace]?.placement(from: tablet.lower, to: tablet.upper) ?? system
    }

    /// Returns the number of voters that the tablets of a keyspace ask for.
    func replicas(of keyspace: KeyspaceID) -> Int {
        if keyspace.isSystem { return VoterLayout.systemReplicas }
        return keyspaces[keyspace]?.replicas ?? Directory.Keyspace.replicasDefault
    }

    /// Returns the number of voters that a tablet should have on the current nodes.
    package mutating func voterCount(of tablet: TabletDescriptor) -> Int {
        let (policy, replicas) = (policy(of: tablet), replicas(of: tablet.keyspace))
        let count = counts[policy]?[replicas] ?? layout.voterCount(replicas, under: policy)
        counts[policy, default: [:]][replicas] = count
        return count
    }
}

extension Directory {
    /// Returns this directory after all moves that the policies and the states of the nodes demand.
    /// Moves for balance are left out.
    ///
    /// - Parameter down: the nodes that take no replicas and no leaderships.
    package func forecast(down: Set<NodeID> = []) -> Directory {
        let goals = PlacementGoals(self)
        let places = PlacementFacts().nodes(of: self) {
            !down.contains($0.id) && !repair.troubles(of: $0.id).contains(.full)
        }
        let dropped = Set(keyspaces.filter(\.isDropped).map(\.id))
        var known: [Placement.Tablet: Placement.Tablet] = [:]
        var result = self
        for (place, old) in tablets.enumerated() where !dropped.contains(old.keyspace) {
            // With the same number, equal tablets share their forecast.
            let start = Placement.Tablet(
                id: InitialDirectory.firstTablet, replicas: goals.replicas(of: old.keyspace),
                voters: old.voters, target: old.target, targetLearners: old.targetLearners,
                acknowledgement: old.acknowledgement,
                targetAcknowledgement: old.targetAcknowledgement, nextReplica: old.nextReplica,
                leader: old.leader, policy: goals.policy(of: old))
            let end = known[start] ?? start.forecast(on: places)
            known[start] = end
            result.tablets[place] = TabletDescriptor(
                id: old.id, keyspace: old.keyspace, generation: old.generation, lower: old.lower,
                upper: old.upper, leader: end.leader, configuration: old.configuration,
                voters: end.voters, learners: end.learners, targetLearners: end.learners,
                acknowledgement: end.acknowledgement, nextReplica: end.nextReplica)
        }
        return result
    }
}

extension Directory.Keyspace {
    /// Returns the policy for the tablet with the keys from `lower` up to `upper`.
    func placement(from lower: Bytes, to upper: Bytes?) -> Placement.Policy {
        var result = policy.tablet(from: lower, to: upper)
        result.onlyIn = onlyIn
        result.isLifted = lift != nil
        return result
    }
}
