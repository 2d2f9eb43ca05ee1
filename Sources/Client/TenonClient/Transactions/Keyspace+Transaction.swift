public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Transactions with a fixed list of steps, and the calls that are built on them.
extension Keyspace {
    /// Runs several steps as one atomic write.
    ///
    /// If all conditions hold, the transaction runs the steps of `then`, otherwise those of `else`.
    /// The conditions and bounds of the steps of `then` count as conditions of the transaction.
    /// The keys may lie in up to 32 tablets: see <doc:ConditionsAndTransactions>.
    ///
    /// ```swift
    /// let result = try await accounts.transaction(
    ///     if: [.key("alice", .version(alice.version)), .key("bob", .version(bob.version))],
    ///     then: [.put("alice", "90"), .put("bob", "110")])
    /// if !result.succeeded { print("another client changed a balance: read both again") }
    /// ```
    /// - Throws: ``TenonError/Kind/conflict`` if other transactions lock the keys until the timeout,
    ///   ``TenonError/Kind/tooLarge`` for more than 4,096 steps or 8 MiB, and the errors of
    ///   ``put(_:_:if:timeout:)``.
    @discardableResult
    public func transaction(
        if conditions: [KeyCondition] = [], then: [TransactionStep], else: [TransactionStep] = [],
        timeout: Duration? = nil
    ) async throws -> TransactionResult {
        try await run(
            Transaction(if: conditions, then: then, else: `else`), endOfCall(after: timeout))
    }

    /// Runs a transaction of encoded operations. Callers within this package get a typed error.
    @discardableResult @inline(__always)
    package func transaction(
        if conditions: [KeyCondition], then: [Operation], else: [Operation] = [],
        timeout: Duration? = nil
    ) async throws(TenonError) -> TransactionResult {
        try await run(
            Transaction(conditions: conditions, then: then, else: `else`),
            endOfCall(after: timeout))
    }

    /// Runs a transaction whose scanned ranges may have any order.
    package func run(_ given: Transaction, timeout: Duration?) async throws(TenonError)
        -> TransactionResult
    {
        let deadline = endOfCall(after: timeout)
        guard !given.scanned.isEmpty else { return try await run(given, deadline) }
        var transaction = given
        transaction.scanned = try Keyspace.normalList(of: given.scanned)
        return try await run(transaction, deadline)
    }

    /// Checks ranges, and joins those that overlap.
    static func normalList(of ranges: [KeyInterval]) throws(TenonError) -> [KeyInterval] {
        for range in ranges {
            guard range.upper.map({ range.lower <= $0 }) ?? true,
                max(range.lower.count, range.upper?.count ?? 0) <= Limits.keyBytesMax + 1
            else {
                throw TenonError(
                    .invalid, .notApplied, "a range ends before its start, or has too long a bound")
            }
        }
        let merged = ranges.merged()
        guard merged.count <= Limits.transactionRangesMax else {
            throw TenonError(
                .tooLarge, .notApplied,
                "a request can have \(Limits.transactionRangesMax) separate ranges")
        }
        return merged
    }

    /// Runs a transaction: as one write if a single tablet has all keys, and otherwise by votes.
    func run(_ wanted: Transaction, _ deadline: Instant) async throws(TenonError)
        -> TransactionResult
    {
        try Keyspace.check(wanted)
        var transaction = wanted
        var known = knownTabletMap
        let appends = wanted.appends
        if appends { transaction = numberingAppends(of: wanted) }
        if (known?.logic ?? .oldestLive) < .safeDefaults, wanted.hasAdditions {
            let directory = try await client.directory(deadline: deadline)
            transaction.fitAdditions(toKeyspace: name, in: directory)
        }
        while true {
            do throws(TenonError) {
                let map = if let map = known.take() { map } else { try await tabletMap(deadline) }
                if let tablet = map.onlyHolder(of: transaction),
                    let (outcome, point) = try await attempt(transaction, on: tablet, deadline)
                {
                    return try Keyspace.result(of: wanted, outcome, at: point)
                }
                let (outcome, point) = try await commitByVotes(transaction, deadline)
                let result = try Keyspace.result(of: wanted, outcome, at: point)
                guard appends else { return result }
                try await awaitAppends(
                    among: result.succeeded ? transaction.then : transaction.else, deadline)
                return result
            } catch {
                try error.throwUnlessMoved()
            }
        }
    }

    private static func result(of wanted: Transaction, _ outcome: Outcome, at point: Point)
        throws(TenonError) -> TransactionResult
    {
        guard case .transaction(let version, let succeeded, let results) = outcome else {
            throw outcome.unexpectedAnswer
        }
        return TransactionResult(
            succeeded: succeeded, results: wanted.hidingSums(in: results, succeeded: succeeded),
            at: Point(tablet: point.tablet, version: version))
    }

    // MARK: Expiry and sums

    /// Sets a value that the cluster deletes after `lifetime`.
    ///
    /// The value never expires early, and usually within a tenth of a second after its time. A
    /// later write of the key replaces the value together with its lifetime.
    ///
    /// ```swift
    /// try await sessions.put("session/4711", "alice", expiresIn: .seconds(30))
    /// ```
    /// - Returns: The version of the write.
    /// - Throws: ``TenonError/Kind/invalid`` for a lifetime below a millisecond or above a hundred
    ///   years, and the errors of ``put(_:_:if:timeout:)``.
    @discardableResult
    public func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible, expiresIn lifetime: Duration,
        if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Version {
        try await write(
            key.tenonBytes, value.tenonBytes, lifetime: TimeSpan(lifetime), if: condition,
            timeout: timeout
        ).value
    }

