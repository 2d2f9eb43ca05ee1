internal import TenonCore

/// The index of all live records: which batch contains each record that recovery still needs.
/// Appends and recovery build the index in the same way, from the summaries of all records in log
/// order.
///
/// - Invariant: a record that is not in the index is no longer needed.
struct RecordIndex: Sendable {
    /// A small value, and the batch with its newest copy.
    struct Placed<Value: Hashable & Sendable>: Hashable, Sendable {
        var value: Value
        var batch: BatchNumber
    }

    /// The last entry that was removed from the start of a replica's log.
    struct Base: Hashable, Sendable {
        var index = LogIndex.zero
        var term = Term.zero
    }

    /// The live records of one replica that was not removed.
    struct Tablet: Hashable, Sendable {
        var replica: ReplicaID
        var hardState: Placed<HardState>?
        var base: Placed<Base>?
        var runs = RunList()
        /// The batch that shows that any record of the replica may be missing. Nil if nothing is
        /// suspect.
        var suspicion: BatchNumber?

        var baseIndex: LogIndex { base?.value.index ?? .zero }
        var lastIndex: LogIndex { max(runs.lastIndex ?? .zero, baseIndex) }
    }

    private(set) var tablets: [TabletID: Tablet] = [:]
    /// The highest number of a removed replica, for each tablet.
    private(set) var tombstones: [TabletID: Placed<ReplicaID>] = [:]
    /// For each tablet, the batch with the last removal of a replica. Copies of the tombstone do
    /// not count.
    private var removals: [TabletID: BatchNumber] = [:]
    /// The newest value of each metadata key.
    private(set) var metadata: [UInt64: Placed<Bytes>] = [:]
    /// The metadata keys whose newest value is lost, each with the batch that shows the loss.
    private(set) var lostMetadata: [UInt64: BatchNumber] = [:]
    /// Bytes of all live records.
    private(set) var liveBytes = 0
    /// The batch at which recovery last noticed lost records that no header lists. Nil after
    /// recovery.
    private(set) var unknownLoss: BatchNumber?

    /// Bytes that ``liveBytes`` counts for a small record, including its summaries in batch
    /// headers.
    static let stateBytes = 128

    /// Adds a record of `batch` to the index.
    ///
    /// - Parameter isLost: whether the content of the record is unreadable. The summary restores
    ///   hard states and bases completely, but entries count as damaged.
    mutating func apply(_ summary: RecordSummary, batch: BatchNumber, isLost: Bool = false) {
        switch summary.kind {
        case .metadata: break
        case .lostMetadata: setMetadata(summary.metadataKey, nil, batch: batch)
        case .remove, .forwardedTombstone: remove(summary, batch)
        default:
            guard isAllowed(summary) else { return }
            var tablet = takeTablet(summary)
            liveBytes -= tablet.liveBytes
            tablet.apply(summary, batch: batch, isLost: isLost)
            liveBytes += tablet.liveBytes
            tablets[summary.tablet] = tablet
        }
    }

    /// Sets the newest value of a metadata key. Nil means that the value is lost.
    mutating func setMetadata(_ key: UInt64, _ value: Bytes?, batch: BatchNumber) {
        if let old = metadata.removeValue(forKey: key) {
            liveBytes -= RecordIndex.bytes(of: old.value)
        }
        if lostMetadata.removeValue(forKey: key) != nil { liveBytes -= RecordIndex.stateBytes }
        guard let value else {
            lostMetadata[key] = batch
            liveBytes += RecordIndex.stateBytes
            return
        }
        metadata[key] = Placed(value: value.compacted(), batch: batch)
        liveBytes += RecordIndex.bytes(of: value)
    }

    /// Marks every replica as suspect, because records before `batch` were lost and no header lists
    /// them.
    ///
    /// Replicas that appear later in the replay are suspect too. A replica is exempt if an earlier
    /// replica of its tablet was removed after the loss, because the replica is then even newer. A
    /// reset does not end the suspicion, because the lost records may contain a vote.
    mutating func noteUnknownLoss(before batch: BatchNumber) {
        unknownLoss = batch
        for tablet in tablets.keys.sorted() { setSuspicion(tablet, batch) }
    }

    /// Ends the replay of recovery. Replicas that are created from now on are not suspect.
    mutating func endReplay() { unknownLoss = nil }

    /// Marks the run that contains `index` as damaged, after a read has failed.
    mutating func markDamaged(_ tablet: TabletID, at index: LogIndex) {
        tablets[tablet]?.runs.markDamaged(at: index)
    }

    private mutating func setSuspicion(_ tablet: TabletID, _ batch: BatchNumber) {
        guard var state = tablets[tablet] else { return }
        liveBytes -= state.liveBytes
        state.suspicion = batch
        liveBytes += state.liveBytes
        tablets[tablet] = state
    }

