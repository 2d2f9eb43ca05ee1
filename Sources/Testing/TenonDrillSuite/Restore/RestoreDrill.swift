import Foundation
import TenonBackup
import TenonClient
import TenonLocalCluster
import TenonText
import TenonWire

/// The drill `restore`: a bad delete at a known second, the loss of all nodes, and a restore of the
/// second before into a new cluster.
///
/// The agent is a process, which the drill kills once. The expected digest comes from a scan of the
/// old cluster at the chosen second, so it does not depend on the backup.
package struct RestoreDrill {
    /// The result, as the JSON of `--report`.
    package struct Report: Encodable, Sendable {
        var drill = DrillPlan.restore.name
        var injection = Injection.badDelete
        package var negativeControl: String?
        var commit = BuildCommit.current
        var seed: UInt64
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
        package var failures: [String] = []
        package var passed = false
        /// Never inconclusive, because this drill has no bound for a time.
        package var verdict = DrillVerdict.failed
    }

    private let setup: DrillSetup
    private let load = JournalLoad()
    private var report: Report

    package init(_ setup: DrillSetup) {
        self.setup = setup
        report = Report(seed: setup.seed)
    }

    /// Runs the drill with about `bytes` of data.
    package mutating func run(bytes: Int) async throws -> Report {
        let second = try await LocalCluster.withOwned(
            directory: setup.folder + "/old", request: setup.request
        ) {
            cluster in
            try await cluster.withClient { client in
                setup.progress("writing \(ByteSize.rounded(UInt64(bytes)))")
                try await JournalLoad.fill(
                    client.keyspace("default"), bytes: bytes, seed: report.seed)
                return try await loseData(of: cluster, client)
            }
        }
        try LocalFile.remove(setup.folder + "/old")
        setup.progress("restoring \(second.text) into a new cluster")
        try await LocalCluster.withOwned(directory: setup.folder + "/new", request: setup.request) {
            cluster in
            try await cluster.withClient { try await restore(second, $0) }
        }
        report.failures = [
            report.lost > 0 ? "\(report.lost) acknowledged writes lost" : nil,
            report.tooNew > 0 ? "\(report.tooNew) writes are newer than the chosen second" : nil,
            report.digestBefore != report.digestAfter ? "the digests differ" : nil,
            report.acknowledged == 0 ? "no write was acknowledged" : nil,
        ].compactMap(\.self)
        report.passed = report.failures.isEmpty
        report.verdict = report.passed ? .passed : .failed
        return report
    }

    /// Backs up under load, deletes all keys, and kills all nodes. Returns the second before.
    private mutating func loseData(of cluster: LocalCluster, _ client: TenonClient) async throws
        -> Timestamp
    {
        let keyspace = client.keyspace("default")
        let writers = Task { [load, seed = report.seed] in await load.run(on: keyspace, seed: seed)
        }
        defer { writers.cancel() }
        setup.progress("backing up under load, and killing the agent once")
        try await withAgent(of: cluster) { try await Task.sleep(for: .seconds(2)) }
        let (second, digest, deleted) = try await withAgent(of: cluster) { [self] in
            try await awaitBackup(of: Timestamp(.now), client)
            try await Task.sleep(for: .seconds(3))
            let second = Timestamp(
                WallTime(milliseconds: (WallTime.now.milliseconds / 1_000 - 1) * 1_000))
            try await keyspace.holdHistory(of: ScanRange(), at: second)
            try await keyspace.deleteRange(prefix: "")
            let deleted = Timestamp(.now)
            let digest = try await RestoreDrill.digest(of: keyspace, at: second)
            try await awaitBackup(of: deleted, client)
            cluster.kill()
            return (second, digest, deleted)
        }
        (report.restoredTo, report.digestBefore) = (second.text, digest)
        report.deletedAt = deleted.text
        return second
    }

    /// Runs `body` beside an agent, and then kills the agent.
    private func withAgent<Result>(of cluster: LocalCluster, _ body: () async throws -> Result)
        async throws -> Result
    {
        let agent = try ProcessLauncher.launch(
            try cluster.executable(),
            arguments: ["backup", "run", "--to", setup.folder + "/backup", "--every", "1s"]
                + cluster.clientArguments, log: setup.folder + "/agent.log")
        defer { agent.killAndReap() }
        return try await withInterruptCleanUp({ agent.killAndReap() }, body: body)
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
                        + LocalFile.tail(setup.folder + "/agent.log", lines: 3))
            }
            // Nodes do not announce changes of the directory to clients.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    private mutating func restore(_ second: Timestamp, _ client: TenonClient) async throws {
        var options = Restore.Options()
        options.version = second
        let begin = DrillClock.now
        let target = try backupTarget(at: setup.folder + "/backup", environment: [:])
        let restored = try await Restore(from: target, to: client, options).run()
        report.restoreSeconds = DrillClock.now.since(begin).seconds
        report.bytes = restored.keyspaces.reduce(0) { $0 + $1.bytes }
        report.secondsPerGiB = DrillReport.rounded(
            report.restoreSeconds * Double(1 << 30) / Double(max(1, report.bytes)))
        let keyspace = client.keyspace("default")
        report.digestAfter = try await RestoreDrill.digest(of: keyspace, at: nil)
        var journal: Set<Bytes> = []
        for try await item in keyspace.scan(prefix: "journal/") { journal.insert(item.key) }
        let writes = load.acknowledged
        report.acknowledged = writes.count { $0.version <= second }
        report.lost = writes.count { $0.version <= second && !journal.contains($0.key) }
        report.tooNew = writes.count { $0.version > second && journal.contains($0.key) }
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
    /// The report for the terminal.
    package var text: String {
        """
        bad delete at \(deletedAt), restored to \(restoredTo)
        digest before \(digestBefore), after \(digestAfter)
        \(ByteSize.rounded(UInt64(bytes))) in \(restoreSeconds) s: \(secondsPerGiB) s per GiB
        \(passed ? "PASSED: lost 0 of \(acknowledged)" : "FAILED: " + failures.joined(separator: "; "))
        """
    }
}
