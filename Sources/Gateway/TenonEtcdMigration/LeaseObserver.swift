import FoundationEssentials
import SwiftProtobuf
import TenonEtcdMessages

/// Finds clients that still send keep-alives. Such a client would keep its lock in etcd, while
/// another client gets the same lock from a gateway.
///
/// A renewal changes no revision, but moves the end of its lease. Clients renew after at most half
/// of a lifetime, so a lease is idle once 60 % have passed. The observer then keeps it alive.
actor LeaseObserver {
    private struct Lease {
        let seconds: Int64
        /// Whether the cut-over waits until the lease is idle.
        let isAwaited: Bool
        var isIdle = false
        /// Without a renewal, the lease ends before this time.
        var latestEnd: ContinuousClock.Instant?
        var nextLook = ContinuousClock.now
    }

    /// Longer leases mostly limit the life of data, like Kubernetes' events. Only locks are awaited.
    private static let awaitedSecondsMax: Int64 = 120
    /// The time between two calls of ``look(atAll:)``.
    static let pause = Duration.milliseconds(200)

    private let etcd: RemoteEtcd
    private var leases: [Int64: Lease] = [:]
    private let known: Set<Int64>
    private var isStopped = false

    init(_ etcd: RemoteEtcd) async throws {
        self.etcd = etcd
        let lifetimes = try await etcd.leases()
        known = Set(lifetimes.keys)
        for (id, seconds) in lifetimes {
            let isAwaited = seconds <= Self.awaitedSecondsMax ? true : try await etcd.holdsLock(id)
            leases[id] = Lease(seconds: seconds, isAwaited: isAwaited)
        }
    }

    /// The seconds until all awaited leases are idle; nil if they are.
    var secondsLeft: Int64? {
        leases.values.filter { $0.isAwaited && !$0.isIdle }.map {
            max(1, (($0.latestEnd ?? .now) - .now).components.seconds - $0.seconds * 2 / 5)
        }.max()
    }

    /// The number of leases that may have a client which renews them rarely.
    var doubtfulCount: Int { leases.values.count { !$0.isIdle } }

    /// Refuses if a client has renewed one of the leases whose look is due.
    func look(atAll: Bool = false) async throws {
        for (id, lease) in leases.sorted(by: { $0.value.seconds < $1.value.seconds })
        where atAll || lease.nextLook <= .now {
            leases[id] = try await look(at: id, lease)
        }
    }

    /// Looks until ``stop()``, and then once more at all leases.
    func run() async throws {
        while !isStopped {
            try await look()
            try await Task.sleep(for: Self.pause)
        }
        try await look(atAll: true)
    }

    func stop() { isStopped = true }

    /// Refuses if a client has got a new lease.
    func requireKnown(_ present: Lifetimes) throws {
        guard let id = present.keys.first(where: { !known.contains($0) }) else { return }
        throw Self.refusal("a client has just got", id)
    }

    /// Returns nil if the lease is gone.
    private func look(at id: Int64, _ old: Lease) async throws -> Lease? {
        var (lease, asked) = (old, ContinuousClock.now)
        let answer = try await etcd.timeToLive(id)
        guard answer.grantedTtl > 0 else { return nil }
        // etcd rounds the remaining time down to seconds.
        let left = min(max(0, answer.ttl), lease.seconds)
        if let end = lease.latestEnd, left > 0, asked + .seconds(left) > end + .milliseconds(50) {
            throw Self.refusal("a client still renews", id)
        }
        asked = .now
        let end = asked + .seconds(left + 1)
        lease.latestEnd = min(lease.latestEnd ?? end, end)
        lease.nextLook = asked + .seconds(lease.seconds) / 30
        if left < max(1, lease.seconds * 2 / 5) {
            try await etcd.renew(id)
            (lease.isIdle, lease.latestEnd) = (true, .now + .seconds(lease.seconds))
        }
        return lease
    }

    private static func refusal(_ deed: String, _ id: Int64) -> MigrationError {
        let name = String(id, radix: 16)
        return .refused(
            "\(deed) the lease \(name), and would keep its locks in etcd: stop that client first. "
                + "`etcdctl lease timetolive --keys \(name)` shows its keys")
    }
}

extension RemoteEtcd {
    /// Whether a key ends with the number of its lease, as in etcd's locks and elections.
    fileprivate func holdsLock(_ id: Int64) async throws -> Bool {
        let name = Data("/\(String(id, radix: 16))".utf8)
        return try await timeToLive(id, withKeys: true).keys.contains {
            $0.suffix(name.count) == name
        }
    }
}
