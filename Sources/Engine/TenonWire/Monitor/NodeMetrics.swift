package import TenonCore

/// The operation of a request, as metrics and slow operations name it.
package enum RequestKind: UInt8, CaseIterable, Sendable {
    case put, delete, deleteRange, txn, get, getMany, scan
    /// A request that neither reads nor writes keys.
    case control

    /// Finds the kind of a request. Reads only the first byte of a command.
    package init(_ body: borrowing RequestBody) {
        switch body {
        case .write(let command): self.init(command.isEmpty ? nil : .init(rawValue: command[0]))
        case .get, .lifetime: self = .get
        case .getMany: self = .getMany
        case .scan, .cut, .watch, .backup: self = .scan
        default: self = .control
        }
    }

    private init(_ command: CommandKind?) {
        switch command {
        case .put: self = .put
        case .delete: self = .delete
        case .deleteRange: self = .deleteRange
        case .transaction, .prepare: self = .txn
        default: self = .control
        }
    }

    package var isWrite: Bool { rawValue <= RequestKind.txn.rawValue }
}

/// The requests of one keyspace on one node, since the node's start.
package struct KeyspaceMetrics: Sendable {
    /// The requests of one kind.
    package struct Requests: Sendable {
        /// The time from arrival to answer of each served request.
        package var duration = DurationHistogram()
        package var requestBytes: UInt64 = 0
        package var responseBytes: UInt64 = 0
        package var slow: UInt64 = 0
    }

    /// Nil for the sum of all keyspaces without figures of their own.
    package let id: KeyspaceID?
    package let name: String
    /// By the raw value of ``RequestKind``.
    package var requests = InlineArray<8, Requests>(repeating: Requests())
    /// By the raw value of ``Refusal/Reason``.
    package var refusals = InlineArray<15, UInt64>(repeating: 0)
    /// Writes whose client was told that the outcome is unknown.
    package var unknownOutcomes: UInt64 = 0
    /// The time from the proposal of an entry to its commit.
    package var commits = DurationHistogram()
    /// The time until a majority has confirmed a round of reads.
    package var readConfirmations = DurationHistogram()
    /// The time from the arrival of an entry's first write to the entry's proposal.
    package var admissions = DurationHistogram()
    /// Requests that wait for their turn at the moment.
    package var queued = 0
    /// Requests that were refused because of the keyspace's rate, or of the node's capacity.
    package var overRate: UInt64 = 0
    package var overCapacity: UInt64 = 0
    /// The live data in the whole cluster; 0 without a limit of bytes.
    package var quotaBytes: UInt64 = 0

    package init(_ id: KeyspaceID?, name: String) {
        self.id = id
        self.name = name
    }

    package subscript(kind: RequestKind) -> Requests { requests[Int(kind.rawValue)] }
    package subscript(reason: Refusal.Reason) -> UInt64 { refusals[Int(reason.rawValue)] }
}

/// The figures of a node besides ``NodeStatus/Counters``, since the node's start.
package struct NodeMetrics: Sendable {
    /// The reason why a leader hands a tablet over.
    package enum TransferReason: String, CaseIterable, Sendable {
        /// The directory or an operator wants another leader.
        case placement
        case stop, drain, clock, disk, predictedFailure
    }

    package var keyspaces: [KeyspaceMetrics] = []
    /// The time from the commit of an entry to the answers of its writes.
    package var applies = DurationHistogram()
    package var logSyncs = DurationHistogram()
    package var loopTurns = DurationHistogram()
    package var roundTrips: [NodeID: DurationHistogram] = [:]
    package var transfers: [TransferReason: UInt64] = [:]
    package var connectionsOpened: UInt64 = 0
    /// Messages for other nodes, without the parts of snapshots.
    package var peerMessagesSent: UInt64 = 0
    /// The size of the trimmed entries that the node keeps for absent nodes, and has sent them.
    package var (archiveBytes, archiveBytesSent): (UInt64, UInt64) = (0, 0)
    /// Requests without an answer at the moment, and their size in bytes.
    package var requestsWaiting = 0
    package var requestBytes = 0
    /// The bound for requests and unread answers together, in bytes.
    package var requestMemoryBytesMax = 0
    /// The cost of the running requests, and the cost from which requests wait (Rule Q1).
    package var admissionRunning = 0
    package var admissionWindow = 0
    /// The chunks of snapshots after which the node has paused (Rule Q4).
    package var snapshotChunksPaced: UInt64 = 0

    package init() {}
}

extension Refusal.Reason {
    /// Whether the refusal only sends the client to another node, which is part of normal work.
    package var isRedirection: Bool { self == .notLeader || self == .staleDescriptor }
}
