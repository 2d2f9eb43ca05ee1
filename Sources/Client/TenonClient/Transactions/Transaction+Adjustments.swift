internal import TenonCore
internal import TenonWire

/// Additions and adjustments in a cluster below logic version 7 (Rule U1).
extension Transaction {
    var hasAdditions: Bool { allSteps.contains { if case .add = $0 { true } else { false } } }

    /// Rewrites the additions for the logic version in force.
    ///
    /// Below version 4, nodes know no adjustments, and an addition has the same effect. Below
    /// version 7, an addition keeps a lifetime only if it says so.
    mutating func fitAdditions(toKeyspace name: String, in directory: Directory) {
        let logic = directory.logic.inForce
        let defaultLifetime = directory.keyspace(named: name).flatMap {
            directory.safeguards[$0.id].defaultLifetime
        }
        if logic < .aging {
            changeAdditions { $0.isShared = false }
        } else if logic < .safeDefaults, defaultLifetime == nil {
            changeAdditions { $0.askToKeepLifetime() }
        }
    }

    /// Returns `results` without the sums of the adjustments that have run as additions.
    func hidingSums(in results: [OperationResult], succeeded: Bool) -> [OperationResult] {
        guard results.contains(where: { $0.storedValue != nil }) else { return results }
        var results = results
        for (place, step) in zip(results.indices, succeeded ? then : `else`) {
            if step.isAdjustment, case .value = results[place] { results[place] = .written }
        }
        return results
    }
}
