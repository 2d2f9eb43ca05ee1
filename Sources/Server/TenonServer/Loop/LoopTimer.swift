internal import NIOCore
import TenonCore

/// A timer for the earliest of many deadlines. Setting it allocates nothing.
///
/// The action can run too early or once too often, so it must check the time.
///
/// `@unchecked Sendable`: only `loop` uses the variables.
final class LoopTimer: NIOScheduledCallbackHandler, @unchecked Sendable {
    private static let earlinessMax = TimeSpan.milliseconds(40)

    private let loop: any EventLoop
    private let delayMin: TimeSpan
    private var due = Instant.distantFuture
    private var callback: NIOScheduledCallback?
    private var action: (() -> Void)?

    init(on loop: any EventLoop, delayMin: TimeSpan) {
        self.loop = loop
        self.delayMin = delayMin
    }

    /// Runs `action` at `deadline`. Does nothing if the timer is set for that time or earlier.
    func set(for deadline: Instant, now: Instant, _ action: @escaping () -> Void) {
        guard deadline < due else { return }
        callback?.cancel()
        due = deadline
        self.action = action
        let delay = Int64(clamping: max(delayMin, deadline.since(now)).nanoseconds)
        // Only a loop that has ended refuses a callback.
        callback = try? loop.scheduleCallback(in: .nanoseconds(delay), handler: self)
    }

    /// Cancels the timer if `deadline` is so much later that a wake-up would cost more than a new timer.
    func cancel(ifLongBefore deadline: Instant) {
        if due < deadline, deadline.since(due) > Self.earlinessMax { cancel() }
    }

    func cancel() {
        callback.take()?.cancel()
        due = .distantFuture
        action = nil
    }

    func handleScheduledCallback(eventLoop: some EventLoop) {
        let action = action
        // A callback that is already due runs even after its replacement, which must then go.
        cancel()
        action?()
    }
}
