public import TenonCore

/// One step of a transaction.
///
/// ```swift
/// let steps: [TransactionStep] = [.put("alice", "90"), .put("bob", "110"), .delete("order/7")]
/// ```
public struct TransactionStep: Hashable, Sendable {
    package let operation: Operation
    /// Whether a failed condition of ``operation`` skips only this step.
    let isSkippable: Bool
    /// The reason why no transaction takes this step; nil if there is none.
    let refusal: TenonError?

    package init(operation: Operation, isSkippable: Bool = false, refusal: TenonError? = nil) {
        self.operation = operation
        self.isSkippable = isSkippable
        self.refusal = refusal
    }

    /// Sets the value of a key. If `condition` does not hold, the whole transaction fails.
    public static func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        if condition: Condition = .none
    ) -> TransactionStep {
        let (key, value) = (key.tenonBytes, value.tenonBytes)
        return TransactionStep(operation: .put(key: key, value: value, condition: condition))
    }

    /// Sets the value of a key. If `condition` does not hold, the other steps run without this one.
    public static func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        skipUnless condition: Condition
    ) -> TransactionStep {
        TransactionStep(operation: put(key, value, if: condition).operation, isSkippable: true)
    }

    /// Sets a value that the cluster deletes after `lifetime`.
    public static func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible, expiresIn lifetime: Duration
    ) -> TransactionStep {
        TransactionStep(
            operation: .putExpiring(
                key: key.tenonBytes, value: value.tenonBytes, lifetime: TimeSpan(lifetime)))
    }

    /// Adds to the number that a key has as decimal text. A key without a value counts as 0.
    ///
    /// The whole transaction fails if the value is no number, or if the sum would leave `bounds`.
    /// The sum keeps the lifetime of the value, unless the keyspace has a default lifetime.
    public static func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) -> TransactionStep {
        TransactionStep(
            operation: .add(Addition(key: key.tenonBytes, amount: amount, bounds: bounds)))
    }

    /// Adds to a number like ``add(_:to:within:)``, and keeps or sets its lifetime.
    public static func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, lifetime: SumLifetime
    ) -> TransactionStep {
        TransactionStep(
            operation: .add(lifetime.addition(amount, to: key.tenonBytes, within: bounds)))
    }

    /// Adds to a number like ``add(_:to:within:)``, but returns no sum. So transactions over
    /// tablets that adjust the same key do not wait for each other. Use it for busy accounts.
    ///
    /// The step shares the key's lock if it is in the list `then`, and if the transaction does
    /// nothing else with the key. If the value expires, the step locks the key like `add`.
    public static func adjust(
        _ key: some BytesConvertible, by amount: Int64,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) -> TransactionStep {
        TransactionStep(
            operation: .add(Addition(key: key.tenonBytes, amount: amount, bounds: bounds).shared))
    }

    /// Stores a value under a new key: `prefix`, followed by the version of the commit.
    ///
    /// Appends do not wait for each other, and their keys have the order of their commits. No other
    /// step of the transaction sees the value. See <doc:AppendsAndQueues>.
    public static func append(to prefix: some BytesConvertible, _ value: some BytesConvertible)
        -> TransactionStep
    {
        let key = AppendedKey(prefix: prefix.tenonBytes, tieBreaker: 0)
        return TransactionStep(operation: .append(key, value: value.tenonBytes))
    }

    /// Deletes a key. If `condition` does not hold, the whole transaction fails.
    public static func delete(
        _ key: some BytesConvertible, if condition: Condition = .none
    ) -> TransactionStep {
        TransactionStep(operation: .delete(key: key.tenonBytes, condition: condition))
    }

    /// Deletes a key. If `condition` does not hold, the other steps run without this one.
    public static func delete(
        _ key: some BytesConvertible, skipUnless condition: Condition
    ) -> TransactionStep {
        TransactionStep(operation: delete(key, if: condition).operation, isSkippable: true)
    }

    /// Deletes all keys with this prefix. A transaction refuses an empty prefix.
    public static func deleteRange(prefix: some BytesConvertible) -> TransactionStep {
        let range = prefix.prefixRange
        return TransactionStep(
            operation: .deleteRange(from: range.from, to: range.to),
            refusal: range.from.isEmpty ? .emptyPrefix : nil)
    }

    /// Deletes all keys of the keyspace.
    public static func deleteAll() -> TransactionStep {
        TransactionStep(operation: .deleteRange(from: Bytes(), to: nil))
    }

    /// Deletes all keys from `from` up to `to`, which is not included.
    public static func deleteRange(
        from: some BytesConvertible, to: some BytesConvertible
    ) -> TransactionStep {
        TransactionStep(operation: .deleteRange(from: from.tenonBytes, to: to.tenonBytes))
    }

    /// Deletes the keys from `from` and below `to`; nil means the end of the keyspace.
    @_disfavoredOverload
    public static func deleteRange(from: some BytesConvertible, to: Bytes?) -> TransactionStep {
        TransactionStep(operation: .deleteRange(from: from.tenonBytes, to: to))
    }

    /// Reads the value of a key.
    public static func get(_ key: some BytesConvertible) -> TransactionStep {
        TransactionStep(operation: .get(key: key.tenonBytes))
    }
}

extension KeyCondition {
    /// A condition on one key of a transaction: `.key("alice", .version(version))`.
    public static func key(
        _ key: some BytesConvertible, _ condition: Condition
    ) -> KeyCondition {
        KeyCondition(key: key.tenonBytes, condition: condition)
    }
}

extension Condition {
    /// The key has exactly this value.
    public static func value(_ value: some BytesConvertible) -> Condition {
        .value(value.tenonBytes)
    }
}

extension StoredValue {
    /// The value as text; nil if it is not valid UTF-8.
    public var text: String? { bytes.text }
}
