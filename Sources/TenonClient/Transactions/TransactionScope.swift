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
    /// The values that were read from the cluster.
    private var reads: [Bytes: StoredValue?] = [:]
    private var writes: [Operation] = []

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
        let missing = Set(keys).filter { reads[$0] == nil }.sorted()
        if !missing.isEmpty {
            let timeout = Duration.nanoseconds(deadline.since(ClientLoop.now).nanoseconds)
            let found = try await keyspace.readMany(missing, timeout: timeout)
            for (key, response) in zip(missing, found) { reads[key] = .some(response.value) }
        }
        return keys.map { key in
            writes.filter { $0.key == key }.reduce(reads[key] ?? nil) { $1.applied(to: $0) }
        }
    }

    /// Sets the value of a key. With `lifetime`, the cluster deletes the value after this time.
    public func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        expiresIn lifetime: Duration? = nil
    ) {
        let step: TransactionStep =
            lifetime.map { .put(key, value, expiresIn: $0) } ?? .put(key, value)
        writes.append(step.operation)
    }

    /// Deletes a key.
    public func delete(_ key: some BytesConvertible) {
        writes.append(TransactionStep.delete(key).operation)
    }

    /// Adds to a number. The closure does not read the key, so other additions cause no new run.
    ///
    /// If the value is no number, or the sum would leave `bounds`, the transaction fails as
    /// ``TenonError/Kind/conditionFailed`` and writes nothing.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max
    ) {
        writes.append(TransactionStep.add(amount, to: key, within: bounds).operation)
    }

    /// Adds to a number like ``add(_:to:within:)``, and keeps or sets its lifetime.
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, lifetime: SumLifetime
    ) {
        writes.append(.add(lifetime.addition(amount, to: key.tenonBytes, within: bounds)))
    }

    /// Commits the writes, on the condition that all read values are unchanged.
    ///
    /// - Returns: Whether the values were unchanged.
    fileprivate func commit(withWrites: Bool) async throws(TenonError) -> Bool {
        let steps = withWrites ? writes : []
        // A single linearizable read needs no confirmation.
        guard !steps.isEmpty || reads.count > 1 else { return true }
        let seen = reads.sorted { $0.key < $1.key }
        let conditions = seen.map {
            KeyCondition(key: $0.key, condition: $0.value.map { .version($0.version) } ?? .absent)
        }
        // After a failure, the current versions tell a changed value from a failed addition.
        let adds = steps.contains { if case .add = $0 { true } else { false } }
        let result = try await keyspace.run(
            Transaction(
                conditions: conditions, then: steps,
                else: adds ? seen.map { .get(key: $0.key) } : []), deadline)
        guard !result.succeeded, adds,
            result.results.map(\.storedValue?.version) == seen.map(\.value?.version)
        else { return result.succeeded }
        throw TenonError(.conditionFailed, .notApplied, Keyspace.additionFailed, at: result.at)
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

extension Operation {
    /// Returns the value of this write's key after the write, as a closure sees it.
    fileprivate func applied(to current: StoredValue?) -> StoredValue? {
        switch self {
        case .put(_, let value, _), .putExpiring(_, let value, _):
            StoredValue(bytes: value, version: .zero)
        case .add(let addition):
            addition.sum(with: current).map { StoredValue(bytes: $0, version: .zero) } ?? current
        default: nil
        }
    }
}
