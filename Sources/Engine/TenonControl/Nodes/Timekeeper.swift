package import TenonCore
import TenonDataDirectory
import TenonNodeLoop
package import TenonPeerWire
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
package import TenonWire

/// The exchange of clock readings between nodes, and the reactions of this node (Rule S2).
package final class Timekeeper {
    private let loop: NodeLoop
    private let clock: NodeClock
    private let peers: Peers
    private let gate: RequestGate
    private let tablets: TabletTable
    private let idle: IdleGroups
    private let leadership: Leadership

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ tablets: TabletTable,
        _ idle: IdleGroups, _ leadership: Leadership
    ) {
        self.loop = loop
        clock = loop.clock
        self.peers = peers
        self.gate = gate
        self.tablets = tablets
        self.idle = idle
        self.leadership = leadership
    }

    /// Reads the agreed time for a turn.
    package func read(_ wallTime: WallTime, now: Instant) {
        clock.observe(wallTime, now: now)
        noteClockState()
        guard clock.read(now: now) else { return }
        gate.tellTime(at: (peers.formation.cluster, peers.identity.epoch), now: now)
    }

    /// Asks the other nodes for their clocks, and hands over this node's leaderships if its clock
    /// is wrong. Runs at each upkeep.
    package func update(now: Instant) {
        clock.tick(
            members: peers.identity.withoutLost(loop.cluster.directory.nodes).map(\.id), now: now
        ) {
            tablets.all.contains { $0.leaderNode != NodeID(0) }
        }
        noteClockState()
        if clock.isQuestionDue(now: now) { peers.sendToAll(.clockQuestion(askedAt: now)) }
        guard clock.isHandOverDue(now: now) else { return }
        let led = tablets.all.filter { $0.isLeader }
        guard !led.isEmpty else { return }
        // If one node got all tablets, the directory would move some of them a second time.
        var loads: [NodeID: Int] = [:]
        for tablet in tablets.all { loads[tablet.leaderNode, default: 0] += 1 }
        for tablet in led {
            idle.wake(tablet, now: now)
            tablet.handOver(now: now, loads: loads) { clock.agreed.isRight($0, at: now) }
            if let successor = tablet.status.successor {
                loads[successor, default: 0] += 1
            }
        }
        reached(.clockHandedOver)
        loop.counters.clockHandOvers += 1
        clock.handedOver(now: now)
        loop.wantTurn()
    }

    /// Tells a peer the clocks as this node sees them.
    package func asked(by node: NodeID, askedAt: Instant, now: Instant) {
        let answer = clock.agreed.answer(toQuestionAt: askedAt, now: now)
        peers.send(.clockAnswer(answer), to: node)
    }

    /// Takes the clocks of a peer.
    package func heard(_ answer: ClockAnswer, by node: NodeID, now: Instant) {
        clock.heard(answer, from: node, now: now)
        noteClockState()
    }

    /// Accepts the time that the clocks show now, on behalf of an operator.
    package func acceptClock(now: Instant) -> Answer {
        guard clock.accept(now: now) else {
            return clock.agreed.state.isKnown ? .done : .refusal(Self.tooFewClocks)
        }
        loop.notice(.warning, .clockRunning, "an operator accepted the clocks' new time")
        noteClockState()
        loop.wantTurn()
        return .done
    }

    /// Returns the answer that ``acceptClock(now:)`` would give.
    package func rehearseAcceptance(now: Instant) -> Answer {
        var copy = clock.agreed
        return copy.accept(at: now) || copy.state.isKnown ? .done : .refusal(Self.tooFewClocks)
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
            leadership.renewReplicas()
            // The successors must know the reason before the directory asks them to hand back.
            if state.isOwnClockWrong { peers.heartbeats.sendSoon() }
        }
        if state.isStopped, !before.isStopped { loop.counters.clockStops += 1 }
        loop.effects.notices += clock.notices(since: before)
    }
}
