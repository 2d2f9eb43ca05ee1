import NIOCore
import NIOPosix
import TenonTestTraits
import Testing

@testable import TenonServer

/// Turns on a real event loop.
@Suite(.waits) struct TurnSchedulerTests {
    /// Requests one turn after the other, until a connection has been accepted.
    private final class BusyNode {
        /// The number of turns after which the node gives up. The turns take about 2 s together.
        private static let turnsMax = 4_000

        private let scheduler: TurnScheduler
        private var turns = 0

        init(on loop: any EventLoop) { scheduler = TurnScheduler(on: loop) }

        /// Completes `result` with false if `hasAccepted` stays false through all turns.
        func work(until hasAccepted: NIOLoopBoundBox<Bool>, _ result: EventLoopPromise<Bool>) {
            scheduler.schedule { [self] in
                turns += 1
                guard !hasAccepted.value, turns < BusyNode.turnsMax else {
                    return result.succeed(hasAccepted.value)
                }
                // A job ends during each turn, and the loop handles its result between the turns.
                hasAccepted.eventLoop.execute { BusyNode.compute(for: .microseconds(100)) }
                // A node can request the next turn long before the end of this turn.
                work(until: hasAccepted, result)
                BusyNode.compute(for: .microseconds(400))
            }
        }

        private static func compute(for time: TimeAmount) {
            let end = NIODeadline.now() + time
            while .now() < end {}
        }
    }

    @Test func `a node that always wants another turn still serves its sockets`() async throws {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let loop = group.next()
        let hasAccepted = NIOLoopBoundBox.makeBoxSendingValue(false, eventLoop: loop)
        let listener = try await ServerBootstrap(group: loop)
            .childChannelInitializer { _ in
                hasAccepted.value = true
                return loop.makeSucceededVoidFuture()
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let port = try #require(listener.localAddress?.port)
        let result = loop.makePromise(of: Bool.self)

        // The connection arrives within a task, so the loop cannot accept it before the first turn.
        try await loop.submit {
            BusyNode(on: loop).work(until: hasAccepted, result)
            _ = try LoopbackClient(port: port, preface: []) { _ in }
        }.get()

        #expect(try await result.futureResult.get())
        try await group.shutdownGracefully()
    }
}
