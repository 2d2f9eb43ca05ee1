import TenonCore
import TenonPeerWire

/// The last progress message that this node has sent for each recent incoming snapshot.
///
/// Chunks and progress messages use different links, so the sender does not notice the loss of a
/// progress message. The transfer would then block other transfers for
/// ``OutgoingSnapshot/patience``. So the receiver repeats these messages on each new link.
struct SnapshotReports {
    /// The highest number of messages. A peer has only a few transfers at a time
    /// (``OutgoingSnapshots/outgoingSnapshotsMax``), and ignores messages about other transfers.
    private static let countMax = 64

    /// The messages, oldest first.
    private var reports: [(peer: NodeID, progress: SnapshotProgress)] = []

    mutating func sent(_ progress: SnapshotProgress, to peer: NodeID) {
        reports.removeAll { $0.peer == peer && $0.progress.transfer == progress.transfer }
        if reports.count == SnapshotReports.countMax { reports.removeFirst() }
        reports.append((peer, progress))
    }

    func messages(to peer: NodeID) -> [SnapshotProgress] {
        reports.filter { $0.peer == peer }.map(\.progress)
    }
}
