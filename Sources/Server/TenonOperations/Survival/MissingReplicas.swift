package import TenonCore
package import TenonWire

/// Voters that the directory lists, but whose node has no replica or a quarantined replica.
///
/// Commands that compute which losses a tablet survives count these voters as lost.
package struct MissingReplicas: Sendable {
    package struct Voter: Hashable, Sendable {
        package let node: NodeID
        /// The end of a sentence that begins with the node's name, such as `has no replica yet`.
        package let reason: String
    }

    private var byTablet: [TabletID: [Voter]] = [:]

    /// Creates a value without missing replicas.
    package init() {}

    /// - Parameter statuses: The statuses of the nodes that answered. Voters on other nodes are not
    ///   included.
    package init(_ directory: Directory, _ statuses: [NodeStatus]) {
        for status in statuses {
            let replicas = Dictionary(
                status.tablets.map { ($0.tablet, $0) }, uniquingKeysWith: { one, _ in one })
            for tablet in directory.tablets
            where tablet.voters.contains(where: { $0.node == status.node }) {
                guard let reason = Self.reason(replicas[tablet.id]) else { continue }
                byTablet[tablet.id, default: []].append(Voter(node: status.node, reason: reason))
            }
        }
    }

    private static func reason(_ replica: NodeStatus.Tablet?) -> String? {
        guard let replica else { return "has no replica yet" }
        return replica.role == "quarantined" ? "is quarantined: \(replica.health)" : nil
    }

    package func voters(of tablet: TabletID) -> [Voter] { byTablet[tablet] ?? [] }
}
