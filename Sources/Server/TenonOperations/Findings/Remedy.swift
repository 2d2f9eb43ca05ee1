package import TenonCore
import TenonText

/// A step with which an operator ends a problem. An empty list of nodes means that the nodes are
/// not known.
package enum Remedy: Hashable, Sendable {
    /// Start the nodes, or repair their network.
    case start([String])
    /// Give the disks of the nodes more free space.
    case freeSpace([String])
    /// Repair the disks, the processors or the links of the nodes.
    case checkHost([String])
    case addNode
    case undrain(node: String)
    case replace(node: String)
    /// Let one site acknowledge writes alone (Rule C13).
    case lift(keyspace: String)
    /// Continue from the survivors (Rule C10).
    case recover(lost: [String])
    case abandon(TabletID)
    case resumeRestore
    case endRestore(keyspace: String)
    case raiseQuota(keyspace: String)
    case acceptClock
    /// Follow the advice of the ``PairState``, whose commands need the addresses of both clusters.
    case mendPair(String)
    /// Run `tenon` with these arguments, which only read.
    case look([String])

    /// The arguments of `tenon`; nil for a step on the hosts or on a pair. The operator fills in the
    /// words in capitals.
    package var command: [String]? {
        switch self {
        case .start, .freeSpace, .checkHost, .addNode, .mendPair: nil
        case .undrain(let node): ["node", "undrain", node]
        case .replace(let node): ["node", "replace", node, "NEW"]
        case .lift(let name): ["keyspace", "alter", name, "--ack", "majority", "--force"]
        case .recover(let lost):
            ["recover", "plan", "REPORTS", "--lost", lost.joined(separator: ",")]
        case .abandon(let tablet): ["tablet", "abandon", "\(tablet)", "--yes"]
        case .resumeRestore: ["restore", "--from", "BACKUP", "--resume"]
        case .endRestore(let name): ["keyspace", "alter", name, "--end-restore"]
        case .raiseQuota(let name): ["keyspace", "alter", name, "--max-bytes", "SIZE"]
        case .acceptClock: ["clock", "accept"]
        case .look(let arguments): arguments
        }
    }

    /// The step as an order, with its condition and its price.
    package var text: String {
        let line = "`tenon \((command ?? []).joined(separator: " "))`"
        return switch self {
        case .start(let nodes):
            "start \(nodes.isEmpty ? "the silent nodes" : nodes.listed), or repair the network"
        case .freeSpace(let nodes):
            "enlarge the disks\(nodes.isEmpty ? "" : " of \(nodes.listed)"), or delete data"
        case .checkHost(let nodes):
            "check the disk, the processor and the links of "
                + (nodes.isEmpty ? "the node" : nodes.listed)
        case .addNode: "add a node"
        case .undrain(let node): "\(node) is drained: when its maintenance is over, run \(line)"
        case .replace(let node): "if \(node) is lost for good, add a node, and run \(line)"
        case .lift: "to write with one site, whose loss then loses writes, run \(line)"
        case .recover:
            "only if these nodes are lost for good: stop the others, run `tenon recover inspect` "
                + "on each, and then \(line)"
        case .abandon(let tablet): "if a recovery has given up tablet \(tablet), run \(line)"
        case .resumeRestore: "wait for the restore; if it was interrupted, run \(line)"
        case .endRestore: "to use the incomplete data, run \(line)"
        case .raiseQuota: "delete data, or run \(line)"
        case .acceptClock: "correct the clocks; if they are right now, run \(line)"
        case .mendPair(let advice): advice
        case .look: "see \(line)"
        }
    }

    var json: JSON { ["text": .string(text), "command": command.map { .strings($0) } ?? .null] }
}
