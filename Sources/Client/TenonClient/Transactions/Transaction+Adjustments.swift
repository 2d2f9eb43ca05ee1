internal import TenonCore

/// Adjustments in a cluster below logic version 4, whose nodes know only additions (Rule U1).
extension Transaction {
    var hasAdjustments: Bool {
        then.contains(where: \.isAdjustment) || `else`.contains(where: \.isAdjustment)
    }

    /// The transaction with an addition for each adjustment. It has the same effect.
    var withoutAdjustments: Transaction {
        func replace(_ step: Operation) -> Operation {
            guard case .add(var addition) = step else { return step }
            addition.isShared = false
            return .add(addition)
        }
        var older = self
        (older.then, older.else) = (then.map(replace), `else`.map(replace))
        return older
    }

    /// Returns `results` without the sums that ``withoutAdjustments`` returns for adjustments.
    func hidingSums(in results: [OperationResult], succeeded: Bool) -> [OperationResult] {
        guard results.contains(where: { $0.storedValue != nil }) else { return results }
        var results = results
        for (place, step) in zip(results.indices, succeeded ? then : `else`) {
            if step.isAdjustment, case .value = results[place] { results[place] = .written }
        }
        return results
    }
}
