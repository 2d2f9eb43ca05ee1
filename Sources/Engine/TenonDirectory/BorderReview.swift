import TenonCore
import TenonPlacement
import TenonWire

/// Decides which borders of splits by size or by load are worth a merge (Rule D1).
///
/// Splits and merges do not alternate, because each reason for a merge is far from a split:
///
/// | Merge | Split |
/// |---|---|
/// | A sixteenth of the bound of size | At least an eighth on each side |
/// | Both leaders have little work | A node is full |
/// | Crossing transactions slow the tablets | Few cross, and no such merge is recent |
/// | More tablets than a transaction can span | Fewer |
struct BorderReview {
    /// The knowledge of the directory's leader.
    struct Facts {
        let state: DirectoryState
        let load: LoadBook
        /// The size of each tablet, in bytes.
        let sizes: [TabletID: Int]
    }

    /// The time between two looks at the borders.
    private static let interval = TimeSpan.seconds(5)
    /// The time for which transactions must cross the border of a small source, and of a large one.
    private static let crossedPatience = TimeSpan.seconds(30)
    private static let largeCrossedPatience = TimeSpan.seconds(300)
    /// The time for which the border of a large source must be needless.
    private static let needlessPatience = TimeSpan.seconds(3_600)
    /// The time for which load splits no keyspace whose borders have slowed it.
    private static let splitPause = TimeSpan.seconds(600)
    /// The fraction of the keyspace's bound of size up to which a source is small.
    private static let sizeDivisor: UInt64 = 16

    /// These two tables name a border by the tablet behind it.
    private var crossedSince: [TabletID: Instant] = [:]
    private var needlessSince: [TabletID: Instant] = [:]
    private var barredUntil: [KeyspaceID: Instant] = [:]
    private var nextLook = Instant.zero

    // MARK: Events

    /// Notes which borders are crossed or needless now, if a look is due.
    mutating func look(at facts: Facts, now: Instant) {
        guard now >= nextLook else { return }
        nextLook = now + BorderReview.interval
        barredUntil = barredUntil.filter { now < $0.value }
        let crossed = exchange(&crossedSince, with: [:])
        let needless = exchange(&needlessSince, with: [:])
        for run in facts.removableRuns {
            let isRunSlowed = facts.load.isSlowedByBorders(run.map(\.id))
            for (receiver, source) in zip(run, run.dropFirst()) {
                let (id, pair) = (source.id, [receiver.id, source.id])
                if facts.state.borderCauses[id] == .load,
                    !pair.contains(where: { facts.needsBorders($0, now: now) })
                {
                    needlessSince[id] = needless[id] ?? now
                }
                guard isRunSlowed || facts.load.isSlowedByBorders(pair),
                    !isPlanted(.crossedBorderStays)
                else { continue }
                crossedSince[id] = crossed[id] ?? now
                guard isCrossed(id, facts, now: now) else { continue }
                // The parts of crossing transactions look like requests that a split would divide.
                barredUntil[source.keyspace] = now + BorderReview.splitPause
            }
        }
    }

    // MARK: Answers

    /// Whether load must not split a keyspace now, because its borders have slowed it.
    func barsSplits(of keyspace: KeyspaceID) -> Bool { barredUntil[keyspace] != nil }

    /// Returns the size up to which the source of a plan merges; nil if its border stays.
    func sourceBytesMax(of plan: TabletMerge, _ facts: Facts, now: Instant) -> UInt64? {
        let (id, pair) = (plan.source.tablet, [plan.receiver.tablet, plan.source.tablet])
        guard let source = facts.state.tablet(id), let cause = facts.state.borderCauses[id],
            let keyspace = facts.state.directory.keyspace(source.keyspace),
            keyspace.splitAboveBytes > 0 || cause != .size
        else { return nil }
        let bound =
            keyspace.splitAboveBytes > 0 ? keyspace.splitAboveBytes : TabletMerge.undoBytesMax
        let small = min(TabletMerge.sourceBytesMax, bound / BorderReview.sizeDivisor)
        let large = min(TabletMerge.undoBytesMax, bound)
        switch keyspace.loadSplits {
        case .off where !isPlanted(.loadSplitsStay): return cause == .load ? large : small
        case .on, .off:
            return pair.contains { facts.load.isPlacedByLoad($0, now: now) } ? nil : small
        case .auto:
            let mayBeLarge = facts.isRemovable(source)
            if mayBeLarge, isCrossed(id, facts, now: now) { return large }
            if mayBeLarge, cause == .load, facts.isTooWideByLoad(keyspace.id) { return large }
            if pair.contains(where: { facts.needsBorders($0, now: now) }) { return nil }
            let since = needlessSince[id] ?? now
            return mayBeLarge && now >= since + BorderReview.needlessPatience ? large : small
        }
    }

    /// Whether transactions have crossed a border for long enough to pay for the copy.
    private func isCrossed(_ source: TabletID, _ facts: Facts, now: Instant) -> Bool {
        guard let since = crossedSince[source] else { return false }
        let patience = facts.isLarge(source) ? Self.largeCrossedPatience : Self.crossedPatience
        return now >= since + patience
    }
}

extension BorderReview.Facts {
    /// Whether the borders of a tablet buy processor time. A full voter is a reason for a split, so
    /// it also prevents the merge.
    fileprivate func needsBorders(_ id: TabletID, now: Instant) -> Bool {
        if load.needsBorders(id, now: now) { return true }
        guard load.isPlacedByLoad(id, now: now), let tablet = state.tablet(id) else { return false }
        return tablet.voters.contains { load.isFull($0.node) }
    }

    /// Whether a merge of the tablet would copy much.
    func isLarge(_ source: TabletID) -> Bool {
        sizes[source] ?? 0 > Int(TabletMerge.sourceBytesMax)
    }

    /// Whether a transaction could span the whole keyspace only without its borders of load.
    fileprivate func isTooWideByLoad(_ keyspace: KeyspaceID) -> Bool {
        let tablets = state.directory.tablets(of: keyspace)
        return tablets.count > Limits.transactionTabletsMax
            && tablets.count { state.borderCauses[$0.id] != .load } <= Limits.transactionTabletsMax
    }

    /// Whether the cluster has chosen the first key of a tablet, and may drop this border even if
    /// the tablet is large. The merged tablet must be far from a split by size.
    fileprivate func isRemovable(_ source: TabletDescriptor) -> Bool {
        guard let cause = state.borderCauses[source.id], cause != .unknown,
            let keyspace = state.directory.keyspace(source.keyspace), keyspace.loadSplits == .auto,
            !keyspace.policy.borders.contains(source.lower),
            let receiver = state.tablet(before: source), let kept = sizes[receiver.id],
            let copied = sizes[source.id]
        else { return false }
        // The disks may have needed a split far below the keyspace's bound.
        let bound = cause == .size ? keyspace.splitBytesMin : keyspace.splitAboveBytes
        return copied <= TabletMerge.undoBytesMax && kept + copied <= bound / 2
    }

    /// The series of neighbouring tablets between which all borders are removable.
    fileprivate var removableRuns: [[TabletDescriptor]] {
        var runs: [[TabletDescriptor]] = []
        guard !state.looseBorders.isEmpty else { return runs }
        let tablets = state.directory.tablets
        for (receiver, source) in zip(tablets, tablets.dropFirst()) where isRemovable(source) {
            if runs.last?.last?.id != receiver.id { runs.append([receiver]) }
            runs[runs.count - 1].append(source)
        }
        return runs
    }
}
