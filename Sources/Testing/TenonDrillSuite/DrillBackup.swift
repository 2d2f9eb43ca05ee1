import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

extension LocalCluster {
    /// Runs `body` beside the agent of a backup, and then kills the agent. The agent writes
    /// `backup` and `agent.log` in `folder`.
    func withBackupAgent<Result>(
        in folder: String, _ options: [String], _ body: (ProcessIdentity) async throws -> Result
    ) async throws -> Result {
        let agent = try ProcessLauncher.launch(
            try executable(),
            arguments: ["backup", "run", "--to", folder + "/backup"] + options + clientArguments,
            log: folder + "/agent.log")
        defer { agent.killAndReap() }
        return try await withInterruptCleanUp(
            { agent.killAndReap() }, body: { try await body(agent) })
    }
}

extension TenonClient {
    /// Waits until the agent that logs in `folder` has a round at or above `version`.
    func awaitBackup(of version: Timestamp, loggingIn folder: String) async throws {
        var last = Timestamp.zero
        var since = ContinuousClock.now
        while case let record = try await describe().backups.first,
            record?.completeThrough ?? .zero < version
        {
            if let held = record?.heldFrom, held > last { (last, since) = (held, .now) }
            guard ContinuousClock.now < since + .seconds(60) else {
                throw ClusterError.notServing(
                    seconds: 60,
                    reason: "the agent says: "
                        + LocalFile.tail(folder + "/agent.log", lines: 3))
            }
            // Nodes do not announce changes of the directory to clients.
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}
