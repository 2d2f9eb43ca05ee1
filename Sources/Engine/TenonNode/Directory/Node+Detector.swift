import TenonCore
import TenonDirectory
import TenonPlacement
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
