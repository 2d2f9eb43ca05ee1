import TenonWire
import TenonAuthority
import Foundation
import Glibc
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster

/// A process that uses the name of a node, but is not this node.
private struct Intruder {
    let process: ProcessIdentity
    let folder: String

    var log: String { folder + "/log" }

    /// Starts `tenon serve` with these arguments. The log of the process is in `folder`.
    init(in folder: String, _ arguments: [String]) throws(ClusterError) {
        self.folder = folder
        process = try ProcessLauncher.launch(
            try ProcessLauncher.ownExecutable(), arguments: arguments, log: folder + "/log")
    }

    /// Kills the process, and waits for its end. The folder stays.
    func end() async throws(ClusterError) {
        process.signal(SIGKILL)
        guard await process.ends(withinSeconds: LocalCluster.killSecondsMax) else {
            throw .nodeDoesNotEnd(name: "intruder", pid: process.pid)
        }
    }
}

/// Faults in which a node has a false identity (rules I1 and I2).
extension DrillFault {
    /// The time after the refusal in which an intruder could still do harm.
    private static let bystandingTime = Duration.seconds(2)

    func intrude(as node: LocalCluster.Node) async throws -> FaultObservation {
        let folder = cluster.directory + "/intruder-\(round)"
        try LocalFile.makeFolder(folder)
        // With the certificate of the node, the intruder passes TLS, and meets the checks of
        // identity.
        if !cluster.layout.isInsecure {
            try copy(cluster.certificates(of: node), to: folder + "/certs")
        }
        var seen: FaultObservation
        switch plan.injection {
        case .clone: seen = try await clone(node, folder)
        case .rolledBack: seen = try await rollBack(node, folder)
        case .stranger: seen = try await sendStranger(as: node, folder)
        case .stolen: seen = try await steal(node, folder)
        default: seen = try await doctor(node, folder)
        }
        seen.endedAt = DrillClock.now
        try LocalFile.remove(folder)
        return seen
    }

    /// Starts a second process with a copy of the node's data folder. The node itself runs again
    /// before that, so the cluster must refuse the copy.
    private func clone(
        _ node: LocalCluster.Node, _ folder: String
    ) async throws -> FaultObservation {
        try await cluster.stop(node)
        try copy(cluster.dataPath(of: node), to: folder + "/data")
        try start([node])
        try await awaitWhole()
        return try await knock(as: node, folder, refusedAs: ["cloned", "rolled back"])
    }

    /// Renews the certificate of a node, and then starts a thief with the old certificate and key.
    private func steal(_ node: LocalCluster.Node, _ folder: String) async throws -> FaultObservation
    {
        try await withOffice { office, client in
            for member in try await client.describe().nodes where member.name == node.name {
                try await office.renew(member)
            }
        }
        return try await knock(as: node, folder, refusedAs: ["was revoked"])
    }

    /// Creates a data folder that belongs to a cluster of a single node. Then starts a process with
    /// this folder in the drill's cluster.
    private func sendStranger(
        as node: LocalCluster.Node, _ folder: String
    ) async throws -> FaultObservation {
        let address = try freeAddress()
        let list = arguments(of: node, folder, at: address, cluster: "\(node.name)=\(address)")
        let alone = try Intruder(in: folder, list + ["--insecure"])
        var plain = TenonClient.Configuration()
        plain.isInsecure = true
        do {
            _ = try await withTenonClient(endpoints: [address], configuration: plain) { client in
                try await client.keyspace("default").put("a", "1", timeout: .seconds(30))
            }
        } catch {
            try await alone.end()
            throw error
        }
        try await alone.end()
        // The process can refuse the new `--cluster` list at its start. Otherwise, the other nodes
        // refuse the process.
        return try await knock(
            as: node, folder, refusedAs: ["belongs to cluster", "with another --cluster list"])
    }

