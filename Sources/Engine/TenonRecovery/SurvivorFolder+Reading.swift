package import TenonCore
import TenonDataDirectory
import TenonKV
package import TenonLog
import TenonRaft
import TenonNode
import TenonNodeLoop
import TenonPeerWire
import TenonReplica
package import TenonWire

extension SurvivorReport {
    /// Reads the data folder of a stopped node. Blocks the thread.
    ///
    /// - Parameter configuration: the sizes of the log's segments. If nil, the sizes come from the
    ///   segment files.
    /// - Throws: ``RecoveryError``, an error of a data folder. A damaged replica is not an error:
    ///   the report describes the damage.
    package static func read(
        _ directory: String, fileSystem: any FileSystem, log: LogConfiguration? = nil,
        masterKey: (any KeyProvider)? = nil
    ) throws(RecoveryError) -> SurvivorReport {
        let survivor = try SurvivorFolder(
            opening: directory, fileSystem: fileSystem, configuration: log, masterKey: masterKey)
        return try survivor.report()
    }
}

extension SurvivorFolder {
    /// A replica, with the facts that ``FolderRecovery`` needs besides the report.
    struct Replica {
        var report: SurvivorReport.Tablet
        /// The position at which the log must begin again; nil if the log is valid. This happens
        /// after a crash between the installation of a snapshot and the reset of the log.
        var logReset: LogPosition?
        /// For tablet 1, the last version of each entry with commands.
        var versions: [Timestamp] = []
    }

    func report() throws(RecoveryError) -> SurvivorReport {
        let identity = folder.identity
        let directory: Directory?
        do throws(FileError) {
            directory = try DirectoryFile.read(
                from: folder.directory, fileSystem: fileSystem, keyring: folder.keys?.logKeyring)
        } catch {
            throw .folder(.file(error))
        }
        let replicas = try replicas()
        var report = SurvivorReport(
            cluster: identity.cluster, epoch: identity.epoch, node: identity.node,
            name: identity.name, folder: folder.directory,
            directory: directory ?? Directory(nodes: [], keyspaces: [], tablets: []),
            tablets: replicas.map(\.report))
        if report.directory.logic.inForce >= .rangeTransactions {
            report.lastRemoved = recovery.tombstones.map(\.tablet).max()
            report.directoryVersions = replicas.flatMap(\.versions)
                .suffix(SurvivorReport.directoryVersionsMax)
        }
        // An older program may have to read the report, or to apply the plan (Rule U1).
        for place in report.tablets.indices where report.directory.logic.inForce < .safeDefaults {
            report.tablets[place].transactions.details = nil
        }
        return report
    }

    /// Returns all replicas that the log names, sorted by tablet.
    func replicas() throws(RecoveryError) -> [Replica] {
        var records: [TabletID: ReplicaRecord] = [:]
        for (key, value) in recovery.metadata
        where ReplicaRecord.isMetadataKey(key) && !value.isEmpty {
            // An unreadable record counts as lost. If the log has other records of the replica, the
            // report calls the replica suspect.
            guard let record = try? ReplicaRecord(decoding: value) else { continue }
            records[record.tablet] = record
        }
        let logs = Dictionary(
            recovery.tablets.map { ($0.tablet, $0) }, uniquingKeysWith: { one, _ in one })
        return try Set(records.keys).union(logs.keys).sorted().map { id throws(RecoveryError) in
            guard let record = records[id] else { return lostRecord(id, logs[id]) }
            return try replica(record, logs[id])
        }
    }

    /// Reports a replica as suspect, because its record is lost. Without the record, the replica
    /// cannot be opened.
    private func lostRecord(_ id: TabletID, _ log: RecoveredTablet?) -> Replica {
        Replica(
            report: SurvivorReport.Tablet(
                tablet: id, replica: log?.replica ?? .none, keyspace: KeyspaceID(0),
                lower: Bytes(), upper: nil,
                verdict: .suspect("its record in the log is lost"),
                term: log?.hardState?.term ?? .zero))
    }

