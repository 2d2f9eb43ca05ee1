import TenonCore
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// Metrics, readiness, and the prediction of this node's failure.
final class NodeMonitor: NodeComponent {
    /// The figures that the ``RequestMeter`` does not keep.
    private(set) var metrics = NodeMetrics()
    /// The number of replicas that the node had at its start.
    private let replicasAtStart: Int
    private var awaited = AwaitedReplicas()
    private var assigned = AssignedReplicas()
    private var contact = QuorumContact()
    private var forecast = FailureForecast()

    override init(_ parts: SharedParts) {
        replicasAtStart = parts.tablets.count
        super.init(parts)
    }

    /// The largest write that shows the speed of the disk, in bytes. A larger write is slow because
    /// of its size, and a backlog alone must not move a leader.
    private static let forecastBytesMax = 256 << 10

    /// Returns the reasons why a load balancer should not use this node; empty if it is ready.
    ///
    /// No reason depends on the directory's leader or on the agreed clock. Such a reason would hold
    /// for all nodes at once, although most tablets serve.
    func unreadyReasons(now: Instant) -> [String] {
        guard isFormed else { return ["the cluster is not formed: all founders must run once"] }
        var reasons: [String] = []
        if loop.isStopping { reasons.append("the node is stopping") }
        if let state = cluster.directory.node(id)?.state, state != .serving {
            reasons.append("the node is \(state.name)")
        }
        if let sickness = owner.health.sickness { reasons.append(sickness) }
        if !contact.isRecent(now: now) {
            reasons.append("the node has reached no majority for 3 s")
        } else if isCatchingUp(now: now) {
            let example = assigned.awaited.map {
                ": tablet \($0) is missing, damaged or behind"
            }
            reasons.append("the node's replicas are catching up after its start" + (example ?? ""))
        }
        return reasons
    }

    /// Whether this node may still lack writes from before its start.
    private func isCatchingUp(now: Instant) -> Bool {
        isKnownBehind(now: now) || !assigned.isOver && !isPlanted(.assignedReplicasIgnored)
    }

    /// Whether the leaders have shown that a replica is behind, or have had no time to do so.
    private func isKnownBehind(now: Instant) -> Bool {
        !hasHeardLeaders(now: now) || census.catchingUpCount > 0 || !awaited.isEmpty
    }

    /// Whether the leaders have had time to tell this node which replicas are behind or missing.
    private func hasHeardLeaders(now: Instant) -> Bool {
        let queueing = Elections.spread(of: replicasAtStart)
        // An order to create a replica waits for its interval, and then for a turn of the leader.
        let ordering = TimeSpan(
            nanoseconds: MemberChanges.spreadInterval.nanoseconds
                + TurnSchedule.upkeepInterval.nanoseconds)
        return contact.began(
            atLeast: max(configuration.timers.electionMin, queueing, ordering)
                + peers.heartbeats.roundTrips.longestLag * 2, before: now)
    }

    // MARK: Events

    /// Makes a node that is catching up wait for a new voter, too. The voter's tablet may have
    /// begun while the node was down. A ready node stays ready.
    func awaitIfCatchingUp(_ record: ReplicaRecord, now: Instant) {
        guard isCatchingUp(now: now), record.membership.isVoter(record.replica),
            owner.replicas.inventory.mayCreate(record)
        else { return }
        awaited.note(record.tablet, now: now)
        tablets.peek(record.tablet)?.noteBehindSinceStart()
    }

    /// Makes a starting node wait for the directory that a peer has.
    func awaitDirectory(_ version: Timestamp, now: Instant) {
        if !hasHeardLeaders(now: now) { assigned.note(announced: version) }
    }

    /// Counts a hand-over that a tablet has begun.
    func countHandOver(of tablet: Tablet) {
        metrics.transfers[transferReason(of: tablet), default: 0] += 1
    }

    /// Counts a new connection of a client.
    func countConnection() { metrics.connectionsOpened += 1 }

    /// Ends the wait for a new replica, which could not be opened.
    func endWait(for tablet: TabletID) { awaited.forget(tablet) }

    private func transferReason(of tablet: Tablet) -> NodeMetrics.TransferReason {
        if loop.isStopping { return .stop }
        if owner.leadership.priority == .last { return .clock }
        if owner.leadership.priority == .drained, owner.health.sickness == nil { return .drain }
        if tablet.isDiskUnfit { return .disk }
        return owner.health.fitness(of: id) == .well ? .placement : .predictedFailure
    }

    /// Notes the end of a write of the log, before the log takes its result.
    func observe(_ result: LogResult, now: Instant) {
        guard let start = loop.log.busySince, result.failure == nil else { return }
        metrics.logSyncs.record(now.since(start))
        if result.status.bytesWritten - loop.log.status.bytesWritten <= Self.forecastBytesMax {
            forecast.note(sync: peers.heartbeats.withoutOwnDelay(now.since(start)), now: now)
        }
    }