    /// Whether the replica of the record may exist on this node: it is neither removed nor replaced
    /// (Rule I3).
    private func isAllowed(_ summary: RecordSummary) -> Bool {
        if let removed = tombstones[summary.tablet]?.value, summary.replica <= removed {
            return false
        }
        return summary.replica >= (tablets[summary.tablet]?.replica ?? .none)
    }

    /// Removes and returns the state of the record's tablet, so that a change needs no copy. A new
    /// replica starts with an empty state.
    private mutating func takeTablet(_ summary: RecordSummary) -> Tablet {
        if let tablet = tablets.removeValue(forKey: summary.tablet) {
            if tablet.replica == summary.replica { return tablet }
            liveBytes -= tablet.liveBytes
        }
        var tablet = Tablet(replica: summary.replica)
        let isNewSinceLoss = removals[summary.tablet].map { $0 >= unknownLoss ?? .first }
        tablet.suspicion = isNewSinceLoss == true ? nil : unknownLoss
        liveBytes += tablet.liveBytes
        return tablet
    }

    private mutating func remove(_ summary: RecordSummary, _ batch: BatchNumber) {
        if let tablet = tablets[summary.tablet], tablet.replica <= summary.replica {
            liveBytes -= tablet.liveBytes
            tablets[summary.tablet] = nil
        }
        if let old = tombstones[summary.tablet] {
            guard old.value <= summary.replica else { return }
        } else {
            liveBytes += RecordIndex.stateBytes
        }
        tombstones[summary.tablet] = Placed(value: summary.replica, batch: batch)
        if summary.kind == .remove { removals[summary.tablet] = batch }
    }

    private static func bytes(of value: Bytes) -> Int { stateBytes + value.count }

    /// Traps unless the runs and the byte counts are consistent.
    func checkInvariants() {
        #if INVARIANT_CHECKS || DEBUG
            var sum = (tombstones.count + lostMetadata.count) * RecordIndex.stateBytes
            // Tidy: a sum does not depend on the order.
            for placed in metadata.values { sum += RecordIndex.bytes(of: placed.value) }
            // Tidy: a sum does not depend on the order.
            for tablet in tablets.values {
                tablet.runs.checkInvariants()
                sum += tablet.liveBytes
                if let first = tablet.runs.runs.first {
                    precondition(
                        first.first > tablet.baseIndex,
                        "entries from \(first.first), base \(tablet.baseIndex)")
                }
            }
            precondition(sum == liveBytes, "live \(sum) B, counted \(liveBytes) B")
        #endif
    }
}

extension RecordIndex.Tablet {
    /// Bytes of the replica's live records.
    fileprivate var liveBytes: Int {
        var states = 0
        if hardState != nil { states += 1 }
        if base != nil { states += 1 }
        if suspicion != nil { states += 1 }
        return runs.bytes + states * RecordIndex.stateBytes
    }

    fileprivate mutating func apply(
        _ summary: RecordSummary, batch: BatchNumber, isLost: Bool
    ) {
        switch summary.kind {
        case .entries:
            if let run = run(summary, batch, isLost) { runs.append(run) }
        case .forwardedEntries:
            if let run = run(summary, batch, isLost) { runs.overlay(run) }
        case .damagedEntries:
            if let run = run(summary, batch, true) { runs.overlay(run) }
        case .hardState:
            let state = HardState(
                term: summary.term, vote: summary.vote, commit: summary.last)
            hardState = RecordIndex.Placed(value: state, batch: batch)
        case .trim:
            guard summary.last >= baseIndex else { return }
            runs.trim(through: summary.last)
            setBase(summary, batch)
        case .reset:
            runs.removeAll()
            setBase(summary, batch)
        case .suspicion:
            suspicion = batch
        case .remove, .forwardedTombstone, .metadata, .lostMetadata:
            preconditionFailure("\(summary.kind) is no record of a replica")
        }
    }

    private mutating func setBase(_ summary: RecordSummary, _ batch: BatchNumber) {
        let base = RecordIndex.Base(index: summary.last, term: summary.term)
        self.base = RecordIndex.Placed(value: base, batch: batch)
    }

    /// Returns the run of an entries record without its trimmed part, or nil if all entries are
    /// trimmed.
    private func run(
        _ summary: RecordSummary, _ batch: BatchNumber, _ isDamaged: Bool
    ) -> Run? {
        guard summary.last > baseIndex else { return nil }
        return Run(
            first: max(summary.first, baseIndex.next), last: summary.last, term: summary.term,
            batch: batch, bytes: summary.bytes, isDamaged: isDamaged)
    }
}
