package import TenonCore
package import TenonWire

extension Answer {
    /// Bytes of the keys and values in the answer.
    package var valueBytes: Int {
        switch self {
        case .value(let value, _): value?.bytes.count ?? 0
        case .values(let values, _): values.reduce(0) { $0 + ($1?.bytes.count ?? 0) }
        case .page(let items, _, _): items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count }
        case .changes(let batch): batch.changes.reduce(0) { $0 + $1.byteCount }
        case .document(let bytes): bytes.count
        default: outcomeValueBytes
        }
    }

    /// Bytes of the values in the outcome of a write; 0 for every other answer.
    package var outcomeValueBytes: Int {
        guard case .outcome(let outcome, _) = self else { return 0 }
        return outcome.valueBytes
    }
}

extension Outcome {
    /// Bytes of the values that the outcome returns to the client.
    package var valueBytes: Int {
        switch self {
        case .conditionFailed(let current): return current?.bytes.count ?? 0
        case .transaction(_, _, let results):
            return results.reduce(0) { $0 + ($1.storedValue?.bytes.count ?? 0) }
        case .voted(let vote):
            return vote.results.reduce(0) { $0 + ($1.result.storedValue?.bytes.count ?? 0) }
        case .written, .deleted, .sessionExpired, .duplicate, .upkeep, .refused, .notRun, .declined,
            .rangesDeleted:
            return 0
        }
    }
}
