package import TenonCore

/// The translation of steps into a transaction that commits all writes, or none (Rule S17).
///
/// Replicas only skip an operation whose own condition fails. So the condition of a step becomes a
/// condition of the transaction.
extension Transaction {
    /// Creates the transaction of a caller's steps.
    ///
    /// - Throws: `invalid` if a step has no clear meaning, or could fail beside other writes.
    package init(
        if conditions: [KeyCondition], scanned: [KeyInterval] = [], then steps: [TransactionStep],
        else otherwise: [TransactionStep] = []
    ) throws(TenonError) {
        for step in steps { if let refusal = step.refusal { throw refusal } }
        for step in otherwise { if let refusal = step.refusal { throw refusal } }
        guard
            !otherwise.contains(where: \.canFail)
                || otherwise.count(where: \.operation.isWrite) == 1
        else { throw Self.failsInElse }
        self.init(
            conditions: conditions, scanned: scanned, then: steps.map(\.operation),
            else: otherwise.map(\.operation))
        if steps.contains(where: { $0.requirement != nil }), !isPlanted(.failedStepSkipped) {
            try takeConditions(of: steps)
        }
    }

    /// Moves the conditions of `steps`, whose operations are ``then``, to ``conditions``.
    private mutating func takeConditions(of steps: [TransactionStep]) throws(TenonError) {
        var writtenKeys: Set<Bytes> = []
        var deletedRanges: [KeyInterval] = []
        for (place, step) in steps.enumerated() {
            if let required = step.requirement {
                guard !writtenKeys.contains(required.key),
                    !deletedRanges.contains(where: { $0.contains(required.key) })
                else { throw Self.followsWrite(stepNumber: place + 1) }
                conditions.append(required)
                then[place] = step.operation.withoutCondition
            }
            if let range = step.operation.deletedRange { deletedRanges.append(range) }
            if let key = step.operation.key, step.operation.isWrite { writtenKeys.insert(key) }
        }
    }

    private static let failsInElse = TenonError(
        .invalid, .notApplied,
        "in `else`, an addition or a step with `if` must be the only write, because its failure "
            + "could not stop the other writes: use skipUnless, or a second transaction")

    private static func followsWrite(stepNumber: Int) -> TenonError {
        TenonError(
            .invalid, .notApplied,
            "step \(stepNumber) has a condition on a key that an earlier step writes: put the "
                + "condition on the first write of the key, or use skipUnless")
    }
}

extension TransactionStep {
    /// The condition without which the transaction must fail; nil if the step has none.
    fileprivate var requirement: KeyCondition? {
        switch operation {
        case .put(let key, _, let condition), .delete(let key, let condition):
            condition == .none || isSkippable ? nil : KeyCondition(key: key, condition: condition)
        default: nil
        }
    }

    fileprivate var canFail: Bool {
        if case .add = operation { true } else { requirement != nil }
    }
}

extension Operation {
    fileprivate var isWrite: Bool { if case .get = self { false } else { true } }

    fileprivate var withoutCondition: Operation {
        switch self {
        case .put(let key, let value, _): .put(key: key, value: value, condition: .none)
        case .delete(let key, _): .delete(key: key, condition: .none)
        default: self
        }
    }
}
