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
    struct Figures: Encodable, Sendable {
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

    private static let clients = 16
    private static let accounts: UInt64 = 1_000

    private let runner: DrillRunner
    private var figures = Figures()
    /// The entries of the load, also those that have failed.
    private var entries: [HistoryOperation] = []

    init(runner: DrillRunner) { self.runner = runner }

    mutating func run() async throws -> DrillReport {
        let runner = runner
        let second = try await runner.withNewCluster(at: "/old") { cluster in
            try await cluster.withClient { try await loseData(of: cluster, $0) }
        }
        try LocalFile.remove(runner.folder + "/old")
        runner.progress("restoring \(second.text) into a new cluster")
        try await runner.withNewCluster(at: "/new") { cluster in
            try await cluster.withClient { try await restore(second, $0) }
        }
        var report = figures.report
        report.operations = entries
        return report
    }

    /// Backs up under load, deletes all keys, and kills all nodes. Returns the second before.
    private mutating func loseData(of cluster: LocalCluster, _ client: TenonClient) async throws
        -> Timestamp
    {
        let keyspace = client.keyspace("default")
        let writer = RecordedClient(keyspace: keyspace)
        runner.progress("writing \(ByteSize.rounded(UInt64(runner.bytes)))")
        try await fill(keyspace).run()
        let second = try await load(of: writer).run(cancellingCalls: true) {
            try await backUpAndDelete(keyspace, of: cluster, client)
        }
        entries = writer.journal.take().operations
        return second
    }

    /// Returns a load that writes batches of 1,000 records of 1,000 random bytes, in all tablets.
    private func fill(_ keyspace: Keyspace) -> DrillLoad {
        let letters = ["0", "A", "V", "s"]
        let batches = runner.bytes / 1_000_000 + 1
        return .closed(clients: letters.count, seed: ~runner.seed, callsMax: batches) { turn in
            let records = (0..<1_000).map { number in
                let name = hexadecimal(UInt64(turn.serial * 1_000 + number), digits: 10)
                let key = Bytes("\(letters[turn.client])/\(name)")
                return (key: key, value: turn.random.value(words: 125))
            }
            try await keyspace.putMany(records, timeout: .seconds(120))
        }
    }

    /// Returns transactions that append an entry in one tablet, and change an account in another.
    private func load(of writer: RecordedClient) -> DrillLoad {
        .closed(clients: Self.clients, seed: runner.seed, pace: .pausing(.milliseconds(10))) {
            turn in
            let account = Bytes("1/account/\(turn.random.below(Self.accounts))")
            let value = turn.random.value(words: 12)
            let change: Operation =
                switch turn.random.below(10) {
                case 0: .delete(key: account, condition: .none)
                case 1: .deleteRange(from: account, to: account.prefixSuccessor)
                default: .put(key: account, value: value, condition: .none)
                }
            await writer.put(Bytes("journal/\(turn.client)/\(turn.number)"), value, with: change)
        }
    }

    private mutating func backUpAndDelete(
        _ keyspace: Keyspace, of cluster: LocalCluster, _ client: TenonClient
    ) async throws -> Timestamp {
        runner.progress("backing up under load, and killing the agent once")
        let options = ["--every", "1s"]
        try await cluster.withBackupAgent(in: runner.folder, options) { _ in
            try await Task.sleep(for: .seconds(2))
        }
        let (second, digest, deleted) = try await cluster.withBackupAgent(
            in: runner.folder, options
        ) { [self] _ in
            try await client.awaitBackup(of: Timestamp(.now), loggingIn: runner.folder)
            try await Task.sleep(for: .seconds(3))
            let second = Timestamp(
                WallTime(milliseconds: (WallTime.now.milliseconds / 1_000 - 1) * 1_000))
            try await keyspace.holdHistory(of: ScanRange(), at: second)
            try await keyspace.deleteAll()
            let deleted = Timestamp(.now)
            let digest = try await RestoreDrill.digest(of: keyspace, at: second)
            try await client.awaitBackup(of: deleted, loggingIn: runner.folder)
            cluster.kill()
            return (second, digest, deleted)
        }
        figures.restoredTo = second.text
        figures.digestBefore = digest
        figures.deletedAt = deleted.text
        return second
    }

    private mutating func restore(_ second: Timestamp, _ client: TenonClient) async throws {
        var options = Restore.Options()
        options.version = second
        let begin = DrillClock.now
        let target = try backupTarget(at: runner.folder + "/backup", environment: [:])
        let restored = try await Restore(from: target, to: client, options).run()
        figures.restoreSeconds = DrillClock.now.since(begin).seconds
        figures.bytes = restored.keyspaces.reduce(0) { $0 + $1.bytes }
        figures.secondsPerGiB = DrillReport.rounded(
            figures.restoreSeconds * Double(1 << 30) / Double(max(1, figures.bytes)))
        let keyspace = client.keyspace("default")
        figures.digestAfter = try await RestoreDrill.digest(of: keyspace, at: nil)
        // A write that has failed is no promise.
        let acknowledged = entries.filter { $0.result == .ok }
        let promised = acknowledged.filter { $0.version ?? .zero <= second }
        figures.acknowledged = promised.count
        figures.lost = try await keyspace.lostWrites(in: promised).count
        let later = acknowledged.filter { $0.version ?? .zero > second }.compactMap(\.key)
        figures.tooNew = try await keyspace.contents(of: later).values.count { $0 != nil }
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

extension RestoreDrill.Figures {
    /// The judged figures. They are never inconclusive, because this drill has no bound for a time.
    var report: DrillReport {
        var report = DrillReport(self)
        report.check(lost: lost, of: acknowledged)
        report.check(
            "No later write is restored", tooNew == 0,
            else: "\(tooNew) writes are newer than the chosen second")
        report.check(
            "The digests are equal", digestBefore == digestAfter, else: "the digests differ")
        report.rtoSeconds = restoreSeconds
        report.state("Bad delete", deletedAt)
        report.state("Restored to", restoredTo)
        report.state("Data", ByteSize.rounded(UInt64(bytes)))
        report.state("Restore", "\(restoreSeconds) s, \(secondsPerGiB) s per GiB")
        report.state("Digest before", digestBefore)
        report.state("Digest after", digestAfter)
        report.notes = [
            "note: the RTO is the time of the restore, without the start of the new cluster",
            "note: RPO and lost writes count only the writes up to the chosen second",
        ]
        return report
    }
}
