import TenonCore
import TenonWire

extension [StatusReport.Node] {
    /// The nodes that the cluster itself has lost: those outside its largest connected part.
    ///
    /// The asking client's own network does not count. A node that only the client misses is not
    /// lost, and a node that only the client reaches is lost.
    var lost: Set<NodeID> {
        var (rest, largest) = (self, Self())
        let silent = Set(filter { $0.status == nil }.map(\.node.id))
        while let first = rest.firstIndex(where: { $0.status != nil }) {
            var (part, visited) = ([rest.remove(at: first)], 0)
            while visited < part.count {
                let member = part[visited]
                let border = rest.partition {
                    member.hears($0, silent: silent) || $0.hears(member, silent: silent)
                }
                part += rest[border...]
                rest.removeSubrange(border...)
                visited += 1
            }
            if part.count > largest.count { largest = part }
        }
        return Set(map(\.node.id)).subtracting(largest.map(\.node.id))
    }
}

extension StatusReport.Node {
    /// Whether this node gets answers from `other`, directly or through a relay (Rule C8).
    ///
    /// A route outlasts its target for a moment. So a relay that is not `silent` speaks for itself.
    fileprivate func hears(_ other: Self, silent: Set<NodeID>) -> Bool {
        guard let status else { return false }
        guard let peer = status.peers.first(where: { $0.node == other.node.id }) else {
            // The other node has just joined.
            return other.status != nil
        }
        return (peer.isConnected && peer.isAnswering) || silent.contains(peer.relay)
    }
}
