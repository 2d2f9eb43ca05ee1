import TenonCore

/// The file `check`: the progress and the result of the agent's checks. The agent replaces the file
/// after each round, so a new agent continues the checks.
struct CheckState: SealedFile {
    static let name = "check"

    /// A file that a restore cannot use.
    struct Damage: Codable, Hashable, Sendable {
        /// The version of the round that names the file.
        @Stored var round: Timestamp
        /// The name of the file; nil for the round's manifest.
        var file: String?
        /// The problem for people.
        var text: String
        /// The version of the round after which the agent has found the damage.
        @Stored var foundAt: Timestamp
        /// True if the target has failed to read the file, so that a later read may succeed.
        var isFailedRead: Bool?
    }

    /// A pass that reads the files of some rounds, from the newest round to the oldest.
    struct Pass: Codable, Hashable, Sendable {
        /// The version of the next round to read; nil between two passes.
        var round: Stored<Timestamp>?
        /// The number of files of this round that are read.
        var filesRead = 0
        @Stored var beganAt = Timestamp.zero

        /// Begins at the round of `now`, unless a pass is under way.
        mutating func begin(at now: Timestamp) {
            guard round == nil else { return }
            self = Pass(round: Stored(wrappedValue: now), beganAt: now)
        }
    }

    /// The damage in the newest round that has any. A full backup after this round needs no older
    /// file, so one entry is enough.
    var damage: Damage?
    /// The read that has ended the last step. It is a damage if it also fails in the next step.
    var failedRead: Damage?
    /// The pass over the rounds that a restore of the last round needs.
    var needed = Pass()
    /// The pass over all older rounds.
    var older = Pass()
    /// The name of the last manifest, so that its loss shows also without ``NewestRound``.
    var lastManifest: String?
    /// The oldest round that the last round needs. Its loss would look like a removal of old rounds.
    var firstNeeded: Stored<Timestamp>?
    /// The last file of the audit log, which no other file names.
    var lastAuditFile: AuditFile.Place?
}
