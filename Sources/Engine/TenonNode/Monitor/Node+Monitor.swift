package import TenonCore
import TenonLog
import TenonRaft
import TenonStore
package import TenonWire

/// The state with which a node observes itself.
struct NodeMonitor {
    var counters = NodeStatus.Counters()
    /// The figures that ``requests`` does not keep.
    var metrics = NodeMetrics()
    let requests: RequestMeter
    /// The number of replicas that the node had at its start.
    let replicasAtStart: Int
    var census = ReplicaCensus()
    var awaited = AwaitedReplicas()
    var assigned = AssignedReplicas()
    var contact = QuorumContact()
    var forecast = FailureForecast()
    var vitals: VitalsMeter
}

/// Metrics, readiness, and the prediction of this node's failure.
extension Node {
    /// The largest write that shows the speed of the disk, in bytes. A larger write is slow because
    /// of its size, and a backlog alone must not move a leader.
    private static let forecastBytesMax = 256 << 10
    /// The age of an unfinished write of the log from which the status warns.
    private static let stallWarningAge = TimeSpan.seconds(3)

    /// Counters that the node and the server share.
    package var counters: NodeStatus.Counters {
        get { monitor.counters }
        set { monitor.counters = newValue }
    }

    /// Returns the state of this node, without a visit to any tablet. The figures of a replica can
    /// be a second old.
    ///
    /// - Complexity: O(keyspaces + nodes).
    package func reading(now: Instant) -> NodeReading {
        var metrics = monitor.metrics
        metrics.keyspaces = monitor.requests.keyspaces.filter { !$0.name.isEmpty }
        metrics.applies = monitor.requests.applies
        metrics.requestsWaiting = clients.memory.requestCount
        metrics.requestBytes = clients.memory.requestBytes
        metrics.requestMemoryBytesMax = configuration.requestBytesMax + configuration.answerBytesMax
        admission.report(to: &metrics)
        metrics.snapshotChunksPaced = snapshots.pace.pacedChunks
        return NodeReading(
            summary: summary(now: now), replicas: monitor.census.figures, metrics: metrics,
            directory: cluster.directory)
    }

    /// Returns the reasons why a load balancer should not use this node; empty if it is ready.
    ///
    /// No reason depends on the directory's leader or on the agreed clock. Such a reason would hold
    /// for all nodes at once, although most tablets serve.
    package func unreadyReasons(now: Instant) -> [String] {
        guard isFormed else { return ["the cluster is not formed: all founders must run once"] }
        var reasons: [String] = []
        if stopping.isUnderWay { reasons.append("the node is stopping") }
        if let state = cluster.directory.node(id)?.state, state != .serving {
            reasons.append("the node is \(state.name)")
        }
        if let sickness { reasons.append(sickness) }
        if !monitor.contact.isRecent(now: now) {
            reasons.append("the node has reached no majority for 3 s")
        } else if isCatchingUp(now: now) {
            let example = monitor.assigned.awaited.map {
                ": tablet \($0) is missing, damaged or behind"
            }
            reasons.append("the node's replicas are catching up after its start" + (example ?? ""))
        }
        return reasons
    }

    /// Whether this node may still lack writes from before its start.
    private func isCatchingUp(now: Instant) -> Bool {
        isKnownBehind(now: now) || !monitor.assigned.isOver && !isPlanted(.assignedReplicasIgnored)
    }

    /// Whether the leaders have shown that a replica is behind, or have had no time to do so.
    private func isKnownBehind(now: Instant) -> Bool {
        !hasHeardLeaders(now: now) || monitor.census.catchingUpCount > 0 || !monitor.awaited.isEmpty
    }

    /// Whether the leaders have had time to tell this node which replicas are behind or missing.
    private func hasHeardLeaders(now: Instant) -> Bool {
        let queueing = Node.electionSpread(of: monitor.replicasAtStart)
        // An order to create a replica waits for its interval, and then for a turn of the leader.
        let ordering = TimeSpan(
            nanoseconds: Node.spreadInterval.nanoseconds + TurnSchedule.upkeepInterval.nanoseconds)
        return monitor.contact.began(
            atLeast: max(configuration.timers.electionMin, queueing, ordering) + heartbeats
                .roundTrips.longestLag * 2, before: now)
    }

    // MARK: Events