    /// Starts an intruder with the files in `folder`. The cluster must refuse the intruder, and the
    /// real node must continue to run.
    private func knock(
        as node: LocalCluster.Node, _ folder: String, refusedAs reasons: [String]
    ) async throws -> FaultObservation {
        var seen = FaultObservation()
        let watch = RefusalWatch(cluster, of: [folder + "/log"])
        let begin = DrillClock.now
        let intruder = try Intruder(
            in: folder,
            arguments(of: node, folder, at: try freeAddress(), cluster: cluster.layout.clusterList))
        let refused = try await refusal(watch, reasons)
        seen.found =
            refused.map { "refused (\($0)) after \(DrillClock.now.since(begin).seconds) s" }
        if refused == nil { seen.problems.append("the intruder was not refused") }
        // In this time, the intruder could still harm the real node.
        try await Task.sleep(for: DrillFault.bystandingTime)
        if cluster.process(of: node) == nil {
            seen.problems.append("\(node.name) itself has ended: \(cluster.lastWords(of: node))")
        }
        try await intruder.end()
        return seen
    }

    /// Restarts a node with an older copy of its data folder, as after the restore of a disk image.
    /// The cluster must refuse the node. Afterwards, the node gets its own files back.
    private func rollBack(
        _ node: LocalCluster.Node, _ folder: String
    ) async throws -> FaultObservation {
        let data = cluster.dataPath(of: node)
        let own = folder + "/own"
        try await cluster.stop(node)
        try copy(data, to: folder + "/old")
        try start([node])
        try await awaitWhole()
        try await Task.sleep(for: plan.duration)
        try await cluster.stop(node)
        try FileManager.default.moveItem(atPath: data, toPath: own)
        try FileManager.default.moveItem(atPath: folder + "/old", toPath: data)
        let watch = RefusalWatch(cluster)
        let begin = DrillClock.now
        try start([node])
        let refused = try await refusal(watch, ["rolled back", "cloned"])
        var seen = FaultObservation()
        seen.found =
            refused.map { "refused (\($0)) after \(DrillClock.now.since(begin).seconds) s" }
        if refused == nil { seen.problems.append("the older files were not refused") }
        try await Task.sleep(for: DrillFault.bystandingTime)
        try await end([node])
        try LocalFile.remove(data)
        try FileManager.default.moveItem(atPath: own, toPath: data)
        try start([node])
        return seen
    }

    /// Restarts a node with a `--cluster` list that contains only this node. With this list, the
    /// node alone would be a majority, so it must end.
    private func doctor(
        _ node: LocalCluster.Node, _ folder: String
    ) async throws -> FaultObservation {
        try await cluster.stop(node)
        let begin = DrillClock.now
        var arguments = cluster.serveArguments(of: node)
        if let place = arguments.firstIndex(of: "--cluster") {
            arguments[place + 1] = "\(node.name)=\(node.address)"
        }
        let intruder = try Intruder(in: folder, arguments)
        var seen = FaultObservation()
        if await intruder.process.ends(withinSeconds: DrillFault.refusalSecondsMax) {
            let words = LocalFile.tail(intruder.log, lines: 1)
            seen.found = "ended after \(DrillClock.now.since(begin).seconds) s: \(words)"
        } else {
            seen.problems.append("\(node.name) runs with a list of its own")
            try await intruder.end()
        }
        try start([node])
        return seen
    }

    // MARK: Helpers

    /// Returns the first of `reasons` that appears in a log; nil if none appears in time.
    private func refusal(_ watch: RefusalWatch, _ reasons: [String]) async throws -> String? {
        let deadline = ContinuousClock.now + .seconds(DrillFault.refusalSecondsMax)
        while ContinuousClock.now < deadline {
            if let reason = reasons.first(where: watch.hasSeen) { return reason }
            // The polling interval.
            try await Task.sleep(for: .milliseconds(20))
        }
        return nil
    }

    private func arguments(
        of node: LocalCluster.Node, _ folder: String, at address: String, cluster list: String
    ) -> [String] {
        var arguments = [
            "serve", "--name", node.name, "--data", folder + "/data", "--listen", address,
            "--cluster", list, "--node-certs", folder + "/certs",
        ]
        if let tablets = cluster.layout.tablets { arguments += ["--tablets", String(tablets)] }
        return arguments + cluster.layout.serveOptions
    }

    private func freeAddress() throws(ClusterError) -> String {
        let host = LoopbackHost(ofAddress: cluster.layout.nodes.first?.address ?? "")
        return host.address(port: try LoopbackPorts.free(1, on: host)[0])
    }

    private func copy(_ folder: String, to copy: String) throws {
        try FileManager.default.copyItem(atPath: folder, toPath: copy)
    }
}
