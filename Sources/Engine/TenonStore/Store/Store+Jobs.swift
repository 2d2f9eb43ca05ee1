internal import TenonCore

/// The result of a finished job, for ``Store/install(_:)``.
package struct StoreJobResult: Sendable {
    package var kind: StoreJobKind
    /// The snapshot that a checkpoint job has made; nil for other jobs.
    package var snapshot: SnapshotManifest?

    /// The new manifest and tables of the store; nil if the job did not change them.
    var content: (manifest: Manifest, levels: Levels)?
    /// The memtable that a flush has written to tables; nil for other jobs.
    var flushedMemtable: Memtable?
    /// Tables that no longer belong to the store.
    var replaced: [Table] = []
    /// Tables that a merge has written.
    var written: [Table] = []
    /// Tables in which a purge has found no garbage.
    var clean: [Table] = []
    /// The result of a survey; nil for other jobs.
    var samples: [TableNumber: [GarbageSample]]?
    /// False for a job that has written no file.
    package var hadManifest = true
    var bytesRead = 0
    /// Number of files that the job could not remove. The next open removes them.
    var filesLeft = 0

    var bytesWritten: Int { Levels.bytes(of: written) }
}

extension Store {
    /// Returns the next background job: a merge that waited for the manifest, a flush, or a
    /// compaction. Returns nil if there is none. A flush and a compaction may run at the same time.
    /// After each job, the caller calls ``install(_:)`` or ``abandon(_:)``.
    ///
    /// - Parameters:
    ///   - canBegin: Whether a new job may begin. Merges that waited for the manifest continue in
    ///     any case.
    ///   - hasTurn: Whether a compaction may begin. If not, it becomes the ``waitingCompaction``.
    package func nextJob(canBegin: Bool = true, hasTurn: Bool = true) -> (any StoreJob)? {
        if let merge = jobsOut.lendManifest() {
            merge.lend(manifest, levels)
            return merge
        }
        waitingCompaction = nil
        guard canBegin, !jobsOut.isReplacing else { return nil }
        if let frozen, !jobsOut.isFlushing {
            return start(FlushPlan(memtable: frozen.memtable, record: frozen.record))
        }
        guard !jobsOut.isCompacting else { return nil }
        if mayHaveForeignTables {
            if let plan = DropPlan(levels, userRange) { return start(plan) }
            mayHaveForeignTables = false
        }
        if let plan = nextShedPlan() { return start(plan) }
        if !hasTurn { waitingCompaction = dueCompaction }
        guard waitingCompaction == nil else { return nil }
        let bytesFree = space.bytesForCompactions
        if let plan = picker.pick(levels, of: userRange, bytesFree: bytesFree, configuration) {
            return start(plan)
        }
        guard rekeying.mayHaveWork else { return nil }
        return rekeying.pick(levels, key: folder.currentKey, bytesFree: bytesFree).map(start)
    }

    /// The urgency of the next compaction or rewrite; nil if there is certainly none.
    private var dueCompaction: CompactionUrgency? {
        if levels.levelZeroDepth >= configuration.levelZeroTablesSlow { return .pressing }
        let mayRekey = rekeying.mayHaveWork && folder.currentKey != .plain
        return mayRekey || CompactionPicker.bytesWaiting(levels, configuration) > 0 ? .usual : nil
    }

    /// Whether a compaction or a purge is under way.
    package var isCompacting: Bool { jobsOut.isCompacting }

    /// Adds a merge to the queue for the manifest, after ``StoreJobProgress/needsManifest``.
    package func queueForManifest(_ job: any StoreJob) {
        guard let merge = job as? MergeJob else {
            preconditionFailure("a \(job.kind) waits for the manifest, which it has")
        }
        jobsOut.queueForManifest(merge)
    }

    /// Ends a compaction early, between two of its slices. The caller still runs the job until it
    /// finishes. Other jobs are short, and continue.
    package func cancel(_ job: any StoreJob) { (job as? MergeJob)?.cancel() }

    /// Begins a merge, which takes its part of the disk's free space.
    func start(_ plan: any MergePlan) -> MergeJob {
        space.take(plan.bytesNeeded)
        if plan.kind != .flush {
            (jobsOut.compactionBytes.needed, waitingCompaction) = (plan.bytesNeeded, nil)
        }
        return MergeJob(plan, makeContext(for: plan.kind))
    }

    /// Whether no job holds the manifest. Checkpoints and splits need the manifest from their first
    /// slice on.
    package var isManifestFree: Bool { !jobsOut.isManifestLent }

    /// Records that a job begins, and returns the state that the job works with.
    func makeContext(for kind: StoreJobKind) -> JobContext {
        let firstTable = jobsOut.takeNumbers(from: manifest.nextTable)
        jobsOut.begin(kind)
        rekeying.jobBegan(kind, under: folder.currentKey)
        return JobContext(
            folder: folder, configuration: configuration, manifest: manifest, levels: levels,
            firstTable: firstTable, floor: historyFloor, userRange: userRange, logic: logic)
    }

    /// Takes over the result of a job, which is already durable.
    ///
    /// - Complexity: O(tables).
    package func install(_ result: StoreJobResult) {
        jobsOut.end(result.kind, hadManifest: result.hadManifest)
        rekeying.jobEnded(result.kind, wroteManifest: result.content != nil)
        if let content = result.content {
            contentGeneration += 1
            space.isInUse = true
            mayHaveForeignTables = true
            manifest = content.manifest
            levels = content.levels
            // An idle store removes its garbage, and then needs no spans. A busy one replaces them.
            if memtable.isEmpty { deadSpans = DeadSpans() }
        }
        if let flushed = result.flushedMemtable {
            precondition(frozen?.memtable === flushed, "a flush of another memtable")
            frozen = nil
        }
        if result.kind == .snapshotInstall { beginAfterSnapshot() }
        counters.add(result)
        garbage.note(result)
    }

    /// Drops the writes in the memtables, because the snapshot contains or replaces them.
    private func beginAfterSnapshot() {
        (frozen, deadSpans) = (nil, DeadSpans())
        memtable = Memtable(after: levels.newestVersion, configuration)
        historyFloor = max(historyFloor, manifest.historyFloor)
    }

    /// Ends a job that has thrown. The store is unchanged, and ``nextJob(canBegin:hasTurn:)``
    /// returns a new job for the same work.
    ///
    /// A job that has not thrown must run to its end, because its manifest may already be on disk.
    package func abandon(_ job: any StoreJob) {
        jobsOut.end(job.kind, hadManifest: (job as? MergeJob)?.hasManifest ?? (job.kind != .survey))
        rekeying.jobEnded(job.kind, wroteManifest: false)
        counters.abandonedJobs += 1
    }
}
