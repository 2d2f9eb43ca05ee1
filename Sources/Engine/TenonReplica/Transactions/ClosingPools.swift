import TenonCore
import TenonKV

/// The pools of shared locks for whose end a linearizable read waits (Rule S14).
///
/// Additions that arrive after the read wait for the next pool. Earlier additions still join, so
/// steady reads cannot reduce each pool to one transaction.
struct ClosingPools {
    private var pools: [Bytes: (since: Timestamp, closedAt: Instant)] = [:]

    var isEmpty: Bool { pools.isEmpty }

    mutating func close(_ pool: SharedPool, of key: Bytes, now: Instant) {
        if pools[key]?.since != pool.since { pools[key.compacted()] = (pool.since, now) }
    }

    /// Whether an addition to `key` that has arrived at `arrival` must wait for the next pool.
    func excludes(_ key: Bytes, arrivedAt arrival: Instant) -> Bool {
        pools[key].map { $0.closedAt < arrival } ?? false
    }

    mutating func removeEnded(in machine: StateMachine) {
        guard !pools.isEmpty else { return }
        // Tidy: the result is a dictionary.
        pools = pools.filter { machine.sharedPool(of: $0.key)?.since == $0.value.since }
    }
}
