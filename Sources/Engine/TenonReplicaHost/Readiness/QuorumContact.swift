package import TenonCore

/// The evidence that this node can take part in commits, for the check of its readiness.
package struct QuorumContact {
    /// The age up to which a contact counts.
    package static let ageMax = TimeSpan.seconds(3)

    private var first: Instant?
    private var last: Instant?

    /// Notes that a majority of the nodes, or of a tablet's voters, was reachable at `time`.
    mutating func note(_ time: Instant?) {
        guard let time else { return }
        first = first ?? time
        last = max(last ?? time, time)
    }

    /// Whether the last contact counts.
    func isRecent(within age: TimeSpan = ageMax, now: Instant) -> Bool {
        last.map { now.since($0) < age } ?? false
    }

    /// Whether the first contact was at least `span` ago.
    func began(atLeast span: TimeSpan, before now: Instant) -> Bool {
        first.map { now.since($0) >= span } ?? false
    }
}
