import FoundationEssentials
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonWire

/// Faults that replace or drain nodes.
extension DrillFault {
    /// The longest time until the refusal of a node, in seconds.
    static let refusalSecondsMax = 10

    // MARK: Replacing

    /// Replaces every node. Two new nodes join first, so the cluster has up to two additional
    /// nodes.
    func renew() async throws -> FaultObservation {
        let begin = DrillClock.now
        let olds = cluster.layout.nodes
        var news: [LocalCluster.Node] = []
        var spans: [String] = []
        for (place, old) in olds.enumerated() {
            while news.count < min(max(2, place + 1), olds.count) {
                news.append(try await add(inPlaceOf: olds[news.count]))
            }
            let start = DrillClock.now
            try await replace(old, by: news[place])
            spans.append(
                "\(old.name) by \(news[place].name) in \(DrillClock.now.since(start).seconds) s")
        }
        return FaultObservation(
            endedAt: DrillClock.now,
            found: "replaced " + spans.joined(separator: ", ")
                + "; all in \(DrillClock.now.since(begin).seconds) s")
    }

    /// The client that adds and removes nodes. This client is already connected. The handshakes of
    /// new clients would take processor time from the puts that the drill measures.
    private var operatorClient: TenonClient { session.probe.client }

    private func replace(_ old: LocalCluster.Node, by new: LocalCluster.Node) async throws {
        session.change(
            to: try await cluster.removeNode(old, replacement: new, using: operatorClient))
    }

    /// Adds a node in the same place, so that the replacement lowers no keyspace's survival.
    private func add(inPlaceOf old: LocalCluster.Node) async throws -> LocalCluster.Node {
        let (cluster, node) = try await cluster.addNode(inPlaceOf: old, using: operatorClient)
        session.change(to: cluster)
        return node
    }

    /// Kills a node, takes its files away, and replaces it by a new node. Before that, an empty
    /// node starts under the old name. This node has forgotten its votes, so the cluster must
    /// refuse it (Rule I1).
    func destroy(_ node: LocalCluster.Node) async throws -> FaultObservation {
        try await end([node])
        try takeAwayDisk(of: node)
        let refused = try await refuses(emptied: node)
        let begin = DrillClock.now
        let replacement = try await add(inPlaceOf: node)
        try await replace(node, by: replacement)
        let seconds = DrillClock.now.since(begin).seconds
        try await awaitWhole()
        let bytes = try NodeFiles(data: cluster.dataPath(of: replacement)).tables.reduce(0) {
            $0 + $1.bytes
        }
        return FaultObservation(
            endedAt: DrillClock.now,
            found: "all copies again after \(seconds) s, \(bytes >> 10) KiB of tables on "
                + replacement.name,
            problems: refused ? [] : ["\(node.name) without its files was not refused"])
    }

    /// Starts a node without files, and returns whether the cluster refuses the node. Afterwards,
    /// kills the node and takes its files away.
    private func refuses(emptied node: LocalCluster.Node) async throws -> Bool {
        let watch = NodeLog(ofAllIn: cluster)
        try start([node])
        let isRefused = try await Polling.holds(within: .seconds(DrillFault.refusalSecondsMax)) {
            // If the node once joined an existing cluster, the directory refuses it, and the
            // process ends.
            watch.hasSaid("wiped: join as a new node") || cluster.process(of: node) == nil
        }
        try await end([node])
        try takeAwayDisk(of: node)
        return isRefused
    }

    /// The folder that holds the files of destroyed nodes until the end of the round.
    private var lostDisks: String { cluster.directory + "/lost-disks" }

    /// Moves the files of a node out of its reach.
    ///
    /// A deletion would delay the syncs of the other nodes, because all nodes share one disk here.
    /// The loss of a real machine has no such effect.
    private func takeAwayDisk(of node: LocalCluster.Node) throws {
        try LocalFile.makeFolder(lostDisks)
        try LocalFile.move(cluster.dataPath(of: node), to: lostDisks + "/" + UUID().uuidString)
        // With the mark, an empty node would end before the cluster can refuse it.
        try CertificateFolder(cluster.certificates(of: node), of: .node).foundedFile.remove()
    }

    /// Deletes the files of destroyed nodes. Call this after the load has ended.
    func deleteLostDisks() throws { try LocalFile.remove(lostDisks) }

    // MARK: Draining

    /// Drains, stops, starts and undrains a node, as for planned maintenance.
    func drainAndStop(_ node: LocalCluster.Node) async throws -> FaultObservation {
        let number = session.number(of: node)
        let begin = DrillClock.now
        try await session.probe.client.direct(.drain(node: node.name))
        try await until("\(node.name) leads nothing") { !$0.show(leader: number) }
        var seen = FaultObservation(found: "drained after \(DrillClock.now.since(begin).seconds) s")
        try await cluster.stop(node)
        try await Task.sleep(for: plan.duration)
        try start([node])
        try await awaitWhole()
        if await session.probe.statuses().show(leader: number) {
            seen.problems.append("\(node.name) leads although it is drained")
        }
        try await session.probe.client.direct(.undrain(node: node.name))
        seen.endedAt = DrillClock.now
        return seen
    }

    /// Drains a node, and cancels the drain at once.
    func callBackDrain(of node: LocalCluster.Node) async throws -> FaultObservation {
        let client = session.probe.client
        try await client.direct(.drain(node: node.name))
        try await client.direct(.undrain(node: node.name))
        try await Task.sleep(for: plan.duration)
        let isMarked = try await client.describe().node(named: node.name)?.state != .serving
        return FaultObservation(
            endedAt: DrillClock.now,
            problems: isMarked ? ["\(node.name) does not serve after its undrain"] : [])
    }
}

extension [NodeStatus?] {
    /// Whether `node` reports that it leads a tablet.
    func show(leader node: NodeID) -> Bool {
        contains { status in
            status?.node == node && status?.tablets.contains { $0.role == "leader" } == true
        }
    }
}
