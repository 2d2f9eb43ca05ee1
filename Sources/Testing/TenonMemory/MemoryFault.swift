/// A fault of a cluster in memory. Later versions can add faults.
public struct MemoryFault: Hashable, Sendable, CustomStringConvertible {
    /// The name of the fault.
    public let description: String

    /// The closure of a transaction runs again, although nothing has conflicted.
    ///
    /// This hits one of the first two runs, and then about every third run.
    public static let rerunClosures = MemoryFault(description: "rerunClosures")

    /// The answer to a write is lost after the write has run.
    ///
    /// This hits one of the first four answers, and then about every fifth. Mostly the connection
    /// breaks, and the client repeats the write by itself. For about every third lost answer, the
    /// call fails at once with the outcome `unknown`.
    public static let loseAnswers = MemoryFault(description: "loseAnswers")

    /// The leader dies before, while or after it commits a write. Another node takes over, and the
    /// dead node starts again.
    ///
    /// This hits one of the first four writes, and then about every twentieth.
    public static let loseLeader = MemoryFault(description: "loseLeader")
}
