package import TenonCore
import TenonRaft
package import TenonWire

/// The state that a tablet keeps for the ``ReplicaCensus``.
struct TabletTally {
    /// The shortest period over which the rate of requests is measured, and the age of a backlog.
    private static let window = TimeSpan.seconds(1)

    /// Whether the census will count the tablet again.
    var isQueued = false
    /// Whether the replica may still lack entries from before the node's start.
    var isBehindSinceStart = false
    /// Whether the replica was handing over its leadership at its last turn.
    var isHandingOver = false
    /// The number of elections in which this replica has asked for votes.
    var elections: UInt64 = 0
    private(set) var requestsPerSecond: UInt32 = 0
    private var requests: UInt64 = 0
    private var windowStart = Instant.zero

    /// A committed entry that the replica had not applied at a count, and the time of that count.
    private var owed: (index: LogIndex, since: Instant)?

    /// Notes the progress of the replica. Returns whether it has owed an entry for a whole window.
    mutating func noteBacklog(applied: LogIndex, committed: LogIndex, now: Instant) -> Bool {
        if let owed, applied < owed.index { return now >= owed.since + TabletTally.window }
        owed = applied < committed ? (committed, now) : nil
        return false
    }

    /// Whether the rate will change even without a further request.
    var hasRequests: Bool { requests > 0 || requestsPerSecond > 0 }

    mutating func countRequests(_ count: Int, now: Instant) {
        if !hasRequests { windowStart = now }
        requests += UInt64(count)
    }

    /// Computes the rate, if the current period is over.
    mutating func updateRate(now: Instant) {
        let span = now.since(windowStart)
        guard span >= TabletTally.window else { return }
        let milliseconds = UInt64(span.wholeMilliseconds)
        requestsPerSecond = UInt32(clamping: (requests * 1_000 + milliseconds - 1) / milliseconds)
        requests = 0
        windowStart = now
    }
}

/// The figures of all replicas on a node, kept up to date a few replicas at a time.
///
/// A turn queues each tablet that it visits, and each round of upkeep counts the queued tablets
/// again. So idle tablets cost nothing, and a reader of ``figures`` visits no tablet.
package final class ReplicaCensus {
    /// The number of tablets that a round counts: at most about 2 ms of work. Between these bounds,
    /// a round counts a tenth of the queue, so a busy tablet is counted about once a second.
    private static let tabletsPerRound = 32...256

    /// The figures of the counted replicas, in no particular order.
    package private(set) var figures: [ReplicaFigures] = []
    /// The number of replicas that know a leader, but are behind since the node's start.
    package private(set) var catchingUpCount = 0
    /// The number of voters that know a leader, but are more than a second behind it, or take no
    /// entries for lack of memory.
    package private(set) var backlogCount = 0
    /// The number of idle replicas whose group has other voters. Such a replica is idle only while
    /// the nodes of these voters answer (Rule C9).
    package private(set) var restingInGroupCount = 0
    /// The memory of all table indexes, sessions and recent changes, in bytes.
    package private(set) var replicaMemoryBytes = 0
    private var marks: [TabletID: Marks] = [:]
    private var queue = FIFO<TabletID>()

    /// The position of a replica in ``figures``, and its part in the counts.
    private struct Marks {
        var index: Int
        var isCatchingUp = false
        var isRestingInGroup = false
        var hasBacklog = false
        var memoryBytes = 0
    }

    /// Queues a tablet that may have changed. - Complexity: O(1).
    func enqueue(_ tablet: Tablet) {
        guard !tablet.tally.isQueued else { return }
        tablet.tally.isQueued = true
        queue.append(tablet.id)
    }

    /// Creates a census without replicas.
    package init() {}

    /// Removes and returns the tablets that a round counts.
    package func takeRound() -> [TabletID] {
        let bounds = ReplicaCensus.tabletsPerRound
        let count = min(max(queue.count / 10, bounds.lowerBound), bounds.upperBound)
        return (0..<min(queue.count, count)).map { _ in queue.removeFirst() }
    }

    /// Returns the figures of a replica at its last count.
    func figures(of tablet: TabletID) -> ReplicaFigures? { marks[tablet].map { figures[$0.index] } }

    /// Queues a tablet after its visit. Returns whether it has begun to hand over its leadership.
    package func noteVisit(of tablet: Tablet) -> Bool {
        enqueue(tablet)
        let isHandingOver = tablet.isLeader && tablet.raft.transferTarget != nil
        return !exchange(&tablet.tally.isHandingOver, with: isHandingOver) && isHandingOver
    }

    /// Counts a replica of ``takeRound()`` again.
    package func count(_ tablet: Tablet, at time: WallTime, now: Instant) {
        tablet.tally.isQueued = false
        tablet.tally.updateRate(now: now)
        if tablet.tally.hasRequests { enqueue(tablet) } else { tablet.reads.releaseSpare() }
        if tablet.status.hasCaughtUp { tablet.tally.isBehindSinceStart = false }
        var new = tablet.figures
        // A content digest could reveal the values of a small tablet.
        new.status.contentDigest = 0
        new.status.contentDigestVersion = .zero
        new.lags = tablet.lags(after: figures(of: tablet.id)?.lags ?? [], at: time)
        count(
            new, isCatchingUp: tablet.status.isBehindSinceStart && tablet.status.knowsLeader,
            isRestingInGroup: tablet.membership.incoming.count > 1 && tablet.isResting,
            hasBacklog: noteBacklog(of: tablet, now: now))
    }

    /// Returns whether a replica belongs to ``backlogCount``.
    private func noteBacklog(of tablet: Tablet, now: Instant) -> Bool {
        guard tablet.status.knowsLeader, tablet.problem == nil,
            tablet.membership.isVoter(tablet.replica)
        else { return false }
        let isLate = tablet.tally.noteBacklog(
            applied: tablet.raft.applied, committed: tablet.raft.knownCommit, now: now)
        // A replica can catch up, or continue after its pause, without another visit.
        if isLate || tablet.raft.dropsEntries { enqueue(tablet) }
        return isLate || tablet.raft.dropsEntries
    }

    /// Replaces the figures of a replica.
    func count(
        _ new: ReplicaFigures, isCatchingUp: Bool, isRestingInGroup: Bool, hasBacklog: Bool = false
    ) {
        let old = marks[new.status.tablet] ?? Marks(index: figures.count)
        if old.index == figures.count { figures.append(new) } else { figures[old.index] = new }
        let current = Marks(
            index: old.index, isCatchingUp: isCatchingUp, isRestingInGroup: isRestingInGroup,
            hasBacklog: hasBacklog, memoryBytes: new.replicaMemoryBytes)
        marks[new.status.tablet] = current
        add(old, times: -1)
        add(current, times: 1)
    }

    /// Forgets a replica that has left the node.
    package func remove(_ tablet: TabletID) {
        guard let old = marks.removeValue(forKey: tablet) else { return }
        add(old, times: -1)
        figures.swapAt(old.index, figures.count - 1)
        figures.removeLast()
        if old.index < figures.count { marks[figures[old.index].status.tablet]?.index = old.index }
        precondition(
            figures.count == marks.count, "\(figures.count) figures of \(marks.count) replicas")
    }

    private func add(_ replica: Marks, times: Int) {
        if replica.isCatchingUp { catchingUpCount += times }
        if replica.isRestingInGroup { restingInGroupCount += times }
        if replica.hasBacklog { backlogCount += times }
        replicaMemoryBytes += times * replica.memoryBytes
    }
}
