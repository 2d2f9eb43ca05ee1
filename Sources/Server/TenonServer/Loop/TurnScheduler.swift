internal import NIOCore

/// Runs a node's turns on an event loop, and lets the loop read its sockets between them.
///
/// SwiftNIO reads sockets only when no task is due. A node divides long work into a series of
/// turns, in which each turn requests the next turn. Without pauses, the node would hear no client
/// and no peer until the end of the series (Docs/Design/Runtime.md).
///
/// Only code on the event loop may use the scheduler.
final class TurnScheduler {
    /// The time after which a series of turns pauses. The last turn may exceed this bound.
    private static let seriesMax = TimeAmount.milliseconds(2)
    /// The bounds of a pause. The event loop usually needs microseconds to find no task due.
    private static let pauseMin = TimeAmount.microseconds(50)
    private static let pauseMax = TimeAmount.milliseconds(1)

    private let loop: any EventLoop
    /// Whether a turn is scheduled and has not begun.
    var isScheduled: Bool { turn != nil }
    /// The scheduled turn. A closure that captured it would need an allocation.
    private var turn: (() -> Void)?
    /// The start of the current series; nil if the next turn begins a new series.
    private var seriesStart: NIODeadline?
    /// The length of the next pause. A pause that ends before the loop looks for tasks has no
    /// effect, so a slow loop gets a multiple of the time that it needs to schedule a task.
    private var pause = TurnScheduler.pauseMin

    init(on loop: any EventLoop) { self.loop = loop }

    /// Runs `turn` after the events that the loop is handling now.
    ///
    /// - Parameter atOnce: whether the caller is at the end of a task. The loop has then read its
    ///   sockets, so the turn needs no task of its own.
    func schedule(atOnce: Bool = false, _ turn: @escaping () -> Void) {
        precondition(!isScheduled, "a second turn is scheduled before the first has begun")
        self.turn = turn
        if atOnce { return runOrPause() }
        loop.assumeIsolated().execute { self.runOrPause() }
    }

    private func runOrPause() {
        let now = loop.now
        let start = seriesStart ?? now
        guard now < start + TurnScheduler.seriesMax else {
            seriesStart = nil
            loop.assumeIsolated().scheduleTask(in: pause) { self.runOrPause() }
            pause = min(max((loop.now - now) * 8, TurnScheduler.pauseMin), TurnScheduler.pauseMax)
            return
        }
        let due = turn
        turn = nil
        due?()
        seriesStart = isScheduled ? start : nil
    }
}
