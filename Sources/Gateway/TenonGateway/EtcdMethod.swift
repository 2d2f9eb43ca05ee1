import TenonEtcd
import TenonEtcdMessages

/// The calls that the gateway serves.
enum EtcdMethod: Int, CaseIterable {
    case range, put, delete, transaction, compact, watch
    case grant, revoke, renew, timeToLive, leases
    case members, status, alarms, defragment, snapshot, authenticate
    case lock, unlock, campaign, proclaim, leader, observe, resign
    case checkHealth, watchHealth

    /// The path in gRPC, and the path in JSON below `/v3/`.
    var paths: (grpc: String, json: String?) {
        switch self {
        case .range: ("/etcdserverpb.KV/Range", "kv/range")
        case .put: ("/etcdserverpb.KV/Put", "kv/put")
        case .delete: ("/etcdserverpb.KV/DeleteRange", "kv/deleterange")
        case .transaction: ("/etcdserverpb.KV/Txn", "kv/txn")
        case .compact: ("/etcdserverpb.KV/Compact", "kv/compaction")
        case .watch: ("/etcdserverpb.Watch/Watch", "watch")
        case .grant: ("/etcdserverpb.Lease/LeaseGrant", "lease/grant")
        case .revoke: ("/etcdserverpb.Lease/LeaseRevoke", "lease/revoke")
        case .renew: ("/etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive")
        case .timeToLive: ("/etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive")
        case .leases: ("/etcdserverpb.Lease/LeaseLeases", "lease/leases")
        case .members: ("/etcdserverpb.Cluster/MemberList", "cluster/member/list")
        case .status: ("/etcdserverpb.Maintenance/Status", "maintenance/status")
        case .alarms: ("/etcdserverpb.Maintenance/Alarm", "maintenance/alarm")
        case .defragment: ("/etcdserverpb.Maintenance/Defragment", "maintenance/defragment")
        case .snapshot: ("/etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot")
        case .authenticate: ("/etcdserverpb.Auth/Authenticate", "auth/authenticate")
        case .lock: ("/v3lockpb.Lock/Lock", "lock/lock")
        case .unlock: ("/v3lockpb.Lock/Unlock", "lock/unlock")
        case .campaign: ("/v3electionpb.Election/Campaign", "election/campaign")
        case .proclaim: ("/v3electionpb.Election/Proclaim", "election/proclaim")
        case .leader: ("/v3electionpb.Election/Leader", "election/leader")
        case .observe: ("/v3electionpb.Election/Observe", "election/observe")
        case .resign: ("/v3electionpb.Election/Resign", "election/resign")
        case .checkHealth: ("/grpc.health.v1.Health/Check", nil)
        case .watchHealth: ("/grpc.health.v1.Health/Watch", nil)
        }
    }

    private static let grpcPaths = Dictionary(
        uniqueKeysWithValues: allCases.map { ($0.paths.grpc, $0) })

    private static let jsonPaths = Dictionary(
        uniqueKeysWithValues: allCases.compactMap { call in call.paths.json.map { ($0, call) } })

    static func named(grpc path: String) -> EtcdMethod? { grpcPaths[path] }

    static func named(json path: Substring) -> EtcdMethod? {
        let parts = path.split(separator: "/", maxSplits: 1)
        guard parts.count == 2, ["v3", "v3beta"].contains(parts[0]) else { return nil }
        // Older clients look for leases below `kv/`.
        return jsonPaths[String(parts[1].dropFirst(parts[1].hasPrefix("kv/lease/") ? 3 : 0))]
    }

    /// Whether the call has any number of requests.
    var hasManyRequests: Bool {
        switch self {
        case .watch, .renew: true
        default: false
        }
    }

    /// Whether the call has any number of answers.
    var isStream: Bool {
        switch self {
        case .watch, .renew, .snapshot, .observe, .watchHealth: true
        default: false
        }
    }

    /// Decodes a request for the executor. Returns nil for the calls of ``CallRouter``'s tasks.
    func request(in body: MessageBody) throws(EtcdError) -> EtcdRequest? {
        switch self {
        case .range: return .range(try body.decoded())
        case .put: return .put(try body.decoded())
        case .delete: return .delete(try body.decoded())
        case .transaction: return .transaction(try body.decoded())
        case .compact: return .compact(try body.decoded())
        case .watch: return .watch(try body.decoded())
        case .grant: return .grant(try body.decoded())
        case .revoke: return .revoke(try body.decoded())
        case .renew: return .renew(try body.decoded())
        case .timeToLive: return .timeToLive(try body.decoded())
        case .leases: return .leases
        case .members: return .members
        case .defragment: return .defragment
        case .alarms:
            let request: EtcdAlarmRequest = try body.decoded()
            guard request.action == .get else { throw EtcdError(unserved: paths.grpc) }
            return .alarms
        case .authenticate: throw .noAccessRules
        case .status, .snapshot, .lock, .unlock, .campaign, .proclaim, .leader, .observe, .resign,
            .checkHealth, .watchHealth:
            return nil
        }
    }
}
