package import TenonCore
package import TenonPeerWire
package import TenonWire

/// The agreed clock of one node (Rule S2), and the times at which the node acts on it.
package final class NodeClock {
    /// Time between two questions to each other node. While the time is unknown or stopped, the
    /// node asks at each upkeep.
    private static let questionInterval = TimeSpan.seconds(1)
    /// Time after which a node whose clock is wrong tries again to hand over its leaderships. It
    /// refuses proposals during each attempt.
    private static let handOverInterval = TimeSpan.seconds(3)
    /// Time for which a node gets no leadership after its clock was wrong. Otherwise, a clock that
    /// jumps back and forth would move leaders each time.
    private static let probation = TimeSpan.seconds(30)

    package private(set) var agreed: AgreedClock
    /// The agreed time as of the last turn; nil while unknown.
    package private(set) var time: WallTime?

    /// The result of ``AgreedClock/runningTime(at:)`` as of the last turn.
    package private(set) var runningTime: WallTime?
    /// The node's own wall clock as of the last turn.
    package private(set) var ownTime = WallTime(milliseconds: 0)
    /// The result of ``AgreedClock/newestAcceptable(at:)`` as of the last turn.
    package private(set) var newestAcceptable = Timestamp.zero
    /// The state that the tablets and the operator know.
    private var announced = AgreedClock.State()
    private var nextQuestion = Instant.zero
    private var nextHandOver = Instant.zero
    private var probationEnd = Instant.zero

    package init(_ agreed: AgreedClock) { self.agreed = agreed }

    /// The time for audit events: the agreed time, or else the node's own time.
    package var eventTime: WallTime { min(runningTime ?? ownTime, .never) }

    /// Notes a reading of this node's own wall clock.
    package func observe(_ wallTime: WallTime, now: Instant) {
        agreed.observe(wallTime, at: now)
        ownTime = wallTime
    }

    /// Notes the time of the last version that a tablet has applied.
    package func observe(committed: WallTime, now: Instant) {
        agreed.observe(committed: committed, at: now)
    }

    package func heard(_ answer: ClockAnswer, from node: NodeID, now: Instant) {
        agreed.heard(answer, from: node, at: now)
    }

    /// Does the upkeep. `hasQuorum` says whether any tablet here knows a leader.
    package func tick(members: [NodeID], now: Instant, hasQuorum: () -> Bool) {
        agreed.setMembers(members, at: now)
        if !agreed.state.isKnown { agreed.note(hasQuorum: hasQuorum(), at: now) }
        agreed.tick(at: now)
    }

    /// Accepts the time that the clocks show now. Returns whether the state has changed.
    package func accept(now: Instant) -> Bool {
        guard agreed.accept(at: now) else { return false }
        askSoon()
        return true
    }

    /// Reads the time for a turn.
    /// - Returns: whether the time has become known.
    package func read(now: Instant) -> Bool {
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
    package func takeChange() -> AgreedClock.State? {
        guard announced != agreed.state else { return nil }
        let before = exchange(&announced, with: agreed.state)
        if announced.isOwnClockWrong, !before.isOwnClockWrong { nextHandOver = .zero }
        return before
    }

    /// Whether to ask the other nodes for their clocks. A result of true restarts the interval.
    package func isQuestionDue(now: Instant) -> Bool {
        let isUrgent = !agreed.state.isKnown || agreed.state.isStopped
        return beginQuestion(ifDueBy: isUrgent ? .distantFuture : now, now: now)
    }

    /// Whether the regular question is due by `horizon`. A result of true restarts the interval.
    package func beginQuestion(ifDueBy horizon: Instant, now: Instant) -> Bool {
        guard horizon >= nextQuestion else { return false }
        nextQuestion = now + NodeClock.questionInterval
        return true
    }

    /// Whether this node's own clock is wrong, or was wrong a short time ago.
    package func isDoubtful(now: Instant) -> Bool {
        agreed.state.isOwnClockWrong || now < probationEnd
    }

    package func askSoon() { nextQuestion = .zero }

    /// Whether this node must hand over its leaderships, because its own clock is wrong.
    package func isHandOverDue(now: Instant) -> Bool {
        agreed.state.isOwnClockWrong && now >= nextHandOver
    }

    package func handedOver(now: Instant) { nextHandOver = now + NodeClock.handOverInterval }

    // MARK: For the operator

    /// Returns the lines that describe the changes since an earlier state.
    package func notices(since before: AgreedClock.State) -> [Notice] {
        let state = agreed.state
        var notices: [Notice] = []
        if state.isOwnClockWrong, !before.isOwnClockWrong {
            let text = "this node's clock is \(agreed.errorText): it leads nothing"
            notices.append(Notice(.error, .clockWrong, text))
        } else if before.isOwnClockWrong, !state.isOwnClockWrong {
            notices.append(Notice(.info, .clockRight, "this node's clock is right again"))
        }
        if state.isAhead, !before.isAhead {
            let text = "the cluster time is ahead of the clocks: see `tenon clock show`"
            notices.append(Notice(.warning, .clockWrong, text))
        } else if before.isAhead, !state.isAhead {
            notices.append(Notice(.info, .clockRight, "the clocks have reached the cluster time"))
        }
        if state.isStopped, !before.isStopped {
            let text =
                "the clocks' time has stepped by \(agreed.step) ms: versions go on, expiry stands "
                + "still until the clocks are set right or `tenon clock accept` is called"
            notices.append(Notice(.error, .clockStopped, text))
        } else if before.isStopped, !state.isStopped {
            notices.append(Notice(.warning, .clockRunning, "time goes on"))
        }
        return notices
    }

    /// Returns the clock's part of the node's status.
    package func status(now: Instant) -> NodeStatus.Clock {
        NodeStatus.Clock(
            state: agreed.stateText(at: now),
            time: agreed.timeForClients(at: now) ?? WallTime(milliseconds: 0),
            errorMilliseconds: agreed.ownError, stepMilliseconds: agreed.step,
            known: UInt32(agreed.knownCount(at: now)),
            members: UInt32(agreed.memberCount),
            aheadMilliseconds: agreed.aheadMilliseconds(at: now))
    }
}

extension AgreedClock {
    /// The state of the clock for people: `agreed`, or the problem.
    func stateText(at now: Instant) -> String {
        if !state.isKnown { return "unknown: fewer than a majority of clocks are known" }
        if state.isStopped { return "stopped: the clocks stepped by \(step) ms" }
        guard state.isAhead else { return state.isOwnClockWrong ? errorText : "agreed" }
        let lead = "\(aheadMilliseconds(at: now)) ms ahead of the clocks"
        if isAheadAlone(at: now) { return "stopped: this node's time is \(lead)" }
        return state.isOwnClockWrong ? errorText : "ahead: the cluster time runs \(lead)"
    }

    /// The error of this node's own clock, for people.
    var errorText: String {
        ownError > 0 ? "\(ownError) ms ahead" : "\(-ownError) ms behind"
    }
}
