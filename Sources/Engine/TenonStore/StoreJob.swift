package import TenonCore

/// The state that a flush saves in the same atomic step as its data (Rule L5).
package struct FlushRecord: Hashable, Sendable {
    /// Index of the last log entry whose changes are in the flushed data.
    package var index: LogIndex
    /// The term of that entry.
    package var term: Term
    /// State of the caller that belongs to the data: configuration, digests, last version. At most
    /// ``payloadBytesMax`` bytes.
    package var payload: Bytes

    package init(index: LogIndex, term: Term, payload: Bytes) {
        self.index = index
        self.term = term
        self.payload = payload
    }

    /// Maximum size of a payload, in bytes.
    package static let payloadBytesMax = 1 << 20
}

/// The kind of a background job.
package enum StoreJobKind: Sendable, Hashable {
    case flush
    case compaction(fromLevel: Int)
    /// Estimates the garbage of the tables.
    case survey
    /// Rewrites a table without its garbage.
    case purge
    case checkpoint
    /// A checkpoint that becomes the store of a new tablet. The split is applied only afterwards.
    case split
    case snapshotInstall
}

/// How much a compaction suffers from a delay.
package enum CompactionUrgency: Sendable {
    case usual
    /// Level 0 is so deep that writes will soon have to wait.
    case pressing
}

/// Blocking work of a store, which runs outside the event loop in slices.
///
/// Only one thread at a time runs a job, but each slice can run on a different thread. Several jobs
/// of a store can exist at the same time.
///
/// If a slice throws, the job has ended, and the caller calls ``Store/abandon(_:)``. The job has
/// removed its unfinished files, unless the error is `manifestFailed`.
package protocol StoreJob: AnyObject, Sendable {
    var kind: StoreJobKind { get }
    /// Whether other work waits for this job. Urgent jobs do not wait behind long work such as
    /// compactions.
    var isUrgent: Bool { get }
    /// Does a few milliseconds of work.
    ///
    /// - Throws: `noSpace` or `file` if a file could not be written: the store is unchanged, and
    ///   the job can run again. `damaged` if an input is damaged or cannot be read.
    ///   `manifestFailed` if the process must end.
    func runSlice() throws(StoreError) -> StoreJobProgress
}

/// The state of a job after a slice.
package enum StoreJobProgress: Sendable {
    /// The job has more work. Call `runSlice` again.
    case more
    /// The new tables are durable, but no manifest names them yet. Pass the job to
    /// ``Store/queueForManifest(_:)``. Continue the job when
    /// ``Store/nextJob(canBegin:hasTurn:)`` returns the job.
    case needsManifest
    /// The result is durable. Pass the result to ``Store/install(_:)`` on the event loop.
    case finished(StoreJobResult)
}
