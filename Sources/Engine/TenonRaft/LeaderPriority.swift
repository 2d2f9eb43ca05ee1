/// The order in which voters stand for election after the loss of their leader.
///
/// A lower priority only delays the election, so a voter without competitors still wins. The node
/// sets the priority of its own replicas. The priority is not part of the group's configuration.
package enum LeaderPriority: UInt8, Hashable, Sendable {
    /// No extra delay.
    case first
    /// A short delay, so that a voter in the tablet's home usually wins. The delay is shorter than
    /// an election timeout. So if the whole home is lost, the group does not wait long.
    case remote
    /// A delay of one election timeout. The node is drained, leaving or sick, so the directory would
    /// soon move the leadership away.
    case drained
    /// A delay of two election timeouts. The node should not lead, because its clock is wrong
    /// (Rule S2).
    case last
    /// The longest delay. Every witness has this priority, whatever its node sets (Rule C7). A
    /// witness cannot serve requests, and wins only if no other log is as new as its own.
    case witness
}
