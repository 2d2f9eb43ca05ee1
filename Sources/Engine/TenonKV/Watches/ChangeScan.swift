package import TenonCore
package import TenonStore

/// Collects the oldest changes of a key interval above a version from the store, step by step
/// (Rule S11).
///
/// The store sorts by key, so the scan visits the whole interval. If it finds too many changes, it
/// keeps those with the lowest versions.
package struct ChangeScan: Sendable {
    /// The result of a step.
    package enum Step: Sendable {
        /// The caller loads these blocks, then calls again.
        case needs(BlockRead)
        /// The scan is not finished. The caller lets other work run, then calls again.
        case more
        case done(ChangeBatch)
        /// The history floor is above the start of the scan, so changes may be missing.
        case historyGone(floor: Timestamp)
    }

    /// The size of a batch at which no further version is added, in bytes.
    private static let batchBytesMax = 4 << 20

    private let after: Timestamp
    /// The keys whose seams limit the history; nil for all that the store has.
    private var watched: KeyInterval?
    private var walk: VersionWalk
    /// The changes so far, in no order.
    private var batch: ChangeBatch
    /// The approximate memory of these changes.
    package private(set) var bytes: Int

    /// Starts a scan of the changes above `after`, up to the closed version `through`.
    package init(
        of state: StateMachine, interval: KeyInterval, after: Timestamp, through: Timestamp
    ) {
        precondition(after < through, "changes after \(after) and up to \(through)")
        self.after = after
        watched = interval
        walk = VersionWalk(from: interval.lower, to: interval.upper)
        batch = state.store.rangeDeletions(
            in: walk, after.next...through, bytesMax: ChangeScan.batchBytesMax)
        bytes = batch.changes.reduce(0) { $0 + $1.byteCount }
    }

    /// Starts a scan for a merge, which copies the seams together with the changes.
    init(ofStoreOf state: StateMachine, after: Timestamp, through: Timestamp) {
        self.init(of: state, interval: state.bounds, after: after, through: through)
        watched = nil
    }

    /// Visits the next keys.
    package mutating func step(_ state: StateMachine, blocks: PinnedBlocks) -> Step {
        let floor = watched.map(state.readFloor(in:)) ?? state.readFloor
        guard after >= floor else { return .historyGone(floor: floor) }
        switch state.store.changes(&walk, in: after.next...batch.through, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(let found):
            batch.changes += found
            bytes += found.reduce(0) { $0 + $1.byteCount }
        }
        if walk.isFinished || bytes > 2 * ChangeScan.batchBytesMax {
            // The sort is stable, so deletions of ranges stay before the writes of their version.
            batch.changes.sort { $0.version < $1.version }
            batch.cut(at: ChangeScan.batchBytesMax)
            bytes = ChangeScan.batchBytesMax
        }
        guard walk.isFinished else { return .more }
        batch.joinDeletions()
        return .done(batch)
    }
}
