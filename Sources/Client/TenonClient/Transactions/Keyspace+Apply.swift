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
    ///   the first failed addition. An addition to a value that is no whole number is a
    ///   ``TenonError/Kind/malformedValue``. Also throws the errors of
    ///   ``transaction(if:then:else:timeout:)``.
    @discardableResult
    public func apply(
        if conditions: [KeyCondition] = [], then steps: [TransactionStep], timeout: Duration? = nil
    ) async throws -> TransactionResult {
        let deadline = endOfCall(after: timeout)
        let transaction = try Transaction(if: conditions, then: steps)
        var result = try await run(transaction, deadline)
        if result.succeeded { return result }
        do {
            result = try await run(transaction.explaining, deadline)
        } catch {
            guard error.outcome == .notApplied, [.tooLarge, .invalid].contains(error.kind) else {
                throw error
            }
            throw TenonError(
                .conditionFailed, .notApplied,
                "a condition or an addition has failed, among too many keys to name it",
                at: result.at)
        }
        if result.succeeded { return result }
        let cause = transaction.cause(of: result)
        if let cause, !cause.isCondition {
            throw TenonError.failedAddition(
                (cause.key, cause.operand), current: cause.current, at: result.at)
        }
        throw TenonError(
            .conditionFailed, .notApplied, "the condition does not hold", current: cause?.current,
            at: result.at
        ).naming(cause?.key)
    }
}

/// The key at which a transaction has failed.
package struct FailureCause: Sendable {
    package let key: Bytes
    package let current: StoredValue?
    /// False for an addition.
    package let isCondition: Bool
    /// The value that an addition has met, after the earlier steps.
    var operand: StoredValue?

    /// Whether an addition has met a value that is no whole number.
    package var isMalformed: Bool { operand?.isWholeNumber == false }
}

/// The key of an addition that fails, and the value that it meets.
typealias FailedAddition = (key: Bytes, operand: StoredValue?)

extension StoredValue {
    fileprivate var isWholeNumber: Bool { Addition.number(in: bytes) != nil }
}

extension TenonError {
    /// Returns the error of an addition. A program must not take a balance such as `100.50` for a
    /// lack of money, so only a failed bound has a ``failedKey``.
    static func failedAddition(
        _ failed: FailedAddition, current: StoredValue? = nil, at point: Point
    )
        -> TenonError
    {
        guard failed.operand?.isWholeNumber == false else {
            return outOfBounds(current: current, at: point).naming(failed.key)
        }
        let name = (try? TupleKey(bytes: failed.key).description) ?? "\(failed.key)"
        return TenonError(
            .malformedValue, .notApplied,
            "the value of \(name) is no whole number of 64 bits: store amounts in minor units, such "
                + "as cents", current: current, at: point)
    }

    static func outOfBounds(current: StoredValue? = nil, at point: Point? = nil) -> TenonError {
        TenonError(
            .conditionFailed, .notApplied, "the sum would be out of bounds", current: current,
            at: point)
    }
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
        let values = result.results.map { $0.storedValue?.compacted() }
        if let (item, value) = zip(conditions, values).first(where: { !$0.condition.holds(of: $1) })
        {
            return FailureCause(key: item.key, current: value, isCondition: true)
        }
        let stored = Dictionary(zip(decisiveKeys, values)) { first, _ in first }
        return failedAddition(on: stored).map {
            FailureCause(
                key: $0.key, current: stored[$0.key] ?? nil, isCondition: false, operand: $0.operand
            )
        }
    }

    /// Returns the first addition of `then` that fails on the `stored` values.
    ///
    /// - Parameter stored: the values of all added keys before the transaction.
    func failedAddition(on stored: [Bytes: StoredValue?]) -> FailedAddition? {
        var values = stored
        func write(_ key: Bytes, _ bytes: Bytes?, if condition: Condition = .none) {
            guard let old = values[key], condition.holds(of: old) else { return }
            values[key] = .some(bytes.map { StoredValue(bytes: $0, version: .zero) })
        }
        for step in then {
            switch step {
            case .put(let key, let value, let condition): write(key, value, if: condition)
            case .putExpiring(let key, let value, _): write(key, value)
            case .delete(let key, let condition): write(key, nil, if: condition)
            case .deleteRange(let from, let to):
                let range = KeyInterval(lower: from, upper: to)
                for key in stored.keys where range.contains(key) { write(key, nil) }
            case .add(let addition):
                let operand = values[addition.key] ?? nil
                guard let sum = addition.sum(with: operand) else { return (addition.key, operand) }
                write(addition.key, sum)
            default: break
            }
        }
        return nil
    }
}
