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
    /// The length of a pause. The event loop needs only microseconds to find that no task is due.
    private static let pause = TimeAmount.microseconds(50)

    private let loop: any EventLoop
    /// Whether a turn is scheduled and has not begun.
    var isScheduled: Bool { turn != nil }
    /// The scheduled turn. A closure that captured it would need an allocation.
    private var turn: (() -> Void)?
    /// The start of the current series; nil if the next turn begins a new series.
    private var seriesStart: NIODeadline?

    init(on loop: any EventLoop) { self.loop = loop }

    /// Runs `turn` after the events that the loop is handling now.
    func schedule(_ turn: @escaping () -> Void) {
        precondition(!isScheduled, "a second turn is scheduled before the first has begun")
        self.turn = turn
        loop.assumeIsolated().execute { self.runOrPause() }
    }

    private func runOrPause() {
        let now = loop.now
        let start = seriesStart ?? now
        guard now < start + TurnScheduler.seriesMax else {
            seriesStart = nil
            loop.assumeIsolated().scheduleTask(in: TurnScheduler.pause) { self.runOrPause() }
            return
        }
        let due = turn
        turn = nil
        due?()
        seriesStart = isScheduled ? start : nil
    }
}
