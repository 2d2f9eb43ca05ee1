package import TenonCore
import TenonKV
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonWire

/// One replica of a tablet: its part of the Raft group, its state machine with the store, and the
/// requests that wait.
///
/// The node owns the tablet and drives it once in each turn of the event loop. The tablet does no
/// I/O. It returns its work for the node in a ``TabletOutput``:
///
///     writes ─▶ pending.draft ─closeEntry()─▶ raft ─takeReady()─▶ records, messages ─▶ node
///                                              │ committed
///     reads ──▶ reads ◀──────confirmed─────────┤
///                 │                            ▼
///     answers ◀───┴──────────machine ◀──── applying
///
/// `raft`, `store` and `machine` do the work of the replica. The other components decide when this
/// work happens, and each of them keeps its own state.
package final class Tablet {
    let record: ReplicaRecord
    let configuration: NodeConfiguration
    var raft: Raft
    let store: Store
    var machine: StateMachine
    /// The source of versions (Rule S2).
    var clock: HybridClock

    // Requests.

    /// Writes that no log entry contains yet.
    var pending = PendingWrites()
    /// Proposed entries whose clients wait.
    var proposals = ProposalQueue()
    var reads = PendingReads()
    var transactions = TransactionWork()
    var sessionShares = SessionShares()
    /// The output of this turn's requests, which the node takes when the turn ends.
    var requestOutput = TabletOutput()
    /// An empty set of blocks, for reads that have loaded none.
    let noBlocks = PinnedBlocks(keeping: false)

    // Committed entries.

    var applying: ApplyQueue
    /// The rebuild of the state machine from a snapshot; nil if there is none.
    var restore: MachineRestore?
    /// The progress of a split on this replica.
    var split = SplitState()
    /// The work of a witness, which applies nothing (Rule C7).
    var witness = WitnessState()

    // Upkeep.

    var storeWork = StoreWork()
    /// The search for expired values, which the leader deletes.
    var expiry = ExpirySearch()
    var trimmer: LogTrimmer
    var scrub: ScrubState
    var history: HistoryFloor
    var lastChange: LastChange
    var digests = ReplicaDigests()
    var timestamps = TimestampGuard()
    var times = TabletTimes()
    var health = ReplicaHealth()

    // The tablet's place in the node and the cluster.

    /// The state that the node's ``TabletTable`` keeps with the tablet.
    var agenda = TabletAgenda()
    var quiet = QuietState()
    var logShare = LogShare()
    var settings = TabletSettings()
    var contacts = ReplicaContacts()
    var tally = TabletTally()
    /// The meter of a leader with recent requests, which the ``LoadReporter`` owns.
    var load: LoadMeter?

    init(
        record: ReplicaRecord, configuration: NodeConfiguration, raft: consuming Raft, store: Store,
        machine: StateMachine
    ) {
        self.record = record
        self.configuration = configuration
        history = HistoryFloor(
            lastWrite: machine.lastVersion,
            earlier: raft.sampleVersions(below: machine.appliedIndex))
        lastChange = LastChange(at: machine.lastVersion)
        self.raft = raft
        self.store = store
        self.machine = machine
        clock = HybridClock(last: machine.lastUsedVersion)
        applying = ApplyQueue(applied: machine.appliedIndex)
        trimmer = LogTrimmer(
            retainedBytes: configuration.retainedLogBytes / configuration.tabletCount)
        scrub = ScrubState(
            bytesPerSecond: configuration.scrubBytesPerSecond / configuration.tabletCount)
        split.trimBound = machine.lastSplit?.index.previous
        forgetPartners()
    }

    package var id: TabletID { record.tablet }
    package var replica: ReplicaID { record.replica }
    /// The generation of the key range, by which requests are routed.
    package var generation: Generation { machine.generation }
    /// The reason why this replica serves no request; nil while it is whole.
    package var problem: String? { health.problem }

    /// Whether this replica leads, and has applied all entries of earlier terms. Only then do its
    /// clock and its state machine know every committed write.
    package var servesAsLeader: Bool {
        problem == nil && !isWitness && raft.hasCommittedInTerm && machine.appliedTerm == raft.term
    }

    /// Whether the node calls ``Raft/tick(now:wallTime:)``. A replica needs these calls to stand
    /// for election, and to lead.
    ///
    /// A quarantined replica still votes (Rule L7). But it must not become leader, because it could
    /// serve no client.
    var needsTicks: Bool { problem == nil || raft.role == .leader }

    /// Whether this replica accepts messages of its Raft group.
    ///
    /// A quarantined replica neither flushes nor trims. It acknowledges entries only until its log
    /// reaches a bound, so that it does not fill the node's log. A replica that is being rebuilt
    /// will trim again, so it accepts all messages.
    var takesMessages: Bool {
        problem == nil || health.isRebuilding
            || raft.payloadBytes <= configuration.retainedLogBytes
    }

    /// The node of the leader; 0 while unknown.
    package var leaderNode: NodeID {
        raft.leader.flatMap { node(of: $0) } ?? NodeID(0)
    }

    /// Returns the node of a replica: from the members, or else from the replica's last message. A
    /// new replica does not know the members yet, but must answer its leader.
    package func node(of replica: ReplicaID) -> NodeID? {
        raft.node(of: replica) ?? contacts.node(of: replica)
    }

    // MARK: Health

    /// Ends the replica's service, because the data on its disk or in its log cannot be trusted
    /// (rules L2 and S5).
    func quarantine(
        _ reason: String, as event: Notice.Event = .replicaQuarantined,
        into output: inout TabletOutput
    ) {
        guard health.quarantine(reason) else { return }
        applying.removeAll()
        agenda.hasChores = true
        output.notices.append(
            Notice(.error, event, tablet: id, "tablet \(id) is quarantined: \(reason)"))
        refuseAll(
            Refusal(.unavailable, "this replica is quarantined: \(reason)"), into: &output)
    }

    /// Ends the replica's service until a snapshot has replaced its store. The content of the store
    /// is lost, but the log is whole.
    func rebuild(because reason: String, into output: inout TabletOutput) {
        guard problem == nil else { return }
        reached(.storeRebuildBegun)
        quarantine("rebuilding its store: \(reason)", as: .storeDamaged, into: &output)
        digests.content.giveUp()
        health.beginRebuild()
    }

    /// Resumes the replica's service with the store and the state machine of a snapshot.
    func endRebuild() {
        reached(.storeRebuilt)
        health.endRebuild()
        digests.restart()
    }

    /// Returns the output of this turn's requests, and starts an empty output.
    func takeRequestOutput() -> TabletOutput {
        exchange(&requestOutput, with: TabletOutput())
    }
}

