import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// The partition of a follower, which must cause no leader change of a data tablet.
///
/// The follower usually leads a system tablet: the directory or the audit log. If the leader of the
/// data inherits this tablet, the cluster later moves the data's leadership for balance. The round
/// would count this planned transfer as a disturbance, so the drill removes the imbalance.
extension DrillFault {
    /// Returns the follower that leads the fewest tablets, including the system tablets.
    func leastLeadingFollower(beside leader: LocalCluster.Node) async -> [LocalCluster.Node] {
        let leaders = NodeStatus.leaders(in: await session.probe.statuses().compactMap { $0 })
        func ledCount(_ node: LocalCluster.Node) -> Int {
            leaders.values.count { $0 == session.number(of: node) }
        }
        let followers = cluster.layout.nodes.filter { $0 != leader }
        return followers.min { ledCount($0) < ledCount($1) }.map { [$0] } ?? []
    }

    /// Keeps `follower` behind `cuts` for the duration of the fault.
    func disconnect(follower: LocalCluster.Node, by cuts: [Cut]) async throws {
        try await order(cuts)
        // The first half of the fault leaves time for elections, and the second half for transfers.
        try await Task.sleep(for: plan.duration / 2)
        let statuses = await session.probe.statuses().compactMap { $0 }
        let connected = statuses.filter { $0.node != session.number(of: follower) }
        for (tablet, successor) in Self.systemTabletSuccessors(among: connected) {
            try await session.probe.client.transferLeadership(of: tablet, to: successor)
        }
        try await Task.sleep(for: plan.duration / 2)
    }

    /// Returns a successor for each system tablet whose leader also leads a data tablet.
    /// A successor is a follower of the system tablet and leads no data tablet.
    static func systemTabletSuccessors(among statuses: [NodeStatus]) -> [TabletID: NodeID] {
        var successors: [TabletID: NodeID] = [:]
        let dataLeaders = ClusterProbe.leaders(in: statuses)
        let others = statuses.filter { !dataLeaders.values.contains($0.node) }
        for (tablet, leader) in NodeStatus.leaders(in: statuses) {
            guard dataLeaders[tablet] == nil, dataLeaders.values.contains(leader) else { continue }
            let successor = others.first { status in
                status.tablets.contains { $0.tablet == tablet && $0.role == "follower" }
            }
            successors[tablet] = successor?.node
        }
        return successors
    }
}
