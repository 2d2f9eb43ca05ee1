package import TenonCore

extension Operation {
    /// The keys of a write. A range names its first key.
    package var auditKeys: [Bytes] {
        if case .deleteRange(let from, _) = self { return [from] }
        guard let steps else { return key.map { [$0] } ?? [] }
        return steps.conditions.map(\.key) + steps.scanned.map(\.lower)
            + (steps.then + steps.else).flatMap(\.auditKeys)
    }
}
