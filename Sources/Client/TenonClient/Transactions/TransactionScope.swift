public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The reads and writes of one run of a transaction's closure.
///
/// Reads go to the cluster at once. Writes are kept until the closure returns. Use a scope only
/// inside its closure, and from one task.
public final class TransactionScope {
    private let keyspace: Keyspace
    private let deadline: Instant
    private var view = TransactionView()

    fileprivate init(_ keyspace: Keyspace, _ deadline: Instant) {
        self.keyspace = keyspace
        self.deadline = deadline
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
        let missing = Set(keys).filter { !view.knows($0) }.sorted()
        if !missing.isEmpty {
            let timeout = Duration.nanoseconds(deadline.since(ClientLoop.now).nanoseconds)
            let found = try await keyspace.readMany(missing, timeout: timeout)
            for (key, response) in zip(missing, found) { view.read(key, response.value) }
        }
        return keys.map(view.value)
    }

    /// Reads the keys of a range in order, with the effect of the closure's earlier writes.
    ///
    /// If another client adds, changes or deletes a key of the range before the commit, the closure
    /// runs again. If the scan stops at its limit, the keys after the last item do not count.
    ///
    /// - Parameters:
    ///   - range: The keys and the direction.
    ///   - limit: The largest number of items; nil for the whole range.
    /// - Throws: ``TenonError/Kind/tooLarge`` if the closure reads more than 4,096 keys,
    ///   ``TenonError/Kind/invalid`` for an empty range or a cluster below logic version 4, and the
    ///   errors of ``get(_:)``.
    public func scan(_ range: ScanRange = ScanRange(), limit: Int? = nil) async throws -> [Item] {
        let limit = limit ?? .max
        guard limit >= 0 else {
            throw TenonError(.invalid, .notApplied, "the limit is \(limit), and must be 0 or more")
        }
        var pages = try await TransactionPages(of: range, in: keyspace, deadline)
        var items: [Item] = []
        var pageLimit = min(limit, Keyspace.pageLimit)
        while items.count < limit, let page = try await pages.next(limit: pageLimit) {
            items += try view.read(
                page.items, in: page.range, isReversed: range.isReversed, limit: limit - items.count
            )
            // The closure's own deletions can hide many stored keys.
            pageLimit = min(4 * pageLimit, Keyspace.pageLimit)
        }
        return items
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
        view.write(step.operation)
    }

    /// Deletes a key.
    public func delete(_ key: some BytesConvertible) {
        view.write(TransactionStep.delete(key).operation)
    }

    /// Adds to a number. The closure does not read the key, so other additions cause no new run.
    ///
    /// If the value is no number, or the sum would leave `bounds`, the transaction fails as
    /// ``TenonError/Kind/conditionFailed`` and writes nothing.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) {
        view.write(TransactionStep.add(amount, to: key, within: bounds).operation)
    }

    /// Adds to a number like ``add(_:to:within:)``, and keeps or sets its lifetime.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, lifetime: SumLifetime
    ) {
        view.write(.add(lifetime.addition(amount, to: key.tenonBytes, within: bounds)))
    }

    /// Adds to a number like ``add(_:to:within:)``, without waiting for other transactions that
    /// adjust the key. If the closure also reads or writes the key, it waits for them.
    public func adjust(
        _ key: some BytesConvertible, by amount: Int64,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) {
        view.write(TransactionStep.adjust(key, by: amount, within: bounds).operation)
    }

    /// Commits the writes, on the condition that all read values are unchanged.
    ///
    /// - Returns: Whether the values were unchanged.
    fileprivate func commit(withWrites: Bool) async throws(TenonError) -> Bool {
        var transaction = view.premise
        if withWrites { transaction.then = view.writes }
        // A single linearizable read needs no confirmation.
        guard !transaction.then.isEmpty || view.readCount > 1 else { return true }
        let added = withWrites ? view.addedKeys : []
        // After a failure, the current versions tell a changed value from a failed addition.
        if !added.isEmpty, transaction.scanned.isEmpty {
            transaction.else = transaction.conditions.map { .get(key: $0.key) }
        }
        let result = try await keyspace.run(transaction, deadline)
        guard !result.succeeded, !added.isEmpty else { return result.succeeded }
        let isFinal =
            transaction.scanned.isEmpty
            ? zip(transaction.conditions, result.results).allSatisfy {
                $0.condition.holds(of: $1.storedValue)
            } : try await confirmsFailedAddition(to: added)
        guard isFinal else { return false }
        throw TenonError(.conditionFailed, .notApplied, Keyspace.additionFailed, at: result.at)
    }

    /// Returns whether an addition fails at an instant at which all reads hold. No step can read a
    /// range, so this takes a second transaction, which writes nothing.
    private func confirmsFailedAddition(to keys: [Bytes]) async throws(TenonError) -> Bool {
        var transaction = view.premise
        transaction.then = keys.map { .get(key: $0) }
        do {
            let values = try await keyspace.run(transaction, deadline).results.map(\.storedValue)
            return zip(keys, values).contains(where: view.additionFails)
        } catch {
            throw TenonError(error.kind, .notApplied, error.message, retryAfter: error.retryAfter)
        }
    }
}

extension Keyspace {
    /// Runs a closure as a transaction. All its reads and writes take effect at one instant.
    ///
    /// ```swift
    /// try await accounts.transaction { tx in
    ///     let balance = Int(try await tx.get("alice")?.text ?? "0") ?? 0
    ///     guard balance >= 10 else { throw NotEnoughMoney() }
    ///     tx.put("alice", "\(balance - 10)")
    ///     tx.add(10, to: "bob")
    /// }
    /// ```
    /// If another client changes a value that the closure has read, the closure runs again. So the
    /// closure must have no other effects. A run that is repeated may have seen values that
    /// contradict each other, so the closure must not trap on such values.
    ///
    /// - Returns: The result of the run that was committed.
    /// - Throws: The error of the closure, if its reads were consistent. Nothing is written then.
    ///   Also throws the errors of ``transaction(if:then:else:timeout:)``.
    public func transaction<Result>(
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> Result {
        let deadline = client.deadline(after: timeout)
        var random = SeededGenerator(seed: .random(in: 0 ... .max))
        let pauses = PausePolicy(shortest: .milliseconds(1), longest: .milliseconds(100))
        for failures in 0... {
            let scope = TransactionScope(self, deadline)
            let ending: Swift.Result<Result, any Error>
            do {
                ending = .success(try await body(scope))
            } catch let error where !(error is TenonError || error is CancellationError) {
                ending = .failure(error)
            } catch let error as TenonError where error.kind == .malformedValue {
                // Reads that contradict each other can lead the closure to the wrong type.
                ending = .failure(error)
            }
            let hasReturned = if case .success = ending { true } else { false }
            if try await scope.commit(withWrites: hasReturned) { return try ending.get() }
            let pause = pauses.pause(after: failures, &random)
            // A run that ends at the deadline would have an unknown outcome.
            guard ClientLoop.now + pause * 2 < deadline else { break }
            try await Keyspace.pause(pause)
        }
        throw TenonError(
            .conflict, .notApplied, "other clients changed the read keys until the deadline")
    }
}
