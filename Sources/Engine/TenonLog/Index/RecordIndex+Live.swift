internal import TenonCore

/// A live record or a live run of entries, with the batch that contains it.
enum LiveItem: Hashable, Sendable {
    case run(TabletID, Run)
    case hardState(TabletID, BatchNumber)
    case base(TabletID, BatchNumber)
    case suspicion(TabletID, BatchNumber)
    case tombstone(TabletID, BatchNumber)
    case metadata(UInt64, BatchNumber)
    case lostMetadata(UInt64, BatchNumber)

    var batch: BatchNumber {
        switch self {
        case .run(_, let run): run.batch
        case .hardState(_, let batch), .base(_, let batch), .suspicion(_, let batch),
            .tombstone(_, let batch), .metadata(_, let batch), .lostMetadata(_, let batch):
            batch
        }
    }
}

extension RecordIndex {
    /// Calls `body` for each live item, in any order. The result of the caller must not depend on
    /// the order.
    ///
    /// - Complexity: O(runs + tablets), about 1 ms for 100,000 items.
    private func forEachItem(_ body: (LiveItem) -> Void) {
        for (tablet, state) in tablets {
            for run in state.runs.runs { body(.run(tablet, run)) }
            if let placed = state.hardState { body(.hardState(tablet, placed.batch)) }
            if let placed = state.base { body(.base(tablet, placed.batch)) }
            if let batch = state.suspicion { body(.suspicion(tablet, batch)) }
        }
        for (tablet, placed) in tombstones { body(.tombstone(tablet, placed.batch)) }
        for (key, placed) in metadata { body(.metadata(key, placed.batch)) }
        for (key, batch) in lostMetadata { body(.lostMetadata(key, batch)) }
    }

    /// Returns the earliest batch with a live item.
    func leastLiveBatch() -> BatchNumber? {
        var least: BatchNumber?
        forEachItem { least = min(least ?? $0.batch, $0.batch) }
        return least
    }

    /// Returns the live items of the batches before `end`. The order is fixed: first by batch, then
    /// by kind.
    func items(before end: BatchNumber) -> [LiveItem] {
        var items: [LiveItem] = []
        forEachItem { if $0.batch < end { items.append($0) } }
        return items.sorted { $0.order.lexicographicallyPrecedes($1.order) }
    }

    /// Returns the tablets with entries in batches before `end`, sorted.
    func tabletsWithEntries(before end: BatchNumber) -> [TabletID] {
        tablets.keys.sorted().filter { tablet in
            tablets[tablet]?.runs.runs.contains { $0.batch < end } ?? false
        }
    }
}

extension LiveItem {
    /// The sort key, which is different for any two items.
    fileprivate var order: [UInt64] {
        switch self {
        case .run(let tablet, let run):
            [run.batch.rawValue, 0, tablet.rawValue, run.first.rawValue]
        case .hardState(let tablet, let batch): [batch.rawValue, 1, tablet.rawValue]
        case .base(let tablet, let batch): [batch.rawValue, 2, tablet.rawValue]
        case .suspicion(let tablet, let batch): [batch.rawValue, 3, tablet.rawValue]
        case .tombstone(let tablet, let batch): [batch.rawValue, 4, tablet.rawValue]
        case .metadata(let key, let batch): [batch.rawValue, 5, key]
        case .lostMetadata(let key, let batch): [batch.rawValue, 6, key]
        }
    }
}
