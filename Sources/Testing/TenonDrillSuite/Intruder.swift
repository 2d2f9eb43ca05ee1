import TenonWire
import TenonAuthority
import FoundationEssentials
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity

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
    func end() async throws(ClusterError) { try await process.end(as: "intruder") }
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
            try CertificateFolder(folder + "/certs", of: .node).foundedFile.remove()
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
        let watch = NodeLog(ofAllIn: cluster, and: [folder + "/log"])
        let intruder = try Intruder(
            in: folder,
            arguments(of: node, folder, at: try freeAddress(), cluster: cluster.layout.clusterList))
        var seen = try await refusal(in: watch, for: reasons, else: "the intruder was not refused")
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
        try LocalFile.move(data, to: own)
        try LocalFile.move(folder + "/old", to: data)
        let watch = NodeLog(ofAllIn: cluster)
        try start([node])
        let seen = try await refusal(
            in: watch, for: ["rolled back", "cloned"], else: "the older files were not refused")
        try await end([node])
        try LocalFile.remove(data)
        try LocalFile.move(own, to: data)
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

    /// Waits until a log names one of `reasons`, and then for the time in which harm can follow.
    private func refusal(in log: NodeLog, for reasons: [String], else problem: String) async throws
        -> FaultObservation
    {
        let begin = DrillClock.now
        let limit = Duration.seconds(DrillFault.refusalSecondsMax)
        let reason = try await Polling.value(within: limit, every: .milliseconds(20)) {
            reasons.first(where: log.hasSaid)
        }
        let found = reason.map { "refused (\($0)) after \(DrillClock.now.since(begin).seconds) s" }
        try await Task.sleep(for: DrillFault.bystandingTime)
        return FaultObservation(found: found, problems: reason == nil ? [problem] : [])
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
        cluster.layout.host.address(port: try LoopbackPorts.free(1, on: cluster.layout.host)[0])
    }

    private func copy(_ folder: String, to copy: String) throws {
        try FileManager.default.copyItem(atPath: folder, toPath: copy)
    }
}
