public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// A value with the time that is left until it expires.
public struct ExpiringValue: Hashable, Sendable {
    /// The value with its version.
    public let stored: StoredValue
    /// The remaining lifetime; nil if the value does not expire, and zero if the value is due.
    public let expiresIn: Duration?

    /// Creates a value, for example in a test.
    public init(_ stored: StoredValue, expiresIn: Duration?) {
        self.stored = stored
        self.expiresIn = expiresIn
    }
}

/// The lifetime that an addition gives to its sum.
public struct SumLifetime: Hashable, Sendable {
    private let keeps: Bool
    private let duration: Duration?

    /// The sum expires when the current value would have expired, or never.
    public static let keep = SumLifetime(keeps: true, duration: nil)

    /// The sum expires after `duration`, counted from this addition.
    public static func set(_ duration: Duration) -> SumLifetime {
        SumLifetime(keeps: false, duration: duration)
    }

    /// The sum keeps the lifetime of the current value. If the key has no value, or a value without
    /// a lifetime, the sum expires after `duration`.
    public static func keep(orSet duration: Duration) -> SumLifetime {
        SumLifetime(keeps: true, duration: duration)
    }

    /// Returns an addition with this lifetime.
    func addition(_ amount: Int64, to key: Bytes, within bounds: ClosedRange<Int64>) -> Addition {
        var addition = Addition(key: key, amount: amount, bounds: bounds)
        (addition.keepsLifetime, addition.lifetime) = (keeps, duration.map { TimeSpan($0) })
        return addition
    }
}

extension Keyspace {
    /// Reads the newest value of a key together with its remaining lifetime.
    ///
    /// - Returns: The value, or nil if the key has no value.
    /// - Throws: The errors of ``get(_:at:staleness:timeout:)``.
    public func getWithLifetime(
        _ key: some BytesConvertible, staleness: Staleness = .none, timeout: Duration? = nil
    ) async throws -> ExpiringValue? {
        try await readWithLifetime(key.tenonBytes, staleness: staleness, timeout: timeout).value
    }

    /// Reads an encoded key. Callers within this package get a typed error.
    package func readWithLifetime(_ key: Bytes, staleness: Staleness, timeout: Duration? = nil)
        async throws(TenonError) -> Response<ExpiringValue?>
    {
        try Keyspace.check(key)
        let answer = try await perform(
            .ask(.lifetime(key: key, staleness: staleness)), .key(keyspace: name, key),
            deadline: endOfCall(after: timeout))
        guard case .document(let bytes) = answer, let read = try? LifetimeAnswer(decoding: bytes)
        else { throw answer.unexpectedAnswer }
        let left = read.remainingMilliseconds.map { Duration.milliseconds($0) }
        return Response(
            read.value.map { ExpiringValue($0.compacted(), expiresIn: left) },
            at: Point(read.point), age: read.point.age)
    }

    /// Adds to a number like ``add(_:to:within:timeout:)``, and keeps or sets its lifetime.
    @discardableResult
    public func add(
        _ amount: Int64, to key: some BytesConvertible,
        within bounds: ClosedRange<Int64> = .min ... .max, lifetime: SumLifetime,
        timeout: Duration? = nil
    ) async throws -> Int64 {
        try await sum(
            after: lifetime.addition(amount, to: key.tenonBytes, within: bounds), timeout: timeout)
    }
}
