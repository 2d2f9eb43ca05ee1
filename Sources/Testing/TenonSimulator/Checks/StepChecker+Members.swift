internal import TenonCore
internal import TenonRaft
internal import TenonReplica

/// Checks of the step from one configuration to the next. All other checks believe the
/// configuration that they find.
extension StepChecker {
    /// Checks that a leader has changed its voters only by one of the two steps of Rule C4: from
    /// committed voters into a joint configuration, or from a committed joint configuration to its
    /// new voters.
    func checkVoterStep(
        _ probe: TabletProbe, before: TabletProbe, committed: @autoclosure () -> Membership,
        _ host: SimulatedHost, _ tablet: Int
    ) {
        let (old, new) = (before.membership, probe.membership)
        guard probe.role == .leader, before.role == .leader, probe.term == before.term,
            new.incoming != old.incoming || new.outgoing != old.outgoing
        else { return }
        let committed = committed()
        let isSafe =
            committed.isJoint
            ? !new.isJoint && new.incoming == committed.incoming
            : new.outgoing == committed.incoming
        check(
            .safeVoterSteps, of: host, tablet,
            isSafe ? nil : "\(new) follows \(old), and committed is \(committed)")
    }

    /// Checks that the new tablet of a split begins with the rule that its parent had (Rule C6).
    func checkInheritedRule(_ probe: TabletProbe, _ host: SimulatedHost, _ tablet: Int) {
        let rule = probe.membership.acknowledgement.rule
        guard probe.parent.rawValue > 0, probe.membership.number == .first,
            let parent = followed(probe.parent),
            let inherited = truths[parent].rule(before: probe.birth.index), inherited != rule
        else { return }
        check(
            .ruleInherited, of: host, tablet,
            "begins with --ack \(rule.name), and tablet \(probe.parent) had \(inherited.name)")
    }
}
