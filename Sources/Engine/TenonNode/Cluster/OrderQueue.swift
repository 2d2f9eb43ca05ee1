import TenonCore
import TenonDirectory
import TenonWire

/// Lets the orders of operators take turns on the directory's leader.
///
/// An order becomes a transaction that fails if another change commits first. Of many simultaneous
/// orders, only one would succeed in each attempt. So an order waits until the leader has applied
/// and read all earlier changes.
final class OrderQueue: NodeComponent {
    private struct Waiting {
        let request: Request
        let waiter: RequestWaiter
        /// The time of its refusal, which is early enough to tell the client that nothing changed.
        let deadline: Instant
    }

    private static let waitingMax = 4_096
    /// The largest number of orders that a turn begins. Only refused orders let the next one follow.
    private static let ordersPerTurn = 8
    private static let crowded = Refusal(
        .unavailable, "other changes of the directory come first: try again",
        retryAfterMilliseconds: 100)

    private var waiting = FIFO<Waiting>()
    /// Whether the order that passes the checks now has waited already.
    private var isResuming = false
    /// The last applied entry of tablet 1 for which the queue has asked for a turn.
    private var seenIndex = LogIndex.zero

    private var isDirectoryBusy: Bool {
        guard let tablet = owner.directory.led else { return false }
        return tablet.hasWritesUnderWay || !owner.directory.isRead(tablet)
            || !owner.control.controller.mayChange(applied: tablet.appliedIndex)
    }

    /// Carries out the order in `single`, or lets it wait.
    func submit(_ order: DirectoryOrder, in single: SingleRequest, to tablet: Tablet) {
        guard !isResuming, tablet === owner.directory.led, !waiting.isEmpty || isDirectoryBusy
        else { return owner.control.direct(order, on: tablet, single.waiter) }
        guard waiting.count < Self.waitingMax else {
            return tablet.answer(single.waiter, .refusal(Self.crowded))
        }
        let patience = TimeSpan.milliseconds(Int(single.header.timeoutMilliseconds) * 3 / 4)
        waiting.append(
            Waiting(request: single.request, waiter: single.waiter, deadline: single.now + patience)
        )
        if waiting.count == 1 { wantTurn() }
    }

    /// Begins the next order, if the directory is free. The order passes all checks again, because
    /// an earlier order may have taken its rights away (Rule P1).
    func resume(now: Instant) {
        for _ in 0..<Self.ordersPerTurn {
            guard !waiting.isEmpty, !isDirectoryBusy else { return }
            let next = waiting.removeFirst()
            guard next.waiter.connection.isOpen, now < next.deadline else {
                gate.answer(next.waiter, .refusal(Self.crowded))
                continue
            }
            isResuming = true
            owner.requests.runAgain(next.request, for: next.waiter, now: now)
            isResuming = false
        }
        wantTurn()
    }

    /// Asks for a turn if the visits have applied an entry for which orders wait.
    func endVisits() {
        guard !waiting.isEmpty, let applied = tablets.peek(.directory)?.appliedIndex else { return }
        if exchange(&seenIndex, with: applied) != applied { wantTurn() }
    }

    /// Refuses the orders that have waited too long.
    func runUpkeep(now: Instant) {
        guard !waiting.isEmpty else { return }
        for late in waiting.remove(where: { $0.deadline <= now }) {
            gate.answer(late.waiter, .refusal(Self.crowded))
        }
    }
}
