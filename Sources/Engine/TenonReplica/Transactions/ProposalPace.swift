import TenonCore

/// Lets the writes, prepares and commits of a busy leader share their rounds of replication.
///
/// A round costs each replica messages, a log record and a visit, however few commands it has. So
/// new writes wait for the commit of the previous round, and steps wait for new writes. No outcome
/// depends on the pace, because a wait acts like a slower network.
struct ProposalPace {
    /// The state of a leader during a visit.
    struct Facts {
        /// The transactions that are open, or whose commit another participant may lack.
        var transactionCount: Int
        var hasSteps: Bool
        /// The size of the writes that are ready for the next entry.
        var draftBytes: Int
        /// Whether an entry waits for its commit.
        var isReplicating: Bool
        /// Whether a request or a split waits for the end of a transaction.
        var areLocksAwaited: Bool
        /// Whether a round takes so little time that the next one can wait for it.
        var isNear: Bool
    }

    /// The longest wait.
    static let waitMax = TimeSpan.milliseconds(10)
    /// The longest wait of a full node's writes. Its rounds also wait for processors.
    static let fullWaitMax = TimeSpan.milliseconds(50)
    /// The number of transactions from which further writes are likely to come soon.
    static let busyMin = 8
    /// The size of the writes from which they are worth a round of their own.
    static let bulkBytes = 32 << 10
    /// The processor time that a full node gets between the starts of two rounds of a busy tablet.
    /// It is about ten times the fixed cost of a round.
    static let restPerCore = TimeSpan.milliseconds(3)

    /// The latest end of the present wait; nil if the leader proposes at once.
    private(set) var until: Instant?
    /// The thousandths of a core that the node has, if it is full. Its leaders then count as busy.
    var scarceMilliCores: Int?
    /// The time until which a full node gathers the writes of the next entry.
    private var restEnd = Instant.zero

    var isWaiting: Bool { until != nil }

    /// Notes a new entry. Few writes promise no further ones, so a lone writer causes no rest.
    mutating func noteEntry(writeCount: Int, now: Instant) {
        guard let scarceMilliCores, writeCount >= Self.busyMin else { return }
        restEnd = now + min(Self.fullWaitMax, Self.restPerCore * 1_000 / scarceMilliCores)
    }

    /// Begins, continues or ends the wait.
    mutating func follow(_ facts: Facts, now: Instant) {
        let savesTime = scarceMilliCores != nil && facts.draftBytes > 0
        let isBusy = facts.transactionCount >= Self.busyMin || savesTime
        let mayWait =
            isBusy && facts.isNear && !facts.areLocksAwaited && facts.draftBytes < Self.bulkBytes
        let awaitsEvent = facts.draftBytes > 0 ? facts.isReplicating : facts.hasSteps
        let longest = now + (savesTime ? Self.fullWaitMax : Self.waitMax)
        let wanted = awaitsEvent ? longest : savesTime ? restEnd : now
        let end = min(until ?? .distantFuture, wanted)
        until = mayWait && now < end ? end : nil
    }
}
