import ArgumentParser
import TenonLocalCluster
import TenonTerminal
import TenonText
import TenonWire

struct ClusterStatus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show each node's process and the number of tablets that it leads.",
        discussion: "The exit code is 1 if a node does not run or does not answer.",
        example: "tenon cluster status --json")

    @OptionGroup var folder: ClusterFolder

    @OptionGroup var output: Output

    func run() async throws {
        try await reportingClusterErrors {
            let cluster = try await LocalCluster.open(directory: folder.directory)
                .findingMissingNumbers()
            let rows = try await Row.all(of: cluster)
            try output.show(["nodes": rows], text: rows.table.description)
            for (row, node) in zip(rows, cluster.layout.nodes) {
                if let advice = row.advice(log: cluster.logPath(of: node)) { output.note(advice) }
            }
            guard rows.allSatisfy(\.answers) else { throw ExitCode(1) }
        }
    }

    /// The state of a node. The JSON leaves unknown values out.
    struct Row: Hashable, ListRow {
        static let header = ["node", "address", "pid", "process", "answers", "leads", "tablets"]

        var name: String
        var address: String
        var pid: Int32?
        var process: ProcessState
        var answers: Bool
        var leads: Int?
        var tablets: Int?

        static func all(of cluster: LocalCluster) async throws -> [Row] {
            let statuses = try await ClusterProbe.with(cluster) { await $0.statuses() }
            return zip(cluster.layout.nodes, statuses).map { node, status in
                Row(node, process: cluster.process(of: node), status: status)
            }
        }

        init(_ node: LocalCluster.Node, process identity: ProcessIdentity?, status: NodeStatus?) {
            name = node.name
            address = node.address
            pid = identity?.pid
            process = identity?.state ?? .ended
            answers = status != nil
            leads = status?.tablets.count { $0.role == "leader" }
            tablets = status?.tablets.count
        }

        /// Returns advice for a node that does not answer; nil for a node that answers.
        func advice(log: String) -> String? {
            switch process {
            case .running where answers: nil
            case .running: "\(name) runs, but does not answer: see \(log)"
            case .paused: "\(name) is paused: continue it with `tenon cluster resume \(name)`"
            case .ended:
                "\(name) does not run: start it with `tenon cluster restart \(name)`, or see \(log)"
            }
        }

        var cells: [String] {
            [
                name, address, pid.map { String($0) } ?? "-", process.rawValue,
                answers ? "yes" : "no", leads.map { String($0) } ?? "-",
                tablets.map { String($0) } ?? "-",
            ]
        }
    }
}
