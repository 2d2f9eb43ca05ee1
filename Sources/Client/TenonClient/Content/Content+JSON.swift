internal import FoundationEssentials
public import TenonCore

/// `Codable` types as JSON.
extension Keyspace {
    /// Stores `value` as JSON, if the condition holds. Returns the version of the write.
    ///
    /// ```swift
    /// try await accounts.put("alice", json: Account(owner: "Alice", balance: 100))
    /// ```
    /// - Throws: ``TenonError/Kind/invalid`` if `value` cannot be encoded, and as
    ///   ``put(_:_:if:timeout:)``.
    @discardableResult
    public func put(
        _ key: some BytesConvertible, json value: some Encodable, if condition: Condition = .none,
        timeout: Duration? = nil
    ) async throws -> Version {
        try await put(key, try Bytes(json: value), if: condition, timeout: timeout)
    }

    /// Reads a value that is stored as JSON; nil if the key has none.
    ///
    /// ```swift
    /// let alice = try await accounts.get("alice", as: Account.self)
    /// ```
    /// - Throws: ``TenonError/Kind/malformedValue`` if the value is not JSON of this type, and as
    ///   ``get(_:at:staleness:timeout:)``.
    public func get<Value: Decodable>(
        _ key: some BytesConvertible, as type: Value.Type, at version: Version? = nil,
        staleness: Staleness = .none, timeout: Duration? = nil
    ) async throws -> Value? {
        try await get(key, at: version, staleness: staleness, timeout: timeout)?.decoded(as: type)
    }

    /// Stores `value` as JSON, like ``put(_:_:expiresIn:if:timeout:)``.
    @discardableResult
    public func put(
        _ key: some BytesConvertible, json value: some Encodable, expiresIn lifetime: Duration,
        if condition: Condition = .none, timeout: Duration? = nil
    ) async throws -> Version {
        try await put(
            key, try Bytes(json: value), expiresIn: lifetime, if: condition, timeout: timeout)
    }

    /// Reads many values that are stored as JSON, like ``getMany(_:at:staleness:timeout:)``.
    public func getMany<Value: Decodable>(
        _ keys: [some BytesConvertible], as type: Value.Type, at version: Version? = nil,
        staleness: Staleness = .none, timeout: Duration? = nil
    ) async throws -> [Value?] {
        try await getMany(keys, at: version, staleness: staleness, timeout: timeout)
            .map { try $0?.decoded(as: type) }
    }
}

extension TransactionScope {
    /// Reads a value that is stored as JSON, like ``get(_:)``.
    ///
    /// - Throws: ``TenonError/Kind/malformedValue`` if the value is not JSON of this type.
    public func get<Value: Decodable>(_ key: some BytesConvertible, as type: Value.Type)
        async throws -> Value?
    {
        try await get(key)?.decoded(as: type)
    }

    /// Reads several values that are stored as JSON, like ``getMany(_:)``.
    public func getMany<Value: Decodable>(_ keys: [some BytesConvertible], as type: Value.Type)
        async throws -> [Value?]
    {
        try await getMany(keys).map { try $0?.decoded(as: type) }
    }

    /// Stores a value as JSON, like ``put(_:_:expiresIn:)``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if `value` cannot be encoded.
    public func put(
        _ key: some BytesConvertible, json value: some Encodable,
        expiresIn lifetime: Duration? = nil
    ) throws {
        put(key, try Bytes(json: value), expiresIn: lifetime)
    }

    /// Appends a value as JSON, like ``append(to:_:)``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if `value` cannot be encoded.
    public func append(to prefix: some BytesConvertible, json value: some Encodable) throws {
        append(to: prefix, try Bytes(portableJSON: value))
    }
}

extension TransactionStep {
    /// Stores a value as JSON. If `condition` does not hold, the whole transaction fails.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if `value` cannot be encoded.
    public static func put(
        _ key: some BytesConvertible, json value: some Encodable, if condition: Condition = .none
    ) throws -> TransactionStep {
        put(key, try Bytes(json: value), if: condition)
    }

    /// Stores a value as JSON, which the cluster deletes after `lifetime`.
    public static func put(
        _ key: some BytesConvertible, json value: some Encodable, expiresIn lifetime: Duration
    ) throws -> TransactionStep {
        put(key, try Bytes(json: value), expiresIn: lifetime)
    }
}

extension Bytes {
    /// Encodes a value as JSON, for any call that takes a value. The keys of objects are sorted, so
    /// that a condition can compare the bytes.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if `value` cannot be encoded.
    public init(json value: some Encodable) throws {
        try self.init(json: value, dates: .deferredToDate)
    }

    /// Encodes a value like ``init(json:)``, but its dates as text of RFC 3339, in milliseconds.
    /// Tables, appends and queues store their values in this form.
    public init(portableJSON value: some Encodable) throws {
        try self.init(json: value, dates: Date.encodingAsText)
    }

    private init(json value: some Encodable, dates: JSONEncoder.DateEncodingStrategy) throws {
        let encoder = JSONEncoder()
        encoder.dateEncodingStrategy = dates
        encoder.outputFormatting = .sortedKeys
        do {
            self.init(Array(try encoder.encode(value)))
        } catch {
            throw TenonError(
                .invalid, .notApplied, "the value cannot be encoded as JSON: \(error)")
        }
    }

    /// Returns the value that these bytes encode as JSON, for example in the change of a watch.
    ///
    /// - Throws: ``TenonError/Kind/malformedValue`` if the bytes are not JSON of this type.
    public func decoded<Value: Decodable>(as type: Value.Type) throws -> Value {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = Date.decodingBothForms
        do {
            return try decoder.decode(type, from: Data(array))
        } catch {
            throw TenonError(
                .malformedValue, .notApplied, "the stored value is not JSON of \(type): \(error)")
        }
    }
}

extension StoredValue {
    /// The value, decoded from JSON.
    ///
    /// - Throws: ``TenonError/Kind/malformedValue`` if the value is not JSON of this type.
    public func decoded<Value: Decodable>(as type: Value.Type) throws -> Value {
        try bytes.decoded(as: type)
    }
}
