internal import TenonCore
internal import TenonStore

/// Collects one page of a source's lifetimes from its store, in the order of due times.
///
/// The page includes the lifetimes of replaced values, as long as the history has these values.
struct LifetimeScan {
    /// The result of a step.
    enum Step {
        case needs(BlockRead)
        case more
        /// The page, and the row at which the next page begins; nil after the last page.
        case done([CopiedLifetime], next: Bytes?)
    }

    /// The number of steps after which a page ends, so that the receiver sees progress.
    private static let stepsMax = 16

    private let firstRow: Bytes
    private let versions: ClosedRange<Timestamp>
    private var walk: VersionWalk
    private var bytesLeft: Int
    private var steps = 0
    /// The last row of the walk, and its end. The newest entry of a row comes first.
    private var current = (row: Bytes(), endedAt: Timestamp.newest)
    private var found: [CopiedLifetime] = []
    /// The places in ``found``. After earlier merges, a lifetime has several rows.
    private var places: [CopiedLifetime: Int] = [:]

    /// Starts at `row`, or at the first row. The scan finds the values with `versions`.
    init(from row: Bytes, of versions: ClosedRange<Timestamp>, bytesMax: Int) {
        var rows = StateMachine.expiryRange(from: .zero, itemsMax: 1)
        if StateMachine.isExpiryRow(row) { rows.lower = .system(row) }
        firstRow = rows.lower.bytes
        self.versions = versions
        walk = VersionWalk(rows, at: .newest)
        bytesLeft = bytesMax
    }

    /// Visits the next rows.
    ///
    /// - Throws: `damagedState` if a row is not valid.
    mutating func step(_ machine: StateMachine, blocks: PinnedBlocks) throws(KVError) -> Step {
        // A row is at least as new as its value.
        switch machine.store.changes(
            &walk, in: versions.lowerBound...Timestamp.newest, bytesMax: max(1, 2 * bytesLeft),
            blocks: blocks)
        {
        case .needs(let read): return .needs(read)
        case .ready(let entries): for entry in entries { try take(entry, of: machine) }
        }
        steps += 1
        guard !walk.isFinished else { return .done(found, next: nil) }
        let isFull = bytesLeft <= 0 || steps >= LifetimeScan.stepsMax
        // The next page repeats the last row, whose entries this page may have only in part.
        return isFull && walk.place.key > firstRow ? .done(found, next: walk.place.key) : .more
    }

    private mutating func take(_ entry: VersionedChange, of machine: StateMachine) throws(KVError) {
        let isNewRow = entry.change.key != current.row
        guard case .put(let row, let value) = entry.change else {
            if isNewRow { current = (entry.change.key, entry.version) }
            return
        }
        if isNewRow { current = (row, .newest) }
        var lifetime = CopiedLifetime(try StateMachine.expiry(in: value))
        guard machine.bounds.contains(lifetime.key), versions.contains(lifetime.version),
            current.endedAt > machine.readFloor
        else { return }
        if let place = places[lifetime] {
            return found[place].endedAt = max(found[place].endedAt, current.endedAt)
        }
        places[lifetime] = found.count
        lifetime.endedAt = current.endedAt
        found.append(lifetime)
        bytesLeft -= lifetime.byteCount
    }
}
