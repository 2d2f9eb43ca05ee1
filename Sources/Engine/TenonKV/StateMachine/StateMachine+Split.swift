package import TenonCore
package import TenonStore

/// The split of a tablet.
///
/// The new tablet starts with the state of this tablet just before the split's entry. This state is
/// a copy of the store, which contains the sessions, and a flush record, which contains the session
/// floor (Rule S3). If a client repeats a write from before the split, the new tablet returns the
/// old outcome and does not run the write again.
extension StateMachine {
    /// Whether `split` still fits this tablet: the generation is unchanged, and the split key lies
    /// inside the key range.
    package func canSplit(_ split: TabletSplit) -> Bool {
        split.tablet == tablet && split.generation == generation && bounds.lower < split.at
            && merge.plan == nil && bounds.upper.map { split.at < $0 } ?? true
    }

    /// Returns the flush record of the new tablet. The next entry, at `index` of `term`, splits
    /// this tablet.
    ///
    /// - Parameter configuration: the new tablet's first membership. The state machine does not
    ///   interpret these bytes.
    package func newTabletFlushRecord(
        of split: TabletSplit, at index: LogIndex, _ term: Term, configuration: Bytes
    ) -> FlushRecord {
        precondition(
            index == appliedIndex.next,
            "a split at \(index) of tablet \(tablet), which has applied \(appliedIndex)")
        var state = FlushedState(self, configuration: configuration)
        state.tablet = split.newTablet
        if isPlanted(.newTabletWithoutFloor) { state.rulesFloor = .zero }
        // The new tablet remembers no commit, and has parts of this tablet's own transactions.
        for slot in transactions.commits.slots {
            state.forgotten?.note(transactions.commits[slot], in: tablet)
        }
        state.forgotten?.note(lastVersion, with: tablet)
        state.logDigest = newTabletDigest(of: split)
        state.extent = FlushedState.Extent(
            bounds: KeyInterval(lower: split.at, upper: bounds.upper),
            generation: split.newGeneration, lastSplit: nil)
        return FlushRecord(index: index, term: term, payload: state.encoded())
    }

    /// Returns the first log digest of the new tablet, which is the same on every replica (Rule
    /// S5).
    private func newTabletDigest(of split: TabletSplit) -> Digest {
        var digest = logDigest
        digest.combine(split.newTablet.rawValue)
        return digest
    }

    /// Applies the entry of a split. The store of the new tablet is already complete.
    func applySplit(_ entry: Entry) throws(KVError) {
        let split: TabletSplit
        do throws(DecodingError) {
            split = try TabletSplit(payload: entry.payload)
        } catch {
            throw .corruptEntry(at: entry.index, error)
        }
        guard split.clusterVersion <= .newest else {
            throw .unknownLogicVersion(split.clusterVersion, at: entry.index)
        }
        guard canSplit(split) else { return }
        lastSplit = CommittedSplit(split, at: entry.index, entry.term, upper: bounds.upper)
        bounds = KeyInterval(lower: bounds.lower, upper: split.at)
        generation = split.newGeneration
        merge.seams.remove(from: split.at)
        expiries.restartReview()
        journal = MergeJournal()
    }

    /// Returns the last split of the tablet in a snapshot; nil if that tablet was never split.
    ///
    /// - Parameter record: the flush record of the snapshot.
    /// - Throws: `damagedState` if the record is not valid.
    package static func lastSplit(in record: FlushRecord) throws(KVError) -> CommittedSplit? {
        do throws(DecodingError) {
            return try FlushedState(record.payload).extent?.lastSplit
        } catch {
            throw .damagedState("flush record: \(error)")
        }
    }
}
