import TenonCore

/// Decides when a node confirms a part of a request that arrives slowly.
///
/// The client's ping waits behind its request. Behind a proxy, only these receipts tell the client
/// that the request still moves. A request that arrives quickly gets none.
struct UploadReceipts {
    /// Half of the time after which a client doubts a node.
    private static let interval = TimeSpan.milliseconds(100)

    /// The start of the incomplete frame, or its last receipt; nil between frames.
    private var since: Instant?

    /// Notes the end of a read, and returns whether the client gets a receipt.
    mutating func noteRead(
        hadFrames: Bool, incompleteBytes: Int, at now: @autoclosure () -> Instant
    )
        -> Bool
    {
        guard incompleteBytes > 0 else {
            since = nil
            return false
        }
        let now = now()
        let isDue = !hadFrames && now.since(since ?? now) >= Self.interval
        if isDue || hadFrames || since == nil { since = now }
        return isDue
    }
}
