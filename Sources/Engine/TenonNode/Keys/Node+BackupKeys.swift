import TenonCore
import TenonRaft
import TenonWire

/// The keys of backups, which the directory's leader creates on demand and all nodes keep.
extension Node {
    /// The time after an order to export within which its sender gets the keys.
    private static let exportWindow = TimeSpan.seconds(60)
    private static let keysSpread = Refusal(
        .unavailable, "too few nodes have saved the keys of backups: see `tenon key status`",
        retryAfterMilliseconds: 50)

    func announceBackupKeys(now: Instant) {
        guard opening.folderKeys != nil, disk.backupKeys.beginAnnouncement(now: now) else { return }
        let message = BackupKeyMessage.have(digest: disk.backupKeys.digest)
        for link in peers.links { tell(.backupKeys(message), to: link.node) }
    }

    func handle(_ message: BackupKeyMessage, from node: NodeID, now: Instant) {
        guard let saved = opening.folderKeys?.ledger.backupKeys else { return }
        switch message {
        case .have(let digest):
            disk.backupKeys.note(digest, of: node)
            if digest != disk.backupKeys.digest { tell(.backupKeys(.keys(saved)), to: node) }
        case .keys(let records): keep(backupKeys: records, now: now)
        }
    }

    private func keep(backupKeys records: [KeyRecord], now: Instant) {
        guard let plan = disk.vault?.plan, let maker = disk.vault?.maker else { return }
        disk.vault?.change {
            $0.merge(backupKeys: records)
            // A node that was away may still send the key of a destroyed keyspace.
            $0.follow(plan, for: [], maker)
        }
        runKeyRound(now: now)
    }

    /// Returns the answer of the directory's leader to a request for the keys of backups.
    func answer(_ request: KeyRequest, of caller: Caller, on tablet: Tablet, now: Instant) -> Answer
    {
        do throws(Refusal) {
            if let refusal = refusalUnlessDirectoryIsLed(tablet) { throw refusal }
            guard let plan = cluster.directory.encryption else { return document([]) }
            if request == .export { try requireExportOrder(of: caller, in: plan) }
            // A certificate of destruction must not miss an agent.
            guard request != .forBackup || plan.hasAgent(caller.credential.holder) else {
                throw Refusal(.denied, "the agent is not enrolled: run `tenon backup run` again")
            }
            runKeyRound(now: now)
            var records = try durableBackupKeys(tablet)
            if request == .list {
                for place in records.indices { records[place].material = .empty }
                return document(records)
            }
            try createBackupKeys(plan, besides: records, now: now)
            records = try durableBackupKeys(tablet).filter {
                $0.hasMaterial && !plan.isDestroyed($0.keyspace)
            }
            if request == .export {
                for place in records.indices { records[place].isExported = true }
                keep(backupKeys: records, now: now)
                // A certificate of destruction must not miss an export.
                _ = try durableBackupKeys(tablet)
            }
            return document(records)
        } catch {
            return .refusal(error)
        }
    }

    private func document(_ records: [KeyRecord]) -> Answer {
        .document(WireList(records).encoded())
    }

    private func requireExportOrder(of caller: Caller, in plan: EncryptionPlan) throws(Refusal) {
        guard let order = plan.exports.last(where: { $0.name == "\(caller.credential.holder)" }),
            let time = clock.time, time <= order.time.later(by: Node.exportWindow)
        else {
            throw Refusal(.denied, "no export of keys is ordered: run `tenon key export` again")
        }
    }

    /// Returns the keys, if a majority of the directory's voters has them on disk (Rule K4).
    private func durableBackupKeys(_ directory: Tablet) throws(Refusal) -> [KeyRecord] {
        guard let records = disk.vault?.ledger.backupKeys,
            records == opening.folderKeys?.ledger.backupKeys
        else { throw Node.keysSpread }
        let isSpread = directory.raft.membership.hasQuorum { voter in
            directory.node(of: voter).map { $0 == id || disk.backupKeys.isEqual(on: $0) } ?? false
        }
        guard isSpread || isPlanted(.backupKeyOnOneNode) else { throw Node.keysSpread }
        return records
    }

    private func createBackupKeys(_ plan: EncryptionPlan, besides known: [KeyRecord], now: Instant)
        throws(Refusal)
    {
        let newest = Dictionary(
            known.filter(\.hasMaterial).map { ($0.keyspace, $0.generation) }, uniquingKeysWith: max)
        let subjects =
            [(KeyspaceID.directory, "")]
            + cluster.directory.keyspaces.map {
                ($0.id, $0.name)
            }
        let due = subjects.filter { id, _ in
            newest[id].map { $0 < plan.generation(of: id) } ?? true && !plan.isDestroyed(id)
        }
        guard !due.isEmpty, let maker = disk.vault?.maker else { return }
        guard known.count + due.count <= KeyRecord.listMax else {
            throw Refusal(
                .invalid,
                "the cluster has \(known.count) keys of backups, and takes no more: restore it "
                    + "into a new cluster")
        }
        var new = maker.keys(for: due.map(\.0), plan, besides: known)
        for place in new.indices { new[place].name = due[place].1 }
        keep(backupKeys: new, now: now)
    }
}
