package import TenonCore
import TenonPlacement
package import TenonWire

/// The knowledge of the directory's leader about merges that is in no record.
struct MergeNews {
    /// The time for which an operator can learn the reason for a cancellation.
    static let reasonLifetime = TimeSpan.seconds(2)

    var planner = MergePlanner()
    var borders = BorderReview()
    /// The plans whose sources have thawed, or whose receivers have confirmed them.
    var ended: Set<TabletMerge> = []
    var reasons: [TabletID: (obstacle: MergeObstacle, until: Instant)] = [:]
}

/// Leads each ``MergeRecord`` to its end.
extension DirectoryController {
    // MARK: Inputs

    /// Notes that the source of a proposed plan is small enough.
    package mutating func take(small plan: TabletMerge) {
        merges.planner.noteSmall(plan)
        hasNews = true
    }

    /// Notes that the receiver has cancelled a plan, and that the source serves.
    package mutating func take(cancelled plan: TabletMerge, _ reason: MergeObstacle, now: Instant) {
        guard state.merges.contains(MergeRecord(plan)) else { return }
        merges.ended.insert(plan)
        let isLarge = borderFacts.isLarge(plan.source.tablet)
        merges.planner.noteCancelled(plan.source.tablet, isLarge: isLarge, now: now)
        merges.reasons = merges.reasons.filter { $1.until > now }
        merges.reasons[plan.source.tablet] = (reason, now + MergeNews.reasonLifetime)
        hasNews = true
    }

    /// Notes that all replicas of the receiver have a merge.
    package mutating func take(confirmed plan: TabletMerge) {
        guard state.merges.contains(where: { $0.plan == plan && $0.retired != nil }) else { return }
        merges.ended.insert(plan)
        hasNews = true
    }

    /// Returns the refusal of an order whose merge has just failed for a lasting reason.
    package func refusal(ofRepeated order: DirectoryOrder, now: Instant) -> Refusal? {
        guard case .mergeTablet(let id) = order, let (obstacle, until) = merges.reasons[id],
            now < until
        else { return nil }
        let reason: String? =
            switch obstacle {
            case .interrupted, .oldClient: nil
            case .tooLarge:
                "it has more than \(TabletMerge.sourceBytesMax >> 20) MiB with its history, or "
                    + "too many writes: delete data, and wait for the retention"
            case .oldScan:
                "a scan or an export reads old versions: try again after its end, or ten minutes "
                    + "after its last request"
            case .manySessions: "it remembers too many recent writes: try again in ten minutes"
            case .manySeams: "too many merges are recent: try again after the retention"
            }
        return reason.map { Refusal(.invalid, "tablet \(id) cannot be merged, because \($0)") }
    }

    // MARK: Records

    /// Returns a change that advances the records of merges.
    mutating func mergeChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        let ended = exchange(&merges.ended, with: [])
        for var record in state.merges where !change.isFull {
            let id = record.plan.source.tablet
            guard let retired = record.retired else {
                let isGone = state.tablet(id).map(isDropped) ?? true
                if isGone || ended.contains(record.plan) { change.delete(.merge(id)) }
                continue
            }
            let isReceiverGone = state.tablet(record.plan.receiver.tablet).map(isDropped) ?? true
            if record.isConfirmed {
                if remainingReplicas(of: retired).isEmpty { change.delete(.merge(id)) }
            } else if isReceiverGone || ended.contains(record.plan) {
                record.isConfirmed = true
                change.put(record)
            }
        }
        for id in state.looseBorders where !change.isFull && state.isDeleted(id) {
            change.delete(.looseBorder(id))
        }
        return change
    }

    /// Returns a change that plans the merges of small tablets.
    mutating func smallMergeChange(now: Instant) -> DirectoryChange {
        var planner = merges.planner
        defer { merges.planner = planner }
        return planner.change(in: state, review) { sourceBytesMax(of: $0, now: now) }
    }

    /// Returns a change for a receiver that a recovery has set back before a merge (Rule M6).
    ///
    /// The source gets its keys back. If its replicas are removed, the keys get an empty tablet.
    func lostMergeChange() -> DirectoryChange {
        var change = DirectoryChange(state)
        for var tablet in state.directory.tablets {
            guard let report = reports[tablet.id], report.hasLostSplit(of: tablet),
                let border = report.upper, tablet.keys.contains(border), !isDropped(tablet),
                let heir = heir(of: tablet, from: border, &change)
            else { continue }
            tablet.upper = border
            change.put(tablet)
            change.put(heir)
            break
        }
        return change
    }

    private func heir(
        of tablet: TabletDescriptor, from border: Bytes, _ change: inout DirectoryChange
    ) -> TabletDescriptor? {
        let record = state.merges.first { $0.concerns(tablet.id) && !$0.isConfirmed }
        if var source = record?.retired, source.lower == border {
            change.delete(.merge(source.id))
            guard source.upper != tablet.upper else { return source }
            // The source then counts as set back before a split (``TabletLosses``).
            (source.upper, source.generation) = (tablet.upper, tablet.generation)
            source.configuration = .none
            return source
        }
        var members = review().firstMembers
        guard var numbers = state.numbers, let keyspace = state.directory.keyspace(tablet.keyspace),
            let empty = try? members.newTablet(
                numbers.tablet, of: keyspace, from: border, to: tablet.upper)
        else { return nil }
        numbers.tablet = numbers.tablet.next
        change.put(numbers)
        return empty
    }

    // MARK: Messages

    /// Returns the messages of this round.
    mutating func mergeSteps(now: Instant) -> [Step] {
        let facts = borderFacts
        merges.borders.look(at: facts, now: now)
        var planner = merges.planner
        let questions = planner.questions(
            in: state, bytesMax: { sourceBytesMax(of: $0, now: now) }, now: now)
        merges.planner = planner
        let repeated = state.merges.flatMap(steps)
        if !repeated.isEmpty { hasNews = true }
        return repeated + questions.map { .merge(.measure, $0) }
    }

    private func steps(for record: MergeRecord) -> [Step] {
        let plan = record.plan
        guard let retired = record.retired else {
            return [.merge(state.isVoid(plan) ? .thaw : .order, plan)]
        }
        guard record.isConfirmed else {
            guard let receiver = state.tablet(plan.receiver.tablet) else { return [] }
            return [.merge(.confirm(receiver.generation), plan)]
        }
        return remainingReplicas(of: retired).filter { isAlive($0.member.node) }
            .map { .removeReplica($0.member, of: $0.tablet) }
    }

    private var borderFacts: BorderReview.Facts {
        BorderReview.Facts(state: state, load: moves.load, sizes: measures.sizes)
    }

    /// All nodes of both tablets must answer, or the source could not be removed.
    private func sourceBytesMax(of plan: TabletMerge, now: Instant) -> UInt64? {
        for side in [plan.receiver, plan.source] {
            guard state.tablet(side.tablet)?.everyone.allSatisfy({ isAlive($0.node) }) == true
            else { return nil }
        }
        return merges.borders.sourceBytesMax(of: plan, borderFacts, now: now)
    }
}
