import NIOCore

/// Lets connections begin their next requests in turn. Each connection has at most one entry.
///
/// NIO reads no socket while it has tasks. With one task for each request, a client that sends
/// thousands of requests ahead would stop all other clients, and the health checks.
final class TurnQueue {
    /// The largest number of turns before the loop reads its sockets again.
    private static let turnsInRowMax = 64
    private static let pause = TimeAmount.microseconds(100)

    private let loop: any EventLoop
    private var turns = CircularBuffer<() -> Void>()
    private var isScheduled = false

    init(on loop: any EventLoop) { self.loop = loop }

    /// Runs `turn` later. Only the loop may call this.
    func enqueue(_ turn: @escaping () -> Void) {
        turns.append(turn)
        if !exchange(&isScheduled, with: true) { loop.assumeIsolated().execute(run) }
    }

    private func run() {
        for _ in 0..<Self.turnsInRowMax {
            guard let turn = turns.popFirst() else { return isScheduled = false }
            turn()
        }
        loop.assumeIsolated().scheduleTask(in: Self.pause, run)
    }
}
