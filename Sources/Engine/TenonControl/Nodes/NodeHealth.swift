package import TenonCore
import TenonDataDirectory
package import TenonDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
package import TenonPlacement
import TenonReplica
import TenonReplicaHost
import TenonWire

/// Judges which nodes are dead, full or sick, and reports on this node (Rule R8).
package final class NodeHealth {
    private let loop: NodeLoop
    private let cluster: ClusterView
    private let peers: Peers
    private let tablets: TabletTable
    private let space: SharedSpace
    private let idle: IdleGroups
    private let replicas: ReplicaLifeCycle

    private(set) var detector = FailureDetector()
    private var meter: VitalsMeter
    private var forecast = FailureForecast()
    /// The time at which this node hands over its leaderships, if it is still slow then.
    private var nextHandOver = Instant.zero

    init(
        _ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable, _ space: SharedSpace,
        _ idle: IdleGroups, _ replicas: ReplicaLifeCycle
    ) {
        self.loop = loop
        cluster = loop.cluster
        self.peers = peers
        self.tablets = tablets
        self.space = space
        self.idle = idle
        self.replicas = replicas
        meter = VitalsMeter(freezeMin: loop.configuration.timers.electionMin)
    }

    /// Takes a node's report on its disk.
    package func take(_ report: DiskReport, from node: NodeID, now: Instant) {
        detector.take(report, from: node, now: now)
    }

    /// Takes a node's report on its progress.
    package func take(_ report: Vitals, from node: NodeID, now: Instant) {
        detector.sickness.take(report, from: node, now: now)
    }

    /// Returns the members that the directory should replace or avoid.
    func findings(now: Instant) -> [NodeID: FailureDetector.Finding] {
        detector.findings(in: cluster.directory, now: now)
    }

    /// The changes of its leaderships that this node's health calls for.
    package struct Advice {
        /// Whether the node has become sick or well, which changes its election priority.
        var hasNewPriority = false
        /// Whether fitter nodes should lead.
        var shouldHandOver = false
    }

    /// Judges all nodes, if that is due.
    package func lookIfDue(now: Instant) -> Advice {
        guard now >= detector.nextLook, cluster.hasLiveDirectory else { return Advice() }
        func boot(of node: NodeID) -> BootNumber? {
            if node == loop.id { return peers.identity.boot }
            let isThere = idle.isHeard(node, now: now) || peers.heartbeats.via(node) != nil
            return isThere ? peers.heartbeats[node]?.pulse.boot : nil
        }
        if let report = diskReport {
            detector.take(report, from: loop.id, now: now)
            peers.sendToAll(.cluster(.disk(report)))
        }
        detector.look(
            at: cluster.directory, hearsLeader: boot(of: cluster.leader) != nil, now: now,
            boot: boot)
        let advice = judgeSickness(now: now)
        if cluster.isLeaving(loop.id), !replicas.inventory.isOpeningAny,
            tablets.all.allSatisfy({ $0.problem != nil })
        {
            peers.tell(.vacated(knowing: cluster.directory.version), to: cluster.leader)
        }
        return advice
    }

    /// The space of this node's disk; nil if it is ample.
    private var diskReport: DiskReport? {
        let isFull = space.isFull
        let spare = space.reserve.spareBytes
        let reserve = space.reserve.bytes
        let copies = Placement.concurrentMovesMax * space.reserve.largestStore
        guard isFull || spare < max(DiskReport.ampleBytes, reserve, copies) else { return nil }
        return DiskReport(
            spareBytes: spare, reserveBytes: reserve,
            largestReplicaBytes: space.reserve.largestStore,
            isFull: isFull)
    }

    // MARK: Sickness

    /// The time for which a slow node leaves its hand-over to the directory, which knows the homes
    /// and the balance.
    private static let handOverPatience = TimeSpan.seconds(2)

    /// The reason why this node is sick; nil if it is not.
    package var sickness: String? {
        let troubles = detector.sickness.troubles(of: loop.id)
        if troubles.contains(.stalled) { return "the node's log is stalled: check its disk" }
        guard troubles.contains(.slow) else { return nil }
        return "the node is much slower than its peers: check its processor quota and its host"
    }

    /// Returns the fitness of a node, as this node sees it.
    package func fitness(of node: NodeID) -> Fitness {
        if detector.sickness.isSick(node) { return .sick }
        return isAiling(node) ? .ailing : .well
    }

    /// Notes the start of a turn, which shows whether this process was frozen.
    package func beginTurn(now: Instant) { meter.beginTurn(now: now) }

    /// Notes by when the next turn must begin. A strained node keeps its heartbeats frequent.
    package func endTurn(now: Instant) {
        if meter.isStrained { peers.heartbeats.hurry() }
        meter.expectTurn(by: peers.heartbeats.pace.nextTurn(now: now), now: now)
    }

    /// Notes the processor time of a turn.
    package func note(work: TimeSpan) { meter.note(work: work) }

    /// Tells all nodes if this node has missed progress.
    package func reportVitals(now: Instant) {
        guard let vitals = meter.endPeriodIfDue(logBusySince: loop.log.busySince, now: now),
            vitals.isRemarkable, cluster.hasLiveDirectory
        else { return }
        detector.sickness.take(vitals, from: loop.id, now: now)
        peers.sendToAll(.cluster(.vitals(vitals)))
    }

    private func judgeSickness(now: Instant) -> Advice {
        var advice = Advice()
        let before = sickness
        // No relay passes reports on, so a node behind a relay is not known to be well.
        detector.sickness.look(at: cluster.directory, now: now) { node in
            if node == loop.id { return peers.identity.boot }
            return idle.isHeard(node, now: now) ? peers.heartbeats[node]?.pulse.boot : nil
        }
        if sickness != before {
            advice.hasNewPriority = true
            nextHandOver = now + Self.handOverPatience
            if let sickness {
                loop.notice(.warning, .failurePredicted, sickness)
            } else {
                loop.notice(.info, .failureUnlikely, "this node keeps up with its peers again")
            }
        }
        // The groups of a stalled node hand over by themselves (Rule C1).
        guard detector.sickness.troubles(of: loop.id) == .slow, now >= nextHandOver else {
            return advice
        }
        nextHandOver = now + Self.handOverPatience
        advice.shouldHandOver = true
        return advice
    }

    // MARK: Predicted failures

    /// The largest write that shows the speed of the disk, in bytes. A larger write is slow because
    /// of its size, and a backlog alone must not move a leader.
    private static let forecastBytesMax = 256 << 10

    /// Notes the time that a write of `bytes` to the log has taken.
    package func note(sync span: TimeSpan, bytes: Int, now: Instant) {
        guard bytes <= Self.forecastBytesMax else { return }
        forecast.note(sync: peers.heartbeats.withoutOwnDelay(span), now: now)
    }

    /// Notes the round trip of a heartbeat.
    package func note(roundTrip span: TimeSpan, to node: NodeID, now: Instant) {
        forecast.note(roundTrip: peers.heartbeats.withoutOwnDelay(span), to: node, now: now)
    }

    /// Judges the delays of this node. Runs at each upkeep.
    package func updateForecast(now: Instant) -> Advice {
        let answering = peers.heartbeats.fresh(now: now, bound: QuorumContact.ageMax)
        if forecast.update(peers: answering) {
            if let warning = forecastWarning {
                loop.notice(.warning, .failurePredicted, warning)
            } else {
                loop.notice(.info, .failureUnlikely, "the delays of this node are as usual again")
            }
        }
        guard forecast.symptom != nil, answering.contains(where: { fitness(of: $0) == .well })
        else { return Advice() }
        return Advice(shouldHandOver: forecast.beginHandOver(now: now))
    }

    /// The text of a predicted failure; nil if the node is not ailing.
    package var forecastWarning: String? {
        forecast.symptom.map {
            "predicted failure: on \(loop.configuration.name), the \($0) take ten times as long as "
                + "usual: check its hardware"
        }
    }

    /// Whether a node has predicted its own failure.
    package func isAiling(_ node: NodeID) -> Bool {
        guard node != loop.id else { return forecast.symptom != nil }
        return peers.heartbeats[node]?.pulse.isAiling ?? false
    }
}

/// The order in which nodes should lead. No leadership goes to a less fit node on request.
package enum Fitness: Comparable {
    /// The node is stalled or slow (Rule R8).
    case sick
    /// The node has predicted its own failure (``FailureForecast``).
    case ailing
    case well
}
