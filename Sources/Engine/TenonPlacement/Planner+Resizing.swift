import TenonCore

/// The conditions for a change of the number of voters (Rule G1). The right number counts nodes
/// that are down, so the change may have to wait for them.
extension Planner {
    /// Whether the node of a member answers, and has space.
    func takesWrites(_ member: Member) -> Bool {
        node(member.node).map { $0.isAlive && !$0.health.isFull } ?? false
    }

    /// Whether a tablet may keep only the voters in `target`. Most of them must work. If no operator
    /// waits for the change, all must work.
    func mayShrink(_ tablet: Placement.Tablet, to target: [Member], _ view: PolicyLayout) -> Bool {
        let working = target.count(where: takesWrites)
        if working == target.count { return true }
        let isAsked = view.hasDrains || tablet.voters.count > tablet.replicas || hasLeaving(tablet)
        return isAsked && working * 2 > target.count
    }

    /// Whether further voters would give a site the majority that it must not have.
    func losesSurvival(_ tablet: Placement.Tablet, growingTo target: [Member], _ view: PolicyLayout)
        -> Bool
    {
        guard target.count > tablet.voters.count, tablet.voters.count >= 3, !hasLeaving(tablet)
        else { return false }
        let (before, after) = (view.cost(of: places(tablet.voters)), view.cost(of: places(target)))
        if view.hasDrains { return before.stranded == 0 && after.stranded > 0 }
        return before.exposed == 0 && after.exposed > 0
    }

    private func hasLeaving(_ tablet: Placement.Tablet) -> Bool {
        tablet.voters.contains { node($0.node)?.keepsReplicas != true }
    }
}