    /// Writes an encoded value that expires. Callers within this package get a typed error.
    package func write(
        _ key: Bytes, _ value: Bytes, lifetime: TimeSpan, if condition: Condition,
        timeout: Duration? = nil
    ) async throws(TenonError) -> Response<Version> {
        let isPlain = condition == .none
        let result = try await transaction(
            if: isPlain ? [] : [KeyCondition(key: key, condition: condition)],
            then: [.putExpiring(key: key, value: value, lifetime: lifetime)],
            else: isPlain ? [] : [.get(key: key)], timeout: timeout)
        guard result.succeeded else { throw result.failure("the condition does not hold") }
        return Response(result.version, at: result.at)
    }

    /// Adds to the number that a key has as decimal text. A key without a value counts as 0.
    ///
    /// Many clients can add to a key at the same time, and none of them has to try again. The sum
    /// keeps the lifetime of the value, unless the keyspace has a default lifetime.
    ///
    /// ```swift
    /// let left = try await stock.add(-1, to: "tickets", within: 0 ... .max)
    /// ```
    /// - Returns: The new number.
    /// - Throws: ``TenonError/Kind/conditionFailed`` if the sum would leave `bounds`, and
    ///   ``TenonError/Kind/malformedValue`` if the value is no whole number. Also throws the errors
    ///   of ``put(_:_:if:timeout:)``.
    @discardableResult
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, timeout: Duration? = nil
    ) async throws -> Int64 {
        let addition = Addition(key: key.tenonBytes, amount: amount, bounds: bounds)
        return try await sum(after: addition, timeout: timeout)
    }

    /// Adds to a number, and returns the new number.
    func sum(after addition: Addition, timeout: Duration?) async throws -> Int64 {
        let sum = try await add(addition, timeout: timeout).value
        guard let number = sum.text.flatMap({ Int64($0) }) else {
            throw TenonError(.unavailable, .unknown, "a node sent a sum that is no number")
        }
        return number
    }

    /// Adds to a number, and returns the new value. Callers within this package get a typed error.
    package func add(_ addition: Addition, timeout: Duration? = nil) async throws(TenonError)
        -> Response<StoredValue>
    {
        let result = try await transaction(
            if: [], then: [.add(addition)], else: [.get(key: addition.key)], timeout: timeout)
        guard result.succeeded, let sum = result.results.first?.storedValue else {
            let current = result.results.first?.storedValue?.compacted()
            throw TenonError.failedAddition(
                (addition.key, current), current: current, at: result.at)
        }
        return Response(sum.compacted(), at: result.at)
    }

    // MARK: Checks before a request is sent

    private static func check(_ transaction: Transaction) throws(TenonError) {
        let operations = transaction.operationCount
        guard operations > 0 || !transaction.scanned.isEmpty else {
            throw TenonError(.invalid, .notApplied, "the transaction has no operations")
        }
        let bytes = transaction.byteCount
        guard operations <= Limits.transactionOperationsMax, bytes <= Limits.transactionBytesMax
        else {
            throw TenonError(
                .tooLarge, .notApplied,
                "a transaction of \(operations) operations and \(bytes) B; the bounds are "
                    + "\(Limits.transactionOperationsMax) and \(Limits.transactionBytesMax) B")
        }
        for item in transaction.conditions {
            try check(item.key)
            try check(item.condition)
        }
        try check(transaction.then.span)
        try check(transaction.else.span)
    }

    private static func check(_ steps: Span<Operation>) throws(TenonError) {
        for place in steps.indices { try check(steps[place]) }
    }

    private static func check(lifetime: TimeSpan) throws(TenonError) {
        guard (.milliseconds(1)...Limits.lifetimeMax).contains(lifetime) else {
            throw TenonError(
                .invalid, .notApplied, "the lifetime must be from 1 ms to a hundred years")
        }
    }

    private static func check(_ operation: Operation) throws(TenonError) {
        if let key = operation.key { try check(key) }
        switch operation {
        case .put(_, let value, let condition):
            try check(value: value)
            try check(condition)
        case .putExpiring(_, let value, let lifetime):
            try check(value: value)
            try check(lifetime: lifetime)
        case .append(let key, let value):
            guard key.prefix.count <= AppendedKey.prefixBytesMax else {
                throw TenonError(
                    .tooLarge, .notApplied,
                    "the prefix of an append can have \(AppendedKey.prefixBytesMax) bytes")
            }
            try check(value: value)
        case .add(let addition): try addition.lifetime.map(check(lifetime:))
        case .delete(_, let condition): try check(condition)
        case .deleteRange(let from, let to): try check(from: from, to: to)
        case .get: break
        case .transaction, .raiseHistoryFloor, .raiseRulesFloor, .raiseSessionFloor, .contentDigest,
            .expire, .step:
            throw TenonError(.invalid, .notApplied, "a transaction holds writes and gets only")
        }
    }
}

extension TransactionResult {
    /// Returns the error for a single write whose condition has failed. The list `else` has read
    /// the key.
    fileprivate func failure(_ message: String) -> TenonError {
        TenonError(
            .conditionFailed, .notApplied, message,
            current: results.first?.storedValue?.compacted(), at: at)
    }
}
