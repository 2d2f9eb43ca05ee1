import TenonClient
import TenonCore
import TenonWire

/// An order for the content digests of a tablet, followed through the statuses of its replicas.
///
/// A repeated order restarts the scans of all replicas. So it is due only if waiting cannot help.
struct DigestOrder {
    /// What a replica would change if it lost its scan or skipped the order.
    private struct Mark {
        let boot: BootNumber
        let snapshots: UInt64
        let lastEntry: UInt64
    }

    private typealias Replica = (node: NodeStatus, tablet: NodeStatus.Tablet)

    private let tablet: TabletID
    private let witnesses: [NodeID]
    /// The version of the newest digest before the order.
    private let before: Version
    /// The oldest term in which the order can enter the log. A deposed leader takes orders until it
    /// steps down.
    private let term: UInt64
    private var marks: [NodeID: Mark] = [:]

    /// - Parameter report: the status just before the order.
    init(for tablet: TabletID, witnesses: [NodeID], after report: StatusReport) {
        self.tablet = tablet
        self.witnesses = witnesses
        before = report.newestDigest(of: tablet)
        let leaders = report.replicas(of: tablet).filter { $0.role == "leader" }
        term = leaders.map(\.term).min() ?? report.newestTerm(of: tablet)
        mark(report)
    }

    /// Whether all whole replicas have the ordered digest.
    func isFulfilled(in report: StatusReport) -> Bool {
        report.newestDigest(of: tablet) > before && pending(in: report).isEmpty
    }

    /// Whether the order must be repeated. The caller passes each status, in order.
    mutating func isLost(in report: StatusReport) -> Bool {
        defer { mark(report) }
        let newest = report.newestDigest(of: tablet)
        let hasArrived = newest > before
        // The order is a log entry, which an election may remove.
        if !hasArrived, report.newestTerm(of: tablet) > term { return true }
        return pending(in: report).contains { replica in
            isInterrupted(replica) || hasArrived && replica.tablet.historyFloor > newest
        }
    }

    /// Returns the whole replicas without the ordered digest. Witnesses have no data (Rule S5).
    private func pending(in report: StatusReport) -> [Replica] {
        let newest = report.newestDigest(of: tablet)
        return replicas(in: report).filter { node, replica in
            !witnesses.contains(node.node) && replica.health == "whole"
                && (newest <= before || replica.contentDigestVersion != newest)
        }
    }

    /// Whether a replica is new, or has restarted or received a snapshot since the last status.
    private func isInterrupted(_ replica: Replica) -> Bool {
        guard let mark = marks[replica.node.node], mark.boot == replica.node.boot else {
            return true
        }
        return replica.node.counters.snapshotsInstalled != mark.snapshots
            && replica.tablet.first > mark.lastEntry + 1
    }

    private mutating func mark(_ report: StatusReport) {
        for (node, replica) in replicas(in: report) {
            marks[node.node] = Mark(
                boot: node.boot, snapshots: node.counters.snapshotsInstalled,
                lastEntry: replica.last)
        }
    }

    private func replicas(in report: StatusReport) -> [Replica] {
        report.nodes.compactMap { node in
            node.status.flatMap { status in node.tablet(tablet).map { (status, $0) } }
        }
    }
}

extension StatusReport {
    /// Returns the newest version at which a replica has a digest; zero if there is none.
    func newestDigest(of tablet: TabletID) -> Version {
        replicas(of: tablet).map(\.contentDigestVersion).max() ?? .zero
    }

    /// Returns the newest term that has a leader. The term of a candidate ends no order.
    fileprivate func newestTerm(of tablet: TabletID) -> UInt64 {
        replicas(of: tablet).filter { $0.role == "leader" || $0.leader != NodeID(0) }
            .map(\.term).max() ?? 0
    }

    fileprivate func replicas(of tablet: TabletID) -> [NodeStatus.Tablet] {
        nodes.compactMap { $0.tablet(tablet) }
    }
}

extension StatusReport.Node {
    /// Returns the node's replica of a tablet; nil if it has none, or does not answer.
    func tablet(_ id: TabletID) -> NodeStatus.Tablet? {
        status?.tablets.first { $0.tablet == id }
    }
}
