/// The jobs of a store that have begun and not ended.
///
/// A flush and a compaction can merge at the same time, because their inputs never change. But only
/// one job at a time holds the manifest: from the moment when the job reads the manifest until the
/// result is installed.
struct RunningJobs {
    private(set) var isFlushing = false
    /// Whether a compaction or a purge runs.
    private(set) var isCompacting = false
    /// Whether a survey or a purge runs. A survey only reads, so compactions need not wait for it.
    private(set) var isReclaiming = false
    /// The output of the running flush so far, in bytes.
    var flushBytesWritten = 0
    /// The expected output of the running compaction or purge, and its output so far.
    var compactionBytes = (needed: 0, written: 0)
    /// Whether a job holds the manifest.
    private(set) var isManifestLent = false
    /// Whether a snapshot is replacing the whole store. No other job may begin meanwhile.
    private(set) var isReplacing = false
    /// Merges that have written their tables and wait for the manifest, oldest first.
    private var waiting: [MergeJob] = []
    /// The first table number behind all numbers that are reserved for jobs.
    private var numbersEnd = TableNumber(1)

    /// Table numbers reserved for each job. No store may have more tables
    /// (``SnapshotManifest/filesMax``).
    private static let numbersPerJob = UInt64(SnapshotManifest.filesMax)

    var isEmpty: Bool { !isFlushing && !isCompacting && !isReclaiming && !isManifestLent }

    /// Records that a job begins.
    mutating func begin(_ kind: StoreJobKind) {
        switch kind {
        case .flush:
            precondition(!isFlushing, "a second flush")
            isFlushing = true
        case .survey: isReclaiming = true
        case .compaction, .purge:
            precondition(!isCompacting, "a second compaction")
            if kind == .purge { isReclaiming = true }
            isCompacting = true
        case .checkpoint, .split:
            precondition(!isManifestLent, "a \(kind) beside another job with the manifest")
            isManifestLent = true
        case .snapshotInstall:
            precondition(isEmpty, "the installation of a snapshot beside another job")
            isManifestLent = true
            isReplacing = true
        }
    }

    /// Reserves table numbers for a new job, and returns the first of them.
    mutating func takeNumbers(from next: TableNumber) -> TableNumber {
        let first = isEmpty ? next : max(next, numbersEnd)
        numbersEnd = TableNumber(first.rawValue + RunningJobs.numbersPerJob)
        return first
    }

    mutating func queueForManifest(_ job: MergeJob) { waiting.append(job) }

    /// Lends the manifest to the merge that has waited longest. Returns nil if no merge waits, or
    /// if another job holds the manifest.
    mutating func lendManifest() -> MergeJob? {
        guard !isManifestLent, !waiting.isEmpty else { return nil }
        isManifestLent = true
        return waiting.removeFirst()
    }

    /// Records that a job has ended.
    ///
    /// - Parameter hadManifest: False for a job that ended before the store lent it the
    ///   manifest.
    mutating func end(_ kind: StoreJobKind, hadManifest: Bool) {
        switch kind {
        case .flush:
            precondition(isFlushing, "the end of a flush that is not out")
            (isFlushing, flushBytesWritten) = (false, 0)
        case .survey: isReclaiming = false
        case .compaction, .purge:
            precondition(isCompacting, "the end of a compaction that is not out")
            (isCompacting, compactionBytes) = (false, (0, 0))
            if kind == .purge { isReclaiming = false }
        case .checkpoint, .split: break
        case .snapshotInstall: isReplacing = false
        }
        guard hadManifest else { return }
        precondition(isManifestLent, "a \(kind) gives back a manifest that is not lent")
        isManifestLent = false
    }
}