    /// Makes a node that is catching up wait for a new voter, too. The voter's tablet may have
    /// begun while the node was down. A ready node stays ready.
    func awaitIfCatchingUp(_ record: ReplicaRecord, now: Instant) {
        guard isCatchingUp(now: now), record.membership.isVoter(record.replica),
            replicas.mayCreate(record)
        else { return }
        monitor.awaited.note(record.tablet, now: now)
        tablets.peek(record.tablet)?.tally.isBehindSinceStart = true
    }

    /// Makes a starting node wait for the directory that a peer has.
    func awaitDirectory(_ version: Timestamp, now: Instant) {
        if !hasHeardLeaders(now: now) { monitor.assigned.note(announced: version) }
    }

    /// Notes the end of a tablet's turn.
    func observe(_ tablet: Tablet) {
        monitor.census.enqueue(tablet)
        let isHandingOver = tablet.raft.transferTarget != nil
        guard isHandingOver != tablet.tally.isHandingOver else { return }
        tablet.tally.isHandingOver = isHandingOver
        if isHandingOver { monitor.metrics.transfers[transferReason(of: tablet), default: 0] += 1 }
    }

    private func transferReason(of tablet: Tablet) -> NodeMetrics.TransferReason {
        if stopping.isUnderWay { return .stop }
        if leaderPriority == .last { return .clock }
        if leaderPriority == .drained, sickness == nil { return .drain }
        if tablet.raft.isStalled || tablet.raft.isLogFull { return .disk }
        return fitness(of: id) == .well ? .placement : .predictedFailure
    }

    /// Notes the end of a write of the log, before ``log`` takes its result.
    func observe(_ result: LogResult, now: Instant) {
        guard let start = log.busySince, result.failure == nil else { return }
        monitor.metrics.logSyncs.record(now.since(start))
        if result.status.bytesWritten - log.status.bytesWritten <= Node.forecastBytesMax {
            monitor.forecast.note(sync: now.since(start), now: now)
        }
    }

    func observe(roundTrip span: TimeSpan, to node: NodeID, now: Instant) {
        monitor.metrics.roundTrips[node, default: DurationHistogram()].record(span)
        monitor.forecast.note(roundTrip: span, to: node, now: now)
    }

    /// Notes a turn of the event loop, which only the server can measure.
    package func observe(turn span: TimeSpan, cpuMicroseconds: UInt64, bytesSent: Int) {
        monitor.metrics.loopTurns.record(span)
        if cpuMicroseconds > 0 {
            monitor.vitals.note(work: min(span, .microseconds(Int(clamping: cpuMicroseconds))))
        }
        monitor.counters.networkBytesSent += UInt64(bytesSent)
        monitor.counters.longestTurnMicroseconds = max(
            monitor.counters.longestTurnMicroseconds, span.nanoseconds / 1_000)
        monitor.counters.longestTurnCPUMicroseconds = max(
            monitor.counters.longestTurnCPUMicroseconds, cpuMicroseconds)
    }

    /// Writes an operator's command to the log. The details of access rules are only for auditors.
    func noteCommand(_ body: RequestBody, by caller: Caller) {
        // Operators must not learn that an auditor searches the audit log.
        if case .security(.digest) = body { return }
        var (verb, detail) = body.auditText
        if case .direct(.access) = body { detail = "" }
        if case .direct(.recordDrill(let record, _)) = body { detail = record.auditDetail }
        if !detail.isEmpty { verb += " \(detail)" }
        notice(.info, .command, "\(caller.principal.name) orders: \(verb)")
    }

    /// Forgets a replica that leaves this node. Its counts stay, so that no counter falls.
    func retire(_ tablet: Tablet) {
        monitor.counters.addCounts(of: tablet.figures)
        monitor.census.remove(tablet.id)
    }

    // MARK: Upkeep

    /// Updates the census, the contact with a majority and the forecast. Runs at each upkeep.
    func runMonitorRound(now: Instant) {
        for id in monitor.census.takeRound() {
            if let tablet = tablets.peek(id) { count(tablet, now: now) }
        }
        opening.cache.resize(towards: memoryShares.cacheBytes)
        allowance.memory.bytesMax = memoryShares.writeBytes
        allowance.memory.isOverBudget = memoryShares.excessBytes > 0
        monitor.awaited.expire(now: now)
        noteContact(now: now)
        reviewAssignedReplicas(now: now)
        updateForecast(now: now)
        reportVitals(now: now)
        effects.slowOperations = monitor.requests.takeSlow(at: clock.eventTime, salt: keySalt)
    }

