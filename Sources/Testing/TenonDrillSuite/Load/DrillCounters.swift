import Synchronization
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
    private let client: RecordedClient

    /// The largest number of attempts for an increment. An attempt fails if an older increment with
    /// an unknown outcome was applied before.
    private static let attemptsMax = 3
    /// The largest number of waiting increments for each counter.
    private static let waitingMax = 1_000

    init(keys: [Bytes], client: RecordedClient) {
        lanes = Locked(keys.map { Lane(account: CounterLane(key: $0)) })
        self.client = client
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
                client.journal.record { $0.unsent += 1 }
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
    /// applied. Returns the contradictions between the counters and their increments.
    ///
    /// - Throws: The client's error if a counter cannot be read.
    func settle(with reader: Keyspace) async throws -> [String] {
        for (place, account) in accounts.enumerated() {
            let value = try await reader.get(account.key, timeout: client.timeout)
            lanes.withLock { $0[place].account.observe(value) }
        }
        return accounts.flatMap { account in
            let expected = account.acknowledged + account.foundApplied
            let actual = account.known?.count ?? 0
            return account.contradictions
                + (actual == expected ? [] : ["\(account.key) holds \(actual), not \(expected)"])
        }
    }

    /// Sends an increment, and repeats it while older increments are applied before.
    private func raise(_ counter: Int, due: Instant) async {
        let key = lanes.withLock { $0[counter].account.key }
        for _ in 0..<DrillCounters.attemptsMax {
            if lanes.withLock({ $0[counter].account.known == nil }) {
                guard case .success(let value)? = await client.get(key, due: due) else {
                    return client.journal.record { $0.unsent += 1 }
                }
                lanes.withLock { $0[counter].account.observe(value) }
            }
            let attempt = lanes.withLock { $0[counter].account.attempt() }
            switch await client.put(key, attempt.value, if: attempt.condition, due: due) {
            case nil: return
            case .success(let version)?:
                return lanes.withLock { $0[counter].account.succeeded(attempt, version: version) }
            case .failure(let error)? where error.kind == .conditionFailed:
                lanes.withLock {
                    $0[counter].account.conditionFailed(attempt, current: error.current)
                }
            case .failure(let error)? where error.outcome == .unknown:
                return lanes.withLock { $0[counter].account.becameUnknown(attempt) }
            case .failure?: return lanes.withLock { $0[counter].account.wasRefused(attempt) }
            }
        }
    }
}
