import ArgumentParser
import TenonLocalCluster
import TenonTerminal

struct ClusterAdd: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add",
        abstract: "Start one more node and let it join.",
        discussion: """
            The node gets replicas if a tablet has too few of them, if another node is removed, \
            or to even out the load.
            """,
        example: "tenon cluster add")

    @OptionGroup var folder: ClusterFolder

    func run() async throws {
        try await reportingClusterErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            let added = try await cluster.addNode()
            print("\(added.node.name) at \(added.node.address) joined")
        }
    }
}

struct ClusterRemove: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove",
        abstract: "Move a node's replicas to other nodes, then remove and stop the node.",
        discussion: """
            The node may run, or be killed before. Its files stay in the folder of the cluster. \
            The removal is forced, as by `tenon node remove --force`.
            """,
        example: "tenon cluster add && tenon cluster remove n1 --replacement n4")

    @Argument(help: "The node to remove.")
    var node: String

    @Option(help: "The node that takes over the replicas.")
    var replacement: String?

    @OptionGroup var folder: ClusterFolder

    func run() async throws {
        try await reportingClusterErrors {
            let cluster = try LocalCluster.open(directory: folder.directory)
            let other = try replacement.map { name throws(ClusterError) in
                try cluster.node(name)
            }
            _ = try await cluster.removeNode(try cluster.node(node), replacement: other)
            print("\(node) is removed")
        }
    }
}
