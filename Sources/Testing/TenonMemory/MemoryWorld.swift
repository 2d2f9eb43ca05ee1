internal import NIOCore
internal import Synchronization
internal import TenonClient
internal import TenonCore
internal import TenonDispatch

/// The world of a client in memory: a ``VirtualLoop`` for its time, a ``Switchboard`` for its
/// connections, and the random numbers of a seed.
///
/// `@unchecked Sendable`: only code on `loop` accesses the variable.
final class MemoryWorld: SimulatedWorld, @unchecked Sendable {
    private struct Connection: TransportConnection {
        let world: MemoryWorld
        let number: Int

        func send(_ bytes: [UInt8]) {
            world.execute {
                world.loop.advance(by: MemoryWorld.latency)
                $0.send(bytes, on: number)
            }
        }

        func close() { world.execute { $0.close(number) } }
    }

    /// The time that each message of the client takes. So time also passes for a task that polls.
    private static let latency = TimeSpan.milliseconds(1)

    let loop = VirtualLoop(on: ClientThreads.borrow())
    /// Nil before the start and after the end.
    private(set) var switchboard: Switchboard?
    private let lastNumber = Atomic(0)
    private let generator: Locked<SeededGenerator>

    /// Borrows a thread, which ``stop()`` gives back.
    init(seed: UInt64) {
        // The cluster and the faults draw from the seed itself.
        generator = Locked(SeededGenerator(seed: ~seed))
    }

    /// Starts the cluster, and returns its endpoints.
    func start(_ layout: MemoryLayout, schedule: Locked<FaultSchedule>) async throws -> [String] {
        try await loop.submit { [self] in
            let started = Switchboard(try layout.makeCluster(), schedule: schedule)
            switchboard = started
            loop.timePassed = started.run(for:)
            return started.endpoints
        }.get()
    }

    /// Frees the cluster, and gives the thread back.
    func stop() async {
        loop.setRunning(false)
        await perform {
            self.loop.timePassed = nil
            self.switchboard = nil
        }
        ClientThreads.giveBack(loop.thread)
    }

    /// Lets `span` of the cluster's time pass. The clock of the client does not move.
    func advanceTime(by span: TimeSpan) async {
        await perform { self.switchboard?.advanceTime(by: span) }
    }

    // MARK: SimulatedWorld

    var eventLoop: any EventLoop { loop }

    func drawNumber() -> UInt64 { generator.withLock { $0.next() } }

    func pause(_ span: TimeSpan) async throws {
        let end = loop.now + .nanoseconds(Int64(clamping: span.nanoseconds))
        let timer = loop.startTimer(at: end, wakesTask: true) {}
        try await withTaskCancellationHandler {
            try await timer.futureResult.get()
        } onCancel: {
            timer.cancel()
        }
    }

    func connect(to endpoint: HostAndPort, for receiver: TransportReceiver)
        -> any TransportConnection
    {
        let number = lastNumber.add(1, ordering: .relaxed).newValue
        execute { $0.open(number, to: endpoint.description, for: receiver) }
        return Connection(world: self, number: number)
    }

    private func execute(_ work: @escaping @Sendable (Switchboard) -> Void) {
        loop.execute { self.switchboard.map(work) }
    }

    private func perform(_ work: @escaping @Sendable () -> Void) async {
        await withCheckedContinuation { done in loop.execute { done.resume(returning: work()) } }
    }
}
