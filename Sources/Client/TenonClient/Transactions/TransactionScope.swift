public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The reads and writes of one run of a transaction's closure.
///
/// Reads go to the cluster at once. Writes are kept until the closure returns. Use a scope only
/// until then. You can pass it to functions, and read with several child tasks at the same time.
public final class TransactionScope: ReadScope {
    let keyspace: Keyspace
    let deadline: Instant
    /// The version of all reads; nil for the newest values.
    private let version: Version?
    /// The keyspace for reads that the end of the run checks in any case (Rule S18).
    private let checked: Keyspace
    private let state: Locked<TransactionView>

    init(
        _ keyspace: Keyspace, at version: Version?, confirmsAllReads: Bool, _ deadline: Instant,
        view: TransactionView = TransactionView()
    ) {
        state = Locked(view)
        (self.keyspace, self.version, self.deadline) = (keyspace, version, deadline)
        checked = confirmsAllReads ? keyspace : keyspace.unconfirmed
    }

    var view: TransactionView { state.withLock { $0 } }

    private func write(_ operation: Operation) { state.withLock { $0.write(operation) } }

    /// Lets the commit fail if the keyspace has a default lifetime.
    func requireLastingValues() { state.withLock { $0.needsLastingValues = true } }

    /// Runs `step` without interruption by other tasks of the closure. If it needs keys that are
    /// not known, they are read, and `step` runs again. So it must write only after all its reads.
    func atomically<Result>(_ step: (inout TransactionView) throws -> Result) async throws -> Result
    {
        while true {
            do {
                return try state.withLock { try step(&$0) }
            } catch let unread as TransactionView.Unread {
                let source = state.withLock { $0.request(unread.keys) } ? checked : keyspace
                let found = try await source.values(of: unread.keys, at: version, deadline)
                state.withLock { view in
                    for (key, value) in zip(unread.keys, found) {
                        view.read(key, value, isConfirmed: source.confirmsReads)
                    }
                }
            }
        }
    }

    /// Reads a key that the closure writes if the key has no value, and that rarely has one.
    func getExpectingAbsence(_ key: Bytes) async throws -> StoredValue? {
        // For a stored value, a second read is cheaper than a check.
        if !checked.confirmsReads, try await checked.values(of: [key], at: nil, deadline)[0] == nil
        {
            state.withLock { $0.read(key, nil, isConfirmed: false) }
        }
        return try await get(key)
    }

    /// Reads the value of a key, with the effect of the closure's earlier writes.
    ///
    /// - Returns: The value; nil if the key has none. A value that the closure has written has the
    ///   version zero.
    /// - Throws: The errors of ``Keyspace/get(_:at:staleness:timeout:)``.
    public func get(_ key: some BytesConvertible) async throws -> StoredValue? {
        try await getMany([key.tenonBytes])[0]
    }

    /// Reads the values of several keys like ``get(_:)``, with one request for each tablet.
    public func getMany(_ keys: [some BytesConvertible]) async throws -> [StoredValue?] {
        let keys = keys.map(\.tenonBytes)
        return try await atomically { try $0.values(of: keys) }
    }

    /// Reads the keys of a range in order, with the effect of the closure's earlier writes.
    ///
    /// If another client adds, changes or deletes a key of the range before the commit, the closure
    /// runs again. If the scan stops at its limit, the keys after the last item do not count.
    ///
    /// - Parameters:
    ///   - range: The keys and the direction.
    ///   - limit: The largest number of items; nil for the whole range.
    /// - Throws: ``TenonError/Kind/tooLarge`` if the closure reads more than 4,096 keys, and the
    ///   errors of ``get(_:)``.
    public func scan(_ range: ScanRange = ScanRange(), limit: Int? = nil) async throws -> [Item] {
        let limit = limit ?? .max
        try Keyspace.check(scanLimit: limit)
        let source = state.withLock { $0.readCount > 0 } ? checked : keyspace
        var pages = try UnheldPages(of: range, at: version.map(Cut.init(at:)), in: source, deadline)
        var items: [Item] = []
        var pageLimit = min(limit, Keyspace.pageLimit)
        while items.count < limit, let page = try await pages.next(limit: pageLimit) {
            let left = limit - items.count
            items += try state.withLock {
                try $0.read(
                    page.items, in: page.range, isReversed: range.isReversed, limit: left,
                    isConfirmed: source.confirmsReads)
            }
            // The closure's own deletions can hide many stored keys.
            pageLimit = min(4 * pageLimit, Keyspace.pageLimit)
        }
        return items
    }

    /// Returns the first stored key of a range. No commit checks this read, so it is confirmed.
    func peek(at range: ScanRange) async throws -> Bytes? {
        try await keyspace.page(
            range, limit: 1, after: nil, at: version,
            timeout: keyspace.client.timeLeft(until: deadline)
        )
        .items.first?.key
    }

    /// Reads the keys with a prefix, like ``scan(_:limit:)``.
    public func scan(prefix: some BytesConvertible, isReversed: Bool = false, limit: Int? = nil)
        async throws -> [Item]
    {
        try await scan(ScanRange(prefix: prefix, isReversed: isReversed), limit: limit)
    }

    /// Reads the keys from `from` up to `to`, which is not included, like ``scan(_:limit:)``.
    public func scan(
        from: some BytesConvertible, to: some BytesConvertible, isReversed: Bool = false,
        limit: Int? = nil
    ) async throws -> [Item] {
        let range = ScanRange(from: from.tenonBytes, to: to.tenonBytes, isReversed: isReversed)
        return try await scan(range, limit: limit)
    }

    /// Sets the value of a key. With `lifetime`, the cluster deletes the value after this time.
    public func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        expiresIn lifetime: Duration? = nil
    ) {
        let step: TransactionStep =
            lifetime.map { .put(key, value, expiresIn: $0) } ?? .put(key, value)
        write(step.operation)
    }

    /// Stores a value under a new key, like ``TransactionStep/append(to:_:)``. The closure's own
    /// reads do not see the value.
    public func append(to prefix: some BytesConvertible, _ value: some BytesConvertible) {
        write(TransactionStep.append(to: prefix, value).operation)
    }

    /// Deletes a key.
    public func delete(_ key: some BytesConvertible) {
        write(TransactionStep.delete(key).operation)
    }

    /// Adds to a number. The closure does not read the key, so other additions cause no new run.
    ///
    /// If the sum would leave `bounds`, the transaction fails as ``TenonError/Kind/conditionFailed``
    /// and writes nothing. ``TenonError/failedKey`` is the key. A value that is no whole number is a
    /// ``TenonError/Kind/malformedValue``.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) {
        write(TransactionStep.add(amount, to: key, within: bounds).operation)
    }

    /// Adds to a number like ``add(_:to:within:)``, and keeps or sets its lifetime.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, lifetime: SumLifetime
    ) {
        write(.add(lifetime.addition(amount, to: key.tenonBytes, within: bounds)))
    }

    /// Adds to a number like ``add(_:to:within:)``, without waiting for other transactions that
    /// adjust the key. If the closure also reads or writes the key, it waits for them.
    public func adjust(
        _ key: some BytesConvertible, by amount: Int64,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) {
        write(TransactionStep.adjust(key, by: amount, within: bounds).operation)
    }
}
