import Foundation
import TenonBackup
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonText
import TenonWire

/// The drill `restore`: a bad delete at a known second, the loss of all nodes, and a restore of the
/// second before into a new cluster.
///
/// The agent is a process, which the drill kills once. The expected digest comes from a scan of the
/// old cluster at the chosen second, so it does not depend on the backup.
struct RestoreDrill: OwnLoadDrill {
    /// The figures for the JSON of `--report`.
    struct Report: Encodable, Sendable {
        var deletedAt = ""
        var restoredTo = ""
        /// The writes that were acknowledged with a version up to the chosen second.
        var acknowledged = 0
        var lost = 0
        /// The restored writes with a later version.
        var tooNew = 0
        var digestBefore = ""
        var digestAfter = ""
        /// The size of the restored keys and values.
        var bytes = 0
        /// The time for the check of the files, the writes and the comparison.
        var restoreSeconds = 0.0
        var secondsPerGiB = 0.0
    }

    private let runner: DrillRunner
    private var report = Report()
    private var journal: [JournalLoad.Entry] = []

    init(runner: DrillRunner) { self.runner = runner }

    mutating func run() async throws -> DrillResult {
        let runner = runner
        let second = try await runner.withNewCluster(at: "/old") { cluster in
            try await cluster.withClient { try await loseData(of: cluster, $0) }
        }
        try LocalFile.remove(runner.folder + "/old")
        runner.progress("restoring \(second.text) into a new cluster")
        try await runner.withNewCluster(at: "/new") { cluster in
            try await cluster.withClient { try await restore(second, $0) }
        }
        return report.result
    }

    /// Backs up under load, deletes all keys, and kills all nodes. Returns the second before.
    private mutating func loseData(of cluster: LocalCluster, _ client: TenonClient) async throws
        -> Timestamp
    {
        let keyspace = client.keyspace("default")
        let load = JournalLoad(keyspace: keyspace, seed: runner.seed)
        runner.progress("writing \(ByteSize.rounded(UInt64(runner.bytes)))")
        try await load.fill(bytes: runner.bytes)
        let writers = Task { try await load.run() }
        defer { writers.cancel() }
        runner.progress("backing up under load, and killing the agent once")
        let options = ["--every", "1s"]
        try await cluster.withBackupAgent(in: runner.folder, options) { _ in
            try await Task.sleep(for: .seconds(2))
        }
        let (second, digest, deleted) = try await cluster.withBackupAgent(
            in: runner.folder, options
        ) { [self] _ in
            try await awaitBackup(of: Timestamp(.now), client)
            try await Task.sleep(for: .seconds(3))
            let second = Timestamp(
                WallTime(milliseconds: (WallTime.now.milliseconds / 1_000 - 1) * 1_000))
            try await keyspace.holdHistory(of: ScanRange(), at: second)
            try await keyspace.deleteAll()
            let deleted = Timestamp(.now)
            let digest = try await RestoreDrill.digest(of: keyspace, at: second)
            try await awaitBackup(of: deleted, client)
            cluster.kill()
            return (second, digest, deleted)
        }
        (report.restoredTo, report.digestBefore) = (second.text, digest)
        report.deletedAt = deleted.text
        writers.cancel()
        journal = try await writers.value
        return second
    }

    private func awaitBackup(of version: Timestamp, _ client: TenonClient) async throws {
        var (last, since) = (Timestamp.zero, ContinuousClock.now)
        while case let record = try await client.describe().backups.first,
            record?.completeThrough ?? .zero < version
        {
            if let held = record?.heldFrom, held > last { (last, since) = (held, .now) }
            guard ContinuousClock.now < since + .seconds(60) else {
                throw ClusterError.notServing(
                    seconds: 60,
                    reason: "the agent says: "
                        + LocalFile.tail(runner.folder + "/agent.log", lines: 3))
            }
            // Nodes do not announce changes of the directory to clients.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    private mutating func restore(_ second: Timestamp, _ client: TenonClient) async throws {
        var options = Restore.Options()
        options.version = second
        let begin = DrillClock.now
        let target = try backupTarget(at: runner.folder + "/backup", environment: [:])
        let restored = try await Restore(from: target, to: client, options).run()
        report.restoreSeconds = DrillClock.now.since(begin).seconds
        report.bytes = restored.keyspaces.reduce(0) { $0 + $1.bytes }
        report.secondsPerGiB = DrillReport.rounded(
            report.restoreSeconds * Double(1 << 30) / Double(max(1, report.bytes)))
        let keyspace = client.keyspace("default")
        report.digestAfter = try await RestoreDrill.digest(of: keyspace, at: nil)
        var found: [Bytes: StoredValue] = [:]
        for try await item in keyspace.scan(prefix: "journal/") { found[item.key] = item.value }
        let promised = journal.filter { $0.version <= second }
        report.acknowledged = promised.count
        report.lost = promised.count { DrillMeasures.isLost($0.version, found: found[$0.key]) }
        report.tooNew = journal.count { $0.version > second && found[$0.key] != nil }
    }

    private static func digest(of keyspace: Keyspace, at version: Version?) async throws -> String {
        var digest = Digest()
        for try await item in keyspace.scan(at: version) {
            digest.combine(item.key)
            digest.combine(item.value.bytes)
        }
        return digest.description
    }
}

extension RestoreDrill.Report {
    /// The judged figures. They are never inconclusive, because this drill has no bound for a time.
    var result: DrillResult {
        let size = ByteSize.rounded(UInt64(bytes))
        var result = DrillResult(
            self, acknowledged: acknowledged, lost: lost,
            checks: [
                DrillResult.loss(of: lost),
                (tooNew > 0, false, "\(tooNew) writes are newer than the chosen second"),
                (digestBefore != digestAfter, false, "the digests differ"),
                (acknowledged == 0, false, "no write was acknowledged"),
            ],
            lines: """
                bad delete at \(deletedAt), restored to \(restoredTo)
                digest before \(digestBefore), after \(digestAfter)
                \(size) in \(restoreSeconds) s: \(secondsPerGiB) s per GiB
                """)
        result.summary.rtoSeconds = restoreSeconds
        result.summary.facts = [
            .init("Bad delete", deletedAt), .init("Restored to", restoredTo), .init("Data", size),
            .init("Digest before", digestBefore), .init("Digest after", digestAfter),
        ]
        result.summary.notes += [
            "the RTO is the time of the restore, without the start of the new cluster",
            "RPO and lost writes count only the writes up to the chosen second",
        ]
        return result
    }
}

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
