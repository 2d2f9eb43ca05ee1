public import TenonCore
internal import TenonDispatch

/// The reads of a snapshot. All see the keyspace at ``version``.
public struct SnapshotScope: ReadScope {
    /// The version of the snapshot.
    public var version: Version { instant.version }
    fileprivate let instant: FixedInstant
    fileprivate let keyspace: Keyspace
    /// The keys for which the version includes all acknowledged writes, as a normal list.
    fileprivate let ranges: [KeyInterval]
    fileprivate let timeout: Duration?

    /// Reads the values of several keys; nil for a key without a value.
    public func getMany(_ keys: [some BytesConvertible]) async throws -> [StoredValue?] {
        let keys = keys.map(\.tenonBytes)
        guard keys.allSatisfy(ranges.covers) else { throw Self.outside }
        return try await instant.read(with: keyspace.client) {
            try await keyspace.getMany(keys, at: $0, timeout: timeout)
        }
    }

    /// Reads the first `limit` keys of a range in order; all keys for nil.
    ///
    /// All items must fit into memory. For more, pass ``version`` to a scan of the keyspace.
    public func scan(_ range: ScanRange = ScanRange(), limit: Int? = nil) async throws -> [Item] {
        guard ranges.gaps(in: range.keys).isEmpty else { throw Self.outside }
        return try await instant.read(with: keyspace.client) {
            try await keyspace.firstItems(
                of: range, limit: limit ?? .max, at: $0, keyspace.endOfCall(after: timeout)
            ).items
        }
    }

    private static let outside = TenonError(
        .invalid, .notApplied, "the snapshot does not include these keys: add their prefix to `of:`"
    )
}

extension Keyspace {
    /// Runs a closure whose reads all see one instant. It runs exactly once, and locks nothing.
    ///
    /// ```swift
    /// let count = try await accounts.snapshot(of: ["account/"]) {
    ///     try await $0.scan(prefix: "account/").count
    /// }
    /// ```
    /// The snapshot includes every write that was acknowledged before the call. It stays readable
    /// for the retention of the keyspace, by default 60 s.
    ///
    /// - Parameters:
    ///   - prefixes: The prefixes or tables that the closure may read; by default all keys. The call
    ///     asks each of their tablets.
    ///   - timeout: The longest time for each read; nil means ``TenonClient/Configuration/timeout``.
    ///   - body: The reads.
    /// - Throws: The errors of `body`, and of ``get(_:at:staleness:timeout:)``.
    public func snapshot<Result>(
        of prefixes: [any BytesConvertible] = [""], timeout: Duration? = nil,
        _ body: (SnapshotScope) async throws -> Result
    ) async throws -> Result {
        let ranges = prefixes.map(\.prefixRange.keys).merged()
        let version = try await snapshotVersion(of: ranges, timeout: timeout)
        let instant = FixedInstant(version, from: client)
        return try await body(
            SnapshotScope(instant: instant, keyspace: self, ranges: ranges, timeout: timeout))
    }

    /// Returns the version of a snapshot of the ranges.
    ///
    /// - Parameter holds: whether the tablets keep the version as for ``holdNewestVersion(of:timeout:)``.
    package func snapshotVersion(of ranges: [KeyInterval], holds: Bool = false, timeout: Duration?)
        async throws(TenonError) -> Version
    {
        let ranges = try Keyspace.normalList(of: ranges)
        let deadline = endOfCall(after: timeout)
        return holds
            ? try await holdNewest(of: ranges, deadline)
            : try await newestVersion(in: ranges, deadline)
    }
}
