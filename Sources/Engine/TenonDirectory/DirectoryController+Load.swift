package import TenonCore
package import TenonPlacement
import TenonWire

/// The load of tablets: the reports of the nodes, and the splits that the planner wants.
extension DirectoryController {
    /// The most tablets for each node into which load divides a keyspace by default.
    private static let loadTabletsPerNode = 2

    /// Takes the load of the tablets that a node leads.
    ///
    /// - Parameters:
    ///   - threshold: the requests per second of the cluster from which load counts.
    ///   - patience: the time for which the load must be uneven.
    package mutating func take(
        _ report: LoadReport, from node: NodeID, threshold: Int, patience: TimeSpan, now: Instant
    ) {
        guard threshold > 0 else { return }
        moves.loadSteps.patience = patience
        moves.load.take(report, from: node, threshold: threshold, now: now)
        // With many tablets, a round for the report of each node would take too long.
        if moves.load.isBusy, now >= lastRound + LoadReport.interval / 2 { hasNews = true }
    }

    /// Returns a change that plans the splits by load, as far as they may begin now.
    mutating func loadSplitChange(now: Instant) -> DirectoryChange {
        var change = DirectoryChange(state)
        guard var numbers = state.numbers else { return change }
        var planned: [KeyspaceID] = []
        for split in moves.loadSteps.takeSplits() where !change.isFull {
            guard state.splits.count + planned.count < SizeSplits.underWayMax,
                state.hasRoom(forTablets: planned.count + 1),
                let tablet = splittable(split.tablet, in: split.generation, at: split.cut.key),
                loadSplitRight(of: tablet, planned: planned.count { $0 == tablet.keyspace })
                    != .denied
            else { continue }
            reached(.splitByLoad)
            planned.append(tablet.keyspace)
            change.loosenBorder(of: numbers.tablet, cause: .load)
            state.planSplit(of: tablet, at: split.cut.key, newTablet: numbers.tablet, &change)
            moves.loadSteps.began(split, newTablet: numbers.tablet, now: now)
            numbers.tablet = numbers.tablet.next
        }
        if !planned.isEmpty { change.put(numbers) }
        return change
    }

    /// Returns the splits by load that a tablet may have (Rule D1).
    ///
    /// - Parameter planned: the splits of its keyspace that have no record yet.
    func loadSplitRight(of tablet: TabletDescriptor, planned: Int = 0) -> LoadSplitRight {
        guard let keyspace = state.directory.keyspace(tablet.keyspace) else { return .denied }
        let tablets = state.directory.tablets(of: keyspace.id)
        let coming =
            planned
            + state.splits.count {
                state.tablet($0.newTablet) == nil
                    && state.tablet($0.tablet)?.keyspace == keyspace.id
            }
        let room = Limits.transactionTabletsMax - tablets.count - coming
        let hasRoom = room > 0 || isPlanted(.loadSplitsUnbounded)
        switch keyspace.loadSplits {
        case .off: return isPlanted(.loadSplitsUnasked) ? .unconditional : .denied
        // No transaction can rely on spanning a keyspace that is beyond the bound already.
        case .on: return hasRoom || room < 0 ? .unconditional : .denied
        case .auto:
            // The proof of a signed write over a border shows only a vote, not the commit.
            guard hasRoom, state.directory.logic.inForce >= .safeDefaults,
                !state.rules.safeguards[keyspace.id].requiresSignatures,
                !merges.borders.barsSplits(of: keyspace.id)
            else { return .denied }
            let made = tablets.filter { state.borderCauses[$0.id] == .load }
            guard made.count + coming + 1 < Self.loadTabletsPerNode * state.directory.nodes.count
            else { return .denied }
            return made.contains { $0.id == tablet.id || $0.lower == tablet.upper }
                ? .further : .first
        }
    }
}
