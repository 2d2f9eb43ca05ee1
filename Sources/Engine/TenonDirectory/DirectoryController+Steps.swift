package import TenonCore
import TenonPlacement
package import TenonWire

/// The steps of one round, in the order in which the node carries them out.
extension DirectoryController {
    package enum Step {
        /// Propose this change to tablet 1, and report its entry to ``proposed(at:)``.
        case write(DirectoryChange)
        /// Tell these nodes to split a tablet.
        case split(TabletSplit, nodes: [NodeID])
        /// Send this request to the source or the receiver of a merge.
        case merge(MergeRequest, TabletMerge)
        /// Tell the nodes in the tablet's target to create the first replicas.
        case createReplicas(of: TabletDescriptor)
        /// Tell the member's node to remove its replica, because the keyspace was dropped.
        case removeReplica(Member, of: TabletID)
        /// Tell the tablet's leader which members the tablet should have.
        case changeMembers(of: TabletDescriptor, leader: NodeID)
        /// Tell the tablet's leader to hand over to the node `to`.
        case transferLeadership(of: TabletID, to: NodeID, leader: NodeID)
    }

    /// Returns the next steps. Returns none if the next round is not due, or if the last change is
    /// not applied yet.
    ///
    /// Each round repeats a step until reports or records show the effect, so a lost message does
    /// no harm.
    ///
    /// - Parameters:
    ///   - applied: the last applied entry of tablet 1.
    ///   - lost: the nodes that a recovery declared lost (Rule C10).
    ///   - founding: the directory with which the founders started, with the cluster version of
    ///     this node's data directory.
    ///   - areElectionsWaiting: whether this node has more elections than it may hold at once.
    package mutating func nextSteps(
        applied: LogIndex, isAlive: (NodeID) -> Bool, lost: [NodeID], founding: Directory,
        areElectionsWaiting: Bool, now: Instant
    ) -> [Step] {
        guard now >= nextRound, mayChange(applied: applied),
            beginRound(isAlive: isAlive, now: now)
        else { return [] }
        if let change = nextChange(lost: lost, founding: founding, now: now) {
            hasNews = true
            return [.write(change)]
        }
        let orders = splitOrders + losses(of: lost).cuts(in: state)
        var steps = orders.map { Step.split($0.order, nodes: $0.nodes) }
        steps += creations + removals + mergeSteps(now: now)
        if !steps.isEmpty { lastChange = now }
        guard beginPlan(areElectionsWaiting: areElectionsWaiting, now: now) else { return steps }
        let plan = plan(isAfterRecovery: !lost.isEmpty, now: now)
        if !orders.isEmpty || !plan.steps.isEmpty || !plan.change.isEmpty { hasNews = true }
        if moves.loadSteps.wantsSplits || moves.progress.isWaiting || obstacles.isWaiting
            || starts.isWaiting
        {
            hasNews = true
        }
        if !plan.change.isEmpty { steps.append(.write(plan.change)) }
        return steps + plan.steps.compactMap(message)
    }

    /// Returns the first change that must be recorded before new plans are made.
    private mutating func nextChange(
        lost: [NodeID], founding: Directory, now: Instant
    ) -> DirectoryChange? {
        guard state.numbers != nil else { return foundingChange(founding) }
        if let change = state.migrationChange(saved: founding.logic.inForce) { return change }
        let changes = [
            lostChange(lost), reportedChange(), unfinishedSplitChange(), placeChange(),
            clearedChange(), lostMergeChange(), mergeChange(), homeSplitChange(),
            state.logicChange(folders: folders),
        ]
        if let change = changes.first(where: { !$0.isEmpty }) { return change }
        if case let change = startChange(isAfterRecovery: !lost.isEmpty, now: now), !change.isEmpty
        {
            return change
        }
        if case let change = loadSplitChange(now: now), !change.isEmpty { return change }
        let splits = sizeSplitChange(now: now)
        let change = splits.isEmpty ? smallMergeChange(now: now) : splits
        return change.isEmpty ? nil : change
    }

    private var creations: [Step] {
        state.directory.tablets.filter {
            ($0.voters.isEmpty || mayLackReplicas($0)) && !isDropped($0)
        }
        .map { tablet in
            guard !tablet.voters.isEmpty else { return .createReplicas(of: tablet) }
            var first = tablet
            (first.target, first.targetAcknowledgement) = (tablet.voters, tablet.acknowledgement)
            return .createReplicas(of: first)
        }
    }

    /// Whether a tablet of a created keyspace still has its first members, and no leader.
    ///
    /// A member that was away at the creation gets its replica from the leader. Without a leader,
    /// its vote may be needed, so the directory repeats the first order. A node that has or had the
    /// replica ignores the order (Rule I3).
    private func mayLackReplicas(_ tablet: TabletDescriptor) -> Bool {
        guard tablet.generation == .first, tablet.configuration == .first,
            tablet.keyspace != .default, !tablet.keyspace.isSystem
        else { return false }
        return reportedLeader(of: tablet.id).map { !isAlive($0) || findings[$0]?.isHeard == false }
            ?? true
    }

    private var removals: [Step] {
        let late = state.leftovers.flatMap(remainingReplicas).filter { isAlive($0.member.node) }
        return (state.directory.tablets.filter(isDropped).flatMap(remainingReplicas) + late)
            .map { .removeReplica($0.member, of: $0.tablet) }
    }

    /// Returns the message for a step of the planner. Returns nil if the step only changes records,
    /// or if the tablet's leader is unknown.
    private func message(for step: Placement.Step) -> Step? {
        switch step {
        case .retarget, .settled, .keepLearners: return nil
        case .advance(let id):
            guard let tablet = state.tablet(id), let leader = reportedLeader(of: id) else {
                return nil
            }
            return .changeMembers(of: tablet, leader: leader)
        case .transfer(let id, let node):
            return reportedLeader(of: id).map {
                .transferLeadership(of: id, to: node, leader: $0)
            }
        }
    }
}
