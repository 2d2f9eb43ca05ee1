import NIOCore
import NIOPosix
import TenonCore
import TenonDispatch
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonClient

@Suite("The way of calls between tasks and the event loop", .waits)
struct HandOverTests {
    private let inbox = Inbox(callsMax: 1_000, bytesMax: 1 << 20)

    /// Submits calls, and returns how many of them wake the event loop.
    private func wakeUps(calls: Int) async -> Int {
        var count = 0
        for _ in 0..<calls {
            _ = await unsafe withUnsafeContinuation { continuation in
                let ticket = Inbox.Ticket(token: 1, waiter: unsafe Waiter(continuation))
                let call = Call(work: .ask(.describe), route: .anywhere, deadline: .zero)
                if case .takenCallLoop = inbox.submit(call, ticket) { count += 1 }
                ticket.waiter.resume(.success(.done))
            }
        }
        return count
    }

    private func takeCalls() -> Int {
        var batch = Inbox.Batch()
        inbox.take(into: &batch)
        return batch.calls.count
    }

    @Test func `the calls of a hold share one wake-up`() async {
        inbox.hold()
        #expect(await wakeUps(calls: 20) == 0)
        #expect(inbox.release() && !inbox.release())
        #expect(takeCalls() == 20)
        #expect(!inbox.release(), "an empty inbox needs no wake-up")
        #expect(await wakeUps(calls: 1) == 1)
    }

    @Test func `a later hold keeps the calls of an earlier one`() async {
        let first = inbox.hold()
        #expect(await wakeUps(calls: 10) == 0)
        let second = inbox.hold()
        #expect(!inbox.release(first) && inbox.isHeld)
        #expect(await wakeUps(calls: 5) == 0)
        #expect(inbox.release(second) && !inbox.isHeld)
        #expect(takeCalls() == 15)
    }

    @Test func `a full batch and a cancellation do not wait for the end of a hold`() async {
        inbox.hold()
        #expect(await wakeUps(calls: Inbox.heldCallsMax - 1) == 0)
        #expect(await wakeUps(calls: 1) == 1)
        #expect(takeCalls() == Inbox.heldCallsMax)
        #expect(inbox.cancel(1))
    }

    @Test func `a job runs at once, unless an older job waits`() async throws {
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let (executor, order) = (LoopExecutor(loop), Locked<[Int]>([]))
        let start: @Sendable (Int) -> Void = { number in
            Task(executorPreference: executor) { order.withLock { $0.append(number) } }
        }
        let atOnce = try await loop.submit {
            executor.runJobs { start(1) }
            start(2)
            executor.runJobs { start(3) }
            return order.withLock { $0 }
        }.get()
        #expect(atOnce == [1])
        #expect(try await loop.submit { order.withLock { $0 } }.get() == [1, 2, 3])
    }

    @Test func `a remembered map belongs to one keyspace and one directory`() {
        let published = PublishedDirectory()
        var directory = Stage.directory()
        published.publish(directory)
        #expect(published.tabletMap(of: "default")?.all.count == 2)
        #expect(published.tabletMap(of: "other") == nil)
        directory.tablets.removeLast()
        published.publish(directory)
        #expect(published.tabletMap(of: "default")?.all.count == 1)
    }
}