/// Times of one tablet on the node's monotonic clock, and the agreed clock as of the node's last
/// turn.
struct TabletTimes {
    /// The time of the last turn that visited the tablet.
    var lastTurn = Instant.zero
    /// The time of the last check of waiting requests.
    var lastCheck = Instant.zero
    /// The time of the leader's last upkeep.
    var lastUpkeep = Instant.zero
    /// The cluster's time (Rule S2); nil while unknown.
    var agreed: WallTime?
    /// The highest version that this node accepts from a leader. The bound rises even while
    /// ``agreed`` stands still.
    var newestAcceptable = Timestamp.zero
}

/// The tablet's part of the node's log, as the node last told the tablet.
struct LogShare {
    /// Whether the log accepts only records that free space (Rule L6).
    var isShort = false
    /// Whether the log is short although the node writes tables.
    var isBacklog = false
    /// Bytes of this tablet's uncommitted entries and pending writes, as counted in the node's sum.
    var uncommittedBytes = 0
    /// Bytes of this tablet's memtables and entries, as counted in the node's ``WriteMemory``.
    var memoryBytes = 0
    /// Whether the node's ``WriteMemory`` is full, and this tablet has a large part of it.
    var isMemoryFull = false
    /// Bytes of the entries that this follower has dropped in its pause (``PausedFollowers``).
    var droppedBytes = 0
    /// The time of the next write that may pass while the node exceeds its memory budget.
    var nextWriteOverBudget = Instant.zero
}
