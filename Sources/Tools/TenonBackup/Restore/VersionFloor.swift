import TenonClient
import TenonCore
import TenonText

/// Keeps the versions of a restored cluster above those of its backup (Rule B6).
///
/// Keys of appends and fencing tokens contain versions. Programs may know all versions up to the
/// last round, also if an earlier second is restored.
struct VersionFloor {
    /// The largest difference between the times of two nodes (Rule S2).
    private static let clockErrorMax = TimeSpan.seconds(1)
    /// The longest time for which a restore waits instead of refusing.
    private static let waitMax = TimeSpan.seconds(30)

    /// The version of the backup's last round.
    let newest: Timestamp

    /// Returns the time until each tablet gives higher versions.
    ///
    /// - Parameter now: the time of the cluster.
    /// - Throws: ``BackupError`` if the wait would be long.
    func wait(at now: WallTime) throws -> TimeSpan {
        guard !isPlanted(.restoredVersionsGoBack) else { return .zero }
        let end = newest.wallTime.later(by: Self.clockErrorMax)
        let span = TimeSpan.milliseconds(Int(max(end, now).milliseconds - now.milliseconds))
        guard span <= Self.waitMax else { throw refusal(at: Timestamp(now)) }
        return span
    }

    /// Throws unless the version of a restored value is above the floor.
    func require(_ version: Timestamp) throws {
        guard version > newest else { throw refusal(at: version) }
    }

    private func refusal(at version: Timestamp) -> BackupError {
        BackupError(
            .refused,
            "the backup reaches \(newest.text), but the cluster's clock shows \(version.text), so "
                + "appends would land before restored ones, and fencing tokens would go back: wait, "
                + "or set the clocks of the nodes ahead and run `tenon clock accept`; if no program "
                + "compares old versions with new ones, give --allow-older-versions")
    }
}
