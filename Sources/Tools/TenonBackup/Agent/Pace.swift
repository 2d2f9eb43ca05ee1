import TenonClient
import TenonCore
import TenonText

/// Spreads the reads of a round over time, so that they leave the replicas free for their clients.
/// All lanes share it.
final class Pace: Sendable {
    /// The window for the pages with values.
    let window = ReadWindow()
    private let bytesPerSecond: UInt64
    private let start = ContinuousClock.now
    /// The bucket counts its time from ``start``.
    private let bucket = Locked(TokenBucket(burst: .milliseconds(50)))

    /// - Parameter bytesPerSecond: the rate; 0 for no limit.
    init(bytesPerSecond: UInt64) { self.bytesPerSecond = bytesPerSecond }

    /// Waits until `bytes` more are within the rate. A pause earns only a little credit.
    func pay(_ bytes: UInt64) async throws {
        guard bytesPerSecond > 0, bytes > 0 else { return }
        let wait = bucket.withLock { bucket in
            let now = Instant.zero + TimeSpan(ContinuousClock.now - start)
            bucket.take(TokenBucket.cost(of: bytes, perSecond: bytesPerSecond), now: now)
            return bucket.wait(now: now)
        }
        try await Task.sleep(for: wait.duration)
    }
}
