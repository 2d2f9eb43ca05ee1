package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft
import TenonWire

/// The part of a tablet's leader in the scheduled comparison: it orders slow content digests, and
/// waits for those of all replicas (Rule S5).
package struct ComparisonRun {
    /// The wait for other replicas, besides the time that the leader's own digest took.
    private static let patience = TimeSpan.seconds(30)
    /// The time for which a question keeps the history floor below the digests.
    private static let holdTime = TimeSpan.seconds(2)

    package private(set) var answer: ComparisonMessage
    private var order: (position: LogPosition, generation: Generation, at: Instant)?
    private var deadline = Instant.distantFuture

    package init(_ question: ComparisonMessage) {
        answer = ComparisonMessage(tablet: question.tablet, ticket: question.ticket, isAnswer: true)
    }

    /// Takes the verdict about the content digests of any tablet.
    package mutating func note(_ verdict: DigestRound.Verdict, of tablet: TabletID) {
        guard tablet == answer.tablet, verdict != .undecided, verdict != .allEqual else { return }
        answer.finding = .differing
    }

    /// Orders the digests, or checks whether they are complete.
    package mutating func advance(
        on tablet: Tablet, _ reports: ContentReports?, isAlive: (NodeID) -> Bool, now: Instant
    ) {
        guard answer.finding == nil else { return }
        guard let order, order.position.term == tablet.raft.term,
            order.generation == tablet.generation
        else { return begin(on: tablet, now: now) }
        // A full disk needs its garbage removed.
        if !tablet.raft.isLogFull, !isPlanted(.comparisonLosesHistory) {
            tablet.history.pausedUntil = max(tablet.history.pausedUntil, now + Self.holdTime)
        }
        let own = tablet.digests.content
        guard tablet.machine.appliedIndex >= order.position.index, !own.isScanning else { return }
        guard own.isComplete else { return answer.finding = .incomplete }
        deadline = min(deadline, now + now.since(order.at) + Self.patience)
        let digests = reports.flatMap { $0.version == own.version ? $0.digests : nil } ?? []
        let missing = tablet.raft.membership.members.withData.filter { member in
            member.replica != tablet.replica && !digests.contains { $0.node == member.node }
        }
        if digests.contains(where: { $0.digest != own.digest }) {
            answer.finding = .differing
        } else if missing.isEmpty {
            answer.finding = .equal
        } else if now >= deadline || !missing.contains(where: { isAlive($0.node) }) {
            answer.finding = .incomplete
        }
    }

    private mutating func begin(on tablet: Tablet, now: Instant) {
        guard !tablet.digests.content.servesOperator(now: now), tablet.split.proposed == nil,
            tablet.machine.merge.plan == nil
        else { return }
        let command = Command(operation: .contentDigest, taggedFields: ContentDigest.slowMark)
        guard let index = tablet.proposeUpkeep(encoded: [Bytes(command.encoded())], above: .zero)
        else { return }
        order = (LogPosition(index: index, term: tablet.raft.term), tablet.generation, now)
        deadline = .distantFuture
        tablet.history.pausedUntil = max(tablet.history.pausedUntil, now + Self.holdTime)
    }
}
