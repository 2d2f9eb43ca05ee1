import TenonClient
import TenonCore
import TenonOperations
import TenonWire

/// A look at a cluster, which must be whole before a fault and after its repair.
struct ClusterHealth: Sendable {
    var directory: Directory
    /// The answers of the nodes; a silent node has none.
    var statuses: [NodeStatus]

    /// The longest wait for the status of a node.
    private static let patience = Duration.seconds(2)
    /// The pause between two looks.
    static let pause = Duration.milliseconds(250)
    /// The largest number of problems in a message.
    private static let problemsMax = 5

    /// Returns the reasons why the cluster is not whole.
    ///
    /// - Parameter floor: earlier commit indexes, which all voters must have applied.
    func problems(floor: [TabletID: UInt64]) -> [String] {
        let dropped = Set(directory.keyspaces.filter(\.isDropped).map(\.id))
        let tablets = directory.tablets.filter { !dropped.contains($0.keyspace) }
        let leaders = NodeStatus.leaders(in: statuses)
        return directory.nodes.flatMap { problems(of: $0, tablets, floor: floor) }
            + tablets.compactMap {
                if $0.isJoint || $0.voters.isEmpty { return "tablet \($0.id) changes its voters" }
                return leaders[$0.id] == nil ? "tablet \($0.id) has no leader" : nil
            }
    }

    private func problems(
        of node: Directory.Node, _ tablets: [TabletDescriptor], floor: [TabletID: UInt64]
    ) -> [String] {
        guard let status = statuses.first(where: { $0.node == node.id }) else {
            return ["\(node.name) does not answer"]
        }
        var problems = status.unreadyReasons
        if node.state == .leaving { problems.append("the node is leaving") }
        if status.counters.diskShort > 0 { problems.append("its disk is nearly full") }
        if status.masterKey?.canStart == false { problems.append("it could not start again") }
        for peer in status.peers where !peer.isAnswering || peer.relay != NodeID(0) {
            guard let other = statuses.first(where: { $0.node == peer.node }) else { continue }
            problems.append("its link to \(other.name) is down")
        }
        let replicas = Dictionary(status.tablets.map { ($0.tablet, $0) }) { one, _ in one }
        for tablet in tablets where tablet.voters.contains(where: { $0.node == node.id }) {
            guard let replica = replicas[tablet.id], replica.health == "whole" else {
                problems.append("tablet \(tablet.id): \(replicas[tablet.id]?.health ?? "missing")")
                continue
            }
            if replica.applied < floor[tablet.id] ?? 0 {
                problems.append("tablet \(tablet.id) is catching up")
            }
        }
        return problems.map { "\(node.name): \($0)" }
    }

    /// Asks all nodes at once, and returns their answers.
    static func statuses(of nodes: [Directory.Node], _ client: TenonClient) async throws
        -> [NodeStatus]
    {
        let answers = await client.askEach(nodes) { node throws(TenonError) in
            try await client.status(of: node.id, timeout: patience)
        }
        try Task.checkCancellation()
        try answers.requireAnyRight()
        return answers.compactMap { try? $0.get() }
    }

    /// The error of a cluster that has not become whole in time.
    struct Degraded: Error, CustomStringConvertible {
        let description: String
    }

    /// Waits until the cluster is whole, and returns this state.
    static func awaitWhole(_ client: TenonClient, within limit: Duration) async throws -> Self {
        var floor: [TabletID: UInt64]?
        var problems: [String] = []
        let whole = try await Polling.value(within: limit, every: pause) { () -> Self? in
            do {
                let directory = try await client.describeAtLeader()
                let health = Self(
                    directory: directory, statuses: try await statuses(of: directory.nodes, client))
                if floor == nil, health.statuses.count == directory.nodes.count {
                    floor = health.statuses.commits
                }
                problems = health.problems(floor: floor ?? [:])
                return problems.isEmpty ? health : nil
            } catch let error as TenonError where error.kind != .denied {
                problems = [error.message]
                return nil
            }
        }
        if let whole { return whole }
        throw Degraded(
            description: "the cluster is degraded "
                + "(\(problems.prefix(problemsMax).joined(separator: "; "))): see `tenon status`")
    }
}

extension [NodeStatus] {
    /// The highest commit index of each tablet.
    var commits: [TabletID: UInt64] {
        Dictionary(flatMap(\.tablets).map { ($0.tablet, $0.commit) }, uniquingKeysWith: Swift.max)
    }
}
