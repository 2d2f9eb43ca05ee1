import NIOCore
import SwiftProtobuf
import TenonEtcd
import TenonEtcdMessages

/// The calls that the gateway serves, with their names in gRPC.
enum EtcdMethod: String, CaseIterable {
    case range = "KV/Range"
    case put = "KV/Put"
    case delete = "KV/DeleteRange"
    case transaction = "KV/Txn"
    case compact = "KV/Compact"
    case watch = "Watch/Watch"
    case grant = "Lease/LeaseGrant"
    case revoke = "Lease/LeaseRevoke"
    case renew = "Lease/LeaseKeepAlive"
    case timeToLive = "Lease/LeaseTimeToLive"
    case leases = "Lease/LeaseLeases"
    case members = "Cluster/MemberList"
    case status = "Maintenance/Status"
    case alarms = "Maintenance/Alarm"
    case defragment = "Maintenance/Defragment"
    case authenticate = "Auth/Authenticate"

    private static let grpcPaths = Dictionary(
        uniqueKeysWithValues: allCases.map { ("/etcdserverpb." + $0.rawValue, $0) })

    private static let jsonPaths: [Substring: EtcdMethod] = [
        "kv/range": .range, "kv/put": .put, "kv/deleterange": .delete, "kv/txn": .transaction,
        "kv/compaction": .compact, "watch": .watch, "lease/grant": .grant, "lease/revoke": .revoke,
        "lease/keepalive": .renew, "lease/timetolive": .timeToLive, "lease/leases": .leases,
        "kv/lease/revoke": .revoke, "kv/lease/timetolive": .timeToLive, "kv/lease/leases": .leases,
        "cluster/member/list": .members, "maintenance/status": .status,
        "maintenance/alarm": .alarms, "maintenance/defragment": .defragment,
        "auth/authenticate": .authenticate,
    ]

    /// The answer to all other calls.
    static let unknown = EtcdError(
        .unimplemented, "tenon-gateway does not serve this call: see Docs/Guides/Etcd.md")

    static func named(grpc path: String) -> EtcdMethod? { grpcPaths[path] }

    static func named(json path: Substring) -> EtcdMethod? {
        let parts = path.split(separator: "/", maxSplits: 1)
        return parts.count == 2 && ["v3", "v3beta"].contains(parts[0]) ? jsonPaths[parts[1]] : nil
    }

    /// Whether the call has any number of requests and answers.
    var isStream: Bool {
        switch self {
        case .watch, .renew: true
        default: false
        }
    }

    /// Decodes a request for the executor.
    func request(in body: MessageBody) throws(EtcdError) -> EtcdRequest {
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
        case .status: return .status
        case .defragment: return .defragment
        case .alarms:
            let request: EtcdAlarmRequest = try body.decoded()
            guard request.action == .get else { throw Self.unknown }
            return .alarms
        case .authenticate: throw .noAccessRules
        }
    }
}

/// The bytes of one request.
struct MessageBody {
    /// Transactions can be nested half as deep. The bound protects the stack.
    private static let depthMax = 32

    let bytes: ByteBuffer
    let isJSON: Bool

    /// The size of the request in gRPC. For JSON it is an estimate, by the ratio of base64.
    var byteCount: Int { isJSON ? bytes.readableBytes / 4 * 3 : bytes.readableBytes }

    func decoded<Request: Message>() throws(EtcdError) -> Request {
        guard bytes.readableBytes > 0 else { return Request() }
        let array = [UInt8](buffer: bytes)
        do {
            if isJSON {
                var options = JSONDecodingOptions()
                (options.ignoreUnknownFields, options.messageDepthLimit) = (true, Self.depthMax)
                return try Request(jsonUTF8Bytes: array, options: options)
            }
            var options = BinaryDecodingOptions()
            (options.discardUnknownFields, options.messageDepthLimit) = (true, Self.depthMax)
            return try Request(serializedBytes: array, partial: true, options: options)
        } catch {
            throw isJSON
                ? EtcdError(.invalidArgument, "the body is no JSON of this call: \(error)")
                : EtcdError(.internal, "grpc: error unmarshalling request: \(error)")
        }
    }
}
