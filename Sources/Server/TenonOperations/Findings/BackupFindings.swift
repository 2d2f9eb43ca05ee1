import TenonCore
import TenonWire

extension Directory {
    /// A finding for each backup whose agent has found a damaged or missing file (Rule B5).
    var backupFindings: [Finding] {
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
