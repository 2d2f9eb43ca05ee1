public import TenonCore

extension Keyspace {
    /// Runs steps as one atomic write, or throws an error that names the reason.
    ///
    /// ```swift
    /// try await accounts.apply(
    ///     if: [.key("payment/7", .absent)],
    ///     then: [.put("payment/7", "paid"), .adjust("alice", by: -10, within: 0 ... .max)])
    /// ```
    /// A success costs as much as ``transaction(if:then:else:timeout:)``. A failure takes a second
    /// transaction, which also reads the keys.
    ///
    /// - Throws: ``TenonError/Kind/conditionFailed`` with the ``TenonError/failedKey`` and its
    ///   ``TenonError/current`` value. This is the key of the first failed condition, or else of
    ///   the first failed addition. Also throws the errors of ``transaction(if:then:else:timeout:)``.
    @discardableResult
    public func apply(
        if conditions: [KeyCondition] = [], then steps: [TransactionStep], timeout: Duration? = nil
    ) async throws -> TransactionResult {
        let deadline = client.deadline(after: timeout)
        let transaction = Transaction(conditions: conditions, then: steps.map(\.operation))
        var result = try await run(transaction, deadline)
        if result.succeeded { return result }
        result = try await run(transaction.explaining, deadline)
        if result.succeeded { return result }
        let cause = transaction.cause(of: result)
        throw TenonError(
            .conditionFailed, .notApplied,
            cause?.isCondition == true ? "the condition does not hold" : Keyspace.additionFailed,
            current: cause?.current, at: result.at
        ).naming(cause?.key)
    }
}

/// The key at which a transaction has failed.
package struct FailureCause: Sendable {
    package let key: Bytes
    package let current: StoredValue?
    /// False for an addition.
    package let isCondition: Bool
}

extension Transaction {
    /// The keys of the conditions, then those of the additions.
    private var decisiveKeys: [Bytes] {
        conditions.map(\.key) + then.compactMap { if case .add = $0 { $0.key } else { nil } }
    }

    /// This transaction with a list `else` that reads the keys for ``cause(of:)``.
    package var explaining: Transaction {
        var transaction = self
        transaction.else = decisiveKeys.map { .get(key: $0) }
        return transaction
    }

    /// Returns the first failed condition, or else the first failed addition; nil if only a scanned
    /// range has changed.
    ///
    /// - Parameter result: a failure of ``explaining``.
    package func cause(of result: TransactionResult) -> FailureCause? {
        var view = TransactionView()
        for step in then { view.write(step) }
        for (place, (key, read)) in zip(decisiveKeys, result.results).enumerated() {
            let (value, isCondition) = (read.storedValue, place < conditions.count)
            let fails =
                isCondition
                ? !conditions[place].condition.holds(of: value)
                : view.additionFails(to: key, on: value)
            guard fails else { continue }
            return FailureCause(key: key, current: value?.compacted(), isCondition: isCondition)
        }
        return nil
    }
}
