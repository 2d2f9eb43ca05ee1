import TenonChecker
import TenonCore

/// Collects the operations of the load. All tasks share a lock, and hold it only for an append.
final class HistoryRecorder: Sendable {
    private struct State {
        var operations: [HistoryOperation] = []
        /// The latencies of the successful operations, counted from their due times.
        var latencies: [TimeSpan] = []
        var writesInFlight = 0
        var operationsInFlight = 0
        /// The number of operations that were not sent, because the load has reached a bound or
        /// because a counter could not be read.
        var unsent = 0
    }

    private let state = Locked(State())

    /// The largest number of operations in flight. The load does not send more, so that its memory
    /// stays bounded while a cluster does not answer.
    static let inFlightMax = 50_000

    var writesInFlight: Int { state.withLock { $0.writesInFlight } }

    /// Counts a new operation. Returns false if too many operations are in flight. The caller must
    /// then not send the operation.
    func begin(isWrite: Bool) -> Bool {
        state.withLock { state in
            guard state.operationsInFlight < HistoryRecorder.inFlightMax else {
                state.unsent += 1
                return false
            }
            state.operationsInFlight += 1
            if isWrite { state.writesInFlight += 1 }
            return true
        }
    }

    /// Records an operation that has ended. Call this function only after ``begin(isWrite:)`` has
    /// returned true.
    func end(_ operation: HistoryOperation, due: Instant) {
        state.withLock { state in
            state.operationsInFlight -= 1
            if operation.isWrite { state.writesInFlight -= 1 }
            state.operations.append(operation)
            if operation.result == .ok, let answered = operation.answeredAt {
                state.latencies.append(answered.since(due))
            }
        }
    }

    /// Counts an operation that was not sent.
    func noteUnsent() { state.withLock { $0.unsent += 1 } }

    /// Returns the records since the last call, and removes them. Operations in flight stay.
    func take() -> Recording {
        let (operations, latencies, unsent) = state.withLock { state in
            let taken = (state.operations, state.latencies, state.unsent)
            state.operations = []
            state.latencies = []
            state.unsent = 0
            return taken
        }
        return Recording(
            operations: operations.sorted { $0.sentAt < $1.sentAt }, latencies: latencies.sorted(),
            unsent: unsent)
    }
}

/// The records of one round.
struct Recording: Sendable {
    /// In the order in which they were sent.
    var operations: [HistoryOperation]
    /// In ascending order.
    var latencies: [TimeSpan]
    /// The number of operations that were not sent.
    var unsent: Int

    /// Returns a percentile of the latencies; zero if no operation has succeeded.
    func latency(percent: Int) -> TimeSpan {
        guard let last = latencies.indices.last else { return .zero }
        return latencies[min(last, latencies.count * percent / 100)]
    }

    /// Returns the number of writes with this result.
    func writes(_ result: HistoryOperation.Result) -> Int {
        operations.count { $0.isWrite && $0.result == result }
    }
}
