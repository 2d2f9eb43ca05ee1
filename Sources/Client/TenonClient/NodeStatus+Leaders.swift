package import TenonCore
package import TenonWire

extension NodeStatus {
    /// Returns the leader of each tablet. A deposed leader can still report that it leads, so the
    /// report with the highest term counts.
    package static func leaders(in statuses: [NodeStatus]) -> [TabletID: NodeID] {
        var claims: [TabletID: (term: UInt64, node: NodeID)] = [:]
        for status in statuses {
            for tablet in status.tablets
            where tablet.role == "leader" && tablet.term >= claims[tablet.tablet]?.term ?? 0 {
                claims[tablet.tablet] = (tablet.term, status.node)
            }
        }
        return claims.mapValues(\.node)
    }
}
