import FoundationEssentials
import SwiftProtobuf
import TenonEtcdMessages

/// The granted lifetime of each lease, in seconds.
typealias Lifetimes = [Int64: Int64]

/// The calls that a migration makes to etcd.
struct RemoteEtcd: Sendable {
    /// The lowest key. As the end of a range, it means all keys.
    static let zero: Data = Data([0])
    /// The owner of the fence's alarm: "tenon" in ASCII. So the alarms of real members stay.
    private static let fenceMember: UInt64 = 0x74_65_6E_6F_6E

    let connection: EtcdSession

    /// Reads the identity and the current revision, linearizably.
    func header() async throws -> EtcdResponseHeader {
        try await range(.with { ($0.key, $0.countOnly) = (Self.zero, true) }).header
    }

    func range(_ request: EtcdRangeRequest) async throws -> EtcdRangeResponse {
        try await connection.call("KV/Range", request)
    }

    /// Runs the operations as one revision.
    func write(_ operations: [EtcdRequestOp]) async throws {
        let request = EtcdTxnRequest.with { $0.success = operations }
        let _: EtcdTxnResponse = try await connection.call("KV/Txn", request)
    }

    /// Drops all history.
    func compact() async throws {
        let revision = try await header().revision
        let request = EtcdCompactionRequest.with { $0.revision = revision }
        do {
            let _: EtcdCompactionResponse = try await connection.call("KV/Compact", request)
        } catch MigrationError.compacted {
            return
        }
    }

    /// Raises or clears the alarm `NOSPACE`, with which etcd refuses puts and new leases.
    func setFenced(_ isFenced: Bool) async throws {
        let request = EtcdAlarmRequest.with {
            $0.action = isFenced ? .activate : .deactivate
            ($0.memberID, $0.alarm) = (Self.fenceMember, .nospace)
        }
        let _: EtcdAlarmResponse = try await connection.call("Maintenance/Alarm", request)
    }

    /// Lists the leases. etcd puts those first that end first.
    func leaseIDs() async throws -> [Int64] {
        let list: EtcdLeaseLeasesResponse = try await connection.call(
            "Lease/LeaseLeases", EtcdLeaseLeasesRequest())
        return list.leases.map(\.id)
    }

    func leases() async throws -> Lifetimes {
        var found: Lifetimes = [:]
        for id in try await leaseIDs() {
            let answer = try await timeToLive(id)
            if answer.grantedTtl > 0 { found[id] = answer.grantedTtl }
        }
        return found
    }

    func timeToLive(_ id: Int64, withKeys: Bool = false) async throws -> EtcdLeaseTimeToLiveResponse
    {
        let request = EtcdLeaseTimeToLiveRequest.with { ($0.id, $0.keys) = (id, withKeys) }
        return try await connection.call("Lease/LeaseTimeToLive", request)
    }

    func renew(_ id: Int64) async throws {
        let _: EtcdLeaseKeepAliveResponse = try await connection.call(
            "Lease/LeaseKeepAlive", EtcdLeaseKeepAliveRequest.with { $0.id = id })
    }

    /// Whether etcd takes a transaction of this length. The trial only reads.
    func takes(operations count: Int) async throws -> Bool {
        let compare = EtcdCompare.with { $0.key = Self.zero }
        let request = EtcdTxnRequest.with { $0.compare = Array(repeating: compare, count: count) }
        do {
            let _: EtcdTxnResponse = try await connection.call("KV/Txn", request)
            return true
        } catch MigrationError.etcd(_, .tooManyOperations) {
            return false
        }
    }

    /// Revokes and grants leases until etcd has exactly `wanted`.
    func setLeases(_ wanted: Lifetimes) async throws {
        let present = try await leases()
        for (id, lifetime) in present where wanted[id] != lifetime {
            do {
                let _: EtcdLeaseRevokeResponse = try await connection.call(
                    "Lease/LeaseRevoke", EtcdLeaseRevokeRequest.with { $0.id = id })
            } catch MigrationError.etcd(_, .leaseNotFound) {
                continue
            }
        }
        for (id, lifetime) in wanted where present[id] != lifetime {
            let _: EtcdLeaseGrantResponse = try await connection.call(
                "Lease/LeaseGrant", EtcdLeaseGrantRequest.with { ($0.id, $0.ttl) = (id, lifetime) })
        }
    }

    /// Keeps the leases alive during `body`, because their stopped clients cannot.
    /// A failed renewal shows later, as a changed revision or a difference.
    func renewing(_ leases: Lifetimes, during body: () async throws -> Void) async throws {
        // Each order of magnitude has its own task, so that many long leases delay no short one.
        let groups = Dictionary(grouping: leases.keys) { leases[$0]?.leadingZeroBitCount }
        let renewals = groups.values.map { ids in
            let pause = Duration.seconds(max(2, ids.compactMap { leases[$0] }.min() ?? 0)) / 4
            return Task<Void, any Error> {
                while true {
                    for id in ids { try await renew(id) }
                    try await Task.sleep(for: pause)
                }
            }
        }
        defer { for renewal in renewals { renewal.cancel() } }
        try await body()
    }
}

/// Reads etcd's keys at one revision. etcd limits a page only by its keys, so their number adapts.
struct EtcdPages {
    private static let bytesWanted: Int = 2 << 20
    private static let keysMax: Int64 = 8_192

    private let etcd: RemoteEtcd
    private var request: EtcdRangeRequest

    init(_ etcd: RemoteEtcd, revision: Int64, from start: Data = RemoteEtcd.zero) {
        self.etcd = etcd
        request = .with {
            ($0.key, $0.rangeEnd, $0.revision, $0.limit) = (start, RemoteEtcd.zero, revision, 16)
        }
    }

    /// Returns nil after the last key.
    mutating func next() async throws -> [EtcdKeyValue]? {
        while true {
            do {
                let page = try await etcd.range(request).kvs
                guard let last = page.last else { return nil }
                request.key = last.successor
                let fitting = page.count * Self.bytesWanted / page.reduce(0) { $0 + $1.weight }
                request.limit = max(1, min(Int64(fitting), request.limit * 2, Self.keysMax))
                return page
            } catch MigrationError.answerTooLarge where request.limit > 1 {
                request.limit = 1
            }
        }
    }
}

extension EtcdKeyValue {
    /// The lowest key after this one.
    var successor: Data { key + RemoteEtcd.zero }

    /// The most bytes of a request that puts this key again.
    var putBytes: Int { key.count + value.count + (lease == 0 ? 9 : 20) }

    /// The bytes of key and value, with an allowance for the attributes.
    var weight: Int { key.count + value.count + 64 }
}
