package import TenonCore

extension Transaction {
    /// An upper bound of the size of the encoded command, in bytes.
    package var byteCount: Int {
        let ranges = scanned.reduce(0) { $0 + 32 + $1.lower.count + ($1.upper?.count ?? 0) }
        return conditions.reduce(16 + ranges) { $0 + 16 + $1.key.count + $1.condition.byteCount }
            + Transaction.byteCount(of: then.span) + Transaction.byteCount(of: `else`.span)
    }

    private static func byteCount(of steps: Span<Operation>) -> Int {
        var bytes = 0
        for place in steps.indices { bytes += steps[place].byteCount }
        return bytes
    }
}

extension Condition {
    /// An upper bound of the encoded size, in bytes.
    package var byteCount: Int {
        if case .value(let value) = self { return 16 + value.count }
        return 16
    }
}

extension Operation {
    /// An upper bound of the encoded size, in bytes.
    package var byteCount: Int {
        switch self {
        case .put(let key, let value, let condition):
            32 + key.count + value.count + condition.byteCount
        case .delete(let key, let condition): 32 + key.count + condition.byteCount
        case .deleteRange(let from, let to): 32 + from.count + (to?.count ?? 0)
        case .transaction(let transaction): 64 + transaction.byteCount
        case .get(let key): 32 + key.count
        case .putExpiring(let key, let value, _): 32 + key.count + value.count
        case .append(let key, let value): 32 + key.template.count + value.count
        case .add(let addition): (addition.mayExpire ? 42 : 32) + addition.key.count
        case .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest, .expire,
            .step:
            32
        }
    }
}
