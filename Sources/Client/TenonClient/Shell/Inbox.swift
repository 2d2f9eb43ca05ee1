internal import Glibc
internal import Synchronization
internal import TenonCore
internal import TenonDispatch

/// The queue of calls from tasks to the event loop. Threads share only this queue and the newest
/// directory.
///
/// If many calls arrive together, the event loop handles them in one turn. The lock is held only
/// for an append or a swap, and never while a task is resumed.
final class Inbox: Sendable {
    /// The number of waiting calls that wake the event loop even during a ``hold()``. The nodes
    /// then work on these calls while the other tasks run.
    static let heldCallsMax = 256

    /// The waiting task of a call, and the token that cancels the call.
    struct Ticket: Sendable {
        let token: UInt64
        let waiter: Waiter
        /// The thread that has made the call.
        let thread = pthread_self()
    }

    /// The calls and cancellations since the last ``take(into:)``.
    struct Batch: Sendable {
        var calls = CallQueue()
        /// The ticket of each call.
        var tickets: [Ticket] = []
        var cancelled: Set<UInt64> = []
    }

    private struct State: Sendable {
        var batch = Batch()
        var isLoopCalled = false
        /// The number of the last hold, and whether it still lasts.
        var lastHold = 0
        var isHeld = false
        var isClosed = false
        var callsInFlight = 0
        var bytesInFlight = 0
    }

    private let state = Locked(State())
    private let lastToken = Atomic<UInt64>(0)
    private let callsMax: Int
    private let bytesMax: Int

    init(callsMax: Int, bytesMax: Int) {
        self.callsMax = callsMax
        self.bytesMax = bytesMax
    }

    /// The next step for the caller of ``submit(_:_:)``.
    enum Admission {
        /// Do nothing: the event loop will empty the inbox.
        case taken
        /// Give the event loop a task that empties the inbox.
        case takenCallLoop
        /// Resume the waiter with this error.
        case refused(TenonError)
    }

    /// Returns a new token, by which a call can be cancelled.
    func nextToken() -> UInt64 { lastToken.wrappingAdd(1, ordering: .relaxed).newValue }

    /// Whether ``nextToken()`` was called.
    var hasGivenTokens: Bool { lastToken.load(ordering: .relaxed) > 0 }

    /// Adds a call, or refuses the call if the client is closed or at its limits.
    func submit(_ call: consuming Call, _ ticket: Ticket) -> Admission {
        let byteCount = call.byteCount
        // A closure can move a value only out of an optional.
        var moved: Call? = consume call
        return state.withLock { state in
            guard !state.isClosed else { return .refused(Inbox.isShutDown) }
            guard state.callsInFlight < callsMax,
                state.bytesInFlight == 0 || state.bytesInFlight + byteCount <= bytesMax
            else { return .refused(overloaded(state.callsInFlight, state.bytesInFlight)) }
            state.callsInFlight += 1
            state.bytesInFlight += byteCount
            // A packed call is released after the lock.
            let isPacked = state.isHeld && moved.map { state.batch.calls.pack($0) } == true
            if !isPacked, let call = moved.take() { state.batch.calls.append(call) }
            state.batch.tickets.append(ticket)
            if state.isHeld, state.batch.calls.count < Inbox.heldCallsMax { return .taken }
            return Inbox.callLoop(&state) ? .takenCallLoop : .taken
        }
    }

    /// Adds a cancellation. Returns whether the event loop needs a task that empties the inbox.
    func cancel(_ token: UInt64) -> Bool {
        state.withLock { state in
            // The shutdown ends all calls.
            guard !state.isClosed else { return false }
            state.batch.cancelled.insert(token)
            return Inbox.callLoop(&state)
        }
    }

    /// Whether new calls wait for the end of a hold.
    var isHeld: Bool { state.withLock { $0.isHeld } }

    /// Lets new calls wait for ``release(_:)``, so that they share one wake-up of the event loop.
    /// Cancellations never wait. Returns the number of the hold, which replaces an earlier one.
    @discardableResult
    func hold() -> Int {
        state.withLock { state in
            state.isHeld = true
            state.lastHold += 1
            return state.lastHold
        }
    }

    /// Ends the hold with this number, or any hold for nil. Returns whether the caller must let
    /// the event loop empty the inbox.
    func release(_ hold: Int? = nil) -> Bool {
        state.withLock { state in
            guard hold == nil || hold == state.lastHold else { return false }
            state.isHeld = false
            return !state.batch.calls.isEmpty && Inbox.callLoop(&state)
        }
    }

    /// Moves the waiting calls and cancellations into `batch`. The caller passes an empty batch,
    /// whose memory the inbox reuses.
    func take(into batch: inout Batch) {
        state.withLock { state in
            swap(&state.batch, &batch)
            state.isLoopCalled = false
        }
    }

    /// Releases the capacity of calls that have ended.
    func ended(calls: Int, bytes: Int) {
        state.withLock { state in
            state.callsInFlight -= calls
            state.bytesInFlight -= bytes
        }
    }

    /// Refuses all later calls, and ignores all later cancellations.
    func close() { state.withLock { $0.isClosed = true } }

    private static func callLoop(_ state: inout State) -> Bool {
        !exchange(&state.isLoopCalled, with: true)
    }

    static let isShutDown = TenonError(
        .unavailable, .notApplied, "the client was shut down")

    private func overloaded(_ calls: Int, _ bytes: Int) -> TenonError {
        TenonError(
            .overloaded, .notApplied,
            "\(calls) calls and \(bytes) B are under way in this client; wait for some to end",
            retryAfter: .milliseconds(10))
    }
}
