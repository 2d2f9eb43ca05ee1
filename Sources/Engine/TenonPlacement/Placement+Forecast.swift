import TenonCore

extension Placement.Tablet {
    /// A bound on the rounds of a forecast. Each round changes at least one member, or the leader.
    private static let roundsMax = 64

    /// Returns the tablet after all steps that the planner would take for it on `nodes`.
    ///
    /// The forecast knows no other tablet. So among equally good nodes, a cluster may choose others.
    package func forecast(on nodes: [Placement.Node]) -> Self {
        var tablet = self
        tablet.isHeld = false
        for _ in 0..<Self.roundsMax {
            tablet.reachTarget()
            var history = MoveHistory()
            let steps = Placement(nodes: nodes, tablets: [tablet]).steps(&history, now: .zero)
            guard !steps.isEmpty else { break }
            for step in steps { tablet.take(step) }
        }
        return tablet
    }

    private mutating func take(_ step: Placement.Step) {
        switch step {
        case .retarget(_, let members, let rule, let next):
            (target, targetAcknowledgement, nextReplica) = (members, rule, next)
            targetLearners.removeAll(where: members.contains)
        case .keepLearners(_, let members, let next):
            (targetLearners, nextReplica) = (members, next)
        case .transfer(_, let node): leader = node
        case .settled, .advance: break
        }
    }

    private mutating func reachTarget() {
        if !target.isEmpty { (voters, acknowledgement) = (target, targetAcknowledgement) }
        (target, targetAcknowledgement, learners, isJoint) = ([], .majority, targetLearners, false)
        guard !voters.contains(where: { $0.node == leader }) else { return }
        leader = voters.first { !$0.isWitness }?.node ?? leader
    }
}
