public import TenonCore
internal import TenonWire

/// Transactions that are closures.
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
    /// closure must have no other effects. A run that is repeated may have seen values that are
    /// outdated or contradict each other, so the closure must not trap on such values.
    ///
    /// If the task is cancelled or the timeout has passed when the closure ends, nothing is written.
    ///
    /// - Returns: The result of the run that was committed.
    /// - Throws: The error of the closure, if its reads were consistent. Nothing is written then.
    ///   Also throws the errors of ``transaction(if:then:else:timeout:)``.
    public func transaction<Result>(
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> Result {
        try await versionedTransaction(timeout: timeout, body).result
    }

    /// Runs a closure like ``transaction(timeout:_:)``, and also returns the version of its writes.
    /// The version is nil if the closure has written nothing.
    public func versionedTransaction<Result>(
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> (result: Result, version: Version?) {
        try await ClosureRuns(keyspace: self, deadline: endOfCall(after: timeout)).run(body)
    }

    /// Throws if values expire by default. A record would lose its entries, and a queue its
    /// messages.
    package func requireLastingValues(timeout: Duration?) async throws(TenonError) {
        try await requireLastingValues(endOfCall(after: timeout))
    }

    func requireLastingValues(_ deadline: Instant) async throws(TenonError) {
        let directory = try await client.directory(deadline: deadline)
        guard let id = directory.keyspace(named: name)?.id,
            directory.safeguards[id].defaultLifetime != nil
        else { return }
        throw TenonError(
            .invalid, .notApplied,
            "keyspace \"\(name)\" has a default lifetime: keep tables and queues in another "
                + "keyspace")
    }
}
