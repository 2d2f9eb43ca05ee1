public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A value that a key had, or the key's deletion.
public struct PastValue: Hashable, Sendable {
    /// The version of the write.
    public let version: Version
    /// The value; nil for a deletion.
    public let bytes: Bytes?
}

/// Calls that follow the changes of keys (Rule S11).
extension Keyspace {
    /// Starts to watch all keys with a prefix.
    ///
    /// ```swift
    /// for try await event in try await orders.watch(prefix: "order/") {
    ///     for change in event.changes { print(event.version, change.key) }
    /// }
    /// ```
    /// - Parameters:
    ///   - prefix: The prefix of the keys.
    ///   - position: The position of an earlier event. For nil, the watch reports all changes that
    ///     begin after this call has returned.
    ///   - inOrder: Whether the events of all tablets come in the order of versions.
    ///     Otherwise, this holds for the events of each key. A transaction is always one event.
    ///   - timeout: The longest time for the start; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: ``TenonError/Kind/invalid`` if the position belongs to other keys,
    ///   ``TenonError/Kind/historyGone`` if it belongs to another cluster or to a dropped keyspace,
    ///   and the errors of ``get(_:at:staleness:timeout:)``.
    public func watch(
        prefix: some BytesConvertible, after position: WatchPosition? = nil, inOrder: Bool = false,
        timeout: Duration? = nil
    ) async throws -> Watch {
        try await watch(
            ScanRange(prefix: prefix), after: position, inOrder: inOrder, timeout: timeout)
    }

    /// Starts to watch a single key, like ``watch(prefix:after:inOrder:timeout:)``.
    public func watch(
        key: some BytesConvertible, after position: WatchPosition? = nil, timeout: Duration? = nil
    ) async throws -> Watch {
        let key = key.tenonBytes
        return try await watch(
            ScanRange(from: key, to: key.successor), after: position, timeout: timeout)
    }

    /// Starts to watch a range of keys, like ``watch(prefix:after:inOrder:timeout:)``.
    public func watch(
        _ range: ScanRange, after position: WatchPosition? = nil, inOrder: Bool = false,
        timeout: Duration? = nil
    ) async throws -> Watch {
        try Keyspace.check(from: range.from, to: range.isSingleKey ? nil : range.to)
        let deadline = endOfCall(after: timeout)
        let epoch = try await client.directory(deadline: deadline).epoch
        let parts = try await start(of: range, after: position, inOrder: inOrder, deadline)
        let lineage = try await lineage(continuing: position?.origin, of: "the position", deadline)
        let given = position?.epoch ?? Epoch(0)
        return Watch(
            start: WatchPosition(
                parts, epoch: given == Epoch(0) ? epoch : given, origin: lineage.origin),
            keyspace: self, origin: lineage.origin, isInOrder: inOrder)
    }

    /// Returns the versions after which a watch begins.
    private func start(
        of range: ScanRange, after position: WatchPosition?, inOrder: Bool, _ deadline: Instant
    ) async throws(TenonError) -> [WatchPosition.Part] {
        guard let position else {
            return try await WatchStart(keyspace: self, range: range, deadline: deadline)
                .find(atOneVersion: inOrder)
        }
        guard let parts = position.clipped(from: range.from, to: range.to)?.parts else {
            throw TenonError(.invalid, .notApplied, "the position belongs to a watch of other keys")
        }
        return parts
    }

    /// Returns all keys with a prefix at one version, and a watch of all later changes in order.
    /// Use both to keep a copy of the keys: first read the items, then follow the changes.
    ///
    /// The items must be read within the keyspace's retention.
    public func mirror(prefix: some BytesConvertible, timeout: Duration? = nil) async throws
        -> (items: Scan, changes: Watch)
    {
        let changes = try await watch(prefix: prefix, inOrder: true, timeout: timeout)
        return (
            scan(prefix: prefix, at: changes.start.parts.first?.version, timeout: timeout), changes
        )
    }

    /// Throws unless the client still uses the cluster and the epoch of a watch (Rules B8, C10).
    func require(_ epoch: Epoch, of origin: TokenOrigin) throws(TenonError) {
        guard let directory = client.loop.directory,
            directory.cluster != origin.cluster || directory.epoch > epoch
        else { return }
        let cause =
            directory.cluster == origin.cluster
            ? "an operator's recovery may have undone reported changes"
            : "another cluster has become the primary"
        throw TenonError(.historyGone, .notApplied, "\(cause): read the keys again")
            .because(.historyReplaced)
    }

    // MARK: History

    /// Returns all values that a key had within the keyspace's retention, the oldest first.
    public func history(of key: some BytesConvertible, timeout: Duration? = nil) async throws
        -> [PastValue]
    {
        try await history(of: key, limit: .max, timeout: timeout)
    }

    /// Returns the last values of ``history(of:timeout:)``.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - limit: The largest number of values. The newest values are returned.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Throws: The errors of ``get(_:at:staleness:timeout:)``.
    public func history(
        of key: some BytesConvertible, limit: Int = Keyspace.pageLimit, timeout: Duration? = nil
    ) async throws -> [PastValue] {
        let (key, deadline) = (key.tenonBytes, endOfCall(after: timeout))
        // The read waits for open transactions, so the history has every acknowledged write.
        let current = try await read(key, timeout: timeout).value
        var request = WatchRequest(from: key, to: key.successor, after: nil)
        (request.mayWait, request.staleness) = (false, .none)
        var values: [PastValue] = []
        while true {
            let answer = try await perform(
                .ask(.watch(request)), .key(keyspace: name, key), deadline: deadline)
            guard case .changes(let batch) = answer else { throw answer.unexpectedAnswer }
            for change in batch.changes {
                // A transaction can delete a range, and then write the key again.
                if values.last?.version == change.version { values.removeLast() }
                values.append(PastValue(change))
            }
            values = values.suffix(max(0, limit))
            guard batch.isCut else { break }
            request.after = batch.through
        }
        guard values.count < limit else { return values }
        let before = try await value(of: key, before: values.first?.version, or: current)
        return (before.map { [PastValue(version: $0.version, bytes: $0.bytes)] } ?? []) + values
    }

    /// Returns the value that the first kept change has replaced, or `current` if there is none.
    private func value(of key: Bytes, before version: Version?, or current: StoredValue?)
        async throws(TenonError) -> StoredValue?
    {
        guard let version else { return current }
        do {
            return try await read(key, at: version.previous).value
        } catch {
            guard error.kind == .historyGone else { throw error }
            return nil
        }
    }
}

extension PastValue {
    fileprivate init(_ item: VersionedChange) {
        let bytes: Bytes? =
            if case .put(_, let value) = item.change { value.compacted() } else { nil }
        self.init(version: item.version, bytes: bytes)
    }
}

extension ScanRange {
    var isSingleKey: Bool { to == from.successor }
}
