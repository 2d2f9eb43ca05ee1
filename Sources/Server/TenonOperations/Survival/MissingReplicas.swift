package import TenonCore
package import TenonWire

/// Voters that the directory lists, but that cannot acknowledge a write now: their replica is
/// absent, damaged or far behind, or their disk is full or stalled (Rule R3).
///
/// Commands that compute which losses a tablet survives count these voters as lost.
package struct MissingReplicas: Sendable {
    enum Cause: Sendable { case absent, damaged, lagging, full, stalled }

    package struct Voter: Hashable, Sendable {
        package let node: NodeID
        let cause: Cause
        /// The end of a sentence that begins with the node's name, such as `has no replica yet`.
        package let reason: String

        /// Whether the replica still votes, so that its tablet needs no recovery.
        var votes: Bool { cause == .full || cause == .lagging }
    }

    /// The age of a missing write from which a replica lags. Nodes answer at different moments, so
    /// a smaller difference proves nothing.
    private static let lagMin = TimeSpan.seconds(5)
    /// The number of entries that a tablet may get between these moments, after a long rest.
    private static let burstEntriesMax: UInt64 = 64

    private var byTablet: [TabletID: [Voter]] = [:]

    /// Creates a value without missing replicas.
    package init() {}

    /// - Parameter statuses: The statuses of the nodes that answered. Of other nodes, only the full
    ///   and stalled disks in the directory count.
    package init(_ directory: Directory, _ statuses: [NodeStatus]) {
        let newest = Dictionary(statuses.flatMap(\.tablets).map { ($0.tablet, $0) }) {
            $0.applied >= $1.applied ? $0 : $1
        }
        for node in directory.nodes {
            let status = statuses.first { $0.node == node.id }
            let isFull =
                status?.counters.diskShort == 1
                || directory.repair.troubles(of: node.id).contains(.full)
            let isStalled =
                status?.hasStalledDisk == true
                || directory.repair.troubles(of: node.id).contains(.stalled)
            guard status != nil || isFull || isStalled else { continue }
            let replicas = Dictionary((status?.tablets ?? []).map { ($0.tablet, $0) }) { one, _ in
                one
            }
            for tablet in directory.tablets
            where tablet.voters.contains(where: { $0.node == node.id }) {
                var voter = status.flatMap {
                    Self.voter(replicas[tablet.id], newest[tablet.id], $0)
                }
                // The directory and witnesses may use the disk's reserve (Rule L6).
                if isFull, tablet.id != .directory, !node.isWitness, voter?.votes != false {
                    voter = Voter(node: node.id, cause: .full, reason: "has a full disk")
                }
                if isStalled {
                    voter = Voter(node: node.id, cause: .stalled, reason: "has a stalled disk")
                }
                if let voter { byTablet[tablet.id, default: []].append(voter) }
            }
        }
    }

    private static func voter(
        _ replica: NodeStatus.Tablet?, _ newest: NodeStatus.Tablet?, _ status: NodeStatus
    ) -> Voter? {
        let node = status.node
        guard let replica, let newest else {
            return Voter(node: node, cause: .absent, reason: "has no replica yet")
        }
        if replica.health.hasPrefix("repairing") {
            return Voter(node: node, cause: .damaged, reason: "is \(replica.health)")
        }
        // A replica that fails while its node runs keeps its role. A witness works despite its risk.
        if replica.role == "quarantined" || replica.health != "whole" && replica.role != "witness" {
            return Voter(node: node, cause: .damaged, reason: "is quarantined: \(replica.health)")
        }
        let behind = newest.applied - replica.applied
        let (own, last) = (replica.lastVersion.wallTime, newest.lastVersion.wallTime)
        // An entry without a write, such as a new leader's first one, has no version.
        guard behind > 0, own < last, replica.role != "witness",
            last.later(by: lagMin) < status.clock.time
                || behind > burstEntriesMax && own.later(by: lagMin) < last
        else { return nil }
        return Voter(node: node, cause: .lagging, reason: "lags by \(behind) entries")
    }

    package func voters(of tablet: TabletID) -> [Voter] { byTablet[tablet] ?? [] }
}
