package import TenonCore
import TenonWire

/// The records of backups (Rule B1).
extension DirectoryState {
    /// Decodes the value of ``DirectoryKey/backups``.
    static func backups(from reader: inout ByteReader) throws(DecodingError) -> [BackupRecord] {
        var records: [BackupRecord] = try reader.list("backups", atMost: BackupRecord.keptMax)
        if !reader.isAtEnd { try records.readChecks(from: &reader) }
        return records
    }

    /// Returns all records after an order.
    func backups(after order: BackupOrder, at time: WallTime) throws(Refusal) -> [BackupRecord] {
        var record: BackupRecord
        switch order {
        case .end(let name): return directory.backups.filter { $0.name != name }
        case .begin(let new):
            try requireVacancy(for: new, at: time)
            record = new
        case .progress(let new):
            guard directory.backups.contains(where: { $0.name == new.name && $0.run == new.run })
            else {
                throw invalid(
                    "another agent has taken over the backup \(new.name), or it was ended")
            }
            record = new
        }
        record.reportedAt = time
        if !record.holds(at: time) { record.heldFrom = Timestamp(time) }
        return (directory.backups.filter { $0.name != record.name } + [record])
            .sorted { $0.name < $1.name }
    }

    private func requireVacancy(for new: BackupRecord, at time: WallTime) throws(Refusal) {
        guard let old = directory.backups.first(where: { $0.name == new.name }) else {
            guard Limits.isName(new.name), directory.backups.count < BackupRecord.keptMax else {
                throw invalid(
                    "the directory keeps \(BackupRecord.keptMax) backups with simple names")
            }
            return
        }
        guard old.agent == new.agent || time >= old.silentFrom else {
            throw invalid(
                "the backup \(old.name) has the agent \(old.agent): give another --name, or stop "
                    + "that agent and run `tenon backup end \(old.name)`")
        }
    }

    /// Whether the tablet of a dropped keyspace must stay, because a backup lacks its last changes.
    package func isAwaitedByBackup(_ id: TabletID, at time: WallTime) -> Bool {
        guard let tablet = tablet(id), let drop = version(of: .keyspace(tablet.keyspace)) else {
            return false
        }
        if directory.encryption?.isDestroyed(tablet.keyspace) == true { return false }
        return directory.backups.contains { $0.holds(drop, at: time) }
    }
}
