public import TenonCore

/// Reads that see one instant: those of a ``TransactionScope`` or of a ``SnapshotScope``.
///
/// A function that takes `some ReadScope` works in both.
public protocol ReadScope: Sendable {
    /// Reads the values of several keys; nil for a key without a value.
    func getMany(_ keys: [some BytesConvertible]) async throws -> [StoredValue?]
    /// Reads the first `limit` keys of a range in order; all keys for nil.
    func scan(_ range: ScanRange, limit: Int?) async throws -> [Item]
}

extension ReadScope {
    /// Reads the value of a key; nil if the key has none.
    public func get(_ key: some BytesConvertible) async throws -> StoredValue? {
        try await getMany([key.tenonBytes])[0]
    }

    /// Reads a value that is stored as JSON; nil if the key has none.
    public func get<Value: Decodable>(_ key: some BytesConvertible, as type: Value.Type)
        async throws -> Value?
    {
        try await get(key)?.decoded(as: type)
    }

    /// Reads the keys with a prefix in order.
    public func scan(prefix: some BytesConvertible, isReversed: Bool = false, limit: Int? = nil)
        async throws -> [Item]
    {
        try await scan(ScanRange(prefix: prefix, isReversed: isReversed), limit: limit)
    }

    /// Reads a page like ``Keyspace/page(_:limit:after:timeout:)``.
    public func page(_ range: ScanRange, limit: Int, after cursor: PageCursor? = nil)
        async throws -> KeyPage
    {
        let rest = try KeyPage.rest(of: range, limit: limit, after: cursor)
        let scanned = try await scan(rest, limit: limit + KeyPage.extraKeys)
        return KeyPage(scanned, limit: limit, after: cursor)
    }
}
