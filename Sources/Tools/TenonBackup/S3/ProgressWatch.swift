/// Tells a silent request from a slow one. Uploads that share a narrow line can take any time.
struct ProgressWatch {
    /// The time between two calls of ``hasStalled(at:)``.
    static let intervalSeconds: Int64 = 10
    /// The calls in a row that find no progress before a request ends: two minutes.
    private static let quietChecksMax = 12
    /// The fewest bytes that count as progress, so that a trickle cannot hold a request forever.
    private static let stepBytes = 16 << 10

    private var lastStep = 0
    private var quietChecks = 0

    /// Takes the bytes that the request has sent and received so far.
    mutating func hasStalled(at movedBytes: Int) -> Bool {
        if movedBytes >= lastStep + Self.stepBytes {
            lastStep = movedBytes
            quietChecks = 0
        } else {
            quietChecks += 1
        }
        return quietChecks >= Self.quietChecksMax
    }
}
