import TenonCore
import TenonRaft
import TenonWire

/// Finds the tablets whose acknowledgement rule has put each committed entry on a survivor.
///
/// The result holds only if nobody has lifted the rule while the survivors were cut off
/// (Rule C13). The survivors cannot know this, so a plan always states the condition.
struct TwoSiteEvidence {
    let reports: [SurvivorReport]
    /// The newest copy of the directory that a survivor saved.
    let directory: Directory

    /// Returns the recovered tablets that lose no acknowledged write. A transaction can span the
    /// tablets of a keyspace, so they qualify only together.
    func completeTablets(of plan: RecoveryPlan) -> [TabletID] {
        guard plan.newTablets.isEmpty else { return [] }
        let doubtful = plan.tablets.filter { !isComplete($0) }.map(\.tablet) + plan.abandoned
        let losing = Set(doubtful.map(keyspace(of:)))
        guard !losing.contains(nil) else { return [] }
        return plan.tablets.map(\.tablet).filter { !losing.contains(keyspace(of: $0)) }
    }

    private func keyspace(of id: TabletID) -> KeyspaceID? {
        directory.tablets.first { $0.id == id }?.keyspace
            ?? reports.copies(of: id).first { $0.copy.verdict.isWhole }?.copy.keyspace
    }

    private func isComplete(_ tablet: RecoveryPlan.Tablet) -> Bool {
        let copies = reports.copies(of: tablet.tablet).filter(\.copy.hasData)
        guard !tablet.isOutdated, let newest = copies.newest?.copy,
            let members = newest.membership, !members.isJoint,
            members.acknowledgement.rule != .majority,
            directory.keyspace(newest.keyspace)?.lift == nil
        else { return false }
        let present = copies.map { $0.copy.member(on: $0.node) }
        // Voters of two sites could have committed an entry among themselves.
        let unseen = zip(members.incoming, members.acknowledgement.sites).filter { voter, site in
            site != .unknown && !present.contains(voter)
        }
        return Set(unseen.map(\.1)).count <= 1 || isPlanted(.unseenVoterIgnored)
    }
}