    /// Notes the round trip of a heartbeat.
    func observe(roundTrip span: TimeSpan, to node: NodeID, now: Instant) {
        metrics.roundTrips[node, default: DurationHistogram()].record(span)
        forecast.note(roundTrip: peers.heartbeats.withoutOwnDelay(span), to: node, now: now)
    }

    /// Notes a turn of the event loop, which only the server can measure.
    func observe(turn span: TimeSpan, cpuMicroseconds: UInt64, bytesSent: Int) {
        metrics.loopTurns.record(span)
        if cpuMicroseconds > 0 {
            owner.health.note(work: min(span, .microseconds(Int(clamping: cpuMicroseconds))))
        }
        loop.counters.networkBytesSent += UInt64(bytesSent)
        loop.counters.longestTurnMicroseconds = max(
            loop.counters.longestTurnMicroseconds, span.nanoseconds / 1_000)
        loop.counters.longestTurnCPUMicroseconds = max(
            loop.counters.longestTurnCPUMicroseconds, cpuMicroseconds)
    }

    /// Forgets a replica that leaves this node. Its counts stay, so that no counter falls.
    func retire(_ tablet: Tablet) {
        loop.counters.addCounts(of: tablet.figures)
        census.remove(tablet.id)
    }

    // MARK: Upkeep

    /// Updates the census, the contact with a majority and the forecast. Runs at each upkeep.
    func runRound(now: Instant) {
        for id in census.takeRound() {
            if let tablet = tablets.peek(id) { count(tablet, now: now) }
        }
        owner.replicas.opening.cache.resize(towards: memoryShares.cacheBytes)
        space.limitMemory(to: memoryShares.writeBytes, isOverBudget: memoryShares.excessBytes > 0)
        awaited.expire(now: now)
        noteContact(now: now)
        reviewAssignedReplicas(now: now)
        updateForecast(now: now)
        owner.health.reportVitals(now: now)
        loop.effects.slowOperations = gate.meter.takeSlow(at: clock.eventTime, salt: keySalt)
    }

    /// The division of the memory budget at the last census.
    var memoryShares: MemoryShares {
        MemoryShares(configuration, replicaBytes: census.replicaMemoryBytes)
    }

    /// The secret that hides the keys of slow operations. With TLS, all nodes use the same secret.
    private var keySalt: Secret {
        guard access.rules.auditSecret == .empty else { return access.rules.auditSecret }
        var writer = ByteWriter()
        writer.identifier(peers.identity.folder)
        return Secret(Bytes(writer.take()))
    }

    private func count(_ tablet: Tablet, now: Instant) {
        census.count(tablet, at: clock.eventTime, now: now)
        if tablet.isInGroup { contact.note(tablet.quorumHeardAt) }
        if !tablet.isBehindSinceStart {
            awaited.forget(tablet.id)
        } else if tablet.knowsLeader {
            awaited.note(tablet.id, now: now)
        }
    }

    private func reviewAssignedReplicas(now: Instant) {
        guard !assigned.isOver, contact.isRecent(now: now), !isKnownBehind(now: now)
        else { return }
        let reachable = Set(
            cluster.directory.nodes.map(\.id).filter(peers.isReachable))
        // A node that is cut off itself knows nothing about the majorities of its tablets.
        let isCutOff = reachable.count == 1
        assigned.review(
            of: id, in: cluster.directory, isReachable: { isCutOff || reachable.contains($0) },
            hasCaughtUp: { id, replica in
                tablets.peek(id).map {
                    $0.replica >= replica && $0.problem == nil && $0.hasCaughtUp
                } ?? false
            })
    }

    private func noteContact(now: Instant) {
        let answers = peers.heartbeats.peers.compactMap {
            $0.via == nil ? $0.pulse.answeredAt : now
        }
        let newestFirst = [now] + answers.sorted(by: >)
        let majority = (peers.heartbeats.peers.count + 1) / 2 + 1
        if newestFirst.count >= majority { contact.note(newestFirst[majority - 1]) }
        if census.restingInGroupCount > 0 { contact.note(answers.max()) }
    }

    private func updateForecast(now: Instant) {
        let answering = peers.heartbeats.fresh(now: now, bound: QuorumContact.ageMax)
        if forecast.update(peers: answering) {
            if let warning = forecastWarning {
                notice(.warning, .failurePredicted, warning)
            } else {
                notice(.info, .failureUnlikely, "the delays of this node are as usual again")
            }
        }
        guard forecast.symptom != nil,
            answering.contains(where: { owner.health.fitness(of: $0) == .well }),
            forecast.beginHandOver(now: now)
        else { return }
        owner.leadership.handOverToFitterNodes(now: now)
    }

    /// The text of a predicted failure; nil if the node is not ailing.
    var forecastWarning: String? {
        forecast.symptom.map {
            "predicted failure: on \(configuration.name), the \($0) take ten times as long as "
                + "usual: check its hardware"
        }
    }

    /// Whether a node has predicted its own failure.
    func isAiling(_ node: NodeID) -> Bool {
        guard node != id else { return forecast.symptom != nil }
        return peers.heartbeats[node]?.pulse.isAiling ?? false
    }
}