    private func replica(
        _ record: ReplicaRecord, _ log: RecoveredTablet?
    ) throws(RecoveryError) -> Replica {
        var report = SurvivorReport.Tablet(
            tablet: record.tablet, replica: record.replica, keyspace: record.keyspace,
            lower: record.lower, upper: record.upper, verdict: .whole,
            term: log?.hardState?.term ?? .zero)
        report.birth = record.birth
        if log?.verdict == .suspect || isNoteLost(of: record.tablet)
            || log == nil && isForgotten(record)
        {
            report.verdict = .suspect("its log lost records that this replica may need")
            return Replica(report: report)
        }
        do {
            let replica = try StoppedReplica(
                record, log, metadata: recovery.metadata, in: folder, fileSystem: fileSystem)
            // Only the configuration tells a plan that this replica has no data.
            if record.isWitness, !replica.membership.isWitness(record.replica) {
                report.verdict = .damaged("a witness that is no member, and has no data")
            }
            return describe(replica, log, report)
        } catch {
            if let (file, problem) = StoppedReplica.keyProblem(in: error) {
                throw .key(file: file, problem)
            }
            report.verdict = .damaged("\(error)")
            return Replica(report: report)
        }
    }

    /// Whether the log has lost the note about earlier losses of the replica (`RepairNote`).
    private func isNoteLost(of id: TabletID) -> Bool {
        recovery.report.damagedMetadata.contains { RepairNote.tablet(ofKey: $0) == id }
    }

    /// Whether the log may have lost the votes and all entries of a replica. The log has only the
    /// record of this replica.
    private func isForgotten(_ record: ReplicaRecord) -> Bool {
        if recovery.report.isNodeSuspect { return true }
        let key = RepairNote.key(of: record.tablet)
        guard let value = recovery.metadata.first(where: { $0.key == key })?.value else {
            return false
        }
        return (try? RepairNote(decoding: value))?.replica == record.replica
    }

    /// Adds the state of a replica's log and store to its report.
    private func describe(
        _ replica: StoppedReplica, _ log: RecoveredTablet?, _ known: SurvivorReport.Tablet
    ) -> Replica {
        var report = known
        let machine = replica.machine
        report.term = max(report.term, replica.term)
        report.lower = machine.bounds.lower
        report.upper = machine.bounds.upper
        report.last = replica.last
        report.commit = replica.commit
        report.membership = replica.membership
        if let lost = replica.lost {
            report.last = lost.last
            report.verdict = .damaged(
                "entries between \(replica.last.index) and \(lost.last.index) are lost")
        } else if machine.appliedIndex < log?.baseIndex ?? .zero {
            report.verdict = .damaged("its store lost what the log does not have any more")
        } else if let difference = replica.difference {
            report.verdict = .damaged(difference)
        }
        // The entries with which Raft has started. If the log must begin again, there are none.
        let entries = (replica.logReset == nil ? log?.entries ?? [] : []).filter {
            $0.index > replica.base.index && $0.index <= replica.last.index
        }
        report.terms = [
            SurvivorReport.TermStart(
                index: replica.base.index, term: replica.base.term)
        ]
        report.lastVersion = machine.lastVersion
        report.committedVersion = machine.lastVersion
        var versions: [Timestamp] = []
        for entry in entries {
            if entry.term != report.terms.last?.term {
                report.terms.append(
                    SurvivorReport.TermStart(index: entry.index, term: entry.term))
            }
            guard entry.kind == .commands, let stamps = CommandBatch.stamps(of: entry.payload)
            else { continue }
            report.lastVersion = max(report.lastVersion, stamps.last)
            if report.tablet == .directory { versions.append(stamps.last) }
            if entry.index <= report.commit {
                report.committedVersion = max(report.committedVersion, stamps.last)
            }
        }
        noteRangeChanges(in: entries, machine, &report)
        do {
            report.transactions = try SurvivorTransactions(
                replica, entries, isWitness: report.isWitness)
        } catch {
            report.verdict = .damaged("an entry of its log is unreadable: \(error)")
        }
        return Replica(report: report, logReset: replica.logReset, versions: versions)
    }

    /// Adds the splits and merges that take effect when the replica applies `entries`. A split
    /// does not count if this node has removed its replica of the new tablet.
    private func noteRangeChanges(
        in entries: [Entry], _ machine: StateMachine, _ report: inout SurvivorReport.Tablet
    ) {
        var generation = machine.generation
        if folder.identity.clusterVersion >= .ttlRows { report.generation = generation }
        for entry in entries where entry.index > machine.appliedIndex {
            if let step = MergeStep(entry), step.isLast {
                generation = step.plan.newGeneration
                (report.upper, report.generation) = (step.plan.keys.upper, generation)
            }
            guard entry.kind == .split, let split = try? TabletSplit(payload: entry.payload),
                split.generation == generation
            else { continue }
            generation = split.newGeneration
            if !recovery.tombstones.contains(where: { $0.tablet == split.newTablet }) {
                report.splits.append(split)
            }
        }
    }
}
