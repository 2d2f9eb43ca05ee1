import FoundationEssentials
package import SwiftProtobuf
import TenonCore
package import TenonEtcdMessages

/// One message of a client.
package indirect enum EtcdRequest: Sendable {
    case range(EtcdRangeRequest)
    case put(EtcdPutRequest)
    case delete(EtcdDeleteRangeRequest)
    case transaction(EtcdTxnRequest)
    case compact(EtcdCompactionRequest)
    case watch(EtcdWatchRequest)
    case grant(EtcdLeaseGrantRequest)
    case revoke(EtcdLeaseRevokeRequest)
    case renew(EtcdLeaseKeepAliveRequest)
    case timeToLive(EtcdLeaseTimeToLiveRequest)
    case leases
    case status
    case members
    case alarms
    case defragment

    /// Whether the answer needs a proof of the tenure, even after a recent pulse (Rule E1).
    ///
    /// A new watch only names a committed revision, after which it gets all events. So a wrong
    /// clock can make it begin too early, but cannot lose an event.
    var needsProof: Bool {
        guard case .watch(let request) = self else { return true }
        if case .progressRequest = request.requestUnion { return true }
        return false
    }
}

/// The client's end of a call or of a stream. Any thread may use it.
package protocol EtcdCaller: AnyObject, Sendable {
    /// Whether the call has ended, so that nobody waits for an answer.
    var isGone: Bool { get }
    /// Whether the client lags in reading. ``EtcdService/wake()`` reports the end of this state.
    var isCongested: Bool { get }
    func send(_ message: any Message)
    /// Ends the call.
    func fail(_ error: EtcdError)
}

/// The keys that a request uses, as far as they are known before it runs.
struct KeyUse {
    /// The rows of single keys, and whether the answer may need their values.
    private(set) var records: [(row: Bytes, needsValue: Bool)] = []
    /// The spans that are no single keys.
    private(set) var ranges: [KeySpan] = []
    /// The leases that the puts of all branches name.
    private(set) var leases: Set<Int64> = []
    /// The number of comparisons and operations.
    private(set) var spanCount = 0
    private(set) var writeKind = WriteKind.nothing
    /// Whether the request reads a range or the past, which can take long.
    private(set) var isLong = false
    private var isPermitted = true
    private let permit: Permit

    var writes: Bool { writeKind != .nothing }

    /// Checks all that needs no data, in the order of etcd.
    init(checking request: EtcdRequest, byteCount: Int, _ permit: Permit, _ limits: RequestLimits)
        throws(EtcdError)
    {
        self.permit = permit
        switch request {
        case .range(let range): try add(range)
        case .put(let put): try add(put)
        case .delete(let delete): try add(delete)
        case .transaction(let transaction):
            try add(transaction, operationsMax: limits.operationsMax)
            _ = try WrittenKeys(transaction.success)
            _ = try WrittenKeys(transaction.failure)
        case .compact: (isPermitted, writeKind) = (permit.mayCompact, .compaction)
        case .grant: (isPermitted, writeKind) = (permit.mayLease, .addition)
        case .revoke: (isPermitted, writeKind) = (permit.mayLease, .deletion)
        case .renew, .leases: isPermitted = permit.mayLease
        case .watch, .timeToLive, .status, .members, .alarms, .defragment: break
        }
        guard !writes || byteCount <= limits.writeBytesMax else { throw .tooLarge }
        guard isPermitted else { throw .denied }
    }

    private mutating func add(_ range: EtcdRangeRequest) throws(EtcdError) {
        try add(
            KeySpan(range.key, range.rangeEnd), reads: true,
            needsValue: !range.keysOnly && !range.countOnly)
        if case .UNRECOGNIZED = range.sortOrder { throw .invalidSort }
        if case .UNRECOGNIZED = range.sortTarget { throw .invalidSort }
        if range.revision > 0 { isLong = true }
    }

    private mutating func add(_ put: EtcdPutRequest) throws(EtcdError) {
        try add(KeySpan(put.key), reads: put.prevKv, writes: true, needsValue: put.prevKv)
        writeKind = .addition
        if put.lease != 0 { leases.insert(put.lease) }
        if put.ignoreValue, !put.value.isEmpty { throw .valueProvided }
        if put.ignoreLease, put.lease != 0 { throw .leaseProvided }
        if put.key.count > EtcdLimits.keyBytesMax { throw .tooLarge }
        if put.value.count > Tenure.partBytesMax { throw .valueTooLarge }
    }

    private mutating func add(_ delete: EtcdDeleteRangeRequest) throws(EtcdError) {
        try add(
            KeySpan(delete.key, delete.rangeEnd), reads: delete.prevKv, writes: true,
            needsValue: delete.prevKv)
        writeKind = max(writeKind, .deletion)
    }

    /// The decoder of messages bounds the depth of this recursion.
    private mutating func add(_ transaction: EtcdTxnRequest, operationsMax: Int) throws(EtcdError) {
        let count = max(
            transaction.compare.count, transaction.success.count, transaction.failure.count)
        guard count <= operationsMax else { throw .tooManyOperations }
        spanCount += 1
        for compare in transaction.compare {
            try add(
                KeySpan(compare.key, compare.rangeEnd), reads: true,
                needsValue: compare.target == .value)
        }
        for operation in transaction.success + transaction.failure {
            switch operation.request {
            case .requestRange(let range): try add(range)
            case .requestPut(let put): try add(put)
            case .requestDeleteRange(let delete): try add(delete)
            case .requestTxn(let inner): try add(inner, operationsMax: operationsMax - count)
            case nil: throw .keyNotFound
            }
        }
    }

    private mutating func add(_ span: KeySpan, reads: Bool, writes: Bool = false, needsValue: Bool)
        throws(EtcdError)
    {
        guard !span.lower.isEmpty else { throw .emptyKey }
        if reads && !permit.mayRead(span) || writes && !permit.mayWrite(span) {
            isPermitted = false
        }
        spanCount += 1
        guard span.isSingle else {
            isLong = true
            return ranges.append(span)
        }
        records.append((RowKey.record.key(name: span.lower), needsValue))
    }
}

/// The writes of one branch of a transaction. No put may meet another write.
private struct WrittenKeys {
    /// Nested transactions could otherwise make the check quadratic in the size of a message.
    private static let deletionsMax = 1_024

    private var puts: Set<Bytes> = []
    private var deletions: [KeySpan] = []

    init(_ operations: [EtcdRequestOp]) throws(EtcdError) {
        let requests = operations.compactMap(\.request)
        for case .requestDeleteRange(let delete) in requests {
            let span = KeySpan(delete.key, delete.rangeEnd)
            // Like etcd, the check passes over a range without an end.
            if span.isSingle || span.upper != nil { deletions.append(span) }
        }
        for case .requestTxn(let inner) in requests {
            let (first, second) = (try WrittenKeys(inner.success), try WrittenKeys(inner.failure))
            // Only one of the two branches runs.
            for key in first.puts.union(second.puts) { try add(key) }
            deletions += first.deletions + second.deletions
            guard deletions.count <= Self.deletionsMax else { throw .tooManyOperations }
        }
        for case .requestPut(let put) in requests { try add(Bytes(field: put.key)) }
    }

    private mutating func add(_ key: Bytes) throws(EtcdError) {
        guard puts.insert(key).inserted, !deletions.contains(where: { $0.contains(key) }) else {
            throw .duplicateKey
        }
    }
}
