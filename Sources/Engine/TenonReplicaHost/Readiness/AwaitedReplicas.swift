import TenonCore

/// The replicas that must catch up before a restarted node is ready (Docs/Design/Membership.md).
///
/// The ``ReplicaCensus`` counts a replica as behind only while the replica knows a leader. This
/// list also covers a replica that does not exist yet, or whose tablet is changing its leader.
/// Each entry expires. ``AssignedReplicas`` covers the tablets that the directory already lists.
struct AwaitedReplicas {
    /// The time for which an entry stays. A leader repeats its order to create a replica twice
    /// within this time.
    private static let patience = MemberChanges.spreadInterval * 3

    private var deadlines: [TabletID: Instant] = [:]

    var isEmpty: Bool { deadlines.isEmpty }

    /// Notes that this node's replica of a tablet is missing or behind.
    mutating func note(_ tablet: TabletID, now: Instant) {
        deadlines[tablet] = now + AwaitedReplicas.patience
    }

    /// Ends the wait for a replica that has caught up or has failed.
    mutating func forget(_ tablet: TabletID) { deadlines[tablet] = nil }

    /// Removes the entries that were not renewed in time.
    mutating func expire(now: Instant) { deadlines = deadlines.filter { now < $0.value } }
}
