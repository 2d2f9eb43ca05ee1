package import TenonCore
import TenonText
package import TenonWire

extension BackupRecord {
    /// The number of rounds that a backup may be behind, as in the alert `TenonBackupOld`.
    private static let roundsBehindMax: UInt64 = 5

    /// Whether the backup has no full copy, or is behind its schedule.
    package func isLate(at time: WallTime) -> Bool {
        let allowed = Self.roundsBehindMax * max(1_000, UInt64(interval.wholeMilliseconds))
        return completeThrough == .zero
            || completeThrough.wallTime.milliseconds + allowed < time.milliseconds
    }

    /// Returns the backup for the console.
    func json(at time: WallTime) -> JSON {
        let end = completeThrough.wallTime.milliseconds
        return [
            "name": .string(name), "late": .bool(isLate(at: time)),
            "completeThroughMs": end == 0 ? .null : .integer(end),
        ]
    }
}
