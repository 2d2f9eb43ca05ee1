import TenonCore
import TenonDirectory
import TenonPlacement
import TenonWire

/// Judges which nodes are dead, full or sick, and reports on this node (Rule R8).
final class NodeHealth: NodeComponent {
    private(set) var detector = FailureDetector()
    private var meter: VitalsMeter
    /// The time at which this node hands over its leaderships, if it is still slow then.
    private var nextHandOver = Instant.zero

    override init(_ parts: SharedParts) {
        meter = VitalsMeter(freezeMin: parts.loop.configuration.timers.electionMin)
        super.init(parts)
    }

    /// Takes a node's report on its disk.
    func take(_ report: DiskReport, from node: NodeID, now: Instant) {
        detector.take(report, from: node, now: now)
    }

    /// Takes a node's report on its progress.
    func take(_ report: Vitals, from node: NodeID, now: Instant) {
        detector.sickness.take(report, from: node, now: now)
    }

    /// Returns the members that the directory should replace or avoid.
    func findings(now: Instant) -> [NodeID: FailureDetector.Finding] {
        detector.findings(in: cluster.directory, now: now)
    }

    /// Judges all nodes, if that is due.
    func lookIfDue(now: Instant) {
        guard now >= detector.nextLook, logicInForce >= .combining else { return }
        func boot(of node: NodeID) -> BootNumber? {
            if node == id { return peers.identity.boot }
            let isThere = owner.idle.isHeard(node, now: now) || peers.heartbeats.via(node) != nil
            return isThere ? peers.heartbeats[node]?.pulse.boot : nil
        }
        if let report = diskReport {
            detector.take(report, from: id, now: now)
            peers.sendToAll(.cluster(.disk(report)))
        }
        detector.look(
            at: cluster.directory, hearsLeader: boot(of: cluster.leader) != nil, now: now,
            boot: boot)
        if logicInForce >= .judging { judgeSickness(now: now) }
        if isLeaving, !owner.replicas.inventory.isOpeningAny,
            tablets.all.allSatisfy({ $0.problem != nil })
        {
            peers.tell(.vacated(knowing: cluster.directory.version), to: cluster.leader)
        }
    }

    /// Whether this node knows that it is being removed.
    var isLeaving: Bool { cluster.directory.node(id)?.state == .leaving }

    /// The space of this node's disk; nil if it is ample.
    private var diskReport: DiskReport? {
        let isFull = space.isFull
        let (spare, reserve) = (space.reserve.spareBytes, space.reserve.bytes)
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
    var sickness: String? {
        let troubles = detector.sickness.troubles(of: id)
        if troubles.contains(.stalled) { return "the node's log is stalled: check its disk" }
        guard troubles.contains(.slow) else { return nil }
        return "the node is much slower than its peers: check its processor quota and its host"
    }

    /// Returns the fitness of a node, as this node sees it.
    func fitness(of node: NodeID) -> Fitness {
        if detector.sickness.isSick(node) { return .sick }
        return owner.monitor.isAiling(node) ? .ailing : .well
    }

    /// Notes the start of a turn, which shows whether this process was frozen.
    func beginTurn(now: Instant) { meter.beginTurn(now: now) }

    /// Notes by when the next turn must begin. A strained node keeps its heartbeats frequent.
    func endTurn(now: Instant) {
        if meter.isStrained { peers.heartbeats.hurry() }
        meter.expectTurn(by: peers.heartbeats.pace.next, now: now)
    }

    /// Notes the processor time of a turn.
    func note(work: TimeSpan) { meter.note(work: work) }

    /// Tells all nodes if this node has missed progress.
    func reportVitals(now: Instant) {
        guard let vitals = meter.endPeriodIfDue(logBusySince: loop.log.busySince, now: now),
            vitals.isRemarkable, logicInForce >= .judging
        else { return }
        detector.sickness.take(vitals, from: id, now: now)
        peers.sendToAll(.cluster(.vitals(vitals)))
    }

    private func judgeSickness(now: Instant) {
        let before = sickness
        // No relay passes reports on, so a node behind a relay is not known to be well.
        detector.sickness.look(at: cluster.directory, now: now) { node in
            if node == id { return peers.identity.boot }
            return owner.idle.isHeard(node, now: now) ? peers.heartbeats[node]?.pulse.boot : nil
        }
        if sickness != before {
            owner.leadership.applyPriority()
            nextHandOver = now + Self.handOverPatience
            if let sickness {
                notice(.warning, .failurePredicted, sickness)
            } else {
                notice(.info, .failureUnlikely, "this node keeps up with its peers again")
            }
        }
        // The groups of a stalled node hand over by themselves (Rule C1).
        guard detector.sickness.troubles(of: id) == .slow, now >= nextHandOver
        else { return }
        nextHandOver = now + Self.handOverPatience
        owner.leadership.handOverToFitterNodes(now: now)
    }
}

/// The order in which nodes should lead. No leadership goes to a less fit node on request.
enum Fitness: Comparable {
    /// The node is stalled or slow (Rule R8).
    case sick
    /// The node has predicted its own failure (``FailureForecast``).
    case ailing
    case well
}
