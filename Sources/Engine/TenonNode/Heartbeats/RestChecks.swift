import TenonCore

/// Idle groups that may have to wake, and the elections under way on this node (Rule C9).
///
/// The loss of a node affects thousands of groups at once. Each turn checks only some of them, so
/// that other work continues.
struct RestChecks {
    private var tablets = FIFO<TabletID>()
    /// Tablets whose election is under way here.
    private(set) var electionCount = 0
    /// The tablets whose election is due, but must wait until other elections have ended.
    private var waiting = FIFO<TabletID>()
    /// The elections of the current period that have begun although their voters seemed absent.
    private var doubtful = (count: 0, until: Instant.zero)

    var isEmpty: Bool { tablets.isEmpty }
    var count: Int { tablets.count }
    /// Whether any election waits until other elections have ended.
    var hasWaitingElections: Bool { !waiting.isEmpty }

    mutating func append(_ tablet: TabletID) { tablets.append(tablet) }
    mutating func append(contentsOf more: [TabletID]) { tablets.append(contentsOf: more) }
    mutating func removeFirst() -> TabletID { tablets.removeFirst() }

    mutating func queueElection(of tablet: TabletID) { waiting.append(tablet) }

    /// Removes and returns the tablet that has waited longest for its election; nil if none waits.
    mutating func takeWaitingElection() -> TabletID? {
        waiting.isEmpty ? nil : waiting.removeFirst()
    }

    /// Adds 1 for an election that has begun, and -1 for one that has ended.
    mutating func countElections(_ change: Int) {
        electionCount += change
        precondition(electionCount >= 0, "\(electionCount) elections under way")
    }

    /// Counts an election whose voters seem absent, unless `bound` of them have begun in the current
    /// `period`.
    mutating func admitDoubtfulElection(atMost bound: Int, per period: TimeSpan, now: Instant)
        -> Bool
    {
        if now >= doubtful.until { doubtful = (0, now + period) }
        doubtful.count += 1
        return doubtful.count <= bound
    }

    /// Stops the process if the number of elections differs from the number of `tablets` that have
    /// one. `tablets` are all tablets of the node. An election that is counted without a tablet
    /// would delay the others for good.
    ///
    /// Runs after every turn in debug builds, and under the package trait `InvariantChecks`.
    func checkElections(of tablets: [Tablet]) {
        #if INVARIANT_CHECKS || DEBUG
            let count = tablets.count { $0.quiet.isElecting }
            precondition(
                electionCount == count,
                "\(electionCount) elections under way, but \(count) tablets have one")
        #endif
    }
}
