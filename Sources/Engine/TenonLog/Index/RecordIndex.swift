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

    /// The range of a replica's log.
    struct Extent {
        var replica: ReplicaID
        var base: LogIndex
        var last: LogIndex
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
        /// The replica and the range of its log.
        var extent: Extent { Extent(replica: replica, base: baseIndex, last: lastIndex) }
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
            if let removed = tombstones[summary.tablet]?.value, summary.replica <= removed {
                return
            }
            if !applyToLiving(summary, batch, isLost), addReplica(of: summary) {
                _ = applyToLiving(summary, batch, isLost)
            }
        }
    }

    /// Changes the state of the record's replica in place, because a copy would share its runs.
    /// Returns false if the index has no state of this replica.
    private mutating func applyToLiving(
        _ summary: RecordSummary, _ batch: BatchNumber, _ isLost: Bool
    ) -> Bool {
        let change = tablets[summary.tablet, default: Tablet(replica: .none)]
            .apply(summary, batch: batch, isLost: isLost)
        liveBytes += change ?? 0
        return change != nil
    }

    /// Returns a tablet's replica and the range of its log, without a copy of its runs.
    func extent(of tablet: TabletID) -> Extent? {
        tablets.index(forKey: tablet).map { tablets.values[$0].extent }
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

    /// Gives the record's replica an empty state. Returns false if a newer replica has replaced it
    /// (Rule I3).
    private mutating func addReplica(of summary: RecordSummary) -> Bool {
        if let other = tablets[summary.tablet] {
            guard other.replica < summary.replica else { return false }
            liveBytes -= other.liveBytes
        }
        var tablet = Tablet(replica: summary.replica)
        let isNewSinceLoss = removals[summary.tablet].map { $0 >= unknownLoss ?? .first }
        tablet.suspicion = isNewSinceLoss == true ? nil : unknownLoss
        liveBytes += tablet.liveBytes
        tablets[summary.tablet] = tablet
        return true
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
        #if INVARIANT_CHECKS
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

    /// Adds a record, and returns the change of ``liveBytes``; nil for another replica's record.
    fileprivate mutating func apply(
        _ summary: RecordSummary, batch: BatchNumber, isLost: Bool
    ) -> Int? {
        guard summary.replica == replica else { return nil }
        let before = liveBytes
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
            guard summary.last >= baseIndex else { break }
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
        return liveBytes - before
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
