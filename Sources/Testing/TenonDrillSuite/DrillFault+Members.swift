import Foundation
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// Faults that replace or drain nodes.
extension DrillFault {
    /// The longest time until the refusal of a node, in seconds.
    static let refusalSecondsMax = 10

    func changeMembers(_ node: LocalCluster.Node) async throws -> FaultObservation {
        switch plan.injection {
        case .renew: return try await renew()
        case .destroy: return try await destroy(node)
        case .drainStop: return try await drainAndStop(node)
        default: return try await callBackDrain(of: node)
        }
    }

    // MARK: Replacing

    /// Replaces every node. Two new nodes join first, so the cluster has up to two additional
    /// nodes.
    private func renew() async throws -> FaultObservation {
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
        var seen = FaultObservation()
        seen.endedAt = DrillClock.now
        seen.found =
            "replaced " + spans.joined(separator: ", ")
            + "; all in \(DrillClock.now.since(begin).seconds) s"
        return seen
    }

    /// The client that adds and removes nodes. This client is already connected. The handshakes of
    /// new clients would take processor time from the puts that the drill measures.
    private var operatorClient: TenonClient { session.probe.client }

    private func replace(_ old: LocalCluster.Node, by new: LocalCluster.Node) async throws {
        session.members.change(
            to: try await cluster.removeNode(old, replacement: new, using: operatorClient))
    }

    /// Adds a node in the same place, so that the replacement lowers no keyspace's survival.
    private func add(inPlaceOf old: LocalCluster.Node) async throws -> LocalCluster.Node {
        let (cluster, node) = try await cluster.addNode(inPlaceOf: old, using: operatorClient)
        session.members.change(to: cluster)
        return node
    }

    /// Kills a node, takes its files away, and replaces it by a new node. Before that, an empty
    /// node starts under the old name. This node has forgotten its votes, so the cluster must
    /// refuse it (Rule I1).
    private func destroy(_ node: LocalCluster.Node) async throws -> FaultObservation {
        var seen = FaultObservation()
        try await end([node])
        try takeAwayDisk(of: node)
        let refused = try await refuses(emptied: node)
        if !refused { seen.problems = ["\(node.name) without its files was not refused"] }
        let begin = DrillClock.now
        let replacement = try await add(inPlaceOf: node)
        try await replace(node, by: replacement)
        let seconds = DrillClock.now.since(begin).seconds
        try await awaitWhole()
        let bytes = try FolderSize.bytes(of: cluster.dataPath(of: replacement) + "/cell-0/tablets")
        seen.endedAt = DrillClock.now
        seen.found =
            "all copies again after \(seconds) s, \(bytes >> 10) KiB of tables on "
            + replacement.name
        return seen
    }

    /// Starts a node without files, and returns whether the cluster refuses the node. Afterwards,
    /// kills the node and takes its files away.
    private func refuses(emptied node: LocalCluster.Node) async throws -> Bool {
        let watch = RefusalWatch(cluster, of: [cluster.logPath(of: node)])
        try start([node])
        let deadline = ContinuousClock.now + .seconds(DrillFault.refusalSecondsMax)
        var isRefused = false
        while !isRefused, ContinuousClock.now < deadline {
            // If the node once joined an existing cluster, the directory refuses it, and the
            // process ends.
            isRefused =
                watch.hasSeen("wiped: join as a new node") || cluster.process(of: node) == nil
            // The polling interval.
            try await Task.sleep(for: .milliseconds(50))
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
        try FileManager.default.moveItem(
            atPath: cluster.dataPath(of: node), toPath: lostDisks + "/" + UUID().uuidString)
    }

    /// Deletes the files of destroyed nodes. Call this after the load has ended.
    func deleteLostDisks() throws { try LocalFile.remove(lostDisks) }

    // MARK: Draining

    private func drainAndStop(_ node: LocalCluster.Node) async throws -> FaultObservation {
        let number = session.number(of: node)
        let begin = DrillClock.now
        try await session.probe.client.direct(.drain(node: node.name))
        try await until("\(node.name) leads nothing") { !$0.show(leader: number) }
        var seen = FaultObservation()
        seen.found = "drained after \(DrillClock.now.since(begin).seconds) s"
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

    private func callBackDrain(of node: LocalCluster.Node) async throws -> FaultObservation {
        let client = session.probe.client
        try await client.direct(.drain(node: node.name))
        try await client.direct(.undrain(node: node.name))
        try await Task.sleep(for: plan.duration)
        var seen = FaultObservation()
        let isMarked = try await client.describe().node(named: node.name)?.state != .serving
        if isMarked { seen.problems.append("\(node.name) does not serve after its undrain") }
        seen.endedAt = DrillClock.now
        return seen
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

/// The lines that nodes and other processes have written to their logs since the creation of this
/// value.
struct RefusalWatch: Sendable {
    private let logs: [NodeLog]

    /// - Parameter more: the log files of processes that are not nodes of the cluster.
    init(_ cluster: LocalCluster, of more: [String] = []) {
        let paths = cluster.layout.nodes.map(cluster.logPath) + more
        logs = paths.map(NodeLog.init(path:))
    }

    func hasSeen(_ text: String) -> Bool { logs.contains { $0.hasSaid(text) } }
}

/// The size of a folder.
enum FolderSize {
    /// Returns the total size of all files in the folder and its subfolders, in bytes.
    static func bytes(of folder: String) throws -> Int {
        let names = FileManager.default.enumerator(atPath: folder)?.compactMap { $0 as? String }
        return try (names ?? []).reduce(0) { sum, name in
            let attributes = try FileManager.default.attributesOfItem(atPath: folder + "/" + name)
            guard attributes[.type] as? FileAttributeType == .typeRegular else { return sum }
            return sum + (attributes[.size] as? Int ?? 0)
        }
    }
}
