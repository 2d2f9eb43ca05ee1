import TenonCore
import TenonPlacement
import TenonWire

/// The planner's view of the cluster, and its steps as records.
extension DirectoryController {
    /// Returns the planner's next steps, and the records that these steps change.
    mutating func plan(now: Instant) -> (steps: [Placement.Step], change: DirectoryChange) {
        let placement = self.placement
        let steps = placement.steps(&moves, now: now)
        var change = DirectoryChange(state)
        for step in steps where !change.isFull {
            switch step {
            case .retarget(let id, let target, let acknowledgement, let nextReplica):
                guard var tablet = state.tablet(id) else { continue }
                tablet.target = numbered(target, of: tablet)
                tablet.targetLearners.removeAll { target.contains($0) }
                tablet.targetAcknowledgement = acknowledgement
                tablet.raiseNextReplica(to: nextReplica)
                change.put(tablet)
            case .keepLearners(let id, let learners, let nextReplica):
                guard var tablet = state.tablet(id) else { continue }
                tablet.targetLearners = learners
                tablet.raiseNextReplica(to: nextReplica)
                change.put(tablet)
            case .settled(let id):
                guard var tablet = state.tablet(id) else { continue }
                tablet.target = []
                tablet.targetAcknowledgement = .majority
                change.put(tablet)
            case .advance, .transfer: continue
            }
        }
        if let record = repairs.record(after: steps, of: placement) { change.put(record) }
        return (steps, change)
    }

    /// Returns the planner's target, in which new replicas have unused numbers (Rule I3). A planted
    /// fault breaks this rule.
    private func numbered(_ target: [Member], of tablet: TabletDescriptor) -> [Member] {
        guard isPlanted(.replicaAddedUnderOldID) else { return target }
        return target.map { member in
            tablet.everyone.contains(member)
                ? member
                : Member(
                    replica: InitialDirectory.replica(on: member.node), node: member.node,
                    isWitness: member.isWitness)
        }.inOrder
    }

    private var repairs: RepairRound {
        RepairRound(directory: state.directory, findings: findings, time: time)
    }

    private var placement: Placement {
        let directory = state.directory
        let nodes = directory.nodes.map { [repairs] in repairs.planned($0, isAlive: isAlive($0.id))
        }
        let goals = PlacementGoals(directory)
        // The planner ignores tablets that are still being created, and tablets of dropped
        // keyspaces.
        let tablets = directory.tablets.filter { !$0.voters.isEmpty && !isDropped($0) }
        return Placement(
            nodes: nodes,
            tablets: tablets.map { tablet in
                var planned = Placement.Tablet(
                    id: tablet.id, replicas: goals.replicas(of: tablet.keyspace),
                    voters: tablet.voters,
                    learners: tablet.learners, isJoint: tablet.isJoint, target: tablet.target,
                    targetLearners: tablet.targetLearners, gone: gone(of: tablet),
                    acknowledgement: tablet.acknowledgement,
                    targetAcknowledgement: tablet.targetAcknowledgement,
                    nextReplica: tablet.nextReplica,
                    leader: reportedLeader(of: tablet.id) ?? NodeID(0), isHeld: isHeld(tablet),
                    policy: goals.policy(of: tablet))
                planned.followsClusterSize = tablet.keyspace.isSystem
                return planned
            }.sorted { $0.id < $1.id })
    }

    /// Returns the target members whose nodes have reported the removal of the replica. A recovery
    /// or an earlier leader of the directory has removed these replicas.
    private func gone(of tablet: TabletDescriptor) -> [Member] {
        (tablet.target + tablet.targetLearners).filter { hasReportedRemoval($0, of: tablet.id) }
    }
}

extension TabletDescriptor {
    /// Notes that all replica numbers below `next` are used (Rule I3).
    fileprivate mutating func raiseNextReplica(to next: ReplicaID) {
        precondition(
            next >= nextReplica,
            "tablet \(id): the next replica's number would fall from \(nextReplica) to \(next)")
        nextReplica = next
    }
}
