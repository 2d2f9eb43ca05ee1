import TenonCore
import TenonRaft

/// Creation of the replicas that members of a tablet lack.
///
/// A tablet can begin before all its members have a replica, for two reasons:
///
/// - The order to create the replica does not reach a node that is down or not yet connected.
/// - After a split, a node creates its replica of the new tablet only when it applies the split.
///
/// The tablet's leader finds these members, because they have never answered, and repeats the
/// order.
extension Node {
    /// Time after which members without a replica are told again to create it.
    static let spreadInterval = TimeSpan.milliseconds(500)

    /// Notes that the directory needs a report about a tablet. If this node leads the tablet, the
    /// node also checks soon whether all members have a replica.
    func reportDue(of tablet: Tablet) {
        members.reportsDue.insert(tablet.id)
        guard tablet.raft.role == .leader else { return }
        members.incomplete.insert(tablet.id)
        access.floorsDue.insert(tablet.id)
    }

    func requestMissingReplicas(now: Instant) {
        guard now >= members.nextSpread else { return }
        members.nextSpread = now + Node.spreadInterval
        for id in members.incomplete.sorted() { requestMissingReplicas(of: id) }
    }

    /// Tells members that have never answered to create their replicas. A node that has the replica
    /// ignores the order. A node that once had the replica must not create the replica again under
    /// the same number (Rule I3). Only the node's own log knows this
    /// (``ReplicaInventory/mayCreate(_:)``).
    private func requestMissingReplicas(of id: TabletID) {
        guard let tablet = tablets.peek(id), tablet.raft.role == .leader else {
            members.incomplete.remove(id)
            return
        }
        let silent = tablet.raft.followers.filter { $0.roundTrip == nil && $0.match == .zero }
        if silent.isEmpty { members.incomplete.remove(id) }
        var record = tablet.record
        record.membership = tablet.raft.oldestMembership
        for follower in silent where mayLackReplica(follower.member, of: tablet) {
            record.replica = follower.member.replica
            record.isWitness = follower.member.isWitness
            tell(
                .createReplica(
                    record, provedBy: tablet.configurationNumber(naming: follower.member)),
                to: follower.member.node)
        }
    }

    /// Whether a member may lack its replica: a learner, or a voter of the oldest configuration
    /// that this leader knows. Any later voter was a learner before, so its replica exists.
    ///
    /// After a trim, the oldest known configuration also contains former learners. So only the
    /// check on the member's node prevents a second replica with the same number.
    private func mayLackReplica(_ member: Member, of tablet: Tablet) -> Bool {
        if tablet.raft.membership.learners.contains(member) { return true }
        return tablet.raft.oldestMembership.isVoter(member.replica)
            && !isPlanted(.missingVoterNotTold)
    }
}
