import Glibc
import NIOCore
import NIOPosix
import Synchronization
import TenonTestTraits
import Testing

@testable import TenonServer

/// Items between two real event loops.
@Suite(.waits) struct MailboxTests {
    private final class Tally: Sendable {
        let posted = Atomic(0)
        let delivered = Atomic(0)
        let misplaced = Atomic(0)
        let longestLead = Atomic(0)
    }

    private struct Numbered: Mail {
        let number: Int
        let tally: Tally

        func deliver() {
            if tally.delivered.add(1, ordering: .relaxed).oldValue != number {
                tally.misplaced.add(1, ordering: .relaxed)
            }
            // The receiver is the slower side.
            if number % 500 == 0 { sched_yield() }
            let lead = tally.posted.load(ordering: .relaxed) - number
            tally.longestLead.max(lead, ordering: .relaxed)
        }
    }

    @Test func `items arrive once and in order, and a fast sender waits`() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 2)
        let (sender, receiver, tally, count) = (group.next(), group.next(), Tally(), 5_003)
        let mailbox = Mailbox<Numbered>(from: sender, to: receiver, bytesMax: 40)
        try await sender.submit {
            for number in 0..<count {
                tally.posted.add(1, ordering: .relaxed)
                mailbox.post(Numbered(number: number, tally: tally), bytes: 1)
            }
        }.get()
        // The last items fill no batch, and leave without a call.
        let deadline = ContinuousClock.now + .seconds(LoopbackClient.patienceSeconds)
        while tally.delivered.load(ordering: .relaxed) < count, .now < deadline {
            try await receiver.submit {}.get()
        }
        let delivered = tally.delivered.load(ordering: .relaxed)
        let misplaced = tally.misplaced.load(ordering: .relaxed)
        let lead = tally.longestLead.load(ordering: .relaxed)
        #expect(delivered == count && misplaced == 0)
        #expect(lead <= 2 * 40)
        try await group.shutdownGracefully()
    }
}
