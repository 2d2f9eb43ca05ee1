package import TenonCore

/// Deletions of ranges.
extension Keyspace {
    /// Deletes all keys from `from` up to `to`, which is not included.
    ///
    /// The deletion is atomic if the range lies in at most 32 tablets. A wider range is deleted
    /// tablet by tablet, which ``RangeDeletion/isAtomic`` shows. After an error with an unknown
    /// outcome, some of these tablets may be done already; you can repeat the call.
    ///
    /// - Throws: The same errors as ``transaction(if:then:else:timeout:)``.
    @discardableResult
    public func deleteRange(
        from: some BytesConvertible, to: some BytesConvertible, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        try await deleteRange(from: from.tenonBytes, to: .some(to.tenonBytes), timeout: timeout)
    }

    /// Deletes the keys from `from` and below `to`; nil means the end of the keyspace.
    @_disfavoredOverload @discardableResult
    public func deleteRange(
        from: some BytesConvertible, to: Bytes?, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        try await deleteRange(from: from.tenonBytes, to: to, timeout: timeout)
    }

    /// Deletes all keys with a prefix, like
    /// ``deleteRange(from:to:timeout:)-(_,BytesConvertible,_)``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` for an empty prefix: see ``deleteAll(timeout:)``.
    @discardableResult
    public func deleteRange(
        prefix: some BytesConvertible, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        let range = prefix.prefixRange
        guard !range.from.isEmpty else { throw TenonError.emptyPrefix }
        return try await deleteRange(from: range.from, to: range.to, timeout: timeout)
    }

    /// Deletes all keys of the keyspace, like
    /// ``deleteRange(from:to:timeout:)-(_,BytesConvertible,_)``.
    @discardableResult
    public func deleteAll(timeout: Duration? = nil) async throws -> RangeDeletion {
        try await deleteRange(from: Bytes(), to: nil, timeout: timeout)
    }

    /// Deletes all keys from `from` up to `to`, which is not included. A `to` of nil means the end
    /// of the keyspace.
    @discardableResult
    package func deleteRange(
        from: Bytes, to: Bytes?, timeout: Duration? = nil
    ) async throws(TenonError) -> RangeDeletion {
        try Keyspace.check(from: from, to: to)
        return try await RangeDeleter(
            keyspace: self, keys: KeyInterval(lower: from, upper: to),
            deadline: endOfCall(after: timeout)
        ).run()
    }
}

extension TenonError {
    /// The refusal of a deletion whose prefix may be empty by accident.
    static let emptyPrefix = TenonError(
        .invalid, .notApplied,
        "the prefix is empty, and would delete all keys: give a prefix, or call deleteAll")
}
