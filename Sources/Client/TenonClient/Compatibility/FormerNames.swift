// Names of release 0.1, which Tests/Releases/run checks.
public import TenonCore

/// The former name of ``Response``.
@available(*, deprecated, renamed: "Response")
public typealias Stood = Response

extension Bytes {
    /// The former name of `text`.
    @available(*, deprecated, renamed: "text")
    public var utf8Text: String? { text }
}

extension TransactionStep {
    /// The former spelling of a step that sets a value.
    @available(*, deprecated, renamed: "put(_:_:if:)")
    @_disfavoredOverload
    public static func put(key: Bytes, value: Bytes, condition: Condition) -> TransactionStep {
        put(key, value, if: condition)
    }

    /// The former spelling of a step that deletes a key.
    @available(*, deprecated, renamed: "delete(_:if:)")
    @_disfavoredOverload
    public static func delete(key: Bytes, condition: Condition) -> TransactionStep {
        delete(key, if: condition)
    }

    /// The former spelling of a step that reads a key.
    @available(*, deprecated, renamed: "get(_:)")
    @_disfavoredOverload
    public static func get(key: Bytes) -> TransactionStep { get(key) }
}
