package import TenonCore
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonRaft
package import TenonReplica

/// Tells other nodes the versions that unfinished scans hold (Rule S4).
package final class HoldSpread {
    private let loop: NodeLoop
    private let peers: Peers
    private let tablets: TabletTable

    init(_ loop: NodeLoop, _ peers: Peers, _ tablets: TabletTable) {
        self.loop = loop
        self.peers = peers
        self.tablets = tablets
    }

    /// Keeps the holds of a peer that has connected again, and so may have restarted.
    package func keep(of node: NodeID, now: Instant) {
        for tablet in tablets.all { tablet.perform(.holds(.keep(of: node, now: now))) }
    }

    /// Tells all holds to a peer that may have restarted. Without the holds, this peer could drop
    /// the history of unfinished scans as soon as it leads.
    package func tellAll(to node: NodeID, now: Instant) {
        for tablet in tablets.all { send(tablet.status.holds(for: node, now: now), to: node) }
    }

    /// Tells the holds to the members of a new configuration, which may include a new replica.
    package func tellNewMembers(of tablet: Tablet, now: Instant) {
        guard tablet.perform(.holds(.beginTelling)) else { return }
        for member in tablet.membership.members where member.node != loop.id {
            send(tablet.status.holds(for: member.node, now: now), to: member.node)
        }
    }

    /// Tells the holds to a candidate that gets this replica's vote. The holds leave directly
    /// before the vote, so the new leader knows them even if earlier messages were lost.
    func tell(candidate node: NodeID, of tablet: Tablet) {
        send(tablet.status.holds(for: node, now: nil), to: node)
    }

    private func send(_ messages: [NodeMessage], to node: NodeID) {
        for message in messages { peers.send(message, to: node) }
    }
}
