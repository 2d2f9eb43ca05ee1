import Subprocess
import SystemPackage
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonOperations
import TenonWire

/// A rolling upgrade from the program of the cluster to the program of this process (Rule U1).
extension DrillFault {
    private var client: TenonClient { session.probe.client }

    /// Upgrades under transactions with failing conditions, which all programs must apply alike.
    func upgrade() async throws -> FaultObservation {
        let load = ConditionLoad(
            client.keyspace(session.homes.keyspace), starts: session.homes.starts)
        var seen = try await load.run { try await replacePrograms() }
        let failedCount = load.journal.history
        seen.problems += load.journal.tally.problems
        if failedCount == 0 { seen.problems.append("no condition has failed") }
        seen.found = "\(seen.found ?? ""); \(failedCount) transfers failed as a whole"
        return seen
    }

    private func replacePrograms() async throws -> FaultObservation {
        var seen = FaultObservation()
        let old = try cluster.executable()
        let new = try ProcessLauncher.ownExecutable()
        let before = try await UpgradeState(of: client)
        let version = before.directory.logic.inForce
        let release = before.members[0].status?.release
        let nodes = try before.members.map { try cluster.node($0.node.name) }

        // Up: the last node keeps the old program for a while, and the first node crashes once.
        for node in nodes.dropLast() { try await restart(node, with: new) }
        if version < .newest { seen.problems += try await complaints(aboutEarly: version.next) }
        try await Task.sleep(for: plan.duration / 2)
        try await end([nodes[0]])
        try launch(nodes[0], with: new)
        try await Task.sleep(for: plan.duration / 2)
        for program in [old, new] {
            seen.problems += try await complaints(ofVerifyBy: program, "with mixed programs")
        }
        for node in nodes.suffix(1) { try await restart(node, with: new) }

        // Back: the old program must serve all that the new program has written.
        for node in nodes { try await restart(node, with: old) }
        seen.problems += try await complaints(ofVerifyBy: old, "after the way back")

        // Up again, and finish.
        for node in nodes { try await restart(node, with: new) }
        if version < .newest {
            try await client.direct(.raiseLogic(to: version.next))
            try await Polling.require(
                withinSeconds: Self.refusalSecondsMax,
                else: "version \(version.next) is not in force"
            ) { try await client.describe().logic.inForce >= version.next }
            seen.problems += try await complaints(aboutDowngradeOf: nodes[0], to: old, from: new)
        }
        seen.problems += try await complaints(ofVerifyBy: old, "after the upgrade")
        seen.endedAt = DrillClock.now
        seen.found =
            "\(release ?? "?") to \(Release.version), back, and forth again; "
            + "cluster version \(version) to \(try await client.describe().logic.inForce)"
        return seen
    }

    /// Replaces the program of a node by the steps of the guide.
    private func restart(_ node: LocalCluster.Node, with program: String) async throws {
        try await drainAndStop(node) { try launch(node, with: program) }
    }

    /// Restarts a node as for planned maintenance. `start` must launch the node.
    func drainAndStop(_ node: LocalCluster.Node, then start: () async throws -> Void)
        async throws
    {
        let number = session.number(of: node)
        try await client.direct(.drain(node: node.name))
        try await until("\(node.name) leads nothing") { !$0.show(leader: number) }
        try await cluster.stop(node)
        try await start()
        try await client.direct(.undrain(node: node.name))
        try await until("all nodes are ready") { $0.allSatisfy { $0?.unreadyReasons == [] } }
    }

    private func launch(_ node: LocalCluster.Node, with program: String) throws {
        var installed = cluster
        installed.program = program
        try installed.launch(node)
    }

    /// Orders a cluster version while a node has the old program. The directory must refuse.
    private func complaints(aboutEarly version: ClusterVersion) async throws -> [String] {
        do throws(TenonError) {
            try await client.direct(.raiseLogic(to: version))
            return ["the cluster version rose beside an old program"]
        } catch {
            guard error.kind == .invalid else { throw error }
            return error.message.contains("is unknown to") ? [] : [error.message]
        }
    }

    /// Starts the old program after the finish. The program must refuse its data directory.
    private func complaints(
        aboutDowngradeOf node: LocalCluster.Node, to old: String, from new: String
    ) async throws -> [String] {
        let watch = NodeLog(ofAllIn: cluster)
        var hasEnded = false
        try await drainAndStop(node) {
            try launch(node, with: old)
            hasEnded = try await cluster.ends(node, withinSeconds: DrillFault.refusalSecondsMax)
            try await end([node])
            try launch(node, with: new)
        }
        let hasRefused = hasEnded && watch.hasSaid("a finished upgrade cannot be undone")
        return hasRefused ? [] : ["the old program has not refused the new folder"]
    }

    /// Compares the digests of all replicas with `tenon verify` of a program. This also tests the
    /// program's client.
    private func complaints(ofVerifyBy program: String, _ when: String) async throws -> [String] {
        let verify = try await Subprocess.run(
            .path(FilePath(program)), arguments: Arguments(["verify"] + cluster.clientArguments),
            output: .discarded, error: .currentStandardError)
        return verify.terminationStatus.isSuccess ? [] : ["`\(program) verify` has failed \(when)"]
    }
}
