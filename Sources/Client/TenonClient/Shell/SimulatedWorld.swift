package import NIOCore
package import TenonCore
package import TenonDispatch

/// Replaces the sockets, the clock and the random numbers of a client. TenonMemory implements it.
package protocol SimulatedWorld: AnyObject, Sendable {
    /// The event loop of the client. Its clock and its timers have the time of this world.
    var eventLoop: any EventLoop { get }

    /// Returns the next random number.
    func drawNumber() -> UInt64

    /// Returns after `span` of this world's time, or throws if the task is cancelled.
    func pause(_ span: TimeSpan) async throws

    /// Begins to connect, and reports all further events of the connection to `receiver`.
    func connect(to endpoint: HostAndPort, for receiver: TransportReceiver)
        -> any TransportConnection
}

/// The time, the random numbers and the helper tasks of a client: those of the machine, or those of
/// a ``SimulatedWorld``. TidyTests checks that the calls of the client use no others.
struct Surroundings: RandomNumberGenerator, Sendable {
    /// Nil for the machine.
    let world: (any SimulatedWorld)?
    /// The executor of helper tasks; nil for the global executor.
    private let executor: LoopExecutor?

    init(_ world: (any SimulatedWorld)?, executor: LoopExecutor) {
        self.world = world
        self.executor = world == nil ? nil : executor
    }

    /// The current time of the monotonic clock.
    var now: Instant {
        Instant(nanoseconds: (world?.eventLoop.now ?? NIODeadline.now()).uptimeNanoseconds)
    }

    /// Returns a random number.
    func next() -> UInt64 { world?.drawNumber() ?? .random(in: .min ... .max) }

    /// Lets the task sleep.
    func pause(_ span: TimeSpan) async throws(TenonError) {
        do {
            if let world {
                try await world.pause(span)
            } else {
                try await Task.sleep(for: .nanoseconds(span.nanoseconds))
            }
        } catch {
            throw .cancellation
        }
    }

    /// Starts a task that a cancellation of the caller does not reach.
    func startTask<Value>(_ body: @escaping @Sendable () async -> Value) -> Task<Value, Never> {
        Task(executorPreference: executor) { await body() }
    }
}
