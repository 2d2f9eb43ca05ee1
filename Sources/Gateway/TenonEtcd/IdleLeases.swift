/// Decides when a cut-over looks at each lease of etcd, and when it renews one.
///
/// A renewal changes no revision, but moves the end of its lease. Clients renew after at most half
/// of a lifetime, so a lease is idle once 60 % have passed. The cut-over then keeps it alive.
///
///     leases.beginRound(at: now)
///     while let id = leases.next(at: now) {
///         switch leases.note(id, seconds: …, left: …, asked: …, answered: …) { … }
///     }
package struct IdleLeases: Sendable {
    /// The result of a look.
    package enum Verdict: Sendable {
        case leave, renew, hasClient
    }

    private struct Lease {
        let seconds: Int64
        var isIdle = false
        /// Without a renewal, the lease ends before this time.
        var latestEnd: ContinuousClock.Instant?
        var nextLook: ContinuousClock.Instant?

        /// The lease is renewed if it has fewer whole seconds left.
        var renewalSeconds: Int64 { max(1, isIdle ? seconds * 2 / 3 : seconds * 2 / 5) }
    }

    /// The time between two rounds, and between two interruptions of a round.
    package static let pause = Duration.milliseconds(200)
    /// A lease that has more time left waits for its turn.
    private static let urgentSecondsMax: Int64 = 10

    private var leases: [Int64: Lease] = [:]
    /// The leases that wait for the first round, which learns their lifetimes.
    private var unseen: [Int64]
    private var round: ArraySlice<Int64> = []
    private var urgent: ArraySlice<Int64> = []
    private var nextInterruption: ContinuousClock.Instant?

    /// Takes the leases in the order of their ends, in which etcd lists them.
    package init(_ ids: [Int64]) { unseen = ids }

    /// Returns the seconds until a lease is idle; nil if it is idle or gone.
    package func secondsUntilIdle(_ id: Int64, at now: ContinuousClock.Instant) -> Int64? {
        guard let lease = leases[id], !lease.isIdle else { return nil }
        return max(1, ((lease.latestEnd ?? now) - now).components.seconds - lease.seconds * 2 / 5)
    }

    /// Begins a round over the leases whose look is due, or over all leases.
    package mutating func beginRound(at now: ContinuousClock.Instant, ofAll: Bool = false) {
        round = shortestFirst { ofAll || ($0.nextLook ?? now) <= now }
        round.append(contentsOf: unseen)
        (unseen, nextInterruption) = ([], nil)
    }

    /// Returns the lease for the next look; nil at the end of the round.
    ///
    /// A round over many leases can outlast a short one, so leases near their end interrupt it.
    package mutating func next(at now: ContinuousClock.Instant) -> Int64? {
        if let due = nextInterruption, now >= due, !round.isEmpty {
            urgent = shortestFirst { lease in
                // The latest end can be a second after the true one.
                let seconds = min(lease.renewalSeconds + 1, Self.urgentSecondsMax)
                return lease.latestEnd.map { $0 <= now + .seconds(seconds) } ?? false
            }
            nextInterruption = nil
        }
        if let id = urgent.popFirst() { return id }
        nextInterruption = nextInterruption ?? now + Self.pause
        return round.popFirst()
    }

    /// Takes the granted seconds of a lease, and the remaining ones, which etcd rounds down.
    package mutating func note(
        _ id: Int64, seconds: Int64, left reported: Int64, asked: ContinuousClock.Instant,
        answered: ContinuousClock.Instant
    ) -> Verdict {
        var lease = leases[id] ?? Lease(seconds: seconds)
        let left = min(max(0, reported), lease.seconds)
        if let end = lease.latestEnd, left > 0, asked + .seconds(left) > end + .milliseconds(50) {
            return .hasClient
        }
        let end = answered + .seconds(left + 1)
        lease.latestEnd = min(lease.latestEnd ?? end, end)
        lease.nextLook = answered + .seconds(lease.seconds) / 30
        leases[id] = lease
        return left < lease.renewalSeconds ? .renew : .leave
    }

    /// Notes that etcd has confirmed the cut-over's own renewal.
    package mutating func noteRenewal(of id: Int64, at now: ContinuousClock.Instant) {
        guard var lease = leases[id] else { return }
        (lease.isIdle, lease.latestEnd) = (true, now + .seconds(lease.seconds))
        leases[id] = lease
    }

    /// Forgets a lease that has ended.
    package mutating func remove(_ id: Int64) { leases[id] = nil }

    private func shortestFirst(where isWanted: (Lease) -> Bool) -> ArraySlice<Int64> {
        let wanted = leases.filter { isWanted($0.value) }
        return wanted.sorted { $0.value.seconds < $1.value.seconds }.map(\.key)[...]
    }
}
