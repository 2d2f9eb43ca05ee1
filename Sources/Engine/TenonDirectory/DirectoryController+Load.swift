package import TenonCore
package import TenonPlacement
import TenonWire

/// The load of tablets: the reports of the nodes, and the splits that the planner wants.
extension DirectoryController {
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
        var planned = 0
        for split in moves.loadSteps.takeSplits() where !change.isFull {
            guard state.splits.count + planned < SizeSplits.underWayMax,
                state.hasRoom(forTablets: planned + 1),
                let tablet = splittable(split.tablet, in: split.generation, at: split.cut.key),
                state.directory.keyspace(tablet.keyspace)?.allowsLoadSplits == true
                    || isPlanted(.loadSplitsUnasked)
            else { continue }
            reached(.splitByLoad)
            planned += 1
            change.loosenBorder(of: numbers.tablet, cause: .load)
            state.planSplit(of: tablet, at: split.cut.key, newTablet: numbers.tablet, &change)
            moves.loadSteps.began(split, newTablet: numbers.tablet, now: now)
            numbers.tablet = numbers.tablet.next
        }
        if planned > 0 { change.put(numbers) }
        return change
    }
}
