import TenonCore

/// Merges the parts of a plan into the values that were current at its version, in the order of
/// keys.
final class StateReader {
    struct Record: Hashable, Sendable {
        var key: Bytes
        var value: Bytes
        /// The end of the value's lifetime; nil if the value does not expire.
        var due: Timestamp?
    }

    private let firstKey: Bytes
    private var items: RunMerge
    private var fold: ValueFold

    /// - Parameters:
    ///   - keys: the keys of the records.
    ///   - readers: the number of readers that share the memory for buffers.
    init(
        _ plan: RestorePlan, in target: any BackupTarget, keys: KeyInterval = .everything,
        oneOf readers: Int = 1
    ) {
        firstKey = keys.lower
        items = RunMerge(plan.parts, in: target, keys: keys, oneOf: readers)
        fold = ValueFold(at: plan.version, bases: plan.bases)
    }

    /// Returns the next record; nil after the last one.
    func next() async throws -> Record? {
        while let key = try await items.nextKey() {
            fold.begin(key)
            while let (item, base) = try await items.take(key) { fold.add(item, from: base) }
            if let record = fold.record(of: key), key >= firstKey { return record }
        }
        return nil
    }
}
