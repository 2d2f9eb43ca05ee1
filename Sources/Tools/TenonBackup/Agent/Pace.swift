import TenonCore

/// Spreads the reads of a round over time, so that they leave the replicas free for their clients.
final class Pace: Sendable {
    private let bytesPerSecond: UInt64
    /// The time at which the bytes so far are paid for.
    private let paidAt = Locked(ContinuousClock.now)

    /// - Parameter bytesPerSecond: the rate; 0 for no limit.
    init(bytesPerSecond: UInt64) { self.bytesPerSecond = bytesPerSecond }

    /// Waits until `bytes` more are within the rate. A pause earns only a little credit.
    func pay(_ bytes: UInt64) async throws {
        guard bytesPerSecond > 0, bytes > 0 else { return }
        let due = paidAt.withLock { paidAt in
            paidAt = max(paidAt, .now - .milliseconds(50))
            paidAt += .seconds(Double(bytes) / Double(bytesPerSecond))
            return paidAt
        }
        try await Task.sleep(until: due)
    }
}
