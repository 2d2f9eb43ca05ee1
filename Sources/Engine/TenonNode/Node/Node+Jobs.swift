package import TenonCore
import TenonStore
import TenonWire

extension Node {
    /// Starts a background job.
    func start(
        _ purpose: JobPurpose, lane: BackgroundJob.Lane,
        perform: @escaping @Sendable () -> JobOutcome
    ) {
        let keys = lane == .read ? [] : keys(of: purpose)
        effects.jobs.append(
            BackgroundJob(id: jobs.add(purpose), lane: lane, keys: keys, perform: perform))
    }

    /// Returns the owners of the files that a job uses. A split also fills the new tablet's folder.
    private func keys(of purpose: JobPurpose) -> [JobKey] {
        switch purpose {
        case .tablet(let id, _, _):
            if case .making(let committed, _)? = tablets.peek(id)?.split.newReplica {
                [.tablet(id), .tablet(committed.split.newTablet)]
            } else {
                [.tablet(id)]
            }
        case .openReplica(let record, _): [.tablet(record.tablet)]
        case .snapshotSend(let key), .snapshotReceive(let key): [.tablet(key.tablet)]
        case .slicesEnded(_, let id), .deleteFolder(_, let id), .cleanUp(let id): [.tablet(id)]
        case .saveDirectory, .saveRules, .saveIdentity, .measureDisk, .keys: [.node]
        }
    }

    /// Takes the outcome of a background job that has ended.
    package func jobFinished(_ job: JobID, _ outcome: JobOutcome, now: Instant) {
        monitor.requests.now = now
        schedule.wantRounds()
        switch jobs.finish(job) {
        case .tablet(let id, let replica, let tabletJob):
            guard let tablet = scheduleTablet(id), tablet.replica == replica else { return }
            with(tablet) { finished(tabletJob, outcome, of: tablet, now: now, into: &$0) }
        case .measureDisk: diskMeasured(outcome)
        case .keys(let keyJob): finished(keyJob, outcome, now: now)
        case .saveDirectory: directorySaved(outcome)
        case .saveRules: rulesSaved(outcome, now: now)
        case .openReplica(let record, let isRecorded):
            replicaOpened(record, isRecorded: isRecorded, outcome, now: now)
        case .saveIdentity(let identity):
            if case .fileFailure(let error) = outcome {
                effects.halt = "the node's identity cannot be written: \(error)"
            } else {
                identitySaved(identity, now: now)
            }
        case .snapshotSend(let key): snapshotSendFinished(key, outcome, now: now)
        case .snapshotReceive(let key): snapshotReceiveFinished(key, outcome, now: now)
        case .slicesEnded(let folder, let id): removeFolderInBulkLane(folder, of: id)
        case .cleanUp, .deleteFolder:
            if case .fileFailure(let error) = outcome { notice(.warning, .fileFailed, "\(error)") }
        }
    }

    private func finished(
        _ job: TabletJob, _ outcome: JobOutcome, of tablet: Tablet, now: Instant,
        into output: inout TabletOutput
    ) {
        switch (job, outcome) {
        case (.blocksForRead(let number), .blocks(let loaded)):
            tablet.resumeRead(number, with: loaded, into: &output)
        case (.blocksForWrite(let number), .blocks(let loaded)):
            tablet.resumeWrite(number, with: loaded, into: &output)
        case (.blocksForEntry(let index, let term), .blocks(let loaded)):
            tablet.resumeEntry(index, term, with: loaded, into: &output)
        case (.restoreBlocks, .blocks(let loaded)):
            tablet.resumeRestore(with: loaded)
        case (.directoryBlocks, .blocks(let loaded)): resumeDirectoryScan(with: loaded)
        case (.watchBlocks, .blocks(let loaded)): tablet.resumeCatchUp(with: loaded)
        case (.mergeBlocks, .blocks(let loaded)): merges.senders[tablet.id]?.resume(with: loaded)
        case (.expiryBlocks, .blocks(let loaded)): tablet.resumeExpiry(with: loaded)
        case (.digestBlocks, .blocks(let loaded)):
            tablet.digests.content.add(loaded)
        case (.storeSlice, .storeSlice(let job, let progress)):
            tablet.storeSliceFinished(job, progress, now: now, into: &output)
        case (.storeSlice, .storeJobFailed(let job, let error)):
            tablet.storeJobFailed(job, error, now: now, into: &output)
        case (.scrubSlice, .scrubbed(let bytes)):
            tablet.scrubbed(bytes: bytes)
        case (.scrubSlice, .storeFailure(let error)):
            tablet.scrubFailed(error, into: &output)
        case (.directoryBlocks, .storeFailure(let error)):
            cluster.scan = nil
            tablet.rebuild(because: "\(error)", into: &output)
        case (.restoreBlocks, .storeFailure(let error)):
            tablet.restoreReadFailed(error, into: &output)
        case (_, .storeFailure(let error)):
            tablet.rebuild(because: "\(error)", into: &output)
        default:
            preconditionFailure("job \(job) of tablet \(tablet.id) gave \(outcome)")
        }
    }
}

extension BackgroundJob {
    /// Returns the work of a job that only changes files.
    static func changingFiles(_ change: @escaping @Sendable () throws(FileError) -> Void)
        -> @Sendable () -> JobOutcome
    {
        {
            do throws(FileError) {
                try change()
                return .done
            } catch {
                return .fileFailure(error)
            }
        }
    }
}
