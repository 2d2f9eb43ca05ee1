import TenonCore

/// The keys of an import's batches in flight. A second write of such a key waits, so that the last
/// line wins.
///
/// Ascending keys cannot repeat, so their batches are only counted. The first key that does not
/// ascend waits for all these batches.
struct KeysInFlight {
    private var keys: Set<Bytes> = []
    private var lastKey: Bytes?
    private var isAscending = true
    /// The number of batches in flight whose keys are not in ``keys``.
    private var countedBatches = 0

    /// Notes the next key of the file.
    mutating func note(_ key: Bytes) {
        guard isAscending else { return }
        if let lastKey, key <= lastKey { isAscending = false }
        lastKey = key
    }

    /// Whether a batch in flight may have the key that was noted last.
    func mayContain(_ key: Bytes) -> Bool {
        !isAscending && (countedBatches > 0 || keys.contains(key))
    }

    /// Notes the start of a batch.
    mutating func add(_ records: [ImportBatch.Record]) {
        guard isAscending else { return keys.formUnion(records.lazy.map(\.key)) }
        countedBatches += 1
    }

    /// Notes the end of a batch.
    mutating func remove(_ records: [ImportBatch.Record]) {
        guard countedBatches > 0 else { return keys.subtract(records.lazy.map(\.key)) }
        countedBatches -= 1
    }
}
