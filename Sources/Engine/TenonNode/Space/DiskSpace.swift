import TenonCore
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// The components that keep a node's disk from filling up, and its files encrypted.
struct DiskSpace {
    /// The path of the data folder.
    let folder: String
    var reserve: DiskReserve
    var reclaiming: ReclaimQueue
    /// Nil if the node has no master key.
    var vault: KeyVault?
    var backupKeys: BackupKeyCopies

    init(_ start: NodeStart, now: Instant) {
        let (configuration, found) = (start.configuration, start.opening.folderKeys)
        folder = start.dataFolder
        vault = configuration.keyProvider.map { KeyVault($0, found: found) }
        backupKeys = BackupKeyCopies(found?.ledger.backupKeys ?? [])
        reserve = DiskReserve(configuration.store)
        reclaiming = ReclaimQueue(configuration, now: now)
    }
}

/// Carries out the decisions of ``DiskSpace``.
extension Node {
    func runDiskUpkeep(now: Instant) {
        disk.reclaiming.beginRoundIfDue(of: tablets.all, now: now)
        guard disk.reserve.beginMeasurementIfDue(logBytes: log.status.bytesWritten, now: now) else {
            return
        }
        start(.measureDisk, lane: .read) { [fileSystem = opening.fileSystem, dataFolder] in
            do throws(FileError) {
                return .freeSpace(bytes: try fileSystem.freeBytes(at: dataFolder))
            } catch {
                return .fileFailure(error)
            }
        }
    }

    func diskMeasured(_ outcome: JobOutcome) {
        var needs = SpaceNeeds()
        for tablet in tablets.all {
            needs.add(tablet.store)
            tablet.store.space = disk.reserve.space
            if tablet.store.awaitsSpace { tablets.touch(tablet) }
        }
        let wasShort = disk.reserve.isShort
        let free: Int? = if case .freeSpace(let bytes) = outcome { bytes } else { nil }
        disk.reserve.measured(freeBytes: free, needs)
        guard disk.reserve.isShort != wasShort else { return }
        if wasShort {
            notice(.info, .logFreed, "the disk has space for writes again")
        } else {
            notice(
                .error, .logFull,
                "the disk has less than its reserve of \(disk.reserve.bytes >> 20) MiB, so this "
                    + "node takes only reads and deletes: delete data, or enlarge the disk")
        }
        for tablet in tablets.all { noteSpace(of: tablet) }
        tablets.touchAll()
        checkLedRests()
    }

    /// Starts the next flushes, surveys and purges. A flush that fails for lack of space delays none
    /// of them, because a purge may be its way out.
    func continueReclaiming() {
        guard !disk.reclaiming.isIdle else { return }
        disk.reclaiming.noteEnds(in: tablets)
        for _ in 0..<ReclaimQueue.reviewsPerTurn {
            guard let id = disk.reclaiming.takeNext() else { return }
            guard let tablet = tablets.peek(id) else { continue }
            // A review changes the figures of the garbage, also if no work follows.
            monitor.census.enqueue(tablet)
            guard tablet.problem == nil, !tablet.applying.isPaused,
                !tablet.storeWork.isReserved, let step = tablet.store.nextReclaimStep()
            else { continue }
            switch step {
            case .flush:
                tablet.storeWork.wantFlush()
                tablets.touch(tablet)
            case .run(let job):
                disk.reclaiming.jobBegan(of: id)
                with(tablet) { tablet.run(job, into: &$0) }
            }
            wantTurn()
        }
        if disk.reclaiming.hasNext { wantTurn() }
    }
}
