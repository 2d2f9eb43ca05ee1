package import TenonCore
import TenonText
package import TenonWire

extension Directory {
    /// The longest interval of an agent, and so between two states of a healthy standby.
    private static let standbyStepMax = TimeSpan.seconds(600)

    /// Whether a backup has no full copy, or is behind its schedule.
    package func isLate(_ backup: BackupRecord, at time: WallTime) -> Bool {
        guard backup.completeThrough > .zero else { return true }
        // A new primary's backup is as old as its last state as the standby.
        let end = max(backup.completeThrough, pairing?.stamp ?? .zero).wallTime
        let due = end.later(by: backup.objective)
        guard let standby else { return due < time }
        // The agent of a standby can only copy the states that the follower brings. In between, it
        // reports that it has nothing to do.
        guard due < time, backup.completeThrough < standby.readAt else { return false }
        return backup.reportedAt.later(by: backup.objective) < time
            || due.later(by: Self.standbyStepMax) < time
    }

    /// Returns a backup for the console.
    func json(of backup: BackupRecord, at time: WallTime) -> JSON {
        let end = backup.completeThrough.wallTime.milliseconds
        return [
            "name": .string(backup.name), "late": .bool(isLate(backup, at: time)),
            "completeThroughMs": end == 0 ? .null : .integer(end),
        ]
    }
}
