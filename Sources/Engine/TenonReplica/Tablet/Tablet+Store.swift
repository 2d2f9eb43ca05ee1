package import TenonCore
import TenonKV
import TenonLog
package import TenonNodeLoop
import TenonNodeSettings
import TenonRaft
package import TenonStore
import TenonWire

/// Flushes, merges and copies of the tablet's store.
extension Tablet {
    /// Starts the jobs that the store needs: a flush if the memtable is full or wanted on disk, and
    /// merges beside the flush.
    ///
    /// - Parameter hasTurn: whether the node calls because a compaction may begin.
    func startStoreWork(now: Instant, hasTurn: Bool = false, into output: inout TabletOutput) {
        let mayBegin =
            storeWork.mayBegin(now: now) && (!applying.isPaused || witness.isTakingMetadata)
            && (problem == nil || health.isRebuilding && witness.isTakingMetadata)
        if mayBegin {
            let wasFlushDue = isFlushDue
            freezeIfDue(into: &output)
            // Entries of a leader that waited for the start of the flush can be applied now.
            if wasFlushDue, !isFlushDue, applying.first != nil { output.wantsTurn = true }
            if let job = newTabletJob() { run(job, into: &output) }
        }
        // Jobs under way always continue, because a snapshot may wait for their end.
        let hasTurn = hasTurn || !storeWork.needsTurns
        while let job = store.nextJob(canBegin: mayBegin, hasTurn: hasTurn) {
            run(job, into: &output)
        }
        if store.waitingCompaction != nil { output.wantsCompaction = true }
    }

    /// Whether the memtable must be frozen as soon as this node's log has all applied entries.
    var isFlushDue: Bool {
        (store.wantsFlush || storeWork.isFlushWanted || wantsFlushForSplit) && store.canFreeze
            && !witness.isTakingMetadata
    }

    /// Whether a flush is wanted or runs.
    var isFlushUnderWay: Bool { storeWork.isFlushWanted || !store.canFreeze }

    /// Whether the store's jobs may take their time: they keep up with the writes, and no split,
    /// snapshot or lack of space waits for them.
    package var mayPauseStoreWork: Bool {
        let (frozen, full) = (store.frozenBytes, store.configuration.memtableBytesMax)
        let isRoutine = (frozen == 0 || frozen >= full) && store.memtableBytes - frozen < full
        return isRoutine && !storeWork.isFlushWanted && !storeWork.isReserved
            && storeWork.checkpointFor == nil && split.waiting == nil && !wantsFlushForSplit
    }

    /// Whether a flush has something to write, and can do so now (see ``FlushTurns``).
    var needsFlushTurn: Bool {
        store.flushed?.index != machine.appliedIndex && problem == nil && !applying.isPaused
            && !storeWork.isFailing && !storeWork.isReserved
    }

    /// Freezes the memtable if a flush is due.
    ///
    /// The flush never covers entries that this node's own log could still lose (Rule L5). Other
    /// nodes may have committed such entries.
    private func freezeIfDue(into output: inout TabletOutput) {
        guard isFlushDue, !machine.isInsideEntry else { return }
        let isDurable = machine.appliedIndex <= raft.durableIndex
        guard isDurable || isPlanted(.flushAheadOfLog) else { return }
        // A split that waits needs a flush in any case, as proof that the disk has space.
        if let flushed = store.flushed, flushed.index == machine.appliedIndex, split.waiting == nil
        {
            storeWork.flushBegan()
            // Nothing is left to flush, but the log may still hold entries for followers.
            return trimmer.mode == .usual ? () : trim(into: &output)
        }
        guard stageSessions(into: &output) else { return }
        storeWork.flushBegan()
        witness.bytesPassed = 0
        let membership = raft.membership(at: machine.appliedIndex)
        do {
            let record = try machine.prepareFlush(configuration: Bytes(membership.encoded()))
            store.freezeMemtable(flush: record)
        } catch {
            quarantine("\(error)", into: &output)
        }
    }

    /// Session rows that one turn writes into the memtable: a few milliseconds of work (Rule S9).
    private static let sessionRowsPerTurn = 4_096

    /// Writes a part of the sessions into the memtable, if they are too many for one turn.
    ///
    /// This work ends, because each turn writes more rows than it applies commands.
    ///
    /// - Returns: whether the remaining sessions fit into this turn.
    private func stageSessions(into output: inout TabletOutput) -> Bool {
        storeWork.isStaging = machine.unwrittenSessionRows > Tablet.sessionRowsPerTurn
        guard storeWork.isStaging else { return true }
        machine.stageFlush(atMost: Tablet.sessionRowsPerTurn)
        output.wantsTurn = true
        return false
    }

    /// Asks for a flush of the memtable.
    func wantFlush() { storeWork.wantFlush() }

    /// Starts the next slice of a job.
    func run(_ job: any StoreJob, into output: inout TabletOutput) {
        output.jobs.append(
            (.storeSlice, job.isUrgent ? .urgent : .bulk, BackgroundJob.slice(of: job)))
    }

    /// Returns the output that starts the first slice of a job.
    func output(running job: any StoreJob) -> TabletOutput {
        var output = TabletOutput()
        run(job, into: &output)
        return output
    }

    /// Continues after a slice of a job.
    func storeSliceFinished(
        _ job: any StoreJob, _ progress: StoreJobProgress, now: Instant,
        into output: inout TabletOutput
    ) {
        store.noteProgress(of: job)
        switch progress {
        case .more:
            // A snapshot waits, and will replace the output of a compaction.
            if storeWork.isReserved { store.cancel(job) }
            run(job, into: &output)
        case .needsManifest:
            store.queueForManifest(job)
            startStoreWork(now: now, into: &output)
        case .finished(let result):
            store.install(result)
            finished(result, into: &output)
            startStoreWork(now: now, into: &output)
        }
    }

