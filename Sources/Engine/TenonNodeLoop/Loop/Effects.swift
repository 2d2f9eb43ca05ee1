package import TenonCore
package import TenonDataDirectory
package import TenonDirectory
package import TenonKV
package import TenonLog
package import TenonStore
package import TenonWire

/// The output of one turn of the node: frames to send, and work that the node cannot do itself.
///
/// The server performs the effects, or the simulator does. Results come back as events of later
/// turns.
package struct Effects: Sendable {
    /// Whole frames for clients, in order.
    package var clientOutput: [(connection: ConnectionID, bytes: [UInt8])] = []
    /// Whole frames for peers, in order. The server drops frames that a link cannot take, because
    /// peers repeat their messages.
    package var peerOutput: [(node: NodeID, stream: PeerStream, bytes: [UInt8])] = []
    /// Work for the log thread, which does a single piece at a time. The result comes back through
    /// ``Node/logFinished(_:now:)``.
    package var logWork: LogWork?
    /// Blocking work for other threads. The results come back through
    /// ``Node/jobFinished(_:_:now:)``.
    package var jobs: [BackgroundJob] = []
    /// Clients that send only excess. The server may leave their sockets unread for this time.
    package var clientsToPause: [(connection: ConnectionID, span: TimeSpan)] = []
    package var clientsToClose: [(connection: ConnectionID, reason: String)] = []
    package var peersToClose: [(node: NodeID, reason: String)] = []
    /// The other nodes of the cluster, to which the server keeps links. Set when the directory's
    /// list of nodes changes.
    package var peersWanted: [(node: NodeID, address: String)]?
    /// Events for the next record of the audit log; nil if no record is due. The server reports the
    /// commit through ``Node/auditRecorded()``.
    package var auditEvents: [AuditEvent]?
    /// Whether the access rules have changed, so that the server must check all certificates again.
    package var hasNewRules = false
    /// Lines for the operator's log.
    package var notices: [Notice] = []
    /// Requests that took longer than ``NodeConfiguration/slowBound``.
    package var slowOperations: [SlowOperation] = []
    package var loadSamples: [LoadSample] = []
    /// The reason why the process must end, for example a failed write to the log; otherwise nil.
    package var halt: String?
    /// Whether a restart cannot help, for example because the node was removed from the cluster.
    package var isHaltFinal = false
    /// Whether the process ends because the directory no longer lists this node.
    package var isRemoved = false

    package init() {}
}

/// Work for the log thread.
package enum LogWork: Sendable {
    /// Calls `Log.append`. The records are durable if the result has no failure.
    case append([LogRecord])
    /// Calls `Log.sealIfNeeded` (Rule L1).
    case seal
    /// Gives the log these keys, and calls `Log.rekeyStep`.
    case rekey(any Keyring)
}

/// The result of a piece of log work.
package struct LogResult: Sendable {
    package var failure: LogError?
    /// The state of the log after the work.
    package var status: LogStatus
    /// Whether the last batch still needs a seal (Rule L1).
    package var needsSeal: Bool

    package init(failure: LogError?, status: LogStatus, needsSeal: Bool) {
        self.failure = failure
        self.status = status
        self.needsSeal = needsSeal
    }
}

/// The number of a background job, unique within the process.
package struct JobID: NumericIdentifier {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// Blocking work as a value. The server runs a job on a thread of its lane. The simulator runs a
/// job as one step.
package struct BackgroundJob: Sendable {
    /// A queue of jobs with threads of its own. ``JobLane`` decides the order of its jobs.
    package enum Lane: Sendable, Hashable {
        /// Short reads that a client or a committed entry waits for.
        case read
        /// Flushes, which free space in the log, and short file changes that other work waits for.
        case urgent
        /// Long work that can wait: compactions, snapshots, scrubbing and the removal of folders.
        case bulk
        /// Calls of a key service, which may hang without delaying other jobs.
        case service
    }

    package var id: JobID
    package var lane: Lane
    /// Jobs of a lane with a common key run one after another. Short reads have no keys.
    package var keys: [JobKey]
    package var perform: @Sendable () -> JobOutcome

    package init(
        id: JobID, lane: Lane, keys: [JobKey], perform: @escaping @Sendable () -> JobOutcome
    ) {
        self.id = id
        self.lane = lane
        self.keys = keys
        self.perform = perform
    }
}

/// The result of a background job.
package enum JobOutcome: Sendable {
    case blocks(LoadedBlocks)
    case storeSlice(any StoreJob, StoreJobProgress)
    case storeJobFailed(any StoreJob, StoreError)
    /// A chunk of an outgoing snapshot. `next` is nil after the last chunk.
    case snapshotChunk(SnapshotChunk, next: SnapshotPosition?)
    case snapshotWritten(SnapshotReceiver)
    /// Entries from the archive; nil if they cannot be read.
    case archivedEntries([Entry]?)
    indirect case spooled(SpoolJob.Outcome)
    indirect case directoryDecoded(Result<IndexedDirectory, DecodingError>)
    /// The finished content of tablet 1, and its directory with another index.
    indirect case directoryIndexed(DirectoryState, IndexedDirectory)
    case replicaOpened(OpenedReplica)
    /// The number of bytes that the scrubber has verified; 0 at the end of the table.
    case scrubbed(bytes: Int)
    case freeSpace(bytes: Int)
    case rootKey(Result<RootKey, MasterKeyError>)
    indirect case masterKeyChecked(MasterKeyCheck)
    case surveyed(FolderSurvey)
    case done
    case storeFailure(StoreError)
    case fileFailure(FileError)
}

/// The result of a job that opens a replica, for the node's loop.
///
/// `@unchecked Sendable`: the job creates the store and the state machine, and keeps no reference
/// to them.
package struct OpenedReplica: @unchecked Sendable {
    package let store: Store
    package let machine: StateMachine
    /// The damage because of which `openNew` opened an empty replica; nil if there was none.
    package var loss: String?

    /// Creates the result for a replica without damage.
    package init(store: Store, machine: StateMachine) {
        self.store = store
        self.machine = machine
    }
}

extension BackgroundJob {
    /// Returns the work of a job that only changes files.
    package static func changingFiles(_ change: @escaping @Sendable () throws(FileError) -> Void)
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
