package import TenonCore

/// The input and the output of an agent.
extension BackupAgent {
    package struct Settings: Sendable {
        /// The name of a new backup. An existing backup keeps its name.
        package var name = "main"
        /// The name of the agent's host. With the target, it identifies the agent.
        package var host = ""
        /// Whether the agent makes a single backup. It then has a record of its own, and leaves the
        /// record of a regular agent alone.
        package var isOnce = false
        /// The time between two rounds.
        package var every = TimeSpan.seconds(60)
        /// The age at which the values of a range are copied again.
        package var fullEvery = TimeSpan.days(1)
        /// The time for which versions stay restorable; nil to keep all rounds.
        package var keep: TimeSpan?
        /// The rate of the copy; 0 for no limit.
        package var bytesPerSecond: UInt64 = 50 << 20
        /// Whether the backup has the access rules and the audit log, which need the role auditor.
        package var copiesRules = true
        /// The size at which a file ends, in bytes.
        var fileBytes = 8 << 20
        /// The size of the values after which a second replica confirms them, in bytes. A round can
        /// end at each of these points.
        var chunkBytes: UInt64 = 16 << 20
        /// The size of a page from which the agent reads the next pages at the same time, in bytes.
        /// After a smaller page, changes are rare, and most ranges would be empty.
        var densePageBytes: UInt64 = 16 << 10
        /// The size at which a file with audit records ends, in bytes.
        var auditFileBytes = 256 << 10
        /// The number of rounds after which the index is replaced.
        var roundsPerIndex = 64
        /// The smallest number of rounds between two searches for missing files.
        var roundsPerSurvey = 60

        package init() {}

        /// Returns the text by which the directory knows an agent of this host.
        func agent(at target: any BackupTarget) -> String { "\(host):\(target)" }
    }

    /// The result of a round.
    package struct Report: Sendable {
        package var through: Timestamp
        /// The size of the round's parts, in bytes.
        package var bytes: Int
        /// Whether the round can be restored.
        package var isComplete: Bool
        /// Whether values are left to copy, so that the next round should begin at once.
        package var isCut: Bool
        package var problems: [String]
        /// Whether the audit log is copied, the files are checked, and no round has a known damage.
        package var isWhole: Bool
        /// The warning if no export and no recovery key opens the round.
        package var keyWarning: String?
    }
}
