import TenonCore
import TenonDirectory
import TenonPlacement
import TenonRaft
import TenonWire

/// The inputs of the ``FailureDetector``, and this node's reports about itself.
extension Node {
    func runDetector(now: Instant) {
        guard logicInForce >= .combining else { return }
        func boot(of node: NodeID) -> BootNumber? {
            if node == id { return identity.boot }
            let isThere = isHeard(node, now: now) || heartbeats.via(node) != nil
            return isThere ? heartbeats[node]?.pulse.boot : nil
        }
        if let report = diskReport {
            members.detector.take(report, from: id, now: now)
            for link in peers.links { tell(.disk(report), to: link.node) }
        }
        members.detector.look(
            at: cluster.directory, hearsLeader: boot(of: cluster.leader) != nil, now: now,
            boot: boot)
        if logicInForce >= .judging { judgeSickness(now: now) }
        if isLeaving, !replicas.isOpeningAny, tablets.all.allSatisfy({ $0.problem != nil }) {
            tell(.vacated(knowing: cluster.directory.version), to: cluster.leader)
        }
    }

    /// Whether this node knows that it is being removed.
    var isLeaving: Bool { cluster.directory.node(id)?.state == .leaving }

    /// The space of this node's disk; nil if it is ample.
    private var diskReport: DiskReport? {
        let isFull =
            disk.reserve.isShort || allowance.shortage.isLasting && !allowance.shortage.isBacklog
        let (spare, reserve) = (disk.reserve.spareBytes, disk.reserve.bytes)
        let copies = Placement.concurrentMovesMax * disk.reserve.largestStore
        guard isFull || spare < max(DiskReport.ampleBytes, reserve, copies) else { return nil }
        return DiskReport(
            spareBytes: spare, reserveBytes: reserve,
            largestReplicaBytes: disk.reserve.largestStore,
            isFull: isFull)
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

/// The inputs of the ``SicknessJudge``, and the reactions of a sick node (Rule R8).
extension Node {
    /// The time for which a slow node leaves its hand-over to the directory, which knows the homes
    /// and the balance.
    private static let handOverPatience = TimeSpan.seconds(2)

    /// The reason why this node is sick; nil if it is not.
    var sickness: String? {
        let troubles = members.detector.sickness.troubles(of: id)
        if troubles.contains(.stalled) { return "the node's log is stalled: check its disk" }
        guard troubles.contains(.slow) else { return nil }
        return "the node is much slower than its peers: check its processor quota and its host"
    }

    /// Returns the fitness of a node, as this node sees it.
    func fitness(of node: NodeID) -> Fitness {
        if members.detector.sickness.isSick(node) { return .sick }
        return isAiling(node) ? .ailing : .well
    }

    /// Tells all nodes if this node has missed progress.
    func reportVitals(now: Instant) {
        guard let vitals = monitor.vitals.endPeriodIfDue(logBusySince: log.busySince, now: now),
            vitals.isRemarkable, logicInForce >= .judging
        else { return }
        members.detector.sickness.take(vitals, from: id, now: now)
        for link in peers.links { tell(.vitals(vitals), to: link.node) }
    }

    private func judgeSickness(now: Instant) {
        let before = sickness
        // No relay passes reports on, so a node behind a relay is not known to be well.
        members.detector.sickness.look(at: cluster.directory, now: now) { [identity] node in
            if node == id { return identity.boot }
            return isHeard(node, now: now) ? heartbeats[node]?.pulse.boot : nil
        }
        if sickness != before {
            applyLeaderPriority()
            members.nextHandOver = now + Node.handOverPatience
            if let sickness {
                notice(.warning, .failurePredicted, sickness)
            } else {
                notice(.info, .failureUnlikely, "this node keeps up with its peers again")
            }
        }
        // The groups of a stalled node hand over by themselves (Rule C1).
        guard members.detector.sickness.troubles(of: id) == .slow, now >= members.nextHandOver
        else { return }
        members.nextHandOver = now + Node.handOverPatience
        handOverToFitterNodes(now: now)
    }

    /// Hands each leadership to a voter on a fitter node, if there is one.
    func handOverToFitterNodes(now: Instant) {
        let own = fitness(of: id)
        let fitter = cluster.directory.nodes.filter {
            $0.state == .serving && !$0.isWitness && fitness(of: $0.id) > own
                && !heartbeats.isClockDoubtful(on: $0.id) && !heartbeats.isSilent($0.id, now: now)
        }.map(\.id)
        for tablet in tablets.all where tablet.raft.role == .leader {
            let successors = tablet.raft.membership.incoming.map(\.node).filter {
                fitter.contains($0) && !wouldLoseDirectQuorum(tablet, under: $0, now: now)
            }
            guard !successors.isEmpty else { continue }
            wake(tablet, now: now)
            tablet.handOver(now: now, to: successors.contains)
            wantTurn()
        }
    }
}
