import TenonBackup
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonOperations
import TenonWire

/// The two clusters of a drill with a standby, and the commands that an operator gives them.
struct PairStage: Sendable {
    /// The longest time for a command, in seconds.
    private static let commandSecondsMax = 120

    let pair: LocalPair
    let runner: DrillRunner

    /// Runs `body` with a new pair. The standby has other tablets than the primary.
    static func with(_ runner: DrillRunner, _ body: (PairStage) async throws -> Void) async throws {
        try await runner.withNewCluster { first in
            let request = LocalCluster.Request(
                nodes: first.layout.nodes.count, tablets: 2, serveOptions: first.layout.serveOptions
            )
            let pair = try await LocalPair(startingBeside: first, as: request)
            for cluster in pair.clusters where runner.plan.isEncrypted {
                _ = try await cluster.withClient {
                    try await $0.changeKeys(.enable(.aes256GCM), patience: .seconds(120))
                }
            }
            runner.progress("copying the primary to its standby")
            try await pair.serve()
            try await body(PairStage(pair: pair, runner: runner))
        }
    }

    /// The output of the last command.
    var log: String { runner.folder + "/command.log" }

    /// Starts `tenon standby` for a cluster.
    func launch(_ words: [String], for cluster: LocalCluster) throws -> ProcessIdentity {
        try LocalFile.remove(log)
        return try ProcessLauncher.launch(
            cluster.executable(), arguments: ["standby"] + words + cluster.clientArguments, log: log
        )
    }

    /// Runs `tenon standby` for a cluster. The roles tell whether it has succeeded.
    func command(_ words: [String], for cluster: LocalCluster) async throws {
        await finish(try launch(words, for: cluster))
    }

    func finish(_ command: ProcessIdentity) async {
        _ = await command.ends(withinSeconds: Self.commandSecondsMax)
        command.killAndReap()
    }

    func side(_ cluster: LocalCluster) async throws -> Side {
        try await cluster.withClient { try await Side($0) }
    }

    /// Whether a cluster is the primary, and its partner the standby.
    func isSettled(on cluster: LocalCluster) async throws -> Bool {
        let roles = [try await side(cluster), try await side(pair.partner(of: cluster))]
        return roles.map(\.pairing.role) == [.primary, .standby]
    }

    /// Throws unless the last command has left this cluster as the primary.
    func requireSettled(on cluster: LocalCluster) async throws {
        guard try await !isSettled(on: cluster) else { return }
        throw ClusterError.badSetting("the command says: " + LocalFile.tail(log, lines: 2))
    }

    func switchOver(to cluster: LocalCluster) async throws {
        try await awaitBackups()
        try await command(["switch-over"] + cluster.asTarget, for: cluster)
        try await requireSettled(on: cluster)
    }

    /// Waits until both agents report again, for example after a restart.
    func awaitBackups() async throws {
        for cluster in pair.clusters {
            try await cluster.withClient { client in
                try await Polling.require(
                    withinSeconds: 60, every: .milliseconds(50),
                    else: "an agent says: " + LocalFile.tail(cluster.logPath(of: .agent), lines: 2)
                ) {
                    let recent = try await client.wallTime().later(by: .seconds(1))
                    return try await client.describeAtLeader().backups.contains {
                        recent < $0.silentFrom && $0.completeThrough > .zero
                    }
                }
            }
        }
    }

    /// Returns the number of keys in which the standby differs.
    func differences(in standby: LocalCluster) async throws -> UInt64 {
        try await standby.withClient { client in
            var side = try await Side(client)
            let now = Timestamp(try await client.wallTime())
            try await side.awaitFollower { $0.through >= now }
            return try await side.compare().differences
        }
    }
}

extension LocalCluster {
    /// The arguments that name this cluster as the next primary.
    var asTarget: [String] { ["--to", endpoints.joined(separator: ",")] }
}
