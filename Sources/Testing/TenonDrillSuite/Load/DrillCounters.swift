import Synchronization
import TenonChecker
import TenonClient
import TenonCore

/// The counters of the load. Tasks increment them by compare-and-set, through a client that loses
/// answers on purpose (``ClientProxy``).
final class DrillCounters: Sendable {
    private struct Lane {
        var account: CounterLane
        /// Whether an increment of this counter runs. The increments of a counter run one after the
        /// other, because each increment needs the version of its predecessor.
        var isBusy = false
        /// The due times of the increments that wait for their turn.
        var waiting: [Instant] = []
    }

    private let lanes: Locked<[Lane]>
    /// Whether increments of a busy counter may wait. While the load runs, this flag is only used
    /// under the lock of `lanes`.
    private let takesMore = Atomic(true)
    private let keyspace: Keyspace
    private let recorder: HistoryRecorder
    /// The worker number of the counters' operations in the history.
    private let worker: Int
    private let timeout: Duration

    /// The largest number of attempts for an increment. An attempt fails if an older increment with
    /// an unknown outcome was applied before.
    private static let attemptsMax = 3
    /// The largest number of waiting increments for each counter.
    private static let waitingMax = 1_000

    init(
        keys: [Bytes], keyspace: Keyspace, recorder: HistoryRecorder, worker: Int,
        timeout: Duration
    ) {
        lanes = Locked(keys.map { Lane(account: CounterLane(key: $0)) })
        self.keyspace = keyspace
        self.recorder = recorder
        self.worker = worker
        self.timeout = timeout
    }

    /// The current accounts of all counters.
    var accounts: [CounterLane] { lanes.withLock { $0.map(\.account) } }

    /// Increments a counter. If the counter is busy, the increment waits for its turn, and the call
    /// returns at once.
    ///
    /// - Parameter due: The time at which the increment should start. Its latency counts from this
    ///   time.
    func increment(_ counter: Int, due: Instant) async {
        let isMine = lanes.withLock { lanes in
            guard lanes[counter].isBusy else {
                lanes[counter].isBusy = true
                return true
            }
            guard takesMore.load(ordering: .relaxed) else { return false }
            if lanes[counter].waiting.count < DrillCounters.waitingMax {
                lanes[counter].waiting.append(due)
            } else {
                recorder.noteUnsent()
            }
            return false
        }
        guard isMine else { return }
        var turn: Instant? = due
        while let due = turn {
            await raise(counter, due: due)
            turn = lanes.withLock { lanes in
                guard !lanes[counter].waiting.isEmpty else {
                    lanes[counter].isBusy = false
                    return nil
                }
                return lanes[counter].waiting.removeFirst()
            }
        }
    }

    /// Lets increments of busy counters wait. Call this function before the load starts.
    func begin() { takesMore.store(true, ordering: .relaxed) }

    /// Drops all waiting increments, and all later increments of busy counters. If the cluster does
    /// not recover, each waiting increment would take its whole timeout, one after the other.
    func stop() {
        lanes.withLock { lanes in
            takesMore.store(false, ordering: .relaxed)
            for counter in lanes.indices { lanes[counter].waiting.removeAll() }
        }
    }

    /// Reads every counter once more, to find out which increments with an unknown outcome were
    /// applied.
    ///
    /// - Throws: The client's error if a counter cannot be read.
    func settle(with reader: Keyspace) async throws {
        for (place, account) in accounts.enumerated() {
            let value = try await reader.get(account.key, timeout: timeout)
            lanes.withLock { $0[place].account.observe(value) }
        }
    }

    /// Sends an increment, and repeats it while older increments are applied before.
    private func raise(_ counter: Int, due: Instant) async {
        for _ in 0..<DrillCounters.attemptsMax {
            guard await readIfUnknown(counter, due: due) else {
                recorder.noteUnsent()
                return
            }
            if await attempt(counter, due: due) { return }
        }
    }

    /// Reads the counter if its version is not known. Returns false if the read fails.
    private func readIfUnknown(_ counter: Int, due: Instant) async -> Bool {
        let (key, isKnown) = lanes.withLock { lanes in
            (lanes[counter].account.key, lanes[counter].account.known != nil)
        }
        guard !isKnown else { return true }
        guard recorder.begin(isWrite: false) else { return false }
        let operation = await keyspace.recordedGet(key, worker: worker, timeout: timeout)
        recorder.end(operation, due: due)
        guard operation.result == .ok else { return false }
        let value = operation.storedValue
        lanes.withLock { $0[counter].account.observe(value) }
        return true
    }

    /// Sends an increment once. Returns false if the condition failed, so that the caller should
    /// try again.
    private func attempt(_ counter: Int, due: Instant) async -> Bool {
        guard recorder.begin(isWrite: true) else { return true }
        let (key, attempt) = lanes.withLock { lanes in
            (lanes[counter].account.key, lanes[counter].account.attempt())
        }
        var operation = HistoryOperation(
            worker: worker, sentAt: DrillClock.now, answeredAt: nil,
            action: .compareAndSet(key: key, value: attempt.value, expect: attempt.condition),
            result: .unknown)
        var isSettled = true
        do throws(TenonError) {
            let stood = try await keyspace.write(
                key, attempt.value, if: attempt.condition, timeout: timeout)
            operation.succeed(version: stood.value, at: stood.at)
            lanes.withLock { $0[counter].account.succeeded(attempt, version: stood.value) }
        } catch {
            operation.fail(error)
            isSettled = error.kind != .conditionFailed
            lanes.withLock { $0[counter].account.failed(attempt, error) }
        }
        recorder.end(operation, due: due)
        return isSettled
    }
}

extension CounterLane {
    fileprivate mutating func failed(_ attempt: Attempt, _ error: TenonError) {
        if error.kind == .conditionFailed {
            conditionFailed(attempt, current: error.current)
        } else if error.outcome == .unknown {
            becameUnknown(attempt)
        } else {
            wasRefused(attempt)
        }
    }
}

extension HistoryOperation {
    /// The value that a read has returned, with its version; nil if the key had no value.
    fileprivate var storedValue: StoredValue? {
        guard case .value(let bytes)? = read, let version else { return nil }
        return StoredValue(bytes: bytes, version: version)
    }
}
