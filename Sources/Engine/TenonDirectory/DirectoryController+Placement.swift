import TenonCore
import TenonPlacement
import TenonWire

/// The planner's view of the cluster, and its steps as records.
extension DirectoryController {
    /// Returns the planner's next steps, and the records that these steps change.
    mutating func plan(isAfterRecovery: Bool, now: Instant) -> (
        steps: [Placement.Step], change: DirectoryChange
    ) {
        var placement = self.placement
        placement.isAfterRecovery = isAfterRecovery
        let steps = placement.steps(&moves, now: now) + escapeFromCut(placement)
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
        if let list = obstacleList(now: now) { change.put(list) }
        return (steps, change)
    }

    /// Returns the hand-over of the directory to a voter of a tablet that only seems to lack its
    /// quorum, because this node reaches another voter only through a relay (Rule R7).
    private func escapeFromCut(_ placement: Placement) -> [Placement.Step] {
        guard let own = reportedLeader(of: .directory), let directory = state.tablet(.directory)
        else { return [] }
        for obstacle in state.directory.obstacles where obstacle.cause == .noQuorum {
            let voters = state.tablet(obstacle.tablet)?.voters.map(\.node) ?? []
            guard !voters.contains(own),
                voters.contains(where: { !isAlive($0) && findings[$0]?.isHeard == true }),
                let next = placement.nodes.first(where: { node in
                    node.isAlive && node.mayLead && !node.health.isSick && voters.contains(node.id)
                        && directory.voters.contains { $0.node == node.id }
                })
            else { continue }
            return [.transfer(.directory, to: next.id)]
        }
        return []
    }

    /// The facts by which the directory judges an order.
    package var facts: PlacementFacts {
        var facts = measures
        facts.progress = moves.progress
        facts.disks = findings.compactMapValues(\.disk)
        facts.silent = Set(
            state.directory.nodes.map(\.id).filter { findings[$0]?.isHeard == false })
        return facts
    }

    /// Returns the review for the controller's own merges and new tablets.
    func review() -> OrderReview { OrderReview(state.directory, facts, isAlive: isAlive) }

    /// Returns a change that replaces the first members of tablets that do not start.
    mutating func startChange(isAfterRecovery: Bool, now: Instant) -> DirectoryChange {
        var starts = self.starts
        defer { self.starts = starts }
        return starts.change(in: state, isAfterRecovery: isAfterRecovery, review, now: now)
    }

    /// Returns the directory's new list of obstacles; nil if the list stays.
    private mutating func obstacleList(now: Instant) -> [MoveObstacle]? {
        let found = moves.obstacles.compactMap { obstacle in
            state.tablet(obstacle.tablet).map { MoveObstacle(obstacle, of: $0.keyspace) }
        }
        return obstacles.list(
            after: found + starts.obstacles, recorded: state.directory.obstacles, now: now)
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
        let nodes = directory.nodes.map { [repairs] node in
            var planned = repairs.planned(node, isAlive: isAlive(node.id))
            planned.health.spaceBytes = measures.spaces[node.id]
            return planned
        }
        let (goals, manual) = (PlacementGoals(directory), Set(state.manualMoves))
        // The planner ignores tablets that are still being created, and tablets of dropped
        // keyspaces.
        let tablets = directory.tablets.filter { !$0.voters.isEmpty && !isDropped($0) }
        return Placement(
            nodes: nodes,
            tablets: tablets.map { tablet in
                var planned = measures.planned(tablet, goals)
                planned.gone = gone(of: tablet)
                planned.leader = reportedLeader(of: tablet.id) ?? NodeID(0)
                // A new leader of the directory waits for the size of a copy.
                planned.isHeld = isHeld(tablet) || planned.bytes == nil
                planned.isPlacedByHand = manual.contains(tablet.id)
                if moves.load.isBusy { planned.loadSplits = loadSplitRight(of: tablet) }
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
