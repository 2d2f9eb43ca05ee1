package import TenonCore

/// Leads each change that is under way to its end (Rule R7).
extension Planner {
    /// The size of a tablet from which its unfinished copy is worth the wait for a restart.
    static let awaitedCopyBytesMin = 128 << 20

    /// Continues the changes that are under way, and clears the targets that are reached.
    ///
    /// The planner gives up a target if a new voter cannot join now. For example, its node is down
    /// or leaves the cluster, or the replica was removed. A later target begins with a new copy.
    mutating func advanceThoseUnderWay(_ history: MoveHistory, now: Instant) {
        for place in tablets.indices {
            let (tablet, isStuck) = (tablets[place], isHandled[place])
            if isStuck, !tablet.isSettled || needsChange(tablet) {
                note(.noQuorum, of: tablet, on: leavingNode(of: tablet))
                progress.excuse(tablet.id, now: now)
            } else if progress.isHeldTooLong(tablet.id, now: now), needsChange(tablet) {
                note(.noProgress, of: tablet, on: nil)
                if node(tablet.leader) == nil { bringDirectory(to: tablet) }
            }
            guard !tablet.isSettled else { continue }
            isHandled[place] = true
            if dropImpossibleLearner(place) { continue }
            if tablet.target.isEmpty {
                // The tablet has unwanted learners, or an earlier change has left a joint
                // configuration. Raft ends a joint configuration by itself. The leader removes
                // unwanted learners when it gets the current voters as the target.
                retarget(place, tablet.voters, tablet.nextReplica)
            } else if tablet.hasOutdatedRule {
                let fits = tablet.policy.isLifted || keepsRule(tablet.target, tablet)
                retarget(place, fits ? tablet.target : tablet.voters, tablet.nextReplica)
            } else if tablet.target == tablet.voters, !tablet.isJoint,
                tablet.learners == tablet.targetLearners,
                tablet.targetAcknowledgement == tablet.acknowledgement
            {
                isHandled[place] = isStuck
                tablets[place].target = []
                steps.append(.settled(tablet.id))
            } else if let absent = awaitedNewcomer(of: tablet, history, now: now) {
                note(.noProgress, of: tablet, on: absent)
                progress.excuse(tablet.id, now: now)
            } else if tablet.newcomers.contains(where: { cannotCome($0, to: tablet) })
                || isOvertaken(tablet)
            {
                retarget(place, tablet.voters, tablet.nextReplica)
            } else if isStuck || !giveUpIfStalled(place, now: now) {
                if !isStuck, !progress.isOverdue(tablet.id, now: now) {
                    let learners = tablet.targetLearners.filter { !tablet.learners.contains($0) }
                    limits.count(move(of: tablet, to: places(tablet.target + learners)))
                }
                steps.append(.advance(tablet.id))
            }
        }
    }

    /// Whether a removal, a repair or the policy of a keyspace waits for other voters.
    private mutating func needsChange(_ tablet: Placement.Tablet) -> Bool {
        guard leavingNode(of: tablet) == nil else { return true }
        guard !tablet.followsClusterSize else { return false }
        if places(tablet.voters).contains(where: { nodes[$0].health.losesVoters }) { return true }
        guard votersWanted(tablet) == tablet.voters.count else { return true }
        let view = view(of: tablet)
        return leastCost(tablet.voters.count, under: tablet.policy, view)
            .map(view.cost(of: places(tablet.voters)).isRiskier) ?? false
    }

    private func keepsRule(_ target: [Member], _ tablet: Placement.Tablet) -> Bool {
        layout.acknowledgement(
            of: target.map(\.node), asked: tablet.policy.acknowledgement,
            inForce: tablet.acknowledgement.rule) != nil
    }

    /// Returns the node of a new voter that has begun a large copy, and is only briefly away. The
    /// copy continues when the node returns (Rule C11).
    private func awaitedNewcomer(
        of tablet: Placement.Tablet, _ history: MoveHistory, now: Instant
    ) -> NodeID? {
        guard !tablet.isJoint, tablet.bytes ?? 0 >= Self.awaitedCopyBytesMin else { return nil }
        return tablet.newcomers.first { member in
            guard let node = node(member.node), !node.isAlive, node.keepsReplicas,
                !node.health.isInCrashLoop, !node.health.losesVoters
            else { return false }
            return tablet.learners.contains(member) && !history.isLongAway(node.id, now: now)
        }?.node
    }

