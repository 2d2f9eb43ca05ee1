package import TenonCore
import TenonDirectory
import TenonNodeLoop
package import TenonReplica
import TenonRequestGate
package import TenonWaiting
package import TenonWire

/// Lets the orders of operators take turns on the directory's leader.
///
/// An order becomes a transaction that fails if another change commits first. Of many simultaneous
/// orders, only one would succeed in each attempt. So an order waits until the leader has applied
/// and read all earlier changes.
package final class OrderQueue {
    private let loop: NodeLoop
    private let gate: RequestGate
    private let tablets: TabletTable
    private let replica: DirectoryReplica
    private let plane: ControlPlane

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

    init(
        _ loop: NodeLoop, _ gate: RequestGate, _ tablets: TabletTable, _ replica: DirectoryReplica,
        _ plane: ControlPlane
    ) {
        self.loop = loop
        self.gate = gate
        self.tablets = tablets
        self.replica = replica
        self.plane = plane
    }

    private var isDirectoryBusy: Bool {
        guard let tablet = replica.led else { return false }
        return tablet.status.hasWritesUnderWay || !replica.isRead(tablet)
            || !replica.controller.mayChange(applied: tablet.appliedIndex)
    }

    /// Carries out the order in `request`, or lets it wait.
    package func submit(
        _ order: DirectoryOrder, in request: Request, for waiter: RequestWaiter, to tablet: Tablet,
        now: Instant
    ) {
        guard !isResuming, tablet === replica.led, !waiting.isEmpty || isDirectoryBusy
        else { return plane.direct(order, isDryRun: request.isDryRun, on: tablet, waiter) }
        guard waiting.count < Self.waitingMax else {
            return gate.answer(waiter, .refusal(Self.crowded))
        }
        let patience = TimeSpan.milliseconds(Int(request.header.timeoutMilliseconds) * 3 / 4)
        waiting.append(
            Waiting(request: request, waiter: waiter, deadline: now + patience)
        )
        if waiting.count == 1 { loop.wantTurn() }
    }

    /// Begins the next order, if the directory is free. The order passes all checks again, because
    /// an earlier order may have taken its rights away (Rule P1).
    ///
    /// - Parameter check: runs the checks, and submits the order again if it passes.
    package func resume(now: Instant, check: (Request, RequestWaiter) -> Void) {
        for _ in 0..<Self.ordersPerTurn {
            guard !waiting.isEmpty, !isDirectoryBusy else { return }
            let next = waiting.removeFirst()
            guard next.waiter.client.isOpen, now < next.deadline else {
                gate.answer(next.waiter, .refusal(Self.crowded))
                continue
            }
            isResuming = true
            check(next.request, next.waiter)
            isResuming = false
        }
        loop.wantTurn()
    }

    /// Asks for a turn if the visits have applied an entry for which orders wait.
    package func endVisits() {
        guard !waiting.isEmpty, let applied = tablets.peek(.directory)?.appliedIndex else { return }
        if exchange(&seenIndex, with: applied) != applied { loop.wantTurn() }
    }

    /// Refuses the orders that have waited too long.
    package func runUpkeep(now: Instant) {
        guard !waiting.isEmpty else { return }
        for late in waiting.remove(where: { $0.deadline <= now }) {
            gate.answer(late.waiter, .refusal(Self.crowded))
        }
    }
}