    /// The division of the memory budget at the last census.
    var memoryShares: MemoryShares {
        MemoryShares(configuration, replicaBytes: monitor.census.replicaMemoryBytes)
    }

    /// The secret that hides the keys of slow operations. With TLS, all nodes use the same secret.
    private var keySalt: Secret {
        guard accessRules.auditSecret == .empty else { return accessRules.auditSecret }
        var writer = ByteWriter()
        writer.identifier(identity.folder)
        return Secret(Bytes(writer.take()))
    }

    private func count(_ tablet: Tablet, now: Instant) {
        tablet.tally.isQueued = false
        tablet.tally.updateRate(now: now)
        if tablet.tally.hasRequests { monitor.census.enqueue(tablet) }
        if tablet.hasCaughtUp { tablet.tally.isBehindSinceStart = false }
        var figures = tablet.figures
        // A content digest could reveal the values of a small tablet.
        (figures.status.contentDigest, figures.status.contentDigestVersion) = (0, .zero)
        figures.lags = tablet.lags(
            after: monitor.census.figures(of: tablet.id)?.lags ?? [], at: clock.eventTime)
        let isInGroup = tablet.raft.membership.incoming.count > 1
        if isInGroup { monitor.contact.note(tablet.raft.quorumHeardAt) }
        let isBehind = tablet.tally.isBehindSinceStart && tablet.problem == nil
        let isCatchingUp = isBehind && tablet.raft.leader != nil
        if isCatchingUp { monitor.awaited.note(tablet.id, now: now) }
        if !isBehind { monitor.awaited.forget(tablet.id) }
        monitor.census.count(
            figures, isCatchingUp: isCatchingUp,
            isRestingInGroup: isInGroup && tablet.raft.isResting)
    }

    private func reviewAssignedReplicas(now: Instant) {
        guard !monitor.assigned.isOver, monitor.contact.isRecent(now: now), !isKnownBehind(now: now)
        else { return }
        let reachable = Set(
            cluster.directory.nodes.map(\.id).filter {
                isAnswering($0) || heartbeats.via($0) != nil
            })
        // A node that is cut off itself knows nothing about the majorities of its tablets.
        let isCutOff = reachable.count == 1
        monitor.assigned.review(
            of: id, in: cluster.directory, isReachable: { isCutOff || reachable.contains($0) },
            hasCaughtUp: { id, replica in
                tablets.peek(id).map {
                    $0.replica >= replica && $0.problem == nil && $0.hasCaughtUp
                } ?? false
            })
    }

    private func noteContact(now: Instant) {
        let answers = heartbeats.peers.compactMap { $0.via == nil ? $0.pulse.answeredAt : now }
        let newestFirst = [now] + answers.sorted(by: >)
        let majority = (heartbeats.peers.count + 1) / 2 + 1
        if newestFirst.count >= majority { monitor.contact.note(newestFirst[majority - 1]) }
        if monitor.census.restingInGroupCount > 0 { monitor.contact.note(answers.max()) }
    }

    private func updateForecast(now: Instant) {
        let answering = heartbeats.fresh(now: now, bound: QuorumContact.ageMax)
        if monitor.forecast.update(peers: answering) {
            if let warning = forecastWarning {
                notice(.warning, .failurePredicted, warning)
            } else {
                notice(.info, .failureUnlikely, "the delays of this node are as usual again")
            }
        }
        guard monitor.forecast.symptom != nil,
            answering.contains(where: { fitness(of: $0) == .well }),
            monitor.forecast.beginHandOver(now: now)
        else { return }
        handOverToFitterNodes(now: now)
    }

    /// The text of a predicted failure; nil if the node is not ailing.
    var forecastWarning: String? {
        monitor.forecast.symptom.map {
            "predicted failure: on \(configuration.name), the \($0) take ten times as long as "
                + "usual: check its hardware"
        }
    }

    /// Whether a node has predicted its own failure.
    func isAiling(_ node: NodeID) -> Bool {
        guard node != id else { return monitor.forecast.symptom != nil }
        return heartbeats[node]?.pulse.isAiling ?? false
    }
}

extension Node {
    /// Returns the state and the counters of this node, for `tenon status`.
    ///
    /// - Complexity: O(tablets).
    package func status(now: Instant) -> NodeStatus {
        var status = summary(now: now)
        status.add(tablets.all.map(\.figures))
        status.clientProtocol = clients.all(where: { !$0.isDismissed }).map(\.version).min() ?? 0
        return status
    }

