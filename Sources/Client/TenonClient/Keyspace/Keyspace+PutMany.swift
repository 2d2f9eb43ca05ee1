public import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Fast writes of many records.
extension Keyspace {
    /// The largest number of puts in one request. A larger request would keep other clients waiting
    /// while the tablet applies the puts.
    package static let putsOfRequestMax = 512
    /// The largest size of the keys and values in one request, in bytes. A larger record gets a
    /// request of its own.
    package static let bytesOfRequestMax = 1 << 20

    /// Writes the records of a dictionary, like `putMany` with an array.
    public func putMany<Key: BytesConvertible & Hashable, Value: BytesConvertible>(
        _ records: [Key: Value], timeout: Duration? = nil
    ) async throws {
        guard !records.isEmpty else { return }
        try await putMany(records.map { (key: $0.key, value: $0.value) }, timeout: timeout)
    }

    /// Writes many records.
    ///
    /// One request carries many records, so this call is several times as fast as a
    /// ``put(_:_:if:timeout:)`` for each record. If several records have the same key, the last one
    /// wins.
    ///
    /// The call is not atomic. After an error, some records may be written; you can repeat the
    /// call.
    ///
    /// - Returns: The version of each record, in the order of `records`.
    /// - Throws: The same errors as ``put(_:_:if:timeout:)``.
    @discardableResult
    public func putMany<Key: BytesConvertible, Value: BytesConvertible>(
        _ records: [(key: Key, value: Value)], timeout: Duration? = nil
    ) async throws -> [Version] {
        let records = records.map { (key: $0.key.tenonBytes, value: $0.value.tenonBytes) }
        return try await putMany(records, timeout: timeout)
    }

    /// Writes encoded records. Callers within this package get a typed error.
    ///
    /// - Parameters:
    ///   - lifetimes: the lifetimes of values that expire, by the index of their record.
    ///   - pace: sizes the requests. With it, the timeout applies to each request.
    @discardableResult
    package func putMany(
        _ records: [(key: Bytes, value: Bytes)], lifetimes: [Int: TimeSpan] = [:],
        pace: BulkPace? = nil, timeout: Duration? = nil
    ) async throws(TenonError) -> [Version] {
        let keys = records.map(\.key)
        try Keyspace.check(keys)
        for record in records { try Keyspace.check(value: record.value) }
        var deadline = client.deadline(after: timeout)
        var versions = [Version?](repeating: nil, count: records.count)
        var left = Array(records.indices)
        // If a tablet was split, the next pass assigns its remaining records to the new tablets.
        while !left.isEmpty {
            for group in try await byTablet(keys, left, deadline) {
                var rest = group.places[...]
                while !rest.isEmpty {
                    let size = Keyspace.sizeOfRequest(rest, of: records, pace)
                    let (part, began) = (rest.prefix(size.count), ClientLoop.now)
                    do throws(TenonError) {
                        let puts = part.map { Operation(put: records[$0], for: lifetimes[$0]) }
                        let version = try await putPart(puts, in: group.tablet, deadline)
                        for place in part { versions[place] = version }
                    } catch {
                        if error.kind == .moved, error.outcome == .notApplied { break }
                        let isPartDone = versions.contains { $0 != nil }
                        throw isPartDone ? error.afterAPart : error.settled
                    }
                    rest = rest.dropFirst(part.count)
                    guard let pace else { continue }
                    pace.note(
                        bytes: size.bytes, records: size.count, to: group.tablet.id,
                        after: ClientLoop.now.since(began))
                    deadline = client.deadline(after: timeout)
                }
            }
            left.removeAll { versions[$0] != nil }
        }
        return versions.compactMap { $0 }
    }

    private func putPart(
        _ puts: [Operation], in tablet: TabletDescriptor, _ deadline: Instant
    ) async throws(TenonError) -> Version {
        let (outcome, _) = try await commit(
            .transaction(Transaction(conditions: [], then: puts, else: [])),
            .part(tablet.id, tablet.generation), deadline)
        guard case .transaction(let version, _, _) = outcome else {
            throw outcome.unexpectedAnswer
        }
        return version
    }

    /// Returns the number of records that fit into the next request, at least 1, and their bytes.
    /// `places` are the indices of the remaining records.
    private static func sizeOfRequest(
        _ places: ArraySlice<Int>, of records: [(key: Bytes, value: Bytes)], _ pace: BulkPace?
    ) -> (count: Int, bytes: Int) {
        let bytesMax = pace?.requestBytes ?? bytesOfRequestMax
        var size = (count: 0, bytes: 0)
        for place in places.prefix(putsOfRequestMax) {
            let bytes = size.bytes + records[place].key.count + records[place].value.count
            guard size.count == 0 || bytes <= bytesMax else { break }
            size = (size.count + 1, bytes)
        }
        return size
    }
}

extension Operation {
    fileprivate init(put record: (key: Bytes, value: Bytes), for lifetime: TimeSpan?) {
        self =
            lifetime.map { .putExpiring(key: record.key, value: record.value, lifetime: $0) }
            ?? .put(key: record.key, value: record.value, condition: .none)
    }
}
