import TenonCore
import TenonWire

/// The orders for content digests that make a damaged replica read its tables.
///
/// Each order restarts the scan of the replica, so frequent orders keep the scan from the damage.
/// But an order is a log entry, which an election can remove. So a tablet gets one order per term.
struct DigestOrders {
    private let tablets: Set<TabletID>
    /// The term of each replica at its last accepted order.
    private var terms: [TabletID: UInt64] = [:]

    init(tablets: some Sequence<TabletID>) { self.tablets = Set(tablets) }

    /// Whether the tablet of `replica` needs an order.
    func isDue(for replica: NodeStatus.Tablet) -> Bool {
        tablets.contains(replica.tablet) && terms[replica.tablet] != replica.term
    }

    /// Notes that the leader has accepted an order.
    mutating func accepted(for replica: NodeStatus.Tablet) { terms[replica.tablet] = replica.term }
}