    private func cannotCome(_ member: Member, to tablet: Placement.Tablet) -> Bool {
        if tablet.gone.contains(member) || !admits(member.node, tablet) { return true }
        // The node already has a voter of this tablet, from an earlier target. The directory did
        // not know this voter when it chose the new replica. The new replica would replace the
        // voter.
        let isTaken = tablet.voters.contains { $0.node == member.node }
        if isTaken, !isPlanted(.replicaAddedUnderOldID) { return true }
        // Replica numbers only rise (Rule I3). So this replica was a member before the voter with
        // the higher number, and was removed. The directory did not know this. The tombstone on the
        // node refuses the replica.
        let isLearner = tablet.learners.contains(member)
        let wasBefore = !isLearner && tablet.voters.contains { member.replica < $0.replica }
        if wasBefore, !isPlanted(.replicaAddedUnderOldID) { return true }
        // The size of a copy is an estimate, and clients keep writing.
        return node(member.node).map {
            !$0.takesWrites || !$0.keepsReplicas || $0.health.isSick
                || $0.space(for: tablet) ?? 0 < 0
        } ?? true
    }

    /// Whether a failure or a drain since the start of a change would now make it cost a working
    /// voter.
    private mutating func isOvertaken(_ tablet: Placement.Tablet) -> Bool {
        guard !tablet.isJoint, tablet.target != tablet.voters else { return false }
        let view = view(of: tablet)
        return judge.objection(to: places(tablet.target), of: tablet, view, .forced) == .fewerCopies
    }

    /// Tries another leader for a change without progress, and after that another target.
    ///
    /// - Returns: whether the target was given up.
    private mutating func giveUpIfStalled(_ place: Int, now: Instant) -> Bool {
        let tablet = tablets[place]
        let newcomers = tablet.newcomers.map(\.node)
        let isUnheard =
            !tablet.isJoint && tablet.newcomers.contains { !tablet.learners.contains($0) }
        let remedy = progress.remedy(for: tablet.id, isUnheard: isUnheard, now: now)
        if progress.isHindered(tablet.id, newcomers) {
            note(.noProgress, of: tablet, on: newcomers.first)
        }
        guard let remedy else { return false }
        reached(.moveStalled)
        if remedy == .otherLeader, isUnheard, bringDirectory(to: tablet) { return false }
        if remedy == .otherLeader,
            let successor = successors(in: tablet).first(where: { place in
                tablet.target.contains { $0.node == nodes[place].id }
            })
        {
            transfer(place, to: successor)
            return false
        }
        guard !newcomers.isEmpty, !tablet.isJoint else { return false }
        progress.giveUp(tablet.id, on: newcomers, now: now)
        retarget(place, tablet.voters, tablet.nextReplica)
        return true
    }

    /// Returns the voters that could lead a tablet instead of its leader.
    private func successors(in tablet: Placement.Tablet) -> [Int] {
        places(tablet.voters).filter {
            nodes[$0].mayLead && nodes[$0].takesWrites && nodes[$0].health.isFitToLead
                && nodes[$0].id != tablet.leader
        }
    }

    /// Hands the directory to a voter of `tablet`, because no relay carries orders and reports. A
    /// directory that such a voter leads already stays, so the leadership does not circle.
    ///
    /// - Returns: whether a voter can take the directory.
    @discardableResult
    private mutating func bringDirectory(to tablet: Placement.Tablet) -> Bool {
        guard let directory = tablets.first, directory.id == .directory,
            !tablet.voters.contains(where: { $0.node == directory.leader }),
            let next = successors(in: tablet).first(where: successors(in: directory).contains)
        else { return false }
        transfer(0, to: next)
        return true
    }
}

extension Placement.Tablet {
    /// The members of the target that are no voters yet.
    package var newcomers: [Member] { target.filter { !voters.contains($0) } }
}
