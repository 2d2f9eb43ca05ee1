import TenonCore
import TenonEtcdMessages
import TenonWire

/// The leases of a keyspace. Their ends exist only in memory, so each tenure renews all leases.
final class LeaseTable {
    /// The lifetimes that etcd grants, in seconds.
    private static let lifetimes: ClosedRange<Int64> = 2...9_000_000_000
    private static let leasesMax = 1_000_000
    /// The memory of deletions after which a revocation continues in the next revision.
    private static let revocationBytesMax = EtcdLimits.changeBytesMax / 2

    private let store: RevisionStore
    let clock = LeaseClock()
    let covers: LeaseCovers
    private var expired: [Int64] = []
    /// The grants and revocations since the last commit.
    private var staged: [Int64: LeaseClock.Lease?] = [:]
    /// The time for which the tenure has served.
    var now = Duration.zero { didSet { clock.advance(to: now) } }

    init(_ store: RevisionStore, _ covers: LeaseCovers) async throws {
        (self.store, self.covers) = (store, covers)
        for (id, seconds) in try await Self.read(store.view) {
            clock.set(id, (seconds, .seconds(seconds)))
        }
    }

    /// Returns the granted seconds of all stored leases.
    static func read(_ view: RowView) async throws -> [Int64: Int64] {
        var found: [Int64: Int64] = [:]
        try await view.scan(from: RowKey.lease.prefix, to: RowKey.lease.end) { rows in
            for row in rows {
                var key = ByteReader(row.key.dropping(RowKey.prefixBytes))
                var value = ByteReader(row.value)
                found[try key.int64().byteSwapped] = try value.counter()
            }
            return true
        }
        return found
    }

    /// Stores a lease, or deletes its row if `seconds` is nil.
    static func stage(_ id: Int64, seconds: Int64?, in view: RowView) {
        var writer = ByteWriter()
        if let seconds { writer.int64(min(max(seconds, 0), lifetimes.upperBound)) }
        view.stage(RowKey.lease.key(id), Bytes(writer.take()))
    }

    var count: Int { clock.count }
    var hasExpired: Bool { !expired.isEmpty }

    func contains(_ id: Int64) -> Bool { lease(id) != nil }

    private func lease(_ id: Int64) -> LeaseClock.Lease? { staged[id] ?? clock[id] }

    func grant(_ request: EtcdLeaseGrantRequest) throws(EtcdError) -> EtcdLeaseGrantResponse {
        guard request.ttl <= Self.lifetimes.upperBound else { throw .leaseTooLong }
        guard !contains(request.id) else { throw .leaseExists }
        guard count < Self.leasesMax else { throw .tooManyRequests }
        var response = EtcdLeaseGrantResponse()
        (response.id, response.ttl) = (request.id, max(request.ttl, Self.lifetimes.lowerBound))
        while response.id == 0 || contains(response.id) { response.id = .random(in: 1 ... .max) }
        staged[response.id] = (response.ttl, now + .seconds(response.ttl))
        Self.stage(response.id, seconds: response.ttl, in: store.view)
        return response
    }

    func timeToLive(_ request: EtcdLeaseTimeToLiveRequest, _ permit: Permit, _ meter: AnswerMeter)
        async throws -> EtcdLeaseTimeToLiveResponse
    {
        var response = EtcdLeaseTimeToLiveResponse()
        (response.id, response.ttl) = (request.id, -1)
        guard let lease = lease(request.id) else { return response }
        response.grantedTtl = lease.seconds
        response.ttl = max(0, (lease.end - now).components.seconds)
        guard request.keys else { return response }
        try await visitKeys(of: request.id, needing: .read, permit) { keys in
            try meter.add(keys.reduce(0) { $0 + $1.count + 64 })
            response.keys += keys.map(\.field)
            return true
        }
        return response
    }

    /// Throws unless the client may write all keys of a lease. Another client could otherwise keep
    /// the keys alive, or attach a key for which their owner may not revoke the lease.
    func requireWritable(_ id: Int64, _ permit: Permit) async throws {
        guard contains(id), !covers.proves(permit, mayWrite: id) else { return }
        try await visitKeys(of: id, needing: .write, permit) { _ in true }
    }

    /// Renews a lease whose cover has not shown the client's right.
    func renew(_ id: Int64, _ permit: Permit) async throws -> EtcdLeaseKeepAliveResponse {
        try await requireWritable(id, permit)
        var response = EtcdLeaseKeepAliveResponse()
        (response.id, response.ttl) = (id, contains(id) ? clock.renew(id) : 0)
        return response
    }

    /// Returns all leases in the order of their ends, if the client may read all their keys.
    func list(_ permit: Permit, _ meter: AnswerMeter) async throws -> EtcdLeaseLeasesResponse {
        if !permit.allows(.read, key: Bytes()) {
            try await visitKeys(of: nil, needing: .read, permit) { _ in true }
        }
        try meter.add(count * MemoryLayout<EtcdLeaseStatus>.stride)
        var response = EtcdLeaseLeasesResponse()
        var leases = clock.all
        for (id, lease) in staged { leases[id] = lease }
        response.leases = leases.sorted { $0.value.end < $1.value.end }.map { id, _ in
            var status = EtcdLeaseStatus()
            status.id = id
            return status
        }
        return response
    }

    /// Deletes a lease with its keys. Returns false if the next batch has to continue.
    func revoke(_ id: Int64, _ permit: Permit) async throws -> Bool {
        guard contains(id) else { throw EtcdError.leaseNotFound }
        let revision = store.head.revision + 1
        var isComplete = true
        try await visitKeys(of: id, needing: .write, permit) { keys in
            try await store.delete(store.states(of: keys), at: revision)
            isComplete = store.pendingBytes < Self.revocationBytesMax
            return isComplete
        }
        guard isComplete else { return false }
        Self.stage(id, seconds: nil, in: store.view)
        staged.updateValue(nil, forKey: id)
        return true
    }

    /// Notes that the cluster has all grants and revocations.
    func committed() {
        for (id, lease) in exchange(&staged, with: [:]) {
            clock.set(id, lease)
            if lease == nil { covers.remove(id) }
        }
    }

    /// Takes back the grants and revocations since the last commit.
    func revert() { (staged, expired) = ([:], []) }

    /// Looks for leases that have ended.
    func findExpired() { if expired.isEmpty { expired = clock.findExpired() } }

    /// Revokes one lease that has ended.
    func revokeNextExpired() async throws {
        // A client may have revoked the lease, and granted its number again.
        guard let id = expired.popLast(), let lease = lease(id), lease.end <= now else { return }
        if try await !revoke(id, .everything) { expired.append(id) }
    }

    /// Passes the keys of a lease to `body`; those of all leases if `id` is nil.
    private func visitKeys(
        of id: Int64?, needing verb: Verb, _ permit: Permit, _ body: ([Bytes]) async throws -> Bool
    ) async throws {
        let prefix = RowKey.attachment.key(id)
        let end = prefix.prefixSuccessor ?? RowKey.attachment.end
        let headBytes = RowKey.attachment.key(0).count
        try await store.view.scan(from: prefix, to: end) { rows in
            let keys = rows.map { $0.key.dropping(headBytes).compacted() }
            guard keys.allSatisfy({ permit.allows(verb, key: $0) }) else { throw EtcdError.denied }
            return try await body(keys)
        }
    }
}
