package import TenonCore
import TenonWire

/// A request of the directory's leader about a merge.
package enum MergeRequest: Hashable, Sendable {
    /// Ask the source whether it is small enough.
    case measure
    /// Tell the receiver to copy the source.
    case order
    /// Tell the source that the plan is void.
    case thaw
    /// Ask the receiver, which has this generation, whether all its replicas have the merge.
    case confirm(Generation)
}

/// Chooses the tablets that merge by themselves.
///
/// The planner removes only borders that a split by size or by load has made. Such a split leaves
/// at least an eighth of the keyspace's bound, or much load, on each side. A source has at most a
/// sixteenth, and no such load, so merges and splits do not alternate.
///
/// If the owner turns splits by load off, their borders go whatever the load is (Rule D1).
struct MergePlanner {
    /// The time after which the planner knows the load at a border. It must be short: a merge can
    /// move the directory's leadership, and the next leader waits again.
    private static let firstWait = TimeSpan.seconds(10)
    /// The pause after a cancelled merge.
    private static let rest = TimeSpan.seconds(60)
    /// The time between two rounds of questions, and the number of questions in a round.
    private static let interval = TimeSpan.seconds(5)
    private static let questionsMax = 64
    /// The number of merges at which no further merge begins by itself.
    private static let underWayMax = 4
    private static let sizeDivisor: UInt64 = 16

    /// The time from which each source may be asked.
    private var dueAt: [TabletID: Instant] = [:]
    private var nextRound = Instant.zero
    private var small: [TabletID: TabletMerge] = [:]

    mutating func noteSmall(_ plan: TabletMerge) {
        if dueAt[plan.source.tablet] != nil { small[plan.source.tablet] = plan }
    }

    mutating func noteCancelled(_ source: TabletID, now: Instant) {
        dueAt[source] = now + MergePlanner.rest
    }

    /// Returns the plans whose sources should be measured now, the longest waiting first.
    ///
    /// - Parameter isCalm: whether all nodes of a tablet answer, and its load has no claim on it.
    mutating func questions(in state: DirectoryState, isCalm: (TabletID) -> Bool, now: Instant)
        -> [TabletMerge]
    {
        guard now >= nextRound else { return [] }
        nextRound = now + MergePlanner.interval
        let known = exchange(&dueAt, with: [:])
        for id in state.looseBorders { dueAt[id] = known[id] ?? now + MergePlanner.firstWait }
        let due = dueAt.filter { $1 <= now }.sorted { ($0.value, $0.key) < ($1.value, $1.key) }
        return due.prefix(MergePlanner.questionsMax).compactMap { id, _ in
            dueAt[id] = now
            return MergePlanner.plan(for: id, in: state, isCalm)
        }
    }

    /// Returns a change that plans the merges of small sources, and forgets all answers.
    mutating func change(
        in state: DirectoryState, _ review: () -> OrderReview, isCalm: (TabletID) -> Bool
    ) -> DirectoryChange {
        var change = DirectoryChange(state)
        var busy = state.merges.filter { $0.retired == nil }
        for (id, measured) in exchange(&small, with: [:]).sorted(by: { $0.key < $1.key }) {
            guard busy.count < MergePlanner.underWayMax,
                let plan = MergePlanner.plan(for: id, in: state, isCalm),
                plan.source == measured.source,
                !busy.contains(where: { $0.concerns(id) || $0.concerns(plan.receiver.tablet) }),
                (try? state.require(plan, review())) != nil
            else { continue }
            busy.append(MergeRecord(plan))
            change.put(MergeRecord(plan))
        }
        if !change.isEmpty { change.dependOnNodes() }
        return change
    }

    private static func plan(
        for id: TabletID, in state: DirectoryState, _ isCalm: (TabletID) -> Bool
    )
        -> TabletMerge?
    {
        guard let source = state.tablet(id), var plan = try? state.planMerge(of: source),
            let keyspace = state.directory.keyspace(source.keyspace),
            let cause = state.borderCauses[id],
            let bytesMax = sourceBytesMax(behind: cause, in: keyspace),
            isCalm(id), isCalm(plan.receiver.tablet)
        else { return nil }
        plan.bytesMax = bytesMax
        return plan
    }

    /// Returns the size up to which the tablet behind a border merges; nil if the border stays.
    static func sourceBytesMax(behind cause: BorderCause, in keyspace: Directory.Keyspace)
        -> UInt64?
    {
        let standard = Directory.Keyspace.splitAboveDefault
        if keyspace.splitAboveBytes == 0, cause == .size { return nil }
        let bound = keyspace.splitAboveBytes > 0 ? keyspace.splitAboveBytes : standard
        if cause == .load, !keyspace.allowsLoadSplits { return min(bound, standard) }
        return min(TabletMerge.sourceBytesMax, bound / sizeDivisor)
    }
}
