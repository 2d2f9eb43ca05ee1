import FoundationEssentials
import SwiftProtobuf
import TenonEtcd
import TenonEtcdMessages

/// Finds clients that still send keep-alives. Such a client would keep its lock in etcd, while
/// another client gets the same lock from a gateway.
///
/// ``IdleLeases`` makes the decisions, also those that keep the leases without a client alive.
actor LeaseObserver {
    /// What a lease may hold, as its first look shows.
    private enum Use {
        /// The lease is short, or has a lock of etcd's own kind. The cut-over waits for it.
        case lock
        /// The lease is long, and only its client knows whether its keys are locks.
        case unknown
        /// The lease has no keys but Kubernetes' events.
        case data
    }

    /// The longest lease for which the cut-over waits whatever its keys are.
    private static let awaitedSecondsMax: Int64 = 120
    private static let eventPrefix = Data("/registry/events/".utf8)

    private let etcd: RemoteEtcd
    private var leases: IdleLeases
    private let known: Set<Int64>
    private var uses: [Int64: Use] = [:]
    private var isStopped = false

    init(_ etcd: RemoteEtcd) async throws {
        self.etcd = etcd
        let ids = try await etcd.leaseIDs()
        leases = IdleLeases(ids)
        known = Set(ids)
    }

    /// The seconds until all awaited leases are idle; nil if they are.
    var secondsLeft: Int64? { lastToBeIdle(of: .lock)?.seconds }

    /// Refuses if a long lease may have a client that renews it rarely.
    func requireLongLeasesIdle() throws {
        guard let (id, seconds) = lastToBeIdle(of: .unknown) else { return }
        let name = String(id, radix: 16)
        throw MigrationError.refused(
            "a client may still hold a lock with the long lease \(name), because no renewal was due "
                + "yet: raise --quiet by \(seconds)s. If such leases hold no locks, or all their "
                + "clients are stopped, give --accept-long-leases. "
                + "`etcdctl lease timetolive --keys \(name)` shows its keys")
    }

    private func lastToBeIdle(of use: Use) -> (id: Int64, seconds: Int64)? {
        let waits = uses.filter { $0.value == use }.keys.compactMap { id in
            leases.secondsUntilIdle(id, at: .now).map { (id: id, seconds: $0) }
        }
        return waits.max { $0.seconds < $1.seconds }
    }

    /// Refuses if a client has renewed one of the leases whose look is due.
    func look(atAll: Bool = false) async throws {
        leases.beginRound(at: .now, ofAll: atAll)
        while let id = leases.next(at: .now) { try await look(at: id) }
    }

    /// Looks until ``stop()``, and then once more at all leases.
    func run() async throws {
        while !isStopped {
            try await look()
            try await Task.sleep(for: IdleLeases.pause)
        }
        try await look(atAll: true)
    }

    func stop() { isStopped = true }

    /// Refuses if a client has got a new lease.
    func requireKnown(_ present: Lifetimes) throws {
        guard let id = present.keys.first(where: { !known.contains($0) }) else { return }
        throw Self.refusal("a client has just got", id)
    }

    private func look(at id: Int64) async throws {
        let asked = ContinuousClock.now
        let answer = try await etcd.timeToLive(id)
        let seconds = answer.grantedTtl
        guard seconds > 0 else { return leases.remove(id) }
        switch leases.note(id, seconds: seconds, left: answer.ttl, asked: asked, answered: .now) {
        case .leave: break
        case .hasClient: throw Self.refusal("a client still renews", id)
        case .renew:
            try await etcd.renew(id)
            leases.noteRenewal(of: id, at: .now)
        }
        guard uses[id] == nil else { return }
        uses[id] = seconds <= Self.awaitedSecondsMax ? .lock : try await use(ofLongLease: id)
    }

    private func use(ofLongLease id: Int64) async throws -> Use {
        let keys = try await etcd.timeToLive(id, withKeys: true).keys
        // In etcd's locks and elections, a key ends with the number of its lease.
        let name = Data("/\(String(id, radix: 16))".utf8)
        if keys.contains(where: { $0.suffix(name.count) == name }) { return .lock }
        return keys.allSatisfy { $0.starts(with: Self.eventPrefix) } ? .data : .unknown
    }

    private static func refusal(_ deed: String, _ id: Int64) -> MigrationError {
        let name = String(id, radix: 16)
        return .refused(
            "\(deed) the lease \(name), and would keep its locks in etcd: stop that client first. "
                + "`etcdctl lease timetolive --keys \(name)` shows its keys")
    }
}
