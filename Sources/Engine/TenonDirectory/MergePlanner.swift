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

/// Asks the tablets behind automatic borders for their sizes, and plans their merges.
///
/// The ``BorderReview`` decides which size is worth a merge.
struct MergePlanner {
    /// Returns the size up to which the source of a plan merges; nil if the border stays for now.
    typealias SizeBound = (TabletMerge) -> UInt64?

    /// The time after which the planner knows the load at a border. It must be short: a merge can
    /// move the directory's leadership, and the next leader waits again.
    private static let firstWait = TimeSpan.seconds(10)
    /// The pause after a cancelled merge of a small source, and of a large one.
    private static let rest = TimeSpan.seconds(60)
    private static let largeRest = TimeSpan.seconds(600)
    /// The time between two rounds of questions, and the number of questions in a round.
    private static let interval = TimeSpan.seconds(5)
    private static let questionsMax = 64
    /// The number of merges at which no further merge begins by itself.
    private static let underWayMax = 4

    /// The time from which each source may be asked.
    private var dueAt: [TabletID: Instant] = [:]
    private var nextRound = Instant.zero
    private var small: [TabletID: TabletMerge] = [:]

    mutating func noteSmall(_ plan: TabletMerge) {
        if dueAt[plan.source.tablet] != nil { small[plan.source.tablet] = plan }
    }

    mutating func noteCancelled(_ source: TabletID, isLarge: Bool, now: Instant) {
        dueAt[source] = now + (isLarge ? MergePlanner.largeRest : MergePlanner.rest)
    }

    /// Returns the plans whose sources should be measured now, the longest waiting first.
    mutating func questions(in state: DirectoryState, bytesMax: SizeBound, now: Instant)
        -> [TabletMerge]
    {
        guard now >= nextRound else { return [] }
        nextRound = now + MergePlanner.interval
        let known = exchange(&dueAt, with: [:])
        for id in state.looseBorders { dueAt[id] = known[id] ?? now + MergePlanner.firstWait }
        let due = dueAt.filter { $1 <= now }.sorted { ($0.value, $0.key) < ($1.value, $1.key) }
        return due.prefix(MergePlanner.questionsMax).compactMap { id, _ in
            dueAt[id] = now
            return MergePlanner.plan(for: id, in: state, bytesMax)
        }
    }

    /// Returns a change that plans the merges of the measured sources, and forgets all answers.
    mutating func change(
        in state: DirectoryState, _ review: () -> OrderReview, bytesMax: SizeBound
    ) -> DirectoryChange {
        var change = DirectoryChange(state)
        var busy = state.merges.filter { $0.retired == nil }
        for (id, measured) in exchange(&small, with: [:]).sorted(by: { $0.key < $1.key }) {
            guard busy.count < MergePlanner.underWayMax,
                let plan = MergePlanner.plan(for: id, in: state, bytesMax),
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

    private static func plan(for id: TabletID, in state: DirectoryState, _ bytesMax: SizeBound)
        -> TabletMerge?
    {
        guard let source = state.tablet(id), var plan = try? state.planMerge(of: source),
            let bound = bytesMax(plan)
        else { return nil }
        plan.bytesMax = bound
        return plan
    }
}
