import TenonClient
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// Explains why a dropped keyspace stays: a backup still lacks its last changes.
struct BackupWait {
    private var isAnnounced = false

    /// Names the awaited backups once.
    ///
    /// - Throws: ``Exit/negative`` if the agent of one is silent, because the wait could take an hour.
    mutating func review(
        _ keyspace: Directory.Keyspace, in directory: Directory, _ client: TenonClient
    )
        async throws
    {
        guard let drop = directory.drops.first(where: { $0.keyspace == keyspace.id }),
            !directory.backups.isEmpty
        else { return }
        let now = try await client.wallTime()
        let awaited = directory.backups.filter { $0.holds(drop.version, at: now) }
        let remedy = { (backup: BackupRecord) in
            "if its agent \(backup.agent) is down, start it, or run `tenon backup end \(backup.name)`"
        }
        if let silent = awaited.first(where: { now >= $0.reportedAt.later(by: $0.objective) }) {
            Console.progressEnded()
            throw Exit.negative.reporting(
                "keyspace \(keyspace.name) refuses clients, but its data and its name stay for up to "
                    + "an hour, because the backup \(silent.name) lacks its last changes, and has not "
                    + "reported since \(silent.reportedAt.secondsText): \(remedy(silent))")
        }
        guard !exchange(&isAnnounced, with: true) else { return }
        for backup in awaited {
            Console.note(
                "waiting for the next round of the backup \(backup.name), which runs every "
                    + "\(backup.interval.text); \(remedy(backup))")
        }
    }
}
