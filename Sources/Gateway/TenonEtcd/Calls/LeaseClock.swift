import TenonCore

/// The ends of the committed leases. Any thread may renew a lease, also during a long batch.
final class LeaseClock: Sendable {
    /// The granted lifetime, and the end in the time of the tenure.
    typealias Lease = (seconds: Int64, end: Duration)

    private struct State {
        var leases: [Int64: Lease] = [:]
        /// Their lifetimes begin with the next step of the time, which is never too early.
        var renewed: Set<Int64> = []
        var now = Duration.zero
        /// No lease ends before this time.
        var firstEnd: Duration?
    }

    private let state = Locked(State())

    var count: Int { state.withLock { $0.leases.count } }
    var all: [Int64: Lease] { state.withLock { $0.leases } }

    subscript(id: Int64) -> Lease? {
        state.withLock { state in
            state.leases[id].map {
                state.renewed.contains(id) ? ($0.seconds, state.now + .seconds($0.seconds)) : $0
            }
        }
    }

    /// Takes a committed grant, or a revocation if `lease` is nil.
    func set(_ id: Int64, _ lease: Lease?) {
        state.withLock { state in
            state.leases[id] = lease
            if let lease { state.firstEnd = min(state.firstEnd ?? lease.end, lease.end) }
        }
    }

    /// Returns the granted seconds; 0 if the lease has ended, which is final.
    func renew(_ id: Int64) -> Int64 {
        state.withLock { state in
            guard let lease = state.leases[id], lease.end > state.now else { return 0 }
            state.renewed.insert(id)
            return lease.seconds
        }
    }

    /// Sets the time for which the tenure has served.
    func advance(to now: Duration) {
        state.withLock { state in
            state.now = now
            for id in exchange(&state.renewed, with: []) {
                state.leases[id] = state.leases[id].map { ($0.seconds, now + .seconds($0.seconds)) }
            }
        }
    }

    /// Returns the leases that have ended.
    ///
    /// - Complexity: O(leases), if one may have ended.
    func findExpired() -> [Int64] {
        state.withLock { state in
            guard let first = state.firstEnd, first <= state.now else { return [] }
            state.firstEnd = state.leases.values.lazy.map(\.end).min()
            return state.leases.compactMap { [now = state.now] in $1.end <= now ? $0 : nil }
        }
    }
}
