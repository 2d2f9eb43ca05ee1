import TenonCore

/// The time after a start, a pause or a partition in which this node works off its backlog.
///
/// A leader on such a node would share its disk and its memory with the followers that catch up.
/// So the node asks the directory for no leaderships until its return is over (Rule R9). A later
/// backlog has another cause, such as an overload, and does not count.
struct NodeReturn {
    /// The time without contact to a majority after which the node returns.
    static let absenceMin = TimeSpan.seconds(1)
    /// The time without a backlog that ends a return. The census needs seconds to find a backlog.
    private static let calmSpan = TimeSpan.seconds(10)
    /// The longest return, so that a replica that cannot catch up does not idle its whole node.
    static let spanMax = TimeSpan.seconds(600)

    private var lastContact: Instant?
    private var start = Instant.zero
    private var lastBacklog = Instant.zero

    /// Notes that the node reaches a majority now, and whether a replica is far behind.
    mutating func noteContact(hasBacklog: Bool, now: Instant) {
        if lastContact.map({ now >= $0 + Self.absenceMin }) ?? true {
            start = now
            lastBacklog = now
        }
        lastContact = now
        if hasBacklog, isUnderWay(now: now) { lastBacklog = now }
    }

    /// Whether a backlog would count as part of a return.
    func isUnderWay(now: Instant) -> Bool {
        now < min(lastBacklog + Self.calmSpan, start + Self.spanMax)
    }
}
