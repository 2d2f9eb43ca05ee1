import TenonCore
import TenonWire

/// Finds the notices that the audit log records: each damage, and the end of its repair.
struct RepairTrail {
    /// The tablets whose next snapshot ends a repair. Other snapshots only move or renew a copy.
    private var damaged: Set<TabletID> = []

    /// Returns nil for a notice that needs no record.
    mutating func auditVerb(of notice: Notice) -> String? {
        switch notice.event {
        case .logDamaged, .storeDamaged, .fileDamaged, .replicaQuarantined, .digestsDiffer:
            if let tablet = notice.tablet { damaged.insert(tablet) }
            return "damage"
        case .logRepaired, .snapshotInstalled, .replicaRemoved:
            let wasDamaged = notice.tablet.flatMap { damaged.remove($0) } != nil
            return wasDamaged || notice.event == .logRepaired ? "repair" : nil
        default: return nil
        }
    }
}
