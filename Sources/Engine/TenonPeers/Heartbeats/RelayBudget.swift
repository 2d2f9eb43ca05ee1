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

    private var bytes = RelayBudget.bytesMax
    private var filledAt: Instant?

    /// Takes `count` bytes from the budget.
    ///
    /// A full budget admits a message of any size, and becomes negative if the message is larger.
    /// Otherwise, a large entry would stop its group for good.
    ///
    /// - Returns: false if the budget is too small. The caller then drops the messages, and their
    ///   sender repeats them.
    mutating func take(_ count: Int, now: Instant) -> Bool {
        if let filledAt, now > filledAt {
            let microseconds = Int(min(now.since(filledAt).nanoseconds / 1_000, 1_000_000))
            let gained = microseconds * RelayBudget.bytesPerSecond / 1_000_000
            bytes = min(RelayBudget.bytesMax, bytes + gained)
        }
        filledAt = now
        guard count <= bytes || bytes == RelayBudget.bytesMax else { return false }
        bytes -= count
        precondition(
            bytes <= RelayBudget.bytesMax,
            "a budget of \(bytes) B after a message of \(count) B, over \(RelayBudget.bytesMax) B")
        return true
    }
}
