import TenonCore

/// The agreed clock of one node (Rule S2), and the times at which the node acts on it.
struct NodeClock {
    /// Time between two questions to each other node. While the time is unknown or stopped, the
    /// node asks at each upkeep.
    private static let questionInterval = TimeSpan.seconds(1)
    /// Time after which a node whose clock is wrong tries again to hand over its leaderships. It
    /// refuses proposals during each attempt.
    private static let handOverInterval = TimeSpan.seconds(3)
    /// Time for which a node gets no leadership after its clock was wrong. Otherwise, a clock that
    /// jumps back and forth would move leaders each time.
    private static let probation = TimeSpan.seconds(30)

    var agreed: AgreedClock
    /// The agreed time as of the last turn; nil while unknown.
    private(set) var time: WallTime?

    /// The result of ``AgreedClock/runningTime(at:)`` as of the last turn.
    private(set) var runningTime: WallTime?
    /// The node's own wall clock as of the last turn.
    var ownTime = WallTime(milliseconds: 0)
    /// The result of ``AgreedClock/newestAcceptable(at:)`` as of the last turn.
    private(set) var newestAcceptable = Timestamp.zero
    /// The state that the tablets and the operator know.
    private var announced = AgreedClock.State()
    private var nextQuestion = Instant.zero
    private var nextHandOver = Instant.zero
    private var probationEnd = Instant.zero

    init(_ agreed: AgreedClock) { self.agreed = agreed }

    /// The time for audit events: the agreed time, or else the node's own time.
    var eventTime: WallTime { min(runningTime ?? ownTime, .never) }

    /// Reads the time for a turn.
    /// - Returns: whether the time has become known.
    mutating func read(now: Instant) -> Bool {
        if agreed.state.isOwnClockWrong { probationEnd = now + NodeClock.probation }
        let before = time
        time = agreed.time(at: now)

        runningTime = agreed.runningTime(at: now)
        newestAcceptable = agreed.newestAcceptable(at: now)
        if let before, !isPlanted(.ownClockTrusted) {
            precondition(
                time.map { $0 >= before } ?? false,
                "the agreed time went from \(before.milliseconds) ms back to "
                    + "\(time?.milliseconds ?? 0) ms")
        }
        return before == nil && time != nil
    }

    /// Returns the state that was announced last, if the state has changed since.
    mutating func takeChange() -> AgreedClock.State? {
        let before = announced
        announced = agreed.state
        return before == announced ? nil : before
    }

    /// Whether to ask the other nodes for their clocks. A result of true restarts the interval.
    mutating func isQuestionDue(now: Instant) -> Bool {
        let isUrgent = !agreed.state.isKnown || agreed.state.isStopped
        return beginQuestion(ifDueBy: isUrgent ? .distantFuture : now, now: now)
    }

    /// Whether the regular question is due by `horizon`. A result of true restarts the interval.
    mutating func beginQuestion(ifDueBy horizon: Instant, now: Instant) -> Bool {
        guard horizon >= nextQuestion else { return false }
        nextQuestion = now + NodeClock.questionInterval
        return true
    }

    /// Whether this node's own clock is wrong, or was wrong a short time ago.
    func isDoubtful(now: Instant) -> Bool { agreed.state.isOwnClockWrong || now < probationEnd }

    mutating func askSoon() { nextQuestion = .zero }

    /// Whether this node must hand over its leaderships, because its own clock is wrong.
    func isHandOverDue(now: Instant) -> Bool { agreed.state.isOwnClockWrong && now >= nextHandOver }

    mutating func handedOver(now: Instant) { nextHandOver = now + NodeClock.handOverInterval }
    mutating func handOverSoon() { nextHandOver = .zero }
}
