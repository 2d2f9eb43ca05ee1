import TenonCore
import TenonRaft

/// Consensus messages of one turn that pass through a third node (Rule C8).
struct RelayOutbox {
    /// Messages for `node` that the node `via` forwards.
    struct Batch {
        let via: NodeID
        let node: NodeID
        fileprivate(set) var messages: [RaftMessage]
        fileprivate var bytes: Int
    }

    /// Bytes at which a batch closes. A larger message is sent alone.
    private static let batchBytesMax = 1 << 20

    private var batches: [Batch] = []

    mutating func append(_ message: RaftMessage, to node: NodeID, via: NodeID) {
        precondition(via != node, "node \(node) would relay messages to itself")
        let bytes = message.encodedBytesEstimate
        if let index = batches.lastIndex(where: { $0.via == via && $0.node == node }),
            batches[index].bytes + bytes <= RelayOutbox.batchBytesMax
        {
            batches[index].bytes += bytes
            batches[index].messages.append(message)
        } else {
            batches.append(Batch(via: via, node: node, messages: [message], bytes: bytes))
        }
    }

    mutating func takeAll() -> [Batch] {
        guard !batches.isEmpty else { return [] }
        defer { batches.removeAll(keepingCapacity: true) }
        return batches
    }
}
