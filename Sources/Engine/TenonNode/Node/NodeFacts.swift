import TenonCore
import TenonPeers
import TenonReplica
import TenonReplicaHost
import TenonRequestGate
import TenonWire

/// The facts about this node that its replicas read during their visits.
final class NodeFacts: HostFacts {
    private let peers: Peers
    private let access: AccessCheck
    private let snapshots: IncomingSnapshots

    init(_ peers: Peers, _ access: AccessCheck, _ snapshots: IncomingSnapshots) {
        self.peers = peers
        self.access = access
        self.snapshots = snapshots
    }

    var linkBytesMax: Int { Peers.linkBytesMax }
    var relaysAny: Bool { peers.relaysAny }

    func relay(to node: NodeID) -> NodeID? { peers.entryRelay(to: node) }

    func freeBytes(for tablet: TabletID, to node: NodeID) -> Int? {
        peers.freeBytes(for: tablet, to: node)
    }

    func isReceivingSnapshot(of tablet: TabletID) -> Bool { snapshots.isReceiving(tablet) }

    var isPrimary: Bool { access.copy.side?.isPrimary ?? true }

    func isUnderHold(_ keyspace: KeyspaceID) -> Bool {
        access.copy.safeguards(of: keyspace)?.holds.isEmpty == false
    }
}
