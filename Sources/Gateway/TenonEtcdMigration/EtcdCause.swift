/// An error of etcd to which a migration reacts.
package enum EtcdCause: Sendable {
    case compacted, tooManyOperations, leaseNotFound, staleToken

    /// Several errors share a status of gRPC, so etcd's API fixes their texts as their codes.
    ///
    /// Source: `api/v3rpc/rpctypes/error.go` of etcd.
    init?(code: String) {
        switch code.trimmingPrefix("etcdserver: ") {
        case "mvcc: required revision has been compacted": self = .compacted
        case "too many operations in txn request": self = .tooManyOperations
        case "requested lease not found": self = .leaseNotFound
        case "invalid auth token", "revision of auth store is old": self = .staleToken
        // The same error, as etcd's store of users words it.
        case "auth: revision in header is old": self = .staleToken
        default: return nil
        }
    }
}
