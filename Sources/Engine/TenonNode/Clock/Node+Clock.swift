import TenonCore
import TenonKV
import TenonRaft
import TenonWire

/// The exchange of clock readings between nodes, and the reactions of this node (Rule S2).
extension Node {
    /// Returns the agreed time for the turn; nil while unknown.
    func readClock(now: Instant, wallTime: WallTime) -> WallTime? {
        clock.agreed.observe(wallTime, at: now)
        clock.ownTime = wallTime
        noteClockState()
        if clock.read(now: now) { tellClientsTime(now: now) }
        return clock.time
    }

    /// Asks the other nodes for their clocks, and hands over this node's leaderships if its clock
    /// is wrong. Runs at each upkeep.
    func updateClock(now: Instant) {
        clock.agreed.setMembers(identity.withoutLost(cluster.directory.nodes).map(\.id), at: now)
        if !clock.agreed.state.isKnown {
            let hasQuorum = tablets.all.contains { $0.leaderNode != NodeID(0) }
            clock.agreed.note(hasQuorum: hasQuorum, at: now)
        }
        clock.agreed.tick(at: now)
        noteClockState()
        if clock.isQuestionDue(now: now) { askForClocks(now: now) }
        guard clock.isHandOverDue(now: now) else { return }
        let led = tablets.all.filter { $0.raft.role == .leader }
        guard !led.isEmpty else { return }
        // If one node got all tablets, the directory would move some of them a second time.
        var loads: [NodeID: Int] = [:]
        for tablet in tablets.all { loads[tablet.leaderNode, default: 0] += 1 }
        for tablet in led {
            wake(tablet, now: now)
            tablet.handOver(now: now, loads: loads) { self.clock.agreed.isRight($0, at: now) }
            if let successor = tablet.raft.transferTarget.flatMap(tablet.node) {
                loads[successor, default: 0] += 1
            }
        }
        reached(.clockHandedOver)
        counters.clockHandOvers += 1
        clock.handedOver(now: now)
        wantTurn()
    }

    /// Shows the clock the last version that a tablet has applied.
    func noteTime(of tablet: Tablet, now: Instant) {
        guard logicInForce >= .combining else { return }
        clock.agreed.observe(committed: tablet.machine.lastVersion.wallTime, at: now)
    }

    /// Whether a peer has found its own wall clock wrong, now or a short time ago.
    func isClockDoubtful(on node: NodeID) -> Bool {
        heartbeats.index(of: node).map { heartbeats.peers[$0].pulse.isClockDoubtful } ?? false
    }

    func askForClocks(now: Instant) {
        for link in peers.links { peers.send(.clockQuestion(askedAt: now), to: link.node) }
    }

    func clockAsked(by node: NodeID, askedAt: Instant, now: Instant) {
        var answer = clock.agreed.answer(toQuestionAt: askedAt, now: now)
        if logicInForce < .combining { answer.ahead = nil }
        peers.send(.clockAnswer(answer), to: node)
    }

    func clockAnswered(_ answer: ClockAnswer, by node: NodeID, now: Instant) {
        clock.agreed.heard(answer, from: node, at: now)
        noteClockState()
    }

    /// Accepts the time that the clocks show now, on behalf of an operator.
    func acceptClock(now: Instant) -> Answer {
        guard clock.agreed.accept(at: now) else {
            return clock.agreed.state.isKnown ? .done : .refusal(Node.tooFewClocks)
        }
        notice(.warning, .clockRunning, "an operator accepted the clocks' new time")
        noteClockState()
        clock.askSoon()
        wantTurn()
        return .done
    }

    private static let tooFewClocks = Refusal(
        .unavailable, "this node still waits for the clocks of other nodes: start more nodes",
        retryAfterMilliseconds: 200)

    /// Tells the tablets and the operator if the state of the clock has changed.
    private func noteClockState() {
        guard let before = clock.takeChange() else { return }
        let state = clock.agreed.state
        // Writes may have waited for the time.
        if state.isKnown != before.isKnown { tablets.touchAll() }
        if state.isOwnClockWrong != before.isOwnClockWrong {
            applyLeaderPriority()
            if state.isOwnClockWrong {
                clock.handOverSoon()
                // The successors must know the reason before the directory asks them to hand back.
                heartbeats.pace.sendSoon()
                notice(
                    .error, .clockWrong,
                    "this node's clock is \(clock.agreed.errorText): it leads nothing")
            } else {
                notice(.info, .clockRight, "this node's clock is right again")
            }
        }
        if state.isAhead, !before.isAhead {
            notice(
                .warning, .clockWrong,
                "the cluster time is ahead of the clocks: see `tenon clock show`")
        } else if before.isAhead, !state.isAhead {
            notice(.info, .clockRight, "the clocks have reached the cluster time")
        }
        guard state.isStopped != before.isStopped else { return }
        if state.isStopped { counters.clockStops += 1 }
        notice(
            state.isStopped ? .error : .warning, state.isStopped ? .clockStopped : .clockRunning,
            state.isStopped
                ? "the clocks' time has stepped by \(clock.agreed.step) ms: versions go on, "
                    + "expiry stands "
                    + "still until the clocks are set right or `tenon clock accept` is called"
                : "time goes on")
    }

    /// Returns the clock's part of the node's status.
    func clockStatus(now: Instant) -> NodeStatus.Clock {
        NodeStatus.Clock(
            state: clock.agreed.stateText(at: now),
            time: clock.agreed.timeForClients(at: now) ?? WallTime(milliseconds: 0),
            errorMilliseconds: clock.agreed.ownError, stepMilliseconds: clock.agreed.step,
            known: UInt32(clock.agreed.knownCount(at: now)),
            members: UInt32(clock.agreed.memberCount),
            aheadMilliseconds: clock.agreed.aheadMilliseconds(at: now))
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
