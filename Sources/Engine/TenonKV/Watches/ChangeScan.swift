package import TenonCore
package import TenonStore

/// Collects the oldest changes of a key interval above a version from the store, step by step
/// (Rule S11).
///
/// The store sorts by key, so the scan visits the whole interval, unless it follows a ``ChangeMap``.
/// If it finds too many changes, it keeps those with the lowest versions.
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

    /// The help that a scan has, or leaves for later scans.
    package enum Guide: Sendable {
        case noMap
        case drawsMap
        /// The map covers the start of the scan.
        case follows(ChangeMap)
        /// A ``ChangeSpool`` has given the first puts and deletes, so the scan needs no walk.
        case knows(ChangeBatch)
    }

    /// The work after which a step begins no further stretch (Rule S9).
    private static let stretchesPerStepMax = 64
    private static let storeStepsMax = 4_096
    private static let stepBytesMax = 1 << 20

    /// The size of a batch at which no further version is added, in bytes.
    private let batchBytesMax: Int
    private let after: Timestamp
    /// The keys whose seams limit the history; nil for all that the store has.
    private var watched: KeyInterval?
    /// The walk through the interval, or through a stretch; nil at the end.
    private var walk: VersionWalk?
    private var drawn: ChangeMap?
    private var followed: ChangeMap?
    /// The number of stretches of ``followed`` that the scan has passed.
    private var passed = 0
    /// The changes so far, in no order.
    private var batch: ChangeBatch
    /// The approximate memory of these changes.
    package private(set) var bytes: Int

    /// Starts a scan of the changes above `after`, up to the closed version `through`.
    package init(
        of state: StateMachine, interval: KeyInterval, after: Timestamp, through: Timestamp,
        guide: Guide = .noMap, bytesMax: Int = 4 << 20, mapBytesMax: Int = 512 << 10
    ) {
        precondition(after < through, "changes after \(after) and up to \(through)")
        self.after = after
        batchBytesMax = bytesMax
        watched = interval
        var end = through
        switch guide {
        case .noMap: break
        case .drawsMap:
            drawn = ChangeMap(of: interval, after: after, through: through, bytesMax: mapBytesMax)
        case .knows(let known): end = min(end, known.through)
        case .follows(let map):
            precondition(map.covers(interval, after: after), "a map without version \(after)")
            followed = map
            end = min(end, map.end(ofBatchAfter: after, bytes: bytesMax))
        }
        let whole = VersionWalk(from: interval.lower, to: interval.upper)
        var deletions = state.store.rangeDeletions(
            in: whole, after.next...end, bytesMax: bytesMax)
        deletions.isCut = deletions.through < through
        batch = deletions
        bytes = deletions.changes.reduce(0) { $0 + $1.byteCount }
        switch guide {
        case .noMap, .drawsMap: walk = whole
        case .follows: beginNextStretch()
        case .knows(let known): take(known.changes)
        }
    }

    /// The map for the rest of the backlog; nil without a rest, and before the end of the scan.
    package var map: ChangeMap? {
        (drawn ?? followed).flatMap { walk == nil && batch.through < $0.through ? $0 : nil }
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
        let (firstStep, bytesMax) = (state.store.scanSteps, bytes + ChangeScan.stepBytesMax)
        for _ in 0..<ChangeScan.stretchesPerStepMax {
            guard var running = walk else { break }
            let versions = after.next...(drawn?.through ?? batch.through)
            switch state.store.changes(&running, in: versions, blocks: blocks) {
            case .needs(let read): return .needs(read)
            case .ready(let found): take(found)
            }
            if running.isFinished { beginNextStretch() } else { walk = running }
            guard running.isFinished, bytes + blocks.bytes < bytesMax,
                bytes <= 2 * batchBytesMax,
                state.store.scanSteps - firstStep < ChangeScan.storeStepsMax
            else { break }
        }
        if walk == nil || bytes > 2 * batchBytesMax {
            // The sort is stable, so deletions of ranges stay before the writes of their version.
            batch.changes.sort { $0.version < $1.version }
            batch.cut(at: batchBytesMax)
            bytes = batchBytesMax
        }
        guard walk == nil else { return .more }
        batch.joinDeletions()
        return .done(batch)
    }

    private mutating func take(_ found: [VersionedChange]) {
        for change in found {
            drawn?.append(change)
            guard change.version <= batch.through else { continue }
            batch.changes.append(change)
            bytes += change.byteCount
        }
    }

    private mutating func beginNextStretch() {
        let stretch = followed?.nextStretch(from: &passed, in: after.next...batch.through)
        walk = stretch.map { VersionWalk(from: $0.first, through: $0.last) }
    }
}
