internal import TenonCore
internal import TenonDispatch

/// Transactions that run once for a business key.
extension Keyspace {
    /// Runs a closure as a transaction, unless a transaction under the same key was committed.
    ///
    /// The key stores a digest of the request and the closure's result, together with the closure's
    /// writes. So you can repeat the call after any error, also in another process or language.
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
    ///   - body: The work. If it throws, or if an addition fails, the key stays unused.
    /// - Returns: The result of the first committed run.
    /// - Throws: ``TenonError/Kind/keyReused`` if another request has run under the key, and the
    ///   errors of ``transaction(timeout:_:)``.
    public func transaction<Result: Codable>(
        once key: some BytesConvertible, request: some Encodable,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> Result {
        try await transaction(
            once: key, request: request, keepsDecline: false, expiresIn: lifetime, timeout: timeout,
            body)
    }

    /// Runs a closure without a result, unless a transaction under the same key was committed.
    public func transaction(
        once key: some BytesConvertible, request: some Encodable,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Void
    ) async throws {
        try await transaction(
            once: key, request: request, keepsDecline: false, expiresIn: lifetime, timeout: timeout,
            body)
    }

    /// Runs a closure once for a business key, and lets the key remember a decline, too.
    ///
    /// With `keepsDecline`, a sum that would leave its bounds uses the key up. Each repetition then
    /// throws ``TenonError/Kind/conditionFailed`` with the same ``TenonError/failedKey``, even if the
    /// money has arrived meanwhile. So no earlier call with an unknown outcome can still pay.
    public func transaction<Result: Codable>(
        once key: some BytesConvertible, request: some Encodable, keepsDecline: Bool,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Result
    ) async throws -> Result {
        let once = RunOnce<Result>(
            request: BusinessRequest(try Bytes(portableJSON: request), under: key.tenonBytes),
            lifetime: lifetime ?? .milliseconds(BusinessRequest.lifetimeDefault.wholeMilliseconds),
            runs: ClosureRuns(keyspace: self, deadline: endOfCall(after: timeout)))
        var isCommitting = false
        do {
            return try await once.settle { tx in
                isCommitting = false
                let result = try await body(tx)
                isCommitting = true
                return .succeeded(result)
            }
        } catch let error as TenonError
            where keepsDecline && isCommitting && error.kind == .conditionFailed
        {
            guard let failedKey = error.failedKey else { throw error }
            return try await once.settle { _ in .declined(failedKey) }
        }
    }

    /// Runs a closure without a result once for a business key, which can remember a decline.
    public func transaction(
        once key: some BytesConvertible, request: some Encodable, keepsDecline: Bool,
        expiresIn lifetime: Duration? = nil,
        timeout: Duration? = nil, _ body: (TransactionScope) async throws -> Void
    ) async throws {
        let _: NoResult = try await transaction(
            once: key, request: request, keepsDecline: keepsDecline, expiresIn: lifetime,
            timeout: timeout
        ) { tx -> NoResult in
            try await body(tx)
            return NoResult()
        }
    }
}

/// Gives a business key its first answer.
private struct RunOnce<Result: Codable> {
    enum Answer {
        case succeeded(Result)
        case declined(Bytes)
    }

    private struct Success: Decodable {
        let result: Result
    }

    let request: BusinessRequest
    let lifetime: Duration
    let runs: ClosureRuns

    /// Returns or throws the stored answer. If there is none, first stores that of `decide`.
    func settle(_ decide: (TransactionScope) async throws -> Answer) async throws -> Result {
        let first = try await runs.run { tx in
            if let stored = try await tx.getExpectingAbsence(request.key) {
                return try answer(in: stored.bytes)
            }
            let answer = try await decide(tx)
            tx.put(request.key, try receipt(of: answer), expiresIn: lifetime)
            if let collision = BusinessRequest.collision(among: tx.view.writes, on: [request.key]) {
                throw collision
            }
            return answer
        }
        switch first.result {
        case .succeeded(let result): return result
        case .declined(let key): throw TenonError.outOfBounds().naming(key)
        }
    }

    private func receipt(of answer: Answer) throws -> Bytes {
        switch answer {
        case .succeeded(let result): request.receipt(result: try Bytes(portableJSON: result))
        case .declined(let key): request.receipt(declinedBy: key)
        }
    }

    private func answer(in receipt: Bytes) throws -> Answer {
        try request.decline(in: receipt).map(Answer.declined)
            ?? .succeeded(try receipt.decoded(as: Success.self).result)
    }
}

/// Is encoded as an empty object, and is decoded from any JSON.
private struct NoResult: Codable {
    init() {}
    init(from decoder: any Decoder) {}
}
