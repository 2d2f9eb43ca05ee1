package import TenonCore
import TenonDataDirectory
package import TenonLog
import TenonNode
import TenonRaft
import TenonReplica
package import TenonWire

/// Applies a plan to the data folder of a survivor (Rule C10), in four steps:
///
/// | Step | If the process crashes after the step |
/// |---|---|
/// | Write the plan into the folder | The node does not start. The same call continues the plan |
/// | Append the new entries and notes to the log | The same call skips existing entries |
/// | Save the new epoch in the node's identity | The same call only deletes the plan |
/// | Delete the plan from the folder | The recovery of this folder is complete |
///
/// After the recovery, a tablet serves only if a majority of its new configuration is in the new
/// epoch.
package enum FolderRecovery {
    /// The largest size of a plan's file, in bytes.
    static let fileBytesMax = 256 << 20

    package enum Outcome: Hashable, Sendable {
        /// The recovery of the folder is complete. This number of tablets continues from its
        /// copies.
        case applied(tablets: Int)
        /// The folder was already in the plan's epoch.
        case alreadyApplied
    }

    /// Applies the part of `plan` that concerns the folder's node. All changes are durable when the
    /// call returns. Blocks the thread.
    ///
    /// - Parameter configuration: the sizes of the log's segments. If nil, the sizes come from the
    ///   segment files.
    /// - Throws: ``RecoveryError``, an error of a data folder. Afterwards, either no step was done,
    ///   or the plan is in the folder and the same call continues the plan.
    package static func apply(
        _ plan: RecoveryPlan, to directory: String, fileSystem: any FileSystem,
        log configuration: LogConfiguration? = nil, masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) -> Outcome {
        var folder = try SurvivorFolder.lock(directory, fileSystem, masterKey)
        let file = PlanFile(directory: directory, fileSystem: fileSystem, keys: folder.keys)
        try check(folder.identity, of: directory, against: plan)
        let underWay = try file.read()
        if let underWay, underWay != plan { throw .otherPlanUnderWay(directory: directory) }
        if folder.identity.epoch == plan.newEpoch {
            if underWay != nil { try file.remove() }
            return .alreadyApplied
        }
        let own = plan.tablets.filter { $0.chosen.node == folder.identity.node }
        let survivor = try SurvivorFolder(
            folder, fileSystem: fileSystem, configuration: configuration)
        let records = try survivor.records(of: plan) + survivor.divergenceNotes(after: plan)
        if underWay == nil { try file.write(plan) }
        if !records.isEmpty { try survivor.append(records) }
        try begin(plan, in: &folder, fileSystem)
        try file.remove()
        return .applied(tablets: own.count)
    }

    /// Writes `plan` into the folder of a survivor, but does not apply it. The node then does not
    /// start before ``apply(_:to:fileSystem:log:)`` has applied the plan. Blocks the thread.
    ///
    /// - Throws: ``RecoveryError``, an error of a data folder.
    package static func save(
        _ plan: RecoveryPlan, in directory: String, fileSystem: any FileSystem,
        masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) {
        let folder = try SurvivorFolder.lock(directory, fileSystem, masterKey)
        defer { withExtendedLifetime(folder) {} }
        try check(folder.identity, of: directory, against: plan)
        let file = PlanFile(directory: directory, fileSystem: fileSystem, keys: folder.keys)
        guard let underWay = try file.read() else { return try file.write(plan) }
        guard underWay == plan else { throw .otherPlanUnderWay(directory: directory) }
    }

    /// Checks that the folder belongs to a stopped survivor of `plan`. Blocks the thread.
    package static func rehearse(
        _ plan: RecoveryPlan, in directory: String, fileSystem: any FileSystem,
        masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) {
        try check(
            SurvivorFolder.lock(directory, fileSystem, masterKey).identity, of: directory,
            against: plan)
    }

    /// Returns the plan of an unfinished recovery in a data folder; nil if there is none. Blocks
    /// the thread.
    package static func unfinishedPlan(
        in directory: String, fileSystem: any FileSystem, masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) -> RecoveryPlan? {
        let keys: FolderKeys?
        do throws(FolderError) {
            keys = try FolderKeys.read(from: directory, fileSystem, masterKey)
        } catch {
            throw .folder(error)
        }
        return try PlanFile(directory: directory, fileSystem: fileSystem, keys: keys).read()
    }

    private static func check(
        _ identity: FolderIdentity, of directory: String, against plan: RecoveryPlan
    ) throws(RecoveryError) {
        guard identity.cluster == plan.cluster else {
            throw .otherClusterOfFolder(
                directory: directory, identity.cluster, plan: plan.cluster)
        }
        guard !plan.lost.contains(where: { $0.id == identity.node }) else {
            throw .declaredLost(directory: directory, name: identity.name)
        }
        guard identity.epoch == plan.epoch || identity.epoch == plan.newEpoch else {
            throw .otherEpochOfFolder(directory: directory, identity.epoch, plan: plan.epoch)
        }
        guard identity.fencedBy <= plan.newEpoch else {
            throw .otherEpochOfFolder(directory: directory, identity.fencedBy, plan: plan.epoch)
        }
    }

    /// Saves the abandoned tablets and the directory, and then the new epoch and the lost nodes.
    private static func begin(
        _ plan: RecoveryPlan, in folder: inout DataDirectory, _ fileSystem: any FileSystem
    ) throws(RecoveryError) {
        var identity = folder.identity
        identity.epoch = plan.newEpoch
        identity.lost = Set(identity.lost + plan.lost.map(\.id)).sorted()
        do throws(FileError) {
            try NumberFile.abandonedTablets.write(
                plan.abandoned.map(\.rawValue), in: folder.directory, fileSystem,
                keyring: folder.keys?.logKeyring)
            if let copy = plan.directory?.copy {
                try DirectoryFile.write(
                    copy, in: folder.directory, fileSystem: fileSystem,
                    keyring: folder.keys?.logKeyring)
            }
            try folder.save(identity)
        } catch {
            throw .folder(.file(error))
        }
    }
}

