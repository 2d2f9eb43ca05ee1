internal import NIOCore
internal import Synchronization
internal import TenonClient
internal import TenonCore
internal import TenonDispatch

/// Leads the connections of clients to a ``Switchboard`` on an event loop.
///
/// `@unchecked Sendable`: only code on `eventLoop` accesses the variable.
final class MemoryTransport: Transport, @unchecked Sendable {
    private struct Connection: TransportConnection {
        let transport: MemoryTransport
        let number: Int

        func send(_ bytes: [UInt8]) { transport.execute { $0.send(bytes, on: number) } }
        func close() { transport.execute { $0.close(number) } }
    }

    let eventLoop: any EventLoop
    /// Nil before the start and after the end.
    private(set) var switchboard: Switchboard?
    private let lastNumber = Atomic(0)

    /// Takes an event loop of `ClientThreads`, which ``stop()`` gives back.
    init(on eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// Starts the cluster, and returns its endpoints.
    func start(_ layout: MemoryLayout, schedule: Locked<FaultSchedule>) async throws -> [String] {
        try await eventLoop.submit { [self] in
            let started = Switchboard(try layout.makeCluster(), schedule: schedule, on: eventLoop)
            switchboard = started
            return started.endpoints
        }.get()
    }

    /// Frees the cluster, and gives the event loop back.
    func stop() async {
        await perform { self.switchboard.take()?.stop() }
        ClientThreads.giveBack(eventLoop)
    }

    /// Lets `span` of the cluster's time pass.
    func advanceTime(by span: TimeSpan) async {
        await perform { self.switchboard?.advanceTime(by: span) }
    }

    func connect(to endpoint: HostAndPort, for receiver: TransportReceiver)
        -> any TransportConnection
    {
        let number = lastNumber.add(1, ordering: .relaxed).newValue
        execute { $0.open(number, to: endpoint.description, for: receiver) }
        return Connection(transport: self, number: number)
    }

    private func execute(_ work: @escaping @Sendable (Switchboard) -> Void) {
        eventLoop.execute { self.switchboard.map(work) }
    }

    private func perform(_ work: @escaping @Sendable () -> Void) async {
        await withCheckedContinuation { done in eventLoop.execute { done.resume(returning: work()) }
        }
    }
}
