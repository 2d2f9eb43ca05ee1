internal import TenonCore
internal import TenonStore

extension StateMachine {
    /// Runs a transaction on one tablet. All its writes get the same version.
    ///
    /// Conditions see the state before the transaction, and each operation sees the effects of
    /// earlier operations. If several operations write a key, the last write counts. The first
    /// write starts only after all decisions, so a transaction with too large answers is refused
    /// without any effect.
    func runTransaction(
        _ transaction: Transaction, at version: Timestamp, _ run: EntryRun
    ) -> Outcome {
        var plan = TransactionPlan(state: self, blocks: run.blocks, version: version)
        let succeeded = transaction.conditions.allSatisfy {
            $0.condition.holds(of: newest($0.key, run.blocks))
        }
        let bytesMax = min(
            configuration.answerBytesMax, configuration.entryAnswerBytesMax - run.answerBytes)
        for operation in succeeded ? transaction.then : transaction.else {
            plan.add(operation)
            guard plan.answerBytes <= bytesMax else {
                return .refused(reason: "the transaction's answers are over \(bytesMax) B")
            }
        }
        for part in plan.deleted.parts { deleteRange(part.interval, at: version) }
        for (place, write) in plan.writes.enumerated()
        where !plan.isDeleted(write.key, since: place) {
            if let value = write.value {
                store.put(.user(write.key), value, at: version)
            } else {
                store.delete(.user(write.key), at: version)
            }
        }
        return .transaction(version: version, succeeded: succeeded, results: plan.results)
    }
}

/// The writes and answers of a transaction, decided before the first write.
private struct TransactionPlan {
    struct Write {
        var key: Bytes
        /// Nil for a delete.
        var value: Bytes?
    }

    private let state: StateMachine
    private let blocks: PinnedBlocks
    private let version: Timestamp
    /// The writes of single keys.
    private(set) var writes: [Write] = []
    /// The range deletes. The place of a deletion is the number of earlier writes.
    private(set) var deleted = DeletedRanges()
    private(set) var results: [OperationResult] = []
    /// The size of all values in the answers so far.
    private(set) var answerBytes = 0
    /// The index in `writes` of each key's last write.
    private var lastWrites: [Bytes: Int] = [:]

    init(state: StateMachine, blocks: PinnedBlocks, version: Timestamp) {
        self.state = state
        self.blocks = blocks
        self.version = version
    }

    mutating func add(_ operation: Operation) {
        switch operation {
        case .put(let key, let value, let condition):
            if condition != .none, fails(condition, key) { return }
            lastWrites[key] = writes.count
            writes.append(Write(key: key, value: value))
            results.append(.written)
        case .delete(let key, let condition):
            if fails(condition, key) { return }
            results.append(.deleted(found: value(of: key) != nil))
            lastWrites[key] = writes.count
            writes.append(Write(key: key, value: nil))
        case .deleteRange(let from, let to):
            let interval = KeyInterval(lower: from, upper: to)
            deleted.add(interval.clipped(to: state.bounds), at: writes.count)
            results.append(.written)
        case .get(let key):
            let found = value(of: key)
            answerBytes += found?.bytes.count ?? 0
            results.append(.value(found))
        case .transaction, .raiseHistoryFloor, .raiseRulesFloor, .contentDigest:
            // The decoder rejects these operations inside a transaction.
            preconditionFailure("an operation that is no part of a transaction")
        }
    }

    /// Whether the condition does not hold. If so, adds the answer, and the caller skips this
    /// operation only.
    private mutating func fails(_ condition: Condition, _ key: Bytes) -> Bool {
        guard condition != .none else { return false }
        let current = value(of: key)
        if condition.holds(of: current) { return false }
        answerBytes += current?.bytes.count ?? 0
        results.append(.conditionFailed(current: current))
        return true
    }

    /// Whether a range delete covers `key` and comes after the write at `place` in ``writes``.
    func isDeleted(_ key: Bytes, since place: Int) -> Bool {
        deleted.lastDeletion(of: key).map { $0 > place } ?? false
    }

    /// Returns the value of `key` after the writes so far.
    private func value(of key: Bytes) -> StoredValue? {
        let lastWrite = lastWrites[key]
        if isDeleted(key, since: lastWrite ?? -1) { return nil }
        guard let lastWrite else { return state.newest(key, blocks) }
        return writes[lastWrite].value.map { StoredValue(bytes: $0, version: version) }
    }
}