extension SurvivorFolder {
    /// Returns the log records with which the tablets continue from this folder, and those that
    /// cut the logs of its other voters.
    fileprivate func records(of plan: RecoveryPlan) throws(RecoveryError) -> [LogRecord] {
        let node = folder.identity.node
        let tablets = plan.tablets.filter {
            $0.chosen.node == node || $0.isCut && $0.voters.contains(node)
        }
        // `replicas()` opens every store of the folder.
        guard !tablets.isEmpty else { return [] }
        let replicas = try replicas()
        var records: [LogRecord] = []
        for tablet in tablets {
            let own = tablet.membership.incoming.first { $0.node == node }?.replica
            guard let replica = replicas.first(where: { $0.report.tablet == tablet.tablet }),
                replica.report.replica == own, replica.report.verdict.isWhole
            else { throw changed(tablet, "its replica is not there, or not whole") }
            var entries = tablet.newEntries
            if tablet.tablet == .directory, let directory = plan.directory {
                entries += directory.entries(after: tablet.configurationEntry.position)
            }
            guard let kept = try lastKept(of: replica.report, before: entries, tablet) else {
                continue
            }
            records += self.records(of: replica, appending: entries, after: kept, tablet)
        }
        return records
    }

    /// Returns the last entry of `copy` that stays, which is one of `entries` after an
    /// interruption. Returns nil if the copy is not the chosen one, and has none of the entries
    /// that are cut.
    private func lastKept(
        of copy: SurvivorReport.Tablet, before entries: [Entry], _ tablet: RecoveryPlan.Tablet
    ) throws(RecoveryError) -> LogIndex? {
        let hasBegun =
            entries.contains { $0.position == copy.last }
            && (copy.last.index < tablet.configurationEntry.index
                || copy.membership == tablet.membership)
        if hasBegun { return copy.last.index }
        let isChosen = copy.replica == tablet.chosen.replica
        if isChosen, copy.last != tablet.chosenEnd {
            throw changed(
                tablet, "its log ends at \(copy.last.index), not \(tablet.chosenEnd.index)")
        }
        let end = tablet.last.index
        if tablet.isCut, copy.transactions.details?.lastFixed ?? copy.last.index > end {
            throw changed(tablet, "its log can no longer be cut after entry \(end)")
        }
        return isChosen || copy.last.index > end && copy.term(at: end) == tablet.last.term
            ? end : nil
    }

