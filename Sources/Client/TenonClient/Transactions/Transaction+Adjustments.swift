internal import TenonCore
internal import TenonWire

/// Additions under cluster version 6 (Rule U1).
extension Transaction {
    var hasAdditions: Bool { allSteps.contains { if case .add = $0 { true } else { false } } }

    /// Lets the additions ask to keep the TTLs of their values, which version 7 does by itself.
    mutating func fitAdditions(toKeyspace name: String, in directory: Directory) {
        let defaultLifetime = directory.keyspace(named: name).flatMap {
            directory.safeguards[$0.id].defaultLifetime
        }
        guard directory.logic.inForce < .safeDefaults, defaultLifetime == nil else { return }
        changeAdditions { $0.askToKeepLifetime() }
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
