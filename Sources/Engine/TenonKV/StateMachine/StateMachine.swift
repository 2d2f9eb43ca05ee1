package import TenonCore
package import TenonStore

/// The state machine of one tablet: takes committed entries and returns their outcomes.
///
/// The state depends only on the entries and their order. The only clock is the timestamp in each
/// entry. So replicas with the same entries have equal keys, values, versions, sessions, floors and
/// log digests. Flushes, compactions and restarts make no difference (Rules S4, S5).
///
/// The node's event loop owns this object, which is the only writer of its store. Only `init` waits
/// for the disk. A read that lacks blocks returns their list and changes nothing (Rule S9).
package final class StateMachine {
    /// The bounds that decide outcomes. They are settings of the cluster, because they must be
    /// equal on every replica.
    package struct Configuration: Hashable, Sendable {
        /// The time for which a client may repeat a write, counted in the log's time from the first
        /// attempt. A longer window helps clients through longer outages. A shorter window keeps
        /// the table smaller. 1 s to 1 h.
        package var sessionWindow = TimeSpan.seconds(600)
        /// The largest time by which a write's first issue may be ahead of the log's time. The
        /// tablet does not run a write beyond this bound. The clocks of correct hosts differ by
        /// less. The bound also limits how far a full table can raise the session floor. 1 ms to 10
        /// min.
        package var sessionAheadMax = TimeSpan.seconds(60)
        /// The largest number of outcomes, and also of clients, that the table keeps. 16 to
        /// 10,000,000.
        package var sessionsMax = 100_000
        /// The largest size of all kept outcomes, in bytes. 64 KiB to 4 GiB.
        package var sessionBytesMax = 64 << 20
        /// The largest size of one entry's outcomes, in bytes. If the current value of a failed
        /// condition would exceed the bound, the write is refused, and the client sends a new
        /// write. A transaction that would exceed the bound is refused. The outcome of a repeated
        /// write that would exceed the bound counts without its values. 1 KiB to 1 GiB.
        package var entryAnswerBytesMax = 64 << 20
        /// The largest size of the values in one answer to a transaction or a `getMany`, in bytes.
        /// Leaves space for headers within ``Limits/frameBytesMax``. 64 B to 15 MiB.
        package var answerBytesMax = 8 << 20
        /// The size of values that a frame holds beside its headers, in bytes.
        static let frameAnswerBytesMax = Limits.frameBytesMax - (1 << 20)

        package init() {}

        /// All bounds in a fixed order. A change of a default needs a new cluster version (Rule
        /// S6).
        package var bounds: [UInt64] {
            [
                sessionWindow.nanoseconds, sessionAheadMax.nanoseconds, UInt64(sessionsMax),
                UInt64(sessionBytesMax), UInt64(entryAnswerBytesMax), UInt64(answerBytesMax),
            ]
        }

        /// Checks all bounds.
        ///
        /// - Throws: `invalidConfiguration` with the field, its value and its range.
        package func validate() throws(KVError) {
            try check("sessionWindow (ms)", sessionWindow.wholeMilliseconds, 1_000...3_600_000)
            try check("sessionAheadMax (ms)", sessionAheadMax.wholeMilliseconds, 1...600_000)
            try check("sessionsMax", sessionsMax, 16...10_000_000)
            try check("sessionBytesMax", sessionBytesMax, 64 << 10...4 << 30)
            try check("entryAnswerBytesMax", entryAnswerBytesMax, 1 << 10...1 << 30)
            try check("answerBytesMax", answerBytesMax, 64...Self.frameAnswerBytesMax)
        }

        private func check(
            _ field: String, _ value: Int, _ bounds: ClosedRange<Int>
        ) throws(KVError) {
            guard bounds.contains(value) else {
                throw .invalidConfiguration("\(field) is \(value), not in \(bounds)")
            }
        }
    }

    package let tablet: TabletID
    /// The tablet's key range, which splits and merges change.
    package internal(set) var bounds: KeyInterval
    /// Counts the changes of ``bounds``.
    package internal(set) var generation: Generation
    /// The last split of this tablet; nil if the tablet was never split.
    package internal(set) var lastSplit: CommittedSplit?
    package internal(set) var merge = MergeState()
    package let configuration: Configuration
    let store: Store

    /// The index of the last applied entry; 0 before the first.
    package internal(set) var appliedIndex = LogIndex.zero
    package internal(set) var appliedTerm = Term.zero
    /// The version of the last applied command. This is the time of the tablet's log.
    package internal(set) var lastVersion = Timestamp.zero
    /// The version below which reads are refused (Rule S4). Commands raise the floor, at most to
    /// ``lastVersion``.
    package internal(set) var historyFloor = Timestamp.zero
    /// The oldest version of the access rules by which a node may serve this tablet (Rule P1).
    package internal(set) var rulesFloor = Timestamp.zero
    /// A hash over all applied entries and their outcomes (Rule S5).
    package internal(set) var logDigest = Digest()
    /// The Raft group's membership in the last flush record; empty before the first flush.
    package internal(set) var flushedConfiguration = Bytes()

    /// The events of transactions over tablets in the last step of an apply (Rule S10).
    package internal(set) var events: [TransactionEvent] = []
    /// Whether ``changes`` are collected. The setting has no influence on the state.
    package var collectsChanges = false
    /// The changes of keys in the last step of an apply (Rule S11).
    package internal(set) var changes: [VersionedChange] = []
    /// The due values for which commands of the last step did not run (Rule S12).
    package internal(set) var metExpiries: [Expiry] = []
    /// The keys whose conditions have failed in the last step. They have no influence on the state.
    package internal(set) var failedKeys: [Bytes] = []
    package internal(set) var expiries = ExpiryHints()
    /// The last writes of a merge's source. Like ``changes``, they have no influence on the state.
    var journal = MergeJournal()

    /// The cluster version of the entry that is being applied, or was applied last (Rule S6).
    package internal(set) var logic = ClusterVersion.first
    var sessions: SessionTable
    var transactions: TransactionTable
    /// Memory for the text of a shared sum.
    var digits: [UInt8] = []
    /// The entry whose apply has paused; nil between two entries.
    var paused: PausedEntry?
    /// The key range in the newest flush record. The flush may still be running.
    var flushedBounds: KeyInterval?
    /// The error that stopped the tablet; nil while the tablet works.
    var failure: KVError?
    /// Whether the shortcuts ``PlainWrite``, ``PlainTransaction`` and ``AdjustingPrepare`` may run.
    /// They have no influence on the state, which a test checks by turning them off.
    var takesShortcuts = true

    /// Restores the state machine from the last flush of `store`, or creates an empty one. Waits
    /// for the disk, so only a node's start and background jobs use it. ``StateMachineRestore``
    /// does not wait.
    ///
    /// - Parameters:
    ///   - bounds: the tablet's first key range. A flush record has precedence.
    ///   - generation: the generation of that key range. A flush record has precedence.
    /// - Throws: `invalidConfiguration`; `damagedState` if the system keys are not valid or belong
    ///   to another tablet; `store` if a read fails, or if the flush record has an unknown format.
    package convenience init(
        store: Store, tablet: TabletID, bounds: KeyInterval, generation: Generation = .first,
        configuration: Configuration = Configuration()
    ) throws(KVError) {
        try configuration.validate()
        self.init(
            unrestored: store, tablet: tablet, bounds: bounds, generation: generation,
            configuration: configuration)
        var restore = try StateMachineRestore(of: self)
        try restore.run()
    }

    /// Creates an empty state machine, which ``StateMachineRestore`` then fills from `store`.
    init(
        unrestored store: Store, tablet: TabletID, bounds: KeyInterval, generation: Generation,
        configuration: Configuration
    ) {
        self.store = store
        self.tablet = tablet
        self.bounds = bounds
        self.generation = generation
        self.configuration = configuration
        sessions = SessionTable(bounds: configuration, floor: .zero)
        transactions = TransactionTable(tablet: tablet)
    }

    /// The session floor. A write that was first issued before this time is refused, unless its
    /// outcome is known (Rule S3).
    package var sessionFloor: Timestamp { sessions.floor }
    /// The number of kept outcomes, the number of known clients, and the size of the outcomes.
    package var sessionCounts: (outcomes: Int, clients: Int, bytes: Int) {
        (sessions.recordCount, sessions.clientCount, sessions.recordBytes)
    }
    /// The error that stopped the tablet; nil while the tablet works.
    package var stopped: KVError? { failure }
}
