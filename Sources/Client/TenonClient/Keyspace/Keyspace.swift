public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A named, ordered map of keys to values.
///
/// Get a keyspace with ``TenonClient/keyspace(_:)``. A keyspace is a small value that you can copy
/// and share between tasks.
///
/// Every call ends within its `timeout`, by default 5 s. If it fails, it throws a ``TenonError``.
/// ``TenonError/outcome`` states whether a failed write may have taken effect.
public struct Keyspace: Sendable {
    /// The name of the keyspace.
    public let name: String
    let client: TenonClient
    var context: CallContext?
    /// False only in ``unconfirmed``.
    var confirmsReads = true
    /// The deadline of calls without a timeout; nil for the client's timeout.
    var defaultEnd: Instant?

    /// The current time, on the clock of all deadlines.
    package var now: Instant { client.now }

    init(name: String, client: TenonClient) {
        self.name = name
        self.client = client
    }

    // MARK: Reads

    /// Reads the value of a key.
    ///
    /// By default the read is linearizable: it returns the newest acknowledged value.
    ///
    /// ```swift
    /// let balance = try await accounts.get("alice")?.text
    /// ```
    /// - Parameters:
    ///   - key: The key.
    ///   - version: If set, the read returns the value that was current at this version.
    ///   - staleness: If set, the nearest replica answers, with data of at most this age. See
    ///     <doc:ReadConsistency>.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Returns: The value with its version, or nil if the key has no value.
    /// - Throws: ``TenonError``, for example ``TenonError/Kind/unavailable`` if no majority
    ///   answers, or ``TenonError/Kind/historyGone`` if the version is too old.
    public func get(
        _ key: some BytesConvertible, at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> StoredValue? {
        try await read(key.tenonBytes, at: version, staleness: staleness, timeout: timeout).value
    }

    /// Reads a key like ``get(_:at:staleness:timeout:)``, and also returns the version and the age
    /// of the data.
    public func read(
        _ key: some BytesConvertible, at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws -> Response<StoredValue?> {
        try await read(key.tenonBytes, at: version, staleness: staleness, timeout: timeout)
    }

    /// Reads an encoded key. Callers within this package get a typed error.
    @inline(__always)
    package func read(
        _ key: Bytes, at version: Version? = nil, staleness: Staleness = .none,
        timeout: Duration? = nil
    ) async throws(TenonError) -> Response<StoredValue?> {
        try Keyspace.check(key)
        let deadline = endOfCall(after: timeout)
        let answer = try await client.loop.perform(
            Call(
                work: .ask(.get(key: key, at: version, staleness: staleness)),
                route: .key(keyspace: name, key), deadline: deadline, context: context)
        ).get()
        guard case .value(let value, let point) = answer else { throw answer.unexpectedAnswer }
        return Response(value?.compacted(), at: Point(point), age: point.age)
    }

    // MARK: Writes

    /// Sets the value of a key.
    ///
    /// When the call returns, the value is on disk at a majority of voters.
    ///
    /// ```swift
    /// let version = try await accounts.put("alice", "100", if: .absent)
    /// try await accounts.put("alice", "90", if: .version(version))
    /// ```
    /// - Parameters:
    ///   - key: The key, at most 64 KiB.
    ///   - value: The value, at most 4 MiB.
    ///   - condition: The write happens only if this condition holds.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Returns: The version of the write.
    /// - Throws: ``TenonError/Kind/conditionFailed`` if the condition does not hold. If the outcome
    ///   is ``TenonError/Outcome/unknown``, the write may have happened: see <doc:UnknownOutcomes>.
    @discardableResult
    public func put(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Version {
        try await write(key.tenonBytes, value.tenonBytes, if: condition, timeout: timeout).value
    }

    /// Sets a value like ``put(_:_:if:timeout:)``, and also returns the tablet of the key.
    @discardableResult
    public func write(
        _ key: some BytesConvertible, _ value: some BytesConvertible,
        if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Response<Version> {
        try await write(key.tenonBytes, value.tenonBytes, if: condition, timeout: timeout)
    }

    /// Writes an encoded key and value. Callers within this package get a typed error.
    @discardableResult @inline(__always)
    package func write(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws(TenonError) -> Response<Version> {
        try Keyspace.check(key)
        try Keyspace.check(value: value)
        try Keyspace.check(condition)
        let (outcome, point) = try await commit(
            .put(key: key, value: value, condition: condition), .key(keyspace: name, key),
            endOfCall(after: timeout))
        guard case .written(let version) = outcome else { throw outcome.unexpectedAnswer }
        return Response(version, at: Point(tablet: point.tablet, version: version))
    }

    /// Deletes a key.
    ///
    /// - Parameters:
    ///   - key: The key.
    ///   - condition: The deletion happens only if this condition holds.
    ///   - timeout: The longest time for the call; nil means ``TenonClient/Configuration/timeout``.
    /// - Returns: Whether the key had a value, and the version of the deletion.
    /// - Throws: The same errors as ``put(_:_:if:timeout:)``.
    @discardableResult
    public func delete(
        _ key: some BytesConvertible, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> DeleteResult {
        try await delete(key.tenonBytes, if: condition, timeout: timeout)
    }

    /// Deletes an encoded key. Callers within this package get a typed error.
    @discardableResult
    package func delete(
        _ key: Bytes, if condition: Condition = .none, timeout: Duration? = nil
    ) async throws(TenonError) -> DeleteResult {
        try Keyspace.check(key)
        try Keyspace.check(condition)
        let (outcome, point) = try await commit(
            .delete(key: key, condition: condition), .key(keyspace: name, key),
            endOfCall(after: timeout))
        guard case .deleted(let version, let found) = outcome else {
            throw outcome.unexpectedAnswer
        }
        return DeleteResult(found: found, at: Point(tablet: point.tablet, version: version))
    }

    /// Sends a write and returns its outcome. Throws an error if the outcome is a failure.
    @inline(__always)
    func commit(
        _ operation: Operation, _ route: Call.Route, _ deadline: Instant
    ) async throws(TenonError) -> (Outcome, Point) {
        var context = context
        while true {
            let result = await client.loop.perform(
                Call(work: .write(operation), route: route, deadline: deadline, context: context))
            if let end = try Keyspace.end(of: operation, result) { return end }
            context = context?.next
        }
    }

    /// Returns the outcome of a write; nil if it needs another call. Inlined, the method would
    /// enlarge the frames of waiting tasks.
    @inline(never)
    private static func end(of operation: Operation, _ result: CallResult)
        throws(TenonError) -> (Outcome, Point)?
    {
        let answer = try result.get()
        guard case .outcome(let outcome, let readPoint) = answer else {
            throw answer.unexpectedAnswer
        }
        let point = Point(readPoint)
        return try ends(operation, with: outcome, at: point) ? (outcome, point) : nil
    }

    /// Whether an outcome ends its write. If not, the client must send it again as a new write.
    private static func ends(_ operation: Operation, with outcome: Outcome, at point: Point)
        throws(TenonError) -> Bool
    {
        switch outcome {
        case .written, .deleted, .transaction, .upkeep: return true
        case .conditionFailed(let current):
            throw TenonError(
                .conditionFailed, .notApplied, "the condition does not hold",
                current: current?.compacted(), at: point)
        case .sessionExpired:
            throw TenonError(
                .sessionExpired, .unknown,
                "the tablet no longer knows whether this write happened: read the key")
        case .duplicate:
            throw TenonError(
                .unavailable, .unknown,
                "the tablet no longer knows the outcome of this write: read the key")
        case .refused(let reason):
            // The tablet refuses a put or a delete only for its idempotency key, or if the
            // condition failed, and the answer had no space for the current value.
            let error = TenonError(refusal: reason)
            if operation.isPutOrDelete, error.reason == nil { return false }
            throw error
        case .rangesDeleted: throw outcome.unexpectedAnswer
        case .voted, .declined:
            if case .transaction = operation { return true }
            // A single vote does not show the end of a transaction, however often it is asked for.
            throw TenonError(
                .invalid, .unknown,
                "an earlier request was a transaction over other tablets: read its keys")
        case .notRun:
            throw TenonError(
                .unavailable, .unknown,
                "the client's clock is ahead of the cluster, so the write may run later: "
                    + "read the key"
            )
        }
    }

    // MARK: Checks before a request is sent

    static func check(_ key: Bytes) throws(TenonError) {
        guard key.count <= Limits.keyBytesMax else {
            throw TenonError(
                .tooLarge, .notApplied,
                "the key has \(key.count) bytes, and at most \(Limits.keyBytesMax) are allowed")
        }
    }

    static func check(value: Bytes) throws(TenonError) {
        guard value.count <= Limits.valueBytesMax else {
            throw TenonError(
                .tooLarge, .notApplied,
                "the value has \(value.count) bytes, and at most \(Limits.valueBytesMax) are "
                    + "allowed"
            )
        }
    }

    static func check(_ condition: Condition) throws(TenonError) {
        if case .value(let value) = condition { try check(value: value) }
    }

    static func check(from: Bytes, to: Bytes?) throws(TenonError) {
        try check(from)
        guard let to else { return }
        try check(to)
        guard from < to else {
            throw TenonError(
                .invalid, .notApplied, "the range is empty: its first key must be below its end")
        }
    }
}

extension Operation {
    fileprivate var isPutOrDelete: Bool {
        switch self {
        case .put, .delete: true
        default: false
        }
    }
}

extension StoredValue {
    /// Returns a copy with its own buffer. Without the copy, one value would keep the whole answer
    /// of the node in memory.
    func compacted() -> StoredValue { StoredValue(bytes: bytes.compacted(), version: version) }
}

extension Answer {
    /// The error for an answer that does not fit the request, although ``Call/accepts(_:)``
    /// accepted its kind. It shows a defect of the node or the client.
    var unexpectedAnswer: TenonError {
        TenonError(.unavailable, .unknown, "a node sent an answer to another question")
    }
}

extension Outcome {
    /// The error for the outcome of another kind of write. It shows a defect of the node or the
    /// client.
    var unexpectedAnswer: TenonError {
        TenonError(.unavailable, .unknown, "a node sent the outcome of another operation")
    }
}
