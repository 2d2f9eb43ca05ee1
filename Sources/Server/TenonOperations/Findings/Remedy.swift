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
    /// Run `tenon` with these arguments, which only read.
    case look([String])

    /// The step as an order.
    package var text: String {
        switch self {
        case .start(let nodes):
            "start \(nodes.isEmpty ? "the silent nodes" : nodes.listed), or repair the network"
        case .freeSpace(let nodes):
            "enlarge the disks\(nodes.isEmpty ? "" : " of \(nodes.listed)"), or delete data"
        case .checkHost(let nodes):
            "check the disk, the processor and the links of "
                + (nodes.isEmpty ? "the node" : nodes.listed)
        case .addNode: "add a node"
        case .look(let arguments): "see `tenon \(arguments.joined(separator: " "))`"
        }
    }
}