    private func records(
        of replica: Replica, appending entries: [Entry], after kept: LogIndex,
        _ tablet: RecoveryPlan.Tablet
    ) -> [LogRecord] {
        let (id, own) = (tablet.tablet, replica.report.replica)
        // The vote is for the chosen replica, so no other replica gets it in this term.
        //
        // The hard state comes first, because a crash can cut the records off at any place.
        // Raft refuses a log that ends in a newer term than its hard state.
        let state = HardState(term: tablet.term, vote: tablet.chosen.replica, commit: tablet.commit)
        var records = [LogRecord.hardState(tablet: id, replica: own, state)]
        if let reset = replica.logReset {
            records.append(.reset(tablet: id, replica: own, at: reset.index, term: reset.term))
        }
        for entry in entries where entry.index > kept {
            records.append(.entries(tablet: id, replica: own, entries: [entry]))
        }
        return records
    }

    /// Returns the notes about replicas that differ from others, renewed for the plan's new epoch
    /// (Rule S5). Without them, these replicas would serve wrong data after the recovery.
    ///
    /// If a tablet continues from this folder, its note ends, because the operator has chosen this
    /// copy. If the tablet continues from another copy, the replica rebuilds its store.
    fileprivate func divergenceNotes(after plan: RecoveryPlan) -> [LogRecord] {
        let renewed = recovery.metadata.compactMap { key, value -> LogRecord? in
            guard let tablet = DivergenceNote.tablet(ofKey: key),
                var note = try? DivergenceNote(decoding: value), note.epoch == plan.epoch
            else { return nil }
            if let chosen = plan.tablets.first(where: { $0.tablet == tablet })?.chosen {
                guard chosen.node != folder.identity.node else { return nil }
                note.remedy = .rebuild
            }
            note.epoch = plan.newEpoch
            return .metadata(key: key, value: note.encoded())
        }
        // If the log has lost a note, the next start rebuilds the replica's store. A chosen copy
        // may be the only copy, so its rebuild would never end.
        let ended = recovery.report.damagedMetadata.filter { key in
            plan.tablets.contains {
                $0.chosen.node == folder.identity.node
                    && $0.tablet == DivergenceNote.tablet(ofKey: key)
            }
        }
        return renewed + ended.map { LogRecord.metadata(key: $0, value: Bytes()) }
    }

    private func changed(_ tablet: RecoveryPlan.Tablet, _ what: String) -> RecoveryError {
        .changedSincePlan(directory: folder.directory, tablet.tablet, what)
    }

    fileprivate func append(_ records: [LogRecord]) throws(RecoveryError) {
        do throws(LogError) {
            try log.append(records)
        } catch {
            throw .log(directory: folder.directory, error)
        }
    }
}

/// The file with the plan of an unfinished recovery, in a data folder.
private struct PlanFile {
    let directory: String
    let fileSystem: any FileSystem
    let keys: FolderKeys?

    private var path: String { "\(directory)/\(DataDirectory.recoveryPlanName)" }

    /// Returns the plan; nil if the folder contains no plan.
    func read() throws(RecoveryError) -> RecoveryPlan? {
        do {
            guard try fileSystem.exists(path) else { return nil }
            let file = try fileSystem.open(path, .read)
            let bytes = try file.read(
                at: 0, count: min(file.size(), FolderRecovery.fileBytesMax))
            return try RecoveryPlan(
                decoding: SealedBox.open(
                    bytes, purpose: DataDirectory.recoveryPlanName, with: keys?.logKeyring))
        } catch let error as FileError {
            throw .folder(.file(error))
        } catch {
            throw .folder(.damaged(path: path, reason: "\(error)"))
        }
    }

    /// Writes the plan, which is durable when the call returns.
    func write(_ plan: RecoveryPlan) throws(RecoveryError) {
        do throws(FileError) {
            let name = DataDirectory.recoveryPlanName
            try fileSystem.replace(
                name, in: directory, with: SealedBox.file(name, plan.encoded(), keys?.logKeyring))
        } catch {
            throw .folder(.file(error))
        }
    }

    func remove() throws(RecoveryError) {
        do throws(FileError) {
            try fileSystem.remove(path)
            try fileSystem.syncDirectory(directory)
        } catch {
            throw .folder(.file(error))
        }
    }
}
