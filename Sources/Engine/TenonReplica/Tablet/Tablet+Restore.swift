import TenonCore
import TenonKV
import TenonNodeLoop
import TenonRaft
import TenonStore
import TenonWire

/// The restore of the state machine after the store has installed a snapshot.
extension Tablet {
    /// Starts to rebuild the state machine from the store, which now contains a snapshot.
    func beginRestore(into output: inout TabletOutput) {
        applying.fetched.removeAll()
        digests.content.restart()
        output.wantsTurn = true
        do {
            restore = MachineRestore(
                try StateMachineRestore(
                    store: store, tablet: id, bounds: machine.bounds,
                    generation: machine.generation, configuration: machine.configuration))
        } catch {
            restoreFailed(error, into: &output)
        }
    }

    /// Rebuilds the next part of the state machine.
    func continueRestore(into output: inout TabletOutput) {
        guard restore?.isWaiting == false, problem == nil || health.isRebuilding else { return }
        do {
            switch try restore?.step() {
            case .needs(let read)?:
                output.jobs.append((.restoreBlocks, .read, BackgroundJob.loading(read)))
            case .more?, nil:
                output.wantsTurn = true
            case .done(let restored)?:
                restore = nil
                replace(by: restored, into: &output)
            }
        } catch {
            restoreFailed(error, into: &output)
        }
    }

    private func replace(by restored: StateMachine, into output: inout TabletOutput) {
        let previous = generation
        machine = restored
        lastChange = LastChange(at: restored.lastVersion)
        // A snapshot from after a split has a smaller key range.
        if generation != previous, !isPlanted(.staleRangeProposed) {
            reached(.rangeReplacedBySnapshot)
            refuseMisrouted(into: &output)
        }
        applying.replaced(applied: restored.appliedIndex)
        if !isPlanted(.watchPassesSnapshot) { restartWatches() }
        forgetPartners()
        reads.retryLocked()
        expiry = ExpirySearch()
        if isPlanted(.sessionsLostInSnapshot) { machine.loseSessions() }
        output.isSnapshotInstalled = true
    }

    func resumeRestore(with loaded: LoadedBlocks) { restore?.add(loaded) }

    /// Abandons the snapshot, because the state machine cannot use its content.
    func restoreFailed(_ error: KVError, into output: inout TabletOutput) {
        restore = nil
        output.isSnapshotInstallFailed = true
        quarantine("the snapshot cannot be used: \(error)", into: &output)
    }

    /// Abandons the snapshot, because its blocks cannot be read. The replica then asks the leader
    /// for another snapshot.
    func restoreReadFailed(_ error: StoreError, into output: inout TabletOutput) {
        reached(.restoreReadFailed)
        restore = nil
        output.isSnapshotInstallFailed = true
        rebuild(because: "\(error)", into: &output)
    }

    /// Continues the log after the snapshot that the store and the state machine now contain.
    func beginAfterSnapshot(now: Instant, into output: inout TabletOutput) {
        do {
            let membership = try Membership(payload: machine.flushedConfiguration.array)
            let position = LogPosition(index: machine.appliedIndex, term: machine.appliedTerm)
            let isNewer = raft.installSnapshot(at: position, membership: membership, now: now)
            // If this replica had already committed all entries of the snapshot, later entries in
            // the queue still have to be applied.
            applying.resume(after: position.index, dropsAll: isNewer)
            if health.isRebuilding {
                guard isNewer || raft.rewind(to: position, membership: membership, now: now)
                else {
                    return output.notices.append(
                        Notice(
                            .warning, .snapshotReceiveFailed, tablet: id,
                            "tablet \(id): the snapshot at \(position.index) does not fit the "
                                + "log: another one is asked for"))
                }
                endRebuild()
            } else if !isNewer {
                raft.applied(through: position.index)
            }
        } catch {
            applying.resume()
            quarantine("the snapshot cannot be used: \(error)", into: &output)
        }
        clock.observe(machine.lastUsedVersion)
        history.noteApplied(machine.lastVersion)
    }
}
