package import TenonCore

/// A record that the log makes durable. Recovery replays the records of an append in their order.
package enum LogRecord: Hashable, Sendable {
    /// Contiguous entries, at least one entry. They replace all entries of the replica from the
    /// first index on.
    case entries(tablet: TabletID, replica: ReplicaID, entries: [Entry])
    /// Contiguous entries that this log had lost, and that another node returned (Rule L7). They
    /// fill the gap, and later entries stay. They may also continue the log after its last entry.
    case repaired(tablet: TabletID, replica: ReplicaID, entries: [Entry])
    /// The newest term, vote and commit index.
    case hardState(tablet: TabletID, replica: ReplicaID, HardState)
    /// Removes the entries up to `through`, because the store has flushed them. The replica's log
    /// then begins after `through`. If the log already begins later, nothing changes.
    case trim(tablet: TabletID, replica: ReplicaID, through: LogIndex, term: Term)
    /// Removes all entries, because the replica has installed a snapshot. The replica's log then
    /// begins after `at`.
    case reset(tablet: TabletID, replica: ReplicaID, at: LogIndex, term: Term)
    /// Removes the replica, and leaves a tombstone. For this tablet, the node then accepts only
    /// replicas with a higher number (Rule I3).
    case remove(tablet: TabletID, replica: ReplicaID)
    /// A small value of the node itself. The newest value of each key counts.
    case metadata(key: UInt64, value: Bytes)
}

/// The content of a log when it was opened.
package struct LogRecovery: Sendable {
    /// All replicas that were not removed, sorted by tablet.
    package var tablets: [RecoveredTablet]
    /// The newest value of each key, sorted by key.
    package var metadata: [(key: UInt64, value: Bytes)]
    /// For each tablet with a removed replica, the lowest replica number that the node still
    /// accepts (Rule I3).
    package var tombstones: [(tablet: TabletID, lowestAllowed: ReplicaID)]
    /// Damage and torn writes that recovery found.
    package var report: LogRecoveryReport
}

/// The log of a replica, as recovery found it.
package struct RecoveredTablet: Sendable {
    package var tablet: TabletID
    package var replica: ReplicaID
    package var verdict: LogVerdict
    package var hardState: HardState?
    /// The index of the last trimmed entry. The replica's log begins after this index.
    package var baseIndex: LogIndex
    /// The term of the entry at ``baseIndex``.
    package var baseTerm: Term
    /// The readable entries after the base, sorted by index. They have no gap if the verdict is
    /// ``LogVerdict/whole``.
    package var entries: [Entry]
    /// The index of the last entry, even if that entry is lost. Without entries, ``baseIndex``.
    package var last: LogIndex
    /// The term of the last entry. The term is known even if the entry is lost.
    package var lastTerm: Term

    package init(
        tablet: TabletID, replica: ReplicaID, verdict: LogVerdict, hardState: HardState?,
        baseIndex: LogIndex, baseTerm: Term, entries: [Entry], last: LogIndex, lastTerm: Term
    ) {
        self.tablet = tablet
        self.replica = replica
        self.verdict = verdict
        self.hardState = hardState
        self.baseIndex = baseIndex
        self.baseTerm = baseTerm
        self.entries = entries
        self.last = last
        self.lastTerm = lastTerm
    }
}

/// Whether a replica's log still has everything that was durable (Rule L2).
package enum LogVerdict: Hashable, Sendable {
    /// Nothing is missing.
    case whole
    /// The entries in these ranges were durable and are lost. The term, the vote and the base are
    /// right.
    case damaged([ClosedRange<LogIndex>])
    /// Any record of the replica may be missing, even a vote. Batches were lost, and no header
    /// lists their records.
    case suspect
}

/// Damage and torn writes that recovery found, for the operator.
package struct LogRecoveryReport: Hashable, Sendable {
    /// An unfinished batch at the end of the log. Recovery cut the batch, which was never
    /// acknowledged.
    package struct TornTail: Hashable, Sendable {
        /// The name of the segment file.
        package var segment: String
        /// The position of the batch in the file, in bytes.
        package var offset: Int
        /// The size of the batch in bytes, or 4,096 if the size is unknown.
        package var bytes: Int
    }

    package var tornTail: TornTail?
    /// The number of batches that were durable, and are now lost or damaged. Without the header of
    /// the oldest segment, each lost block at its start counts as a batch.
    package var damagedBatches = 0
    /// Whether batches were lost whose records no header lists. Every replica is then
    /// ``LogVerdict/suspect``, unless an earlier replica of its tablet was removed after the loss.
    /// The value is false again when the log has reused the segments that show the loss.
    package var isNodeSuspect = false
    /// The metadata keys whose newest value is lost.
    package var damagedMetadata: [UInt64] = []
    /// The number of batches and segment headers with a valid checksum, but a wrong tag. Somebody
    /// has changed them on purpose. Recovery treats them as damaged (Rule L8).
    package var tamperedBatches = 0
    /// The encrypted files in which durable bytes have changed, even if no record is affected.
    package var changedSegments: [String] = []
    /// The other encrypted files that differ from the log's writes. A torn write can be the cause.
    package var tornSegments: [String] = []
    /// The number of undamaged batches.
    package var wholeBatches = 0

    package init() {}
}

/// Sizes and counters of an open log.
package struct LogStatus: Hashable, Sendable {
    /// The largest number of segment files (``LogConfiguration/segmentsReserved``).
    package var segmentsReserved: Int
    /// The number of segments in use, including the active segment.
    package var segmentsUsed: Int
    /// Bytes of entries that the log still accepts. Other records have a reserve of their own.
    package var freeBytes: Int
    /// Bytes of all live records, which are the records that recovery would still need.
    package var liveBytes: Int
    /// Bytes of entries that the log accepts when it is empty.
    package var capacityBytes: Int
    /// Bytes of all segment files, used and free.
    package var fileBytes: Int
    /// The number of the last written batch. The number never falls, even after a restart
    /// (Rule I2).
    package var lastBatch: UInt64
    /// Calls of `fdatasync` since the log was opened.
    package var syncs: Int
    /// Bytes written since the log was opened.
    package var bytesWritten: Int
    /// Tablets that must flush and trim before the log can reuse its oldest segments.
    package var oldestSegmentTablets: [TabletID]
    /// Tablets in which copying forward has found damage since the log was opened.
    package var damagedTablets: [TabletID]
    /// Bytes of the segment files under each key, including free files that are not wiped yet.
    package var keyUsage = KeyUsage()
}