    /// Returns the status without the working replicas and their part of the counters.
    func summary(now: Instant) -> NodeStatus {
        var status = NodeStatus(
            node: id, name: configuration.name, cluster: identity.cluster, boot: identity.boot,
            epoch: identity.epoch, state: stateName)
        status.uptimeMilliseconds = UInt64(now.since(schedule.started).wholeMilliseconds)
        status.programLogic = configuration.logicVersions.upperBound
        status.folderLogic = identity.logicVersion
        status.counters = counters
        status.counters.logSyncs = UInt64(log.status.syncs)
        status.counters.logBytesWritten = UInt64(log.status.bytesWritten)
        status.counters.logBytesReserved = UInt64(log.status.fileBytes)
        status.counters.logSegmentsUsed = UInt64(log.status.segmentsUsed)
        status.counters.logSegmentsTotal = UInt64(log.status.segmentsReserved)
        status.counters.operations = monitor.requests.operations
        status.counters.predictedFailure = isAiling(id) ? 1 : 0
        status.warn(.predictedFailure, forecastWarning)
        status.warn(.diskFull, diskWarning)
        status.warn(.diskStalled, stallWarning(now: now))
        status.warn(.memory, memoryWarning)
        status.problems += keyWarnings
        for text in cluster.ruleWarnings { status.warn(.acknowledgement, text) }
        status.encryption = encryptionStatus
        status.masterKey = vault?.health
        status.counters.diskReserveBytes = UInt64(disk.reserve.bytes)
        status.counters.diskShort = disk.reserve.isShort ? 1 : 0
        status.counters.replicaMemoryBytes = UInt64(monitor.census.replicaMemoryBytes)
        status.counters.memoryExcessBytes = UInt64(memoryShares.excessBytes)
        status.unreadyReasons = unreadyReasons(now: now)
        status.httpOrigin = configuration.httpOrigin
        status.counters.damagedEntries = replicas.lostEntryCount
        status.counters.cacheHits = UInt64(opening.cache.hits)
        status.counters.cacheMisses = UInt64(opening.cache.misses)
        status.counters.answerBytes = UInt64(clients.memory.answerBytes)
        status.counters.writeMemoryBytes = UInt64(allowance.memory.bytes)
        status.clock = clock.status(now: now)
        reportAccess(in: &status, now: now)
        status.problems += admission.quotas.warnings(in: cluster.directory)
        status.peers = peers.links.map { link in
            var peer = NodeStatus.Peer(
                node: link.node, isConnected: link.isUp,
                roundTripMicroseconds: roundTrip(to: link.node), problem: link.problem)
            peer.isAnswering = isFresh(link.node, now: now)
            peer.relay = heartbeats.via(link.node) ?? NodeID(0)
            peer.bytesPerSecond = UInt64(clamping: link.rate)
            (peer.queuedBytes, peer.isFull) = (UInt64(clamping: link.queuedBytes), link.isFull)
            return peer
        }
        for id in replicas.damaged.keys.sorted() {
            var damaged = NodeStatus.Tablet(tablet: id, role: "quarantined")
            damaged.health = replicas.damaged[id] ?? "damaged"
            status.tablets.append(damaged)
        }
        return status
    }

    private var diskWarning: String? {
        guard disk.reserve.isShort else { return nil }
        return "the disk of \(configuration.name) has less than its reserve, so the node takes "
            + "only reads and deletes: delete data, or enlarge the disk"
    }

    /// If the disks of a majority hang, the directory cannot record that, so the node must say it.
    private func stallWarning(now: Instant) -> String? {
        guard let start = log.busySince, now.since(start) > Node.stallWarningAge else { return nil }
        return "the disk of \(configuration.name) does not finish a write: check its hardware"
    }

    private var memoryWarning: String? {
        guard memoryShares.excessBytes > 0 else { return nil }
        return "the table indexes and sessions of \(configuration.name) do not fit into its "
            + "memory budget, so it refuses most writes: raise --memory-bytes, or add nodes"
    }

    private var stateName: String {
        if stopping.isUnderWay { return "stopping" }
        return isFormed ? "serving" : "forming"
    }

    /// Returns the last round trip to `node` in microseconds; 0 if there was none.
    private func roundTrip(to node: NodeID) -> UInt64 {
        guard let peer = heartbeats[node] else { return 0 }
        return peer.pulse.roundTrip.nanoseconds / 1_000
    }
}
