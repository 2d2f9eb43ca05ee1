import FoundationEssentials
import SwiftProtobuf
import TenonEtcd
import TenonEtcdMessages

/// Finds clients that still send keep-alives. Such a client would keep its lock in etcd, while
/// another client gets the same lock from a gateway.
///
/// ``IdleLeases`` makes the decisions, also those that keep the leases without a client alive.
actor LeaseObserver {
    /// Longer leases mostly limit the life of data, like Kubernetes' events. Only locks are awaited.
    private static let awaitedSecondsMax: Int64 = 120

    private let etcd: RemoteEtcd
    private var leases: IdleLeases
    private let known: Set<Int64>
    /// Whether the cut-over waits until a lease is idle. The first look at the lease decides.
    private var isAwaited: [Int64: Bool] = [:]
    private var isStopped = false

    init(_ etcd: RemoteEtcd) async throws {
        self.etcd = etcd
        let ids = try await etcd.leaseIDs()
        leases = IdleLeases(ids)
        known = Set(ids)
    }

    /// The seconds until all awaited leases are idle; nil if they are.
    var secondsLeft: Int64? {
        isAwaited.filter(\.value).compactMap { leases.secondsUntilIdle($0.key, at: .now) }.max()
    }

    /// The number of leases that may have a client which renews them rarely.
    var doubtfulCount: Int { leases.doubtfulCount }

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
        guard isAwaited[id] == nil else { return }
        let mustWait = seconds <= Self.awaitedSecondsMax ? true : try await etcd.holdsLock(id)
        isAwaited[id] = mustWait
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
