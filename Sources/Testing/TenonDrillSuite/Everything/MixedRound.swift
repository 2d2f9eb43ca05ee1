import TenonBackup
import TenonClient
import TenonCore
import TenonKeys
import TenonLocalCluster
import TenonText
import TenonWire

/// One round of the drill `everything`: load and faults beside a backup, and then two restores.
struct MixedRound {
    /// The name of the file with the output of the backup's agent, in the cluster's folder.
    static let agentLog = "agent.log"
    /// The lifetime of values that nobody replaces, so that they pass through splits and merges.
    private static let untouchedLifetime = TimeSpan.seconds(20)

    let stage: MixedStage
    let seed: UInt64
    let progress: (String) -> Void

    private var calls: MixedCalls { stage.calls }
    private var backupFolder: String { stage.cluster.directory + "/backup" }

    /// Runs the round. Afterwards, the journal of the stage has a complete history.
    func run() async throws {
        var faults = MixedFaults(on: stage, seed: seed)
        try await faults.prepare()
        let key = try RecoveryKey()
        _ = try await stage.obtain("the recovery key") {
            try await stage.client.direct(.key(.custody(.setRecipient(key.recipient))))
        }
        let options = ["--every", "2s", "--timeout", "60s"]
        try await stage.cluster.withBackupAgent(in: stage.cluster.directory, options) { agent in
            let (middle, end) = try await runLoad(under: &faults, beside: agent)
            try await read(calls.keyspace, named: "the keyspace", of: end)
            try await awaitBackup(of: end, by: agent)
            agent.killAndReap()
            progress("restoring the backup")
            try await restore(middle, with: nil)
            try await restore(end, with: key)
        }
    }

    /// Returns the version of a drawn write among the faults, and the version of the last write.
    private func runLoad(under faults: inout MixedFaults, beside agent: ProcessIdentity)
        async throws -> (middle: Version, end: Version)
    {
        let load = MixedLoad(calls: calls, lease: .seconds(2 * stage.cluster.layout.timerFactor))
        let start = try await stage.obtain("a watch") {
            try await calls.keyspace.watch(ScanRange(), inOrder: true).start
        }
        let watches = [true, false].map { inOrder in
            Task { await load.watch(after: start, inOrder: inOrder) }
        }
        defer { for task in watches { task.cancel() } }
        let firstWrite = try await load.run(seed: seed) {
            try await awaitBackup(of: fill(), by: agent)
            let firstWrite = stage.journal.nextTick()
            try await faults.run(progress)
            try await stage.wait(for: "an unknown outcome") {
                stage.journal.counts[.unknownOutcome] != nil
            }
            return firstWrite
        }
        let end = try await close()
        var random = SeededGenerator(seed: seed)
        let writes = stage.journal.history.writes.filter { $0.ticks.lowerBound > firstWrite }
        return (writes.compactMap(\.version).randomElement(using: &random) ?? end, end)
    }

    /// Writes values that the load never changes, and returns the last version.
    private func fill() async throws -> Version {
        var last = Version.zero
        for number in [1, 5, 8] {
            let lifetimes: [(Bytes, TimeSpan?)] = [
                (MixedKeys.account[number, "/owner"], nil),
                (MixedKeys.token[number, "/long"], .days(1)),
                (MixedKeys.token[number, "/short"], MixedRound.untouchedLifetime),
            ]
            for (key, lifetime) in lifetimes {
                last = try await stage.obtain("the first values") {
                    try await calls.write([calls.newPut(key, lifetime: lifetime)])
                }
            }
        }
        return last
    }

    /// Awaits the end of all short lifetimes and of both watches. Returns the last version.
    private func close() async throws -> Version {
        for key in stage.journal.history.keys where key >= MixedKeys.lock {
            try await stage.wait(for: "the expiry of \(key)") {
                let left = try await calls.keyspace.getWithLifetime(key)?.expiresIn
                return left.map { TimeSpan($0) > .days(1) / 2 } ?? true
            }
        }
        // The watches end with the first marks, so an unknown outcome must not be repeated.
        let marks = MixedKeys.endMarks.map { calls.newPut($0) }
        guard let end = try await calls.write(marks, timeout: .seconds(300)) else {
            throw DrillError("a write without a condition has failed")
        }
        stage.journal.record { $0.end = end }
        for watch in [MixedActivity.watch, .resumedWatch] {
            try await stage.wait(for: "the end of the \(watch)") {
                stage.journal.counts[watch] != nil
            }
        }
        return end
    }

    private func awaitBackup(of version: Version, by agent: ProcessIdentity) async throws {
        try await stage.wait(for: "the backup") {
            guard agent.state != .ended else {
                throw DrillError("the agent has ended: see \(MixedRound.agentLog)")
            }
            return try await stage.client.describe().backups.first?.completeThrough ?? .zero
                >= version
        }
    }

    /// Restores a version into a new keyspace, and records its content.
    ///
    /// - Parameter key: nil to use a new export instead.
    private func restore(_ version: Version, with key: RecoveryKey?) async throws {
        let client = stage.client
        let name = try await stage.obtain("the restore") {
            var stored = StoredKeys(recoveryKeys: key.map { [$0] } ?? [])
            if key == nil {
                try await client.direct(.key(.export))
                stored.exported = try await client.keys(.export)
            }
            let target = try await backupTarget(at: backupFolder, environment: [:])
                .unlocked(by: stored)
            let name = "restored-\(stage.journal.nextTick())"
            var options = Restore.Options()
            options.version = version
            options.keyspace = (calls.keyspace.name, name)
            options.expiry = .skip
            _ = try await Restore(from: target, to: client, options).run()
            return name
        }
        try await read(client.keyspace(name), named: "the restore", of: version)
        stage.journal.count(.restore)
    }

    private func read(_ keyspace: Keyspace, named name: String, of version: Version) async throws {
        let reader = MixedCalls(keyspace: keyspace, journal: stage.journal)
        try await stage.obtain(name) { try await reader.readCopy(named: name, of: version) }
    }
}
