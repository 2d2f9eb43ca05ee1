import TenonClient
import TenonCore
import TenonText
import TenonWire

extension Directory {
    /// Returns the findings about all backups.
    ///
    /// - Parameter time: the cluster's time; nil if no node answers.
    func backupFindings(at time: WallTime?) -> [Finding] {
        damagedBackups + (time.map(lateBackups) ?? [])
    }

    /// A backup without a full copy has no recovery point yet, and its own alert.
    private func lateBackups(at time: WallTime) -> [Finding] {
        let regular = backups.filter { $0.name != BackupRecord.onceName }
        return regular.filter { $0.completeThrough > .zero && isLate($0, at: time) }.map { backup in
            Finding(
                kind: .backupLate,
                reason: "the backup \(backup.name) misses its RPO of \(backup.objective.text): it "
                    + "ends at \(backup.completeThrough.text), so start or check its agent \(backup.agent)",
                remedies: [.look(["backup", "list", "--from", "BACKUP"])])
        }
    }

    /// A finding for each backup whose agent has found a damaged or missing file (Rule B5).
    private var damagedBackups: [Finding] {
        backups.compactMap { backup in
            guard let damage = backup.check?.damage else { return nil }
            let effect =
                backup.completeThrough == .zero
                ? "cannot be restored until its agent has made a full backup"
                : "cannot restore some earlier times"
            return Finding(
                kind: .backupDamaged, reason: "the backup \(backup.name) \(effect): \(damage)",
                remedies: [.look(["backup", "verify", "--from", "BACKUP"])])
        }
    }
}
