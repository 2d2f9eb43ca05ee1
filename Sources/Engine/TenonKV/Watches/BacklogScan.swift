package import TenonCore
package import TenonStore

/// Finds the next batch of a watch's backlog in the cheapest way, step by step (Rule S11).
///
/// | The watch has | The scan |
/// |---|---|
/// | Neither a map nor a spool | Reads the whole range, and draws a ``ChangeMap`` |
/// | A map that spares most of the range | Reads the stretches of the batch |
/// | A map of scattered changes | Reads the whole range again, and fills a ``ChangeSpool`` |
/// | A spool | Reads the batch from the spool |
///
/// If a spool has no space or fails, the scan reads the store instead.
package struct BacklogScan: Sendable {
    /// The result of a step.
    package enum Step: Sendable {
        case scanned(ChangeScan.Step)
        /// The caller runs the job, and passes its outcome to ``resume(after:_:)``.
        case needs(SpoolJob)
    }

    /// The aids that earlier scans of the backlog have left, and the space for new ones.
    package struct Aids: Sendable {
        package var guide = ChangeScan.Guide.noMap
        /// A spool that covers the start of the scan.
        package var spool: ChangeSpool?
        /// The disk space for a new spool, in bytes.
        package var spoolBytesMax = 0

        package init() {}
    }

    package let interval: KeyInterval
    /// The version above which the batch begins.
    package let after: Timestamp
    private let through: Timestamp
    private let batchBytes: Int
    private var aids: Aids
    /// The walk that fills the spool; nil if there is none, or if it has ended.
    private var filling: VersionWalk?
    /// The changes that the walk has found since the last write, and their size.
    private var run: (changes: [VersionedChange], bytes: Int) = ([], 0)
    /// The scan that makes the batch; nil while the spool is being filled or read.
    private var scan: ChangeScan?

    /// Starts a scan of the changes above `after`, up to the closed version `through`.
    package init(
        of state: StateMachine, interval: KeyInterval, after: Timestamp, through: Timestamp,
        aids: Aids, batchBytes: Int
    ) {
        self.interval = interval
        self.after = after
        self.through = through
        self.batchBytes = batchBytes
        self.aids = aids
        guard aids.spool == nil else { return }
        // The size is an estimate, so the plan leaves half of the space.
        let bytesMax = min(aids.spoolBytesMax / 2, batchBytes * ChangeSpool.batchesMax)
        guard case .follows(let map) = aids.guide,
            let end = map.end(ofSpoolAfter: after, bytesMax: bytesMax, batchBytes: batchBytes)
        else {
            beginBatch(guide: aids.guide, state)
            return
        }
        self.aids.spoolBytesMax = 2 * bytesMax
        self.aids.spool = ChangeSpool(
            in: state.store, of: interval, after: after, through: end, batchBytes: batchBytes)
        filling = VersionWalk(from: interval.lower, to: interval.upper)
    }

    /// The approximate memory of the scan, in bytes.
    package var bytes: Int { scan?.bytes ?? 2 * batchBytes }

    /// The map for later scans, after the last step.
    package var map: ChangeMap? {
        if case .follows(let map) = aids.guide { map } else { scan?.map }
    }

    /// The spool for later scans, after the last step.
    package var spool: ChangeSpool? { aids.spool }

    /// Does the next part of the work. No job of an earlier step may be under way.
    package mutating func step(_ state: StateMachine, blocks: PinnedBlocks) -> Step {
        if let step = scan?.step(state, blocks: blocks) { return .scanned(step) }
        guard let spool = aids.spool else { preconditionFailure("neither a scan nor a spool") }
        let floor = state.readFloor(in: interval)
        guard after >= floor else { return .scanned(.historyGone(floor: floor)) }
        guard var walk = filling, run.bytes < batchBytes else {
            guard !run.changes.isEmpty else { return .needs(.read(after: after, from: spool)) }
            return .needs(.write(run: exchange(&run, with: ([], 0)).changes, to: spool))
        }
        let versions = after.next...spool.through
        switch state.store.changes(&walk, in: versions, bytesMax: batchBytes / 4, blocks: blocks) {
        case .needs(let read): return .scanned(.needs(read))
        case .ready(let found):
            run.changes += found
            run.bytes += found.reduce(0) { $0 + $1.byteCount }
        }
        filling = walk.isFinished ? nil : walk
        return .scanned(.more)
    }

    /// Takes the outcome of the job that the last step has asked for.
    package mutating func resume(after outcome: SpoolJob.Outcome, _ state: StateMachine) {
        switch outcome {
        case .read(let batch): beginBatch(guide: .knows(batch), state)
        case .written(let spool) where spool.changeBytes <= aids.spoolBytesMax: aids.spool = spool
        case .written, .failed:
            aids.spool = nil
            filling = nil
            beginBatch(guide: aids.guide, state)
        }
    }

    private mutating func beginBatch(guide: ChangeScan.Guide, _ state: StateMachine) {
        scan = ChangeScan(
            of: state, interval: interval, after: after, through: through, guide: guide,
            bytesMax: batchBytes, mapBytesMax: batchBytes / 8)
    }
}
