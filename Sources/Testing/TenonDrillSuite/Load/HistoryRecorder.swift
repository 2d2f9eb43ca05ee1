import TenonChecker
import TenonClient
import TenonCore

/// Collects the operations of the load. All tasks share a lock, and hold it only for an append.
final class HistoryRecorder: Sendable {
    private struct State {
        var recording = Recording()
        var writesInFlight = 0
        var operationsInFlight = 0
    }

    private let state = Locked(State())

    /// The largest number of operations in flight. The load does not send more, so that its memory
    /// stays bounded while a cluster does not answer.
    private static let inFlightMax = 50_000

    var writesInFlight: Int { state.withLock { $0.writesInFlight } }

    /// Counts an operation that was not sent.
    func noteUnsent() { state.withLock { $0.recording.unsent += 1 } }

    /// Returns the records since the last call, and removes them. Operations in flight stay.
    func take() -> Recording {
        var recording = state.withLock { exchange(&$0.recording, with: Recording()) }
        recording.operations.sort { $0.sentAt < $1.sentAt }
        recording.latencies.sort()
        return recording
    }

    /// Counts a new operation. Returns false if too many operations are in flight.
    fileprivate func begin(_ operation: HistoryOperation) -> Bool {
        state.withLock { state in
            guard state.operationsInFlight < HistoryRecorder.inFlightMax else {
                state.recording.unsent += 1
                return false
            }
            state.operationsInFlight += 1
            if operation.isWrite { state.writesInFlight += 1 }
            return true
        }
    }

    fileprivate func end(_ operation: HistoryOperation, due: Instant) {
        state.withLock { state in
            state.operationsInFlight -= 1
            if operation.isWrite { state.writesInFlight -= 1 }
            state.recording.operations.append(operation)
            if operation.result == .ok {
                state.recording.latencies.append(operation.endsAt.since(due))
            }
        }
    }
}

/// A client whose calls enter the history. Their latencies count from their due times.
///
/// A call returns nil if it was not sent, because too many operations are in flight.
struct RecordedClient: Sendable {
    let keyspace: Keyspace
    /// The number of the client in the history.
    let worker: Int
    let timeout: Duration
    let recorder: HistoryRecorder

    /// Writes a value, and returns its version.
    @discardableResult
    func put(_ key: Bytes, _ value: Bytes, if condition: Condition = .none, due: Instant) async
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

    /// Performs a linearizable read.
    @discardableResult
    func get(_ key: Bytes, due: Instant) async -> Result<StoredValue?, TenonError>? {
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
        guard recorder.begin(operation) else { return nil }
        defer {
            operation.answeredAt = DrillClock.now
            recorder.end(operation, due: due)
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

/// The records of one round.
struct Recording: Sendable {
    /// In the order in which they were sent.
    var operations: [HistoryOperation] = []
    /// The latencies of the successful operations, in ascending order.
    var latencies: [TimeSpan] = []
    /// The number of operations that were not sent, because the load has reached a bound or because
    /// a counter could not be read.
    var unsent = 0

    /// Returns the number of writes with this result.
    func writes(_ result: HistoryOperation.Result) -> Int {
        operations.count { $0.isWrite && $0.result == result }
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
