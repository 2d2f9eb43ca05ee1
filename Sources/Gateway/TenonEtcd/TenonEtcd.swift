// # TenonEtcd
//
// ## Purpose
//
// This module keeps the keys, revisions and leases of etcd in the rows of one keyspace. It runs calls
// in order, and commits many as one transaction. TenonGateway adds the sockets.
//
//     EtcdRequest ─▶ EtcdService ─▶ BatchExecutor ─▶ RevisionStore ─▶ RowView ─▶ Tenure ─▶ RowStore
//                                     │ after the commit
//                                     └─▶ answers, WatchHub, SideReads
//
// ## Invariants
//
// - No answer and no event leaves before the cluster has confirmed the tenure (Rule E1). For
//   the creation and the end of a watch, a recent pulse suffices.
// - An ``EtcdError`` fails one call, which then changes nothing. A ``SpaceRefusal`` takes its batch
//   back. Any other error ends the tenure.
//
// ## Where to read first
//
// - `Rows/RowKey.swift`: the rows. Docs/Design/Etcd.md gives the reasons.
// - `Service/BatchExecutor.swift`: the steps of a batch.

/// The failure of a call. Clients match the texts that begin with `etcdserver:`.
package struct EtcdError: Error, Hashable, CustomStringConvertible {
    /// The status codes of gRPC.
    package enum Code: Int, Sendable {
        /// The regular end of a stream.
        case ok = 0
        case cancelled = 1
        case unknown = 2
        case invalidArgument = 3
        case deadlineExceeded = 4
        case notFound = 5
        case permissionDenied = 7
        case resourceExhausted = 8
        case failedPrecondition = 9
        case outOfRange = 11
        case unimplemented = 12
        case `internal` = 13
        case unavailable = 14
        case unauthenticated = 16
    }

    package let code: Code
    package let description: String

    package init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }

    private static func etcd(_ code: Code, _ text: String) -> EtcdError {
        EtcdError(code, "etcdserver: " + text)
    }

    static let emptyKey = etcd(.invalidArgument, "key is not provided")
    static let keyNotFound = etcd(.invalidArgument, "key not found")
    static let valueProvided = etcd(.invalidArgument, "value is provided")
    static let leaseProvided = etcd(.invalidArgument, "lease is provided")
    static let invalidSort = etcd(.invalidArgument, "invalid sort option")
    package static let tooManyOperations = etcd(
        .invalidArgument, "too many operations in txn request")
    static let duplicateKey = etcd(.invalidArgument, "duplicate key given in txn request")
    static let compacted = etcd(.outOfRange, "mvcc: required revision has been compacted")
    static let future = etcd(.outOfRange, "mvcc: required revision is a future revision")
    static let noSpace = etcd(.resourceExhausted, "mvcc: database space exceeded")
    static let leaseNotFound = etcd(.notFound, "requested lease not found")
    static let leaseExists = etcd(.failedPrecondition, "lease already exists")
    static let leaseTooLong = etcd(.outOfRange, "too large lease TTL")
    package static let leaderChanged = etcd(.unavailable, "leader changed")
    package static let timedOut = etcd(.unavailable, "request timed out")
    package static let tooLarge = etcd(.invalidArgument, "request is too large")
    package static let tooManyRequests = etcd(.resourceExhausted, "too many requests")
    package static let denied = etcd(.permissionDenied, "permission denied")
    package static let noUser = etcd(.invalidArgument, "user name is empty")
    package static let invalidToken = etcd(.unauthenticated, "invalid auth token")
    package static let noAccessRules = etcd(.failedPrecondition, "authentication is not enabled")
    package static let wrongPassword = etcd(
        .invalidArgument, "authentication failed, invalid user ID or password")

    package static let deadlineExceeded = EtcdError(.deadlineExceeded, "context deadline exceeded")
    static let valueTooLarge = EtcdError(
        .invalidArgument, "tenon: a value exceeds \(Tenure.partBytesMax) bytes: store it in parts")
    static let answerTooLarge = EtcdError(
        .resourceExhausted,
        "tenon: the answer exceeds \(EtcdLimits.answerBytesMax >> 20) MiB: ask for fewer keys")
    static let changeTooLarge = EtcdError(
        .resourceExhausted, "tenon: the call changes too many keys: delete the range in parts")
}

/// The reason why a keyspace cannot be served or transferred.
package struct KeyspaceProblem: Error, Hashable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    package static let replaced = KeyspaceProblem(
        "another gateway or a migration has taken the keyspace")
    static let missingRow = KeyspaceProblem(
        "a row of the gateway is missing: restore the keyspace, and let only gateways write to it")
}

/// The bounds of calls.
package enum EtcdLimits {
    /// The longest key. With its prefix, it fits into a key of Tenon.
    static let keyBytesMax = 63 << 10
    /// The most memory for the keys and values of one answer.
    static let answerBytesMax = 256 << 20
    /// The most memory for the changes of one batch.
    static let changeBytesMax = 256 << 20
}
