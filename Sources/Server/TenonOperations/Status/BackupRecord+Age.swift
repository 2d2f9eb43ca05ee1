package import TenonCore
import TenonText
package import TenonWire

extension BackupRecord {
    /// Whether the backup has no full copy, or is behind its schedule.
    package func isLate(at time: WallTime) -> Bool {
        completeThrough == .zero || completeThrough.wallTime.later(by: objective) < time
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
