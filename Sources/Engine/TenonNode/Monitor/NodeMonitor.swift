import TenonControl
import TenonCore
import TenonDataDirectory
import TenonLog
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonStore
import TenonWaiting
import TenonWire

/// The metrics of a node, its readiness, and the division of its memory.
final class NodeMonitor {
    private let loop: NodeLoop
    private let peers: Peers
    private let gate: RequestGate
    private let host: ReplicaHost
    private let control: Control

    /// The figures that the ``RequestMeter`` does not keep.
    private(set) var metrics = NodeMetrics()

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ host: ReplicaHost,
        _ control: Control
    ) {
        self.loop = loop
        self.peers = peers
        self.gate = gate
        self.host = host
        self.control = control
    }

    /// Returns the reasons why a load balancer should not use this node; empty if it is ready.
    ///
    /// No reason depends on the directory's leader or on the agreed clock. Such a reason would hold
    /// for all nodes at once, although most tablets serve.
    func unreadyReasons(now: Instant) -> [String] {
        if let reason = peers.migrationReason { return [reason] }
        guard peers.isFormed else {
            return ["the cluster is not formed: all founders must run once"]
        }
        var reasons: [String] = []
        if loop.isStopping { reasons.append("the node is stopping") }
        if let state = loop.cluster.directory.node(loop.id)?.state, state != .serving {
            reasons.append("the node is \(state.name)")
        }
        if let sickness = control.health.sickness { reasons.append(sickness) }
        if let reason = host.readiness.unreadyReason(now: now) { reasons.append(reason) }
        return reasons
    }

    // MARK: Events

    /// Counts a hand-over that a tablet has begun.
    func countHandOver(of tablet: Tablet) {
        metrics.transfers[transferReason(of: tablet), default: 0] += 1
    }

    /// Counts a new connection of a client.
    func countConnection() { metrics.connectionsOpened += 1 }

    private func transferReason(of tablet: Tablet) -> NodeMetrics.TransferReason {
        if loop.isStopping { return .stop }
        if control.leadership.priority == .last { return .clock }
        if control.leadership.priority == .drained, control.health.sickness == nil { return .drain }
        if tablet.status.isDiskUnfit { return .disk }
        return control.health.fitness(of: loop.id) == .well ? .placement : .predictedFailure
    }

    /// Notes the end of a write of the log, before the log takes its result.
    func observe(_ result: LogResult, now: Instant) {
        guard let start = loop.log.busySince, result.failure == nil else { return }
        metrics.logSyncs.record(now.since(start))
        let bytes = result.status.bytesWritten - loop.log.status.bytesWritten
        control.health.note(sync: now.since(start), bytes: bytes, now: now)
    }

    /// Notes the round trip of a heartbeat.
    func observe(roundTrip span: TimeSpan, to node: NodeID, now: Instant) {
        metrics.roundTrips[node, default: DurationHistogram()].record(span)
        control.health.note(roundTrip: span, to: node, now: now)
    }

    /// Notes a turn of the event loop, which only the server can measure.
    func observe(turn span: TimeSpan, cpuMicroseconds: UInt64, bytesSent: Int) {
        metrics.loopTurns.record(span)
        if cpuMicroseconds > 0 {
            control.health.note(work: min(span, .microseconds(Int(clamping: cpuMicroseconds))))
        }
        loop.counters.networkBytesSent += UInt64(bytesSent)
        loop.counters.longestTurnMicroseconds = max(
            loop.counters.longestTurnMicroseconds, span.nanoseconds / 1_000)
        loop.counters.longestTurnCPUMicroseconds = max(
            loop.counters.longestTurnCPUMicroseconds, cpuMicroseconds)
    }

    // MARK: Upkeep

    /// Updates the census, the contact with a majority and the forecast. Runs at each upkeep.
    func runRound(now: Instant) {
        for id in host.census.takeRound() {
            guard let tablet = host.tablets.peek(id) else { continue }
            host.census.count(tablet, at: loop.clock.eventTime, now: now)
            host.readiness.note(tablet, now: now)
        }
        host.replicas.opening.cache.resize(towards: memoryShares.cacheBytes)
        host.space.limitMemory(
            to: memoryShares.writeBytes, isOverBudget: memoryShares.excessBytes > 0)
        host.readiness.runRound(now: now)
        control.leadership.follow(control.health.updateForecast(now: now), now: now)
        control.health.reportVitals(now: now)
        loop.effects.slowOperations = gate.meter.takeSlow(at: loop.clock.eventTime, salt: keySalt)
        loop.effects.loadSamples = gate.sampler.endRound(salt: keySalt)
    }

    /// The division of the memory budget at the last census.
    var memoryShares: MemoryShares {
        MemoryShares(loop.configuration, replicaBytes: host.census.replicaMemoryBytes)
    }

    /// The secret that hides the keys in observations. With TLS, all nodes use the same secret.
    private var keySalt: Secret {
        guard gate.access.rules.auditSecret == .empty else { return gate.access.rules.auditSecret }
        var writer = ByteWriter()
        writer.identifier(peers.identity.folder)
        return Secret(Bytes(writer.take()))
    }
}
