import TenonCore
import TenonText
import TenonWire

/// The speed with which the replicas of a leaving node reach other nodes.
package struct CopyPace {
    /// With less data, the fixed steps of a move take most of the time.
    private static let bytesMin: UInt64 = 10 << 20

    /// The size of the tables to copy, by the largest replica of each tablet.
    package let bytes: UInt64

    /// Counts the tablets of `node` before its removal. The node itself may be lost.
    package init(leaving node: String, in status: StatusReport) {
        let replicas = status.nodes.flatMap { $0.status?.tablets ?? [] }
        let sizes = Dictionary(replicas.map { ($0.tablet, $0.bytesOnDisk) }, uniquingKeysWith: max)
        let id = status.directory?.node(named: node)?.id
        let tablets = status.directory?.tablets.filter { tablet in
            (tablet.voters + tablet.learners).contains { $0.node == id }
        }
        bytes = (tablets ?? []).reduce(0) { $0 + sizes[$1.id, default: 0] }
    }

    /// Returns nil if there was too little data for a figure.
    package func text(after time: Duration) -> String? {
        guard bytes >= Self.bytesMin else { return nil }
        let seconds = time / .seconds(1)
        return "copied \(ByteSize.rounded(bytes)) in \(Int(seconds.rounded())) s: "
            + "\(Int((seconds * 1e9 / Double(bytes)).rounded())) s per GB"
    }
}
