import TenonChecker
import TenonClient
import TenonCore

/// A client whose calls enter the history. Their latencies count from their due times.
///
/// A call returns nil if it was not sent, because too many operations are in flight.
struct RecordedClient: Sendable {
    let keyspace: Keyspace
    /// The number of the client in the history.
    var worker = 0
    /// The timeout of each call; nil for that of the client.
    var timeout: Duration?
    var journal = DrillJournal(Recording())

    /// Writes a value, and returns its version.
    @discardableResult
    func put(
        _ key: Bytes, _ value: Bytes, if condition: Condition = .none, due: Instant = DrillClock.now
    ) async
        -> Result<Version, TenonError>?
    {
        let action: HistoryOperation.Action =
            condition == .none
            ? .put(key: key, value: value)
            : .compareAndSet(key: key, value: value, expect: condition)
        return await record(action, due: due) { operation throws(TenonError) in
            let response = try await keyspace.write(key, value, if: condition, timeout: timeout)
            operation.version = response.value
            return response
        }
    }

    /// Writes a value in one transaction with `step`. The history has only the put.
    func put(_ key: Bytes, _ value: Bytes, with step: Operation) async {
        _ = await record(.put(key: key, value: value), due: DrillClock.now) {
            operation throws(TenonError) in
            let result = try await keyspace.transaction(
                if: [], then: [.put(key: key, value: value, condition: .none), step],
                timeout: timeout)
            operation.version = result.version
            return Response(result.version, at: result.at)
        }
    }

    /// Performs a linearizable read.
    @discardableResult
    func get(_ key: Bytes, due: Instant = DrillClock.now) async -> Result<StoredValue?, TenonError>?
    {
        await record(.get(key: key), due: due) { operation throws(TenonError) in
            let response = try await keyspace.read(key, timeout: timeout)
            operation.version = response.value?.version
            operation.read = response.value.map { .value($0.bytes) } ?? .absent
            return response
        }
    }

    private func record<Value>(
        _ action: HistoryOperation.Action, due: Instant,
        _ call: (inout HistoryOperation) async throws(TenonError) -> Response<Value>
    ) async -> Result<Value, TenonError>? {
        var operation = HistoryOperation(
            worker: worker, sentAt: DrillClock.now, answeredAt: nil, action: action,
            result: .unknown)
        let isWrite = operation.isWrite
        guard journal.record({ $0.begin(isWrite: isWrite) }) else { return nil }
        defer {
            operation.answeredAt = DrillClock.now
            journal.record { [operation] in $0.end(operation, due: due) }
        }
        do {
            let response = try await call(&operation)
            operation.result = .ok
            operation.at = .init(tablet: response.at.tablet, version: response.at.version)
            return .success(response.value)
        } catch {
            if error.outcome != .unknown { operation.result = .fail }
            operation.at = error.at.map { .init(tablet: $0.tablet, version: $0.version) }
            if error.kind == .conditionFailed {
                operation.read = error.current.map { .value($0.bytes) } ?? .absent
            }
            return .failure(error)
        }
    }
}

/// The history of a ``RecordedClient``.
struct Recording: Sendable {
    /// In the order in which they were sent.
    var operations: [HistoryOperation] = []
    /// The latencies of the successful operations, in ascending order.
    var latencies: [TimeSpan] = []
    /// The number of operations that were not sent, because the load has reached a bound or because
    /// a counter could not be read.
    var unsent = 0
    var writesInFlight = 0
    var operationsInFlight = 0

    /// The largest number of operations in flight. The load does not send more, so that its memory
    /// stays bounded while a cluster does not answer.
    private static let inFlightMax = 50_000

    /// Counts a new operation. Returns false if too many operations are in flight.
    fileprivate mutating func begin(isWrite: Bool) -> Bool {
        guard operationsInFlight < Self.inFlightMax else {
            unsent += 1
            return false
        }
        operationsInFlight += 1
        if isWrite { writesInFlight += 1 }
        return true
    }

    fileprivate mutating func end(_ operation: HistoryOperation, due: Instant) {
        operationsInFlight -= 1
        if operation.isWrite { writesInFlight -= 1 }
        operations.append(operation)
        if operation.result == .ok { latencies.append(operation.endsAt.since(due)) }
    }

    /// The number of operations that have not succeeded.
    var errors: Int { operations.count { $0.result != .ok } + unsent }

    /// The time from the request to the answer of each acknowledged write.
    var acknowledgedPeriods: [Range<Instant>] {
        operations.filter { $0.isWrite && $0.result == .ok }.map { $0.sentAt..<$0.endsAt }
    }

    /// Returns the number of writes with this result.
    func writes(_ result: HistoryOperation.Result) -> Int {
        operations.count { $0.isWrite && $0.result == result }
    }
}

extension DrillJournal<Recording> {
    var writesInFlight: Int { record { $0.writesInFlight } }

    /// Returns the records since the last call, and removes them. Operations in flight stay.
    func take() -> Recording {
        var recording = record {
            let rest = Recording(
                writesInFlight: $0.writesInFlight, operationsInFlight: $0.operationsInFlight)
            return exchange(&$0, with: rest)
        }
        recording.operations.sort { $0.sentAt < $1.sentAt }
        recording.latencies.sort()
        return recording
    }
}

extension [TimeSpan] {
    /// Returns a percentile of sorted times; zero if there are none.
    func percentile(_ percent: Int) -> TimeSpan {
        isEmpty ? .zero : self[Swift.min(count - 1, count * percent / 100)]
    }

    /// The 99th percentile in milliseconds, with two decimal places; nil if there are no times.
    var p99Milliseconds: Double? {
        isEmpty ? nil : Double(sorted().percentile(99).nanoseconds / 10_000) / 100
    }
}
