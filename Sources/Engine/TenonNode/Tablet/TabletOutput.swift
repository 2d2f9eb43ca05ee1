import TenonCore
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// The work that a tablet returns to its node after an event or a turn.
struct TabletOutput {
    var records: [LogRecord] = []
    /// Events to report to the tablet when the log batch with ``records`` is durable (Rule L4).
    var tickets: [(tablet: TabletID, event: DurableEvent)] = []
    var messages: [RaftMessage] = []
    typealias Job = (
        purpose: TabletJob, lane: BackgroundJob.Lane, perform: @Sendable () -> JobOutcome
    )
    var jobs: [Job] = []
    /// Connections that got their first output of this turn.
    var touched: [ClientConnection] = []
    var nodeMessages: [(to: NodeID, message: NodeMessage)] = []
    var transactionMessages: [TransactionMessage] = []
    var snapshotsWanted: [(tablet: TabletID, follower: ReplicaID)] = []
    /// The checkpoint that a job has made, and the snapshot transfer that needs the checkpoint. Nil
    /// if no checkpoint has ended, or if the job has failed.
    var checkpoint: (key: SnapshotKey, manifest: SnapshotManifest?)?
    var isContentDigestDone = false
    /// Whether the members, the key range, the rules floor or the leader have changed, so that the
    /// directory needs a report.
    var isReportDue = false
    /// Removed members, each with the number of a committed configuration that no longer contains
    /// the member.
    var departed: [(member: Member, by: Generation)] = []
    /// Whether the node must continue a split: the split is the next entry to apply, or a step of
    /// the split has ended (``SplitState/NewReplica``).
    var isNewTabletDue = false
    /// Whether the tablet has applied a split, and now has only the lower keys.
    var isSplitDone = false
    var isSnapshotInstalled = false
    var isSnapshotInstallFailed = false
    var notices: [Notice] = []
    /// Whether work is left, so that the node should run another turn at once.
    var wantsTurn = false
    /// The reason why the process must end; nil if there is none.
    var halt: String?

    /// The commands and the look-ups of this turn so far, which count towards its bounds (Rule S9).
    var commands = 0
    var lookUps = 0
    /// Takes the answers while a worker runs the tablet; nil on the event loop. A worker may read
    /// connections and the meter, but must not change them.
    var deferred: DeferredAnswers?
}

/// The purpose of a tablet's background job.
enum TabletJob: Sendable, Hashable {
    /// Blocks for a client's read, with the number of the read.
    case blocksForRead(UInt64)
    /// Blocks for a write that is not proposed yet, with the number of the write.
    case blocksForWrite(UInt64)
    /// Blocks for an entry that will be applied.
    case blocksForEntry(LogIndex, Term)
    /// Blocks for the state machine's restore.
    case restoreBlocks
    /// Blocks for the content digest that is being computed.
    case digestBlocks
    /// Blocks for a watch that is behind.
    case watchBlocks
    /// Blocks for the search for expired values.
    case expiryBlocks
    /// Blocks for a page that the source of a merge sends.
    case mergeBlocks
    /// Blocks for the scan of the directory.
    case directoryBlocks
    /// A slice of a flush, a merge or another store job.
    case storeSlice
    /// A slice of a table that the scrubber verifies.
    case scrubSlice
}

/// A client's request that waits for its answer.
struct RequestWaiter {
    var connection: ClientConnection
    var request: RequestID
    /// The requests of a batch that share this waiter; nil for a single request.
    var members: [RequestBatch.Member]?
    /// Bytes of the request, which count towards the client's bound until the answer.
    var requestBytes: Int32 = 0
    /// Bytes of the blocks that are loaded to answer the request.
    var loadingBytes: Int32 = 0
    /// The version of the access rules that admitted the request (Rule P1).
    var rulesVersion = Timestamp.zero
    /// The work that the answer causes for the audit log or a scan limit; nil for none.
    var followUp: FollowUp?

    // For the ``RequestMeter``.

    var arrivedAt = Instant.zero
    var tablet = TabletID(0)
    var trail: RequestTrail?
    var kind = RequestKind.control
    var row: RequestMeter.Row = 0

    /// The request's place among the running requests (Rule Q1).
    var ticket = AdmissionTicket()
}
