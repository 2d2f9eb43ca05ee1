package import TenonCore
package import TenonLog
package import TenonNodeLoop
package import TenonPeerWire
package import TenonRaft
package import TenonStore
package import TenonWaiting
package import TenonWire

/// The work that a tablet returns to its node after an event or a turn.
package struct TabletOutput {
    package internal(set) var records: [LogRecord] = []
    /// Events to report to the tablet when the log batch with ``records`` is durable (Rule L4).
    package internal(set) var tickets: [(tablet: TabletID, event: DurableEvent)] = []
    package internal(set) var messages: [RaftMessage] = []
    /// The newest read round that the node must send for this leader (Rule C15).
    package internal(set) var sharedRound: Raft.SharedRound?
    package typealias Job = (
        purpose: TabletJob, lane: BackgroundJob.Lane, perform: @Sendable () -> JobOutcome
    )
    package internal(set) var jobs: [Job] = []
    /// The answers to requests.
    package internal(set) var replies = Replies()
    package internal(set) var nodeMessages: [(to: NodeID, message: NodeMessage)] = []
    package internal(set) var transactionMessages: [TransactionMessage] = []
    package internal(set) var snapshotsWanted: [(tablet: TabletID, follower: ReplicaID)] = []
    /// The entries that have left the log, for the node's archive (Rule C17).
    package internal(set) var trimmed: [Raft.Stretch] = []
    /// The checkpoint that a job has made, and the snapshot transfer that needs the checkpoint. Nil
    /// if no checkpoint has ended, or if the job has failed.
    package internal(set) var checkpoint: (key: SnapshotKey, manifest: SnapshotManifest?)?
    package internal(set) var isContentDigestDone = false
    /// Whether a compaction waits for its turn.
    package internal(set) var wantsCompaction = false
    /// Whether the members, the key range, the rules floor or the leader have changed, so that the
    /// directory needs a report.
    package internal(set) var isReportDue = false
    /// Removed members, each with the number of a committed configuration that no longer contains
    /// the member.
    package internal(set) var departed: [(member: Member, by: Generation)] = []
    /// Whether the node must continue a split: the split is the next entry to apply, or a step of
    /// the split has ended (``NewReplica``).
    package internal(set) var isNewTabletDue = false
    /// Whether the tablet has applied a split, and now has only the lower keys.
    package internal(set) var isSplitDone = false
    package internal(set) var isSnapshotInstalled = false
    package internal(set) var isSnapshotInstallFailed = false

    /// The progress of a repair of lost log entries (Rule L7).
    package enum Repair {
        /// The log is whole again.
        case ended
        /// The other nodes must be asked for these entries.
        case lacks(Raft.LostRange)
    }
    package internal(set) var repair: Repair?
    /// Whether the store is lost, so that the leader must be asked for a snapshot.
    package internal(set) var needsSnapshot = false
    /// The nodes whose links did not take all entries of this leader.
    package internal(set) var busyLinks: [NodeID] = []
    /// Whether the visit has only served gets, so that no other state of the replica has changed.
    package internal(set) var hasServedOnlyGets = false
    package internal(set) var notices: [Notice] = []
    /// Whether work is left, so that the node should run another turn at once.
    package internal(set) var wantsTurn = false
    /// The reason why the process must end; nil if there is none.
    package internal(set) var halt: String?

    /// The commands and the look-ups of this turn so far, which count towards its bounds (Rule S9).
    var commands = 0
    var lookUps = 0
    /// The work of this turn so far, in commands.
    package var work: Int { commands + lookUps }
    /// Whether this turn has applied an entry.
    package var hasApplied: Bool { commands > 0 }
    /// Takes the reads while a worker runs the tablet; nil on the event loop. A worker may read
    /// accounts and the meter, but must not change them.
    var worker: WorkerOutput?

    /// Creates an empty output.
    package init() {}

    /// Whether the output has events that only a visit or the end of a job can cause.
    package var hasEvents: Bool {
        !snapshotsWanted.isEmpty || checkpoint != nil || isContentDigestDone || !departed.isEmpty
            || isNewTabletDue || isSplitDone || isSnapshotInstalled || isSnapshotInstallFailed
            || repair != nil || needsSnapshot
    }

    /// Whether the output equals a new one.
    var isEmpty: Bool {
        records.isEmpty && tickets.isEmpty && messages.isEmpty && sharedRound == nil && jobs.isEmpty
            && replies.isEmpty && nodeMessages.isEmpty && transactionMessages.isEmpty
            && trimmed.isEmpty && !hasEvents && !isReportDue && notices.isEmpty && !wantsTurn
            && halt == nil && commands == 0 && lookUps == 0 && worker == nil && !wantsCompaction
            && busyLinks.isEmpty && !hasServedOnlyGets
    }

    /// Exchanges the list of replies, so that a caller can lend a list that has memory already.
    package mutating func swapReplies(with other: inout Replies) { swap(&replies, &other) }

    /// Moves the content of `other` into this empty output. The list of replies stays here, because
    /// it keeps its memory.
    mutating func take(from other: inout TabletOutput) {
        guard !other.isEmpty else { return }
        swap(&other, &self)
        swap(&other.replies, &replies)
        replies.take(from: &other.replies)
    }

    /// Empties the output for the next tablet. With many tablets, a new output for each visit would
    /// cost more than the entry that the visit proposes.
    package mutating func removeAll() {
        while !records.isEmpty { records.removeLast() }
        while !tickets.isEmpty { tickets.removeLast() }
        if !messages.isEmpty { messages = [] }
        if !transactionMessages.isEmpty { transactionMessages = [] }
        replies.removeAll()
        sharedRound = nil
        commands = 0
        lookUps = 0
        hasServedOnlyGets = false
        guard !isEmpty else { return }
        let kept = exchange(&replies, with: Replies())
        self = TabletOutput()
        replies = kept
    }

    /// Stops the process if this output could not be the work of `tablet`. ``Tablet`` checks the
    /// same border from the other side, for each message and each request.
    ///
    /// Runs in debug builds, and under the package trait `InvariantChecks`.
    package func check(isOf tablet: Tablet) {
        #if INVARIANT_CHECKS
            precondition(worker == nil, "a worker still has the output of tablet \(tablet.id)")
            for message in messages {
                precondition(
                    message.tablet == tablet.id && message.from == tablet.replica,
                    "replica \(tablet.replica) of tablet \(tablet.id) sends \(message)")
            }
            // Without a ticket, Raft would never learn that its records are durable (Rule L4).
            let needsTicket = records.contains { if case .trim = $0 { false } else { true } }
            precondition(
                tickets.allSatisfy { $0.tablet == tablet.id } && (!needsTicket || !tickets.isEmpty),
                "tablet \(tablet.id) has \(records.count) records and the tickets \(tickets)")
        #endif
    }
}
