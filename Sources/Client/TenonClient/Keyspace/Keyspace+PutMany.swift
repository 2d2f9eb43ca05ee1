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
        var encoded = records.map { (key: $0.key.tenonBytes, value: $0.value.tenonBytes) }
        // The order of a dictionary differs between runs, so a seed would not repeat its run.
        if client.surroundings.world != nil { encoded.sort { $0.key < $1.key } }
        try await putMany(encoded, timeout: timeout)
    }

    /// Writes many records.
    ///
    /// One request carries many records, so this call is several times as fast as a
    /// ``put(_:_:if:timeout:)`` for each record. Up to 32 tablets are written at the same time. If
    /// several records have the same key, the last one wins.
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
        try await run(PutJob(records: records, lifetimes: lifetimes, pace: pace, timeout: timeout))
            .compactMap { $0 }
    }

    /// Writes records with different keys, each under its own condition.
    ///
    /// - Returns: The version of each record; nil if the record is not written, because a condition
    ///   of any record in its request did not hold.
    package func putMany(
        _ records: [(key: Bytes, value: Bytes)], if conditions: [Condition],
        lifetimes: [Int: TimeSpan], pace: BulkPace
    ) async throws(TenonError) -> [Version?] {
        try await run(
            PutJob(records: records, conditions: conditions, lifetimes: lifetimes, pace: pace))
    }

    private func run(_ job: PutJob) async throws(TenonError) -> [Version?] {
        let records = job.records
        let keys = records.map(\.key)
        try Keyspace.check(keys)
        for record in records { try Keyspace.check(value: record.value) }
        var deadline = endOfCall(after: job.timeout)
        var versions = [Version?](repeating: nil, count: records.count)
        var left = Array(records.indices)
        // If a tablet was split, the next pass assigns its remaining records to the new tablets.
        while !left.isEmpty {
            let ends = await put(job, in: try await byTablet(keys, left, deadline), deadline)
            for (place, version) in ends.flatMap(\.written) { versions[place] = version }
            let errors = ends.compactMap(\.error)
            if let error = errors.first(where: { $0.outcome != .notApplied }) ?? errors.first {
                let isPartDone = versions.contains { $0 != nil }
                throw isPartDone ? error.afterAPart : error.settled
            }
            let unmet = Set(ends.flatMap(\.unmet))
            left.removeAll { versions[$0] != nil || unmet.contains($0) }
            if job.pace != nil, !unmet.isEmpty || ends.contains(where: { !$0.written.isEmpty }) {
                deadline = endOfCall(after: job.timeout)
            }
        }
        return versions
    }

    /// The arguments of a call of `putMany`.
    private struct PutJob: Sendable {
        let records: [(key: Bytes, value: Bytes)]
        /// The condition of each record; empty if no record has one.
        var conditions: [Condition] = []
        let lifetimes: [Int: TimeSpan]
        let pace: BulkPace?
        var timeout: Duration?

        /// Returns the request for the records with these indices.
        func transaction(for places: ArraySlice<Int>) -> Transaction {
            let checked = conditions.isEmpty ? [] : places
            return Transaction(
                conditions: checked.map {
                    KeyCondition(key: records[$0].key, condition: conditions[$0])
                }, then: places.map { Operation(put: records[$0], for: lifetimes[$0]) }, else: [])
        }
    }

    /// The result of the requests for one tablet.
    private struct PutEnd: Sendable {
        var written: [(place: Int, version: Version)] = []
        /// The records of the requests in which a condition did not hold.
        var unmet: [Int] = []
        /// Nil if all records are written, or if the rest belongs to other tablets now.
        var error: TenonError?
    }

    /// The number of tablets that a call writes at the same time, each with one request.
    private static let tabletsWrittenAtOnce = 32

    /// The records of some tablets.
    package struct Load: Sendable {
        private var (tablets, records, bytes) = (0, 0, 0)

        /// Creates the load of no tablet.
        package init() {}

        /// Creates the load of one tablet. `places` are the indices of its records.
        package init(of places: [Int], in all: [(key: Bytes, value: Bytes)]) {
            (tablets, records) = (1, places.count)
            bytes = places.reduce(0) { $0 + all[$1].key.count + all[$1].value.count }
        }

        /// Whether a call with this load under way may begin `other`. A pace counts each call as
        /// one request, so small requests share the size of one.
        package func hasRoom(for other: Load, _ pace: BulkPace?) -> Bool {
            guard tablets < Keyspace.tabletsWrittenAtOnce else { return false }
            guard let pace, tablets > 0 else { return true }
            return bytes + other.bytes <= pace.requestBytes
                && records + other.records <= Keyspace.putsOfRequestMax
        }

        /// Adds a load, or removes it with a factor of -1.
        package mutating func add(_ other: Load, times factor: Int) {
            tablets += factor * other.tablets
            records += factor * other.records
            bytes += factor * other.bytes
        }
    }

    /// Writes to several tablets at a time. After an error, it begins no further tablet, and awaits
    /// the others, so that their outcomes are known.
    private func put(
        _ job: PutJob, in groups: [(tablet: TabletDescriptor, places: [Int])], _ deadline: Instant
    ) async -> [PutEnd] {
        if groups.count == 1 {
            return [await put(job, groups[0].places, groups[0].tablet, deadline)]
        }
        return await withTaskGroup(of: (end: PutEnd, load: Load).self) { tasks in
            var (ends, underWay) = ([PutEnd](), Load())
            starting: for group in groups {
                let load = Load(of: group.places, in: job.records)
                while !underWay.hasRoom(for: load, job.pace), let done = await tasks.next() {
                    ends.append(done.end)
                    underWay.add(done.load, times: -1)
                    if done.end.error != nil { break starting }
                }
                underWay.add(load, times: 1)
                tasks.addTask { (await put(job, group.places, group.tablet, deadline), load) }
            }
            for await done in tasks { ends.append(done.end) }
            return ends
        }
    }

    /// Writes the records of a tablet in their order, so that the last record of a key wins.
    private func put(
        _ job: PutJob, _ places: [Int], _ tablet: TabletDescriptor, _ deadline: Instant
    ) async -> PutEnd {
        var (end, rest) = (PutEnd(), places[...])
        while !rest.isEmpty {
            let size = Keyspace.sizeOfRequest(rest, of: job.records, job.pace)
            let part = rest.prefix(size.count)
            let began = now
            let deadline = job.pace == nil ? deadline : endOfCall(after: job.timeout)
            do throws(TenonError) {
                if let version = try await putPart(job.transaction(for: part), in: tablet, deadline)
                {
                    end.written += part.map { ($0, version) }
                } else {
                    end.unmet += part
                }
            } catch {
                if error.kind != .moved || error.outcome != .notApplied { end.error = error }
                break
            }
            rest = rest.dropFirst(part.count)
            job.pace?.note(
                bytes: size.bytes, records: size.count, to: tablet.id,
                after: now.since(began))
        }
        return end
    }

    /// Returns nil if a condition does not hold.
    private func putPart(
        _ puts: Transaction, in tablet: TabletDescriptor, _ deadline: Instant
    ) async throws(TenonError) -> Version? {
        let (outcome, _) = try await commit(
            .transaction(puts), .clipped(to: tablet, of: name), deadline)
        guard case .transaction(let version, let succeeded, _) = outcome else {
            throw outcome.unexpectedAnswer
        }
        return succeeded ? version : nil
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
