internal import TenonCore

/// The list of live records that are still to be copied out of the oldest segment.
struct Forwarding: Sendable {
    /// The use number of the oldest segment.
    var use: SegmentUse
    /// The records that were live when this list was made, last record first. The log skips a
    /// record that is no longer live.
    var items: [LiveItem]
    /// The batch that was read last. `records` is nil if the batch is damaged.
    var batch: (number: BatchNumber, records: [BatchRecord]?)?
}

/// Copying forward: the log writes the live records of the oldest segment again at its end, and can
/// then reuse the segment. Copied entries and copied tombstones have kinds of their own (Rule L2):
///
/// - Copied entries never truncate newer entries.
/// - A copied tombstone does not show when the replica was removed.
extension Log {
    /// If fewer segments than this can still start, each append also copies one step forward.
    private static let segmentsInHandLow = 3

    /// Copies one step forward if few segments can still start. Without these steps, a single
    /// append would have to copy a whole segment.
    func forwardWhenLow(after bytes: Int) throws(LogError) {
        guard segmentsInHand < Log.segmentsInHandLow, used.count > 1 else { return }
        do throws(LogError) {
            try forward(bytes: max(configuration.forwardingStepBytes, 2 * bytes))
        } catch {
            // The append itself is already durable. The next append that needs a segment reports
            // the full log.
            guard error == .full else { throw error }
        }
    }

    /// Copies all live records out of the oldest segment, and frees the segment.
    func forwardOldestSegment() throws(LogError) {
        try forward(bytes: .max)
    }

    /// Copies about `budget` bytes of live records out of the oldest segment.
    func forward(bytes budget: Int) throws(LogError) {
        if forwarding?.use != used[0].use {
            forwarding = Forwarding(
                use: used[0].use, items: index.items(before: used[0].endBatch).reversed())
        }
        var left = budget
        while left > 0, forwarding?.items.isEmpty == false {
            let records = try gatherForwarded()
            left -= records.reduce(0) { $0 + $1.encodedBytes }
            guard !records.isEmpty else { continue }
            do throws(LogError) {
                reached(.logForwarded)
                try write(records, for: .forwarding)
            } catch {
                // These records are no longer in the list, but were not copied. The next call makes
                // a new list.
                forwarding = nil
                throw error
            }
        }
        if forwarding?.items.isEmpty == true {
            forwarding = nil
            releaseSegments()
        }
        checkInvariants()
    }

    /// Returns the records of the next batch to copy, and removes them from the list.
    ///
    /// The batch has about ``LogConfiguration/forwardingStepBytes``, and fills its last block. With
    /// half empty blocks, the copy of one segment could need two segments. Then the last step would
    /// find no free space.
    private func gatherForwarded() throws(LogError) -> [BatchRecord] {
        let step = min(configuration.forwardingStepBytes, configuration.batchBytesMax)
        let room = Block.roundedUp(writer.overheadBytes + step) - writer.overheadBytes
        var records: [BatchRecord] = []
        var bytes = 0
        while let item = forwarding?.items.last {
            let next = try recordsToForward(item)
            let nextBytes = next.reduce(0) { $0 + $1.encodedBytes }
            let count = records.count + next.count
            let isFull =
                bytes + nextBytes > min(room, configuration.batchBytesMax)
                || count > configuration.batchRecordsMax
            if isFull, !records.isEmpty { break }
            records += next
            bytes += nextBytes
            forwarding?.items.removeLast()
        }
        return records
    }

    /// Returns the records that preserve `item`, or none if `item` is no longer live.
    private func recordsToForward(_ item: LiveItem) throws(LogError) -> [BatchRecord] {
        switch item {
        case .run(let tablet, let run):
            return try entriesToForward(tablet, run)
        case .hardState(let tablet, let batch):
            guard let state = index.tablets[tablet], let placed = state.hardState,
                placed.batch == batch
            else { return [] }
            return [.given(.hardState(tablet: tablet, replica: state.replica, placed.value))]
        case .base(let tablet, let batch):
            guard let state = index.tablets[tablet], let placed = state.base,
                placed.batch == batch
            else { return [] }
            return [
                .given(
                    .trim(
                        tablet: tablet, replica: state.replica, through: placed.value.index,
                        term: placed.value.term))
            ]
        case .suspicion(let tablet, let batch):
            guard let state = index.tablets[tablet], state.suspicion == batch else { return [] }
            return [.suspicion(tablet: tablet, replica: state.replica)]
        case .tombstone(let tablet, let batch):
            guard let placed = index.tombstones[tablet], placed.batch == batch else { return [] }
            return [.forwardedTombstone(tablet: tablet, replica: placed.value)]
        case .metadata(let key, let batch):
            guard let placed = index.metadata[key], placed.batch == batch else { return [] }
            return [.given(.metadata(key: key, value: placed.value))]
        case .lostMetadata(let key, let batch):
            return index.lostMetadata[key] == batch ? [.lostMetadata(key: key)] : []
        }
    }

    private func entriesToForward(
        _ tablet: TabletID, _ run: Run
    ) throws(LogError) -> [BatchRecord] {
        guard let state = index.tablets[tablet] else { return [] }
        return try state.runs.pieces(of: run).map { piece throws(LogError) -> BatchRecord in
            if !piece.isDamaged,
                let entries = try entries(of: piece, tablet, state.replica)
            {
                return .forwardedEntries(
                    tablet: tablet, replica: state.replica, entries: entries)
            }
            if !piece.isDamaged {
                damagedTablets.insert(tablet)
                index.markDamaged(tablet, at: piece.first)
            }
            return .damagedEntries(
                tablet: tablet, replica: state.replica, first: piece.first, last: piece.last,
                term: piece.term)
        }
    }

    /// Reads the entries of `run` from the disk. The result is nil if they are damaged.
    private func entries(
        of run: Run, _ tablet: TabletID, _ replica: ReplicaID
    ) throws(LogError) -> [Entry]? {
        if forwarding?.batch?.number != run.batch {
            forwarding?.batch = (run.batch, try readBatch(run.batch)?.records)
        }
        return forwarding?.batch?.records?.entries(of: run, tablet, replica)
    }
}

extension [BatchRecord] {
    /// Returns the entries of `run` from the records of its batch, or nil if an entry is missing.
    /// If two records have the same index, the later record counts.
    func entries(of run: Run, _ tablet: TabletID, _ replica: ReplicaID) -> [Entry]? {
        var found: [Entry] = []
        var index = run.first
        while index <= run.last {
            guard let entries = lastEntries(holding: index, tablet, replica),
                let first = entries.first?.index
            else { return nil }
            found.append(entries[first.distance(to: index)])
            index = index.next
        }
        return found
    }

    private func lastEntries(
        holding index: LogIndex, _ tablet: TabletID, _ replica: ReplicaID
    ) -> [Entry]? {
        for record in reversed() {
            switch record {
            case .given(.entries(tablet, replica, let entries)),
                .forwardedEntries(tablet, replica, let entries):
                if let first = entries.first?.index, let last = entries.last?.index,
                    first <= index, index <= last
                {
                    return entries
                }
            default: break
            }
        }
        return nil
    }
}
