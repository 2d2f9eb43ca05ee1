import TenonCore

/// The bytes that this node may still relay for a peer (Rule C8).
///
/// The budget refills with time, so that relayed messages never displace the node's own messages.
struct RelayBudget {
    /// Bytes per second that the node relays for a peer. With a higher rate, more groups work in
    /// spite of a broken link. A lower rate leaves more of the relay's network to its own messages.
    static let bytesPerSecond = 16 << 20
    /// The full budget in bytes, which may be spent at once.
    static let bytesMax = 4 << 20

    private var bucket = TokenBucket(burst: RelayBudget.cost(of: RelayBudget.bytesMax))

    /// Takes `count` bytes from the budget.
    ///
    /// A full budget admits a message of any size, and becomes negative if the message is larger.
    /// Otherwise, a large entry would stop its group for good.
    ///
    /// - Returns: false if the budget is too small. The caller then drops the messages, and their
    ///   sender repeats them.
    mutating func take(_ count: Int, now: Instant) -> Bool {
        let cost = Self.cost(of: count)
        guard bucket.isFull(now: now) || bucket.wait(behind: cost, now: now) == .zero else {
            return false
        }
        bucket.take(cost, now: now)
        return true
    }

    private static func cost(of bytes: Int) -> TimeSpan {
        TokenBucket.cost(of: UInt64(bytes), perSecond: UInt64(bytesPerSecond))
    }
}
