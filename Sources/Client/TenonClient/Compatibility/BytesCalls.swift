public import TenonCore

/// The calls of release 0.1, which take `Bytes`. The compiler chooses them only for arguments
/// without a type of their own, such as `[]`, `.init(name)` and `nil`.
///
/// They belong to a protocol, because `Keyspace` has `package` methods with the same signatures.
@_documentation(visibility: internal)
public protocol BytesCalls {}

extension Keyspace: BytesCalls {}

extension BytesCalls where Self == Keyspace {
    /// Returns the value of a key.
    @_documentation(visibility: internal) @_disfavoredOverload
    public func get(
        _ key: Bytes, at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> StoredValue? {
        try await read(key, at: version, staleness: staleness, timeout: timeout).value
    }

    /// Returns the value of a key, with the version and the age of the data.
    @_documentation(visibility: internal) @_disfavoredOverload
    public func read(
        _ key: Bytes, at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> Response<StoredValue?> {
        try await read(key, at: version, staleness: staleness, timeout: timeout)
    }

    /// Returns the values of keys.
    @_documentation(visibility: internal) @_disfavoredOverload
    public func getMany(
        _ keys: [Bytes], at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> [StoredValue?] {
        try await readMany(keys, at: version, staleness: staleness, timeout: timeout).map(\.value)
    }

    /// Returns the values of keys, with the versions and the ages of the data.
    @_documentation(visibility: internal) @_disfavoredOverload
    public func readMany(
        _ keys: [Bytes], at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> [Response<StoredValue?>] {
        try await readMany(keys, at: version, staleness: staleness, timeout: timeout)
    }

    /// Sets the value of a key, and returns its version.
    @_documentation(visibility: internal) @_disfavoredOverload @discardableResult
    public func put(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Version {
        try await write(key, value, if: condition, timeout: timeout).value
    }

    /// Sets the value of a key, and returns its version and its tablet.
    @_documentation(visibility: internal) @_disfavoredOverload @discardableResult
    public func write(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Response<Version> {
        try await write(key, value, if: condition, timeout: timeout)
    }

    /// Deletes a key.
    @_documentation(visibility: internal) @_disfavoredOverload @discardableResult
    public func delete(
        _ key: Bytes, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> DeleteResult {
        try await delete(key, if: condition, timeout: timeout)
    }

    /// Deletes the keys from `from` and below `to`; nil means the end of the keyspace.
    @_documentation(visibility: internal) @_disfavoredOverload @discardableResult
    public func deleteRange(
        from: Bytes, to: Bytes?, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        try await deleteRange(from: from, to: to, timeout: timeout)
    }
}

extension ScanRange {
    /// Creates the range of all keys with this prefix.
    @_documentation(visibility: internal) @_disfavoredOverload
    public init(prefix: Bytes, isReversed: Bool = false) {
        self.init(from: prefix, to: prefix.prefixSuccessor, isReversed: isReversed)
    }
}

extension TransactionStep {
    /// Deletes the keys from `from` and below `to`; nil means the end of the keyspace.
    @_documentation(visibility: internal) @_disfavoredOverload
    public static func deleteRange(from: Bytes, to: Bytes?) -> TransactionStep {
        TransactionStep(operation: .deleteRange(from: from, to: to))
    }
}
