import NIOCore

/// Closes a channel at a deadline. Only the loop of the channel may use it.
///
/// Each request moves the deadline several times, and NIO searches all its timers to cancel one.
/// So a later deadline leaves the timer as it is, and a timer that fires early is set again.
final class ConnectionDeadline {
    /// Nil after ``stop()``.
    private var channel: (any Channel)?
    private var deadline = NIODeadline.distantFuture
    private var timer: Scheduled<Void>?
    private var timerAt = NIODeadline.distantFuture

    init(of channel: any Channel) { self.channel = channel }

    /// Replaces the deadline.
    func set(in delay: TimeAmount) {
        deadline = .now() + delay
        arm()
    }

    /// Removes the deadline until the next ``set(in:)``.
    func suspend() { deadline = .distantFuture }

    /// Frees the timer and the channel, after the channel has closed.
    func stop() {
        timer?.cancel()
        (timer, channel) = (nil, nil)
    }

    private func arm() {
        guard deadline < timerAt, let channel else { return }
        timer?.cancel()
        timerAt = deadline
        timer = channel.eventLoop.assumeIsolated().scheduleTask(deadline: deadline) { [self] in
            (timer, timerAt) = (nil, .distantFuture)
            if deadline <= .now() { channel.close(promise: nil) } else { arm() }
        }
    }
}