    private func finished(_ result: StoreJobResult, into output: inout TabletOutput) {
        if result.hadManifest { storeWork.succeeded() }
        switch result.kind {
        case .flush where witness.isTakingMetadata:
            witness.isTakingMetadata = false
            beginRestore(into: &output)
        case .flush:
            machine.flushFinished()
            trim(into: &output)
            resumeSplit(into: &output)
        case .compaction, .survey, .purge: break
        case .split: newTabletMade(into: &output)
        case .checkpoint:
            if let key = storeWork.takeCheckpoint() { output.checkpoint = (key, result.snapshot) }
        case .snapshotInstall: beginRestore(into: &output)
        }
    }

    /// Handles the failure of a job. Damage starts a rebuild of the store, and a failed write of
    /// the manifest ends the process (Rule L6). After other errors, the store tries again later.
    func storeJobFailed(
        _ job: any StoreJob, _ error: StoreError, now: Instant, into output: inout TabletOutput
    ) {
        reached(.storeJobAbandoned)
        store.abandon(job)
        switch job.kind {
        case .checkpoint: _ = storeWork.takeCheckpoint()
        case .split: split.newReplicaFailed()
        case .snapshotInstall:
            output.isSnapshotInstallFailed = true
            applying.resume()
        case .flush, .compaction, .survey, .purge: break
        }
        switch error {
        case .damaged:
            reached(.storeDamageQuarantined)
            rebuild(because: "\(error)", into: &output)
        case .manifestFailed: output.halt = "tablet \(id): \(error)"
        default:
            reached(.storeJobRetriedLater)
            storeWork.failed(now: now)
            output.notices.append(
                Notice(
                    .warning, .fileFailed, tablet: id,
                    "tablet \(id): \(error); tried again in a second"))
        }
    }

    /// Takes the outcome of one of this replica's jobs.
    package func finished(
        _ job: TabletJob, _ outcome: JobOutcome, now: Instant, into output: inout TabletOutput
    ) {
        switch (job, outcome) {
        case (.blocksForRead(let number), .blocks(let loaded)):
            resumeRead(number, with: loaded, into: &output)
        case (.blocksForWrite(let number), .blocks(let loaded)):
            resumeWrite(number, with: loaded, into: &output)
        case (.blocksForEntry(let index, let term), .blocks(let loaded)):
            resumeEntry(index, term, with: loaded, into: &output)
        case (.restoreBlocks, .blocks(let loaded)):
            resumeRestore(with: loaded)
        // The node has given these blocks to their reader.
        case (.directoryBlocks, .blocks), (.mergeBlocks, .blocks): break
        case (.watchBlocks, .blocks(let loaded)): resumeCatchUp(with: loaded)
        case (.watchSpool(let number), .spooled(let outcome)):
            resumeCatchUp(afterJob: number, outcome, into: &output)
        case (.expiryBlocks, .blocks(let loaded)): resumeExpiry(with: loaded)
        case (.digestBlocks, .blocks(let loaded)):
            digests.content.add(loaded)
        case (.storeSlice, .storeSlice(let job, let progress)):
            storeSliceFinished(job, progress, now: now, into: &output)
        case (.storeSlice, .storeJobFailed(let job, let error)):
            storeJobFailed(job, error, now: now, into: &output)
        case (.scrubSlice, .scrubbed(let bytes)):
            scrubbed(bytes: bytes)
        case (.scrubSlice, .storeFailure(let error)):
            scrubFailed(error, into: &output)
        case (.restoreBlocks, .storeFailure(let error)):
            restoreReadFailed(error, into: &output)
        case (_, .storeFailure(let error)):
            rebuild(because: "\(error)", into: &output)
        default:
            preconditionFailure("job \(job) of tablet \(id) gave \(outcome)")
        }
    }

    // MARK: Trimming

    /// Drops log entries that the store has on disk. Many entries take several turns (Rule S9).
    func trim(into output: inout TabletOutput) {
        guard let flushed = store.flushed else { return }
        var bound = trimmer.bound(
            flushed: flushed.index, raft, heldBytesMax: 4 * configuration.retainedLogBytes)
        if let hold = split.trimBound, !logShare.isShort { bound = min(bound, hold) }
        if isWitness { bound = min(bound, droppable(flushed: flushed.index)) }
        let point = trimmer.point(notAbove: bound, raft)
        if trimmer.isUnfinished { output.wantsTurn = true }
        guard let through = point else { return }
        output.records.append(
            .trim(tablet: id, replica: replica, through: through.index, term: through.term))
        if configuration.archivePercent > 0, !isWitness {
            output.trimmed.append(raft.stretch(through: through.index))
        }
        raft.trim(through: through.index)
    }
}

extension BackgroundJob {
    /// The number of attempts to read blocks. If all attempts fail, the replica rebuilds its store,
    /// which is too expensive after a single failed call.
    private static let readAttemptsMax = 3

    package static func loading(_ read: BlockRead) -> @Sendable () -> JobOutcome {
        {
            var attempts = 1
            while true {
                do throws(StoreError) {
                    return .blocks(try read.run())
                } catch {
                    guard case .file = error, attempts < readAttemptsMax else {
                        return .storeFailure(error)
                    }
                    reached(.storeReadRepeated)
                    attempts += 1
                }
            }
        }
    }

    static func slice(of job: any StoreJob) -> @Sendable () -> JobOutcome {
        {
            do throws(StoreError) {
                return .storeSlice(job, try job.runSlice())
            } catch {
                return .storeJobFailed(job, error)
            }
        }
    }
}
