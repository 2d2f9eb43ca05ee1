internal import TenonCore

/// Decides how many messages a consumer claims *ahead*, before a worker is free for them.
///
/// No other consumer can take such a message, and it loses an attempt if the process dies. So a
/// consumer claims only the work of a few milliseconds, and none before its handlers have shown
/// their speed.
struct QueuePace {
    /// The largest number of messages that are claimed ahead.
    static let aheadMax = 64
    /// The longest time for which a claimed message waits for a worker.
    static let waitMax = TimeSpan.milliseconds(100)
    /// The time in which the workers should have started all messages that are claimed ahead.
    private static let horizon = TimeSpan.milliseconds(10)
    /// The largest message that is claimed ahead, in bytes.
    private static let valueBytesMax = 64 << 10

    /// The number of messages to claim ahead.
    private(set) var ahead = 0
    private let workers: Int
    private let attemptsMax: Int
    /// The moving average of the time of a job, in nanoseconds; nil before the first job.
    private var average: UInt64?

    init(workers: Int, attemptsMax: Int) {
        self.workers = workers
        self.attemptsMax = attemptsMax
    }

    /// Whether a message may be claimed ahead. Only its first attempt may, so a message that stops
    /// its process costs the other messages at most one attempt.
    func mayClaimAhead(_ message: QueuedMessage) -> Bool {
        message.attempts == 0 && message.value.count <= Self.valueBytesMax
    }

    /// Notes the time for which a job has occupied its worker.
    mutating func jobEnded(after span: TimeSpan) {
        // The last attempt of a message must reach a handler.
        guard attemptsMax > 1 else { return }
        let mean = average.map { $0 - $0 / 8 + span.nanoseconds / 8 } ?? span.nanoseconds
        average = mean
        let fitting = Self.horizon.nanoseconds * UInt64(workers) / max(mean, 1)
        ahead = min(ahead + 1, Int(fitting), Self.aheadMax)
    }

    /// Notes that claimed messages have waited for too long.
    mutating func stalled() { ahead = 0 }
}
