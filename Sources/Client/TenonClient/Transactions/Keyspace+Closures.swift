public import TenonCore
internal import TenonSecurity
internal import TenonText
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
        try await ClosureRuns(keyspace: self, deadline: client.deadline(after: timeout)).run(body)
    }

    /// Runs a closure as a transaction, unless a transaction under the same key was committed.
    ///
    /// The key stores a digest of the request and the closure's result, together with the closure's
    /// writes. So you can repeat the call after any error, also in another process.
    ///
    /// ```swift
    /// try await accounts.transaction(once: TupleKey("payment", 4711), request: amount) { tx in
    ///     tx.add(amount, to: "alice")
    /// }
    /// ```
    /// - Parameters:
    ///   - key: The business key, such as the ID of a payment.
    ///   - request: The content of the request. Its JSON must be the same in each repetition.
    ///   - lifetime: The time after which the key is deleted; nil means a hundred years, also in a
    ///     keyspace with a default TTL.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    ///   - body: The work. If it throws, the key stays unused.
    /// - Returns: The result of the first committed run.
    /// - Throws: ``TenonError/Kind/keyReused`` if another request has run under the key, and the
    ///   errors of ``transaction(timeout:_:)``.
    public func transaction<Result: Codable>(
        once key: some BytesConvertible, request: some Encodable,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> Result {
        let (key, digest) = (key.tenonBytes, Base64.encode(try Bytes(portableJSON: request).sha256))
        // Without a TTL, the key would get the keyspace's default, and the body could run again.
        let lifetime = lifetime ?? .milliseconds(Limits.lifetimeMax.wholeMilliseconds)
        return try await transaction(timeout: timeout) { tx in
            guard let stored = try await tx.getExpectingAbsence(key) else {
                let receipt = Receipt(request: digest, result: try await body(tx))
                tx.put(key, try Bytes(portableJSON: receipt), expiresIn: lifetime)
                return receipt.result
            }
            guard try stored.decoded(as: Receipt<NoResult>.self).request == digest else {
                throw TenonError(.keyReused, .notApplied, "another request has run under this key")
                    .naming(key)
            }
            return try stored.decoded(as: Receipt<Result>.self).result
        }
    }

    /// Runs a closure without a result, unless a transaction under the same key was committed.
    public func transaction(
        once key: some BytesConvertible, request: some Encodable,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Void
    ) async throws {
        let _: NoResult = try await transaction(
            once: key, request: request, expiresIn: lifetime, timeout: timeout
        ) { tx -> NoResult in
            try await body(tx)
            return NoResult()
        }
    }

    /// Throws if values expire by default. A record would lose its entries, and a queue its
    /// messages.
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

/// The value of the key of a transaction that runs once.
private struct Receipt<Result: Codable>: Codable {
    /// The SHA-256 of the request's JSON, in base64.
    let request: String
    let result: Result
}

/// Is encoded as an empty object, and is decoded from any JSON.
private struct NoResult: Codable {
    init() {}
    init(from decoder: any Decoder) {}
}
