import FoundationEssentials
import SwiftProtobuf
package import TenonEtcdMessages

/// The services Lock and Election, as ordinary calls with the rights of their client.
///
/// Each contender has the key `NAME/LEASE`, and the oldest key wins. Go's package `concurrency`
/// and `etcdctl lock` use the same keys, so all three exclude each other.
package struct LockCalls: Sendable {
    /// The lifetime of the lease for a request that names none, as in etcd.
    private static let defaultLeaseSeconds: Int64 = 60

    private let service: EtcdService
    private let permit: Permit
    private let waiters: LockWaiters
    private let willRetry: @Sendable () -> Bool

    /// - Parameter willRetry: whether the gateway, and not the client, has cancelled the task.
    ///   A waiter then keeps its place.
    package init(
        _ service: EtcdService, _ permit: Permit, _ waiters: LockWaiters,
        willRetry: @escaping @Sendable () -> Bool
    ) {
        (self.service, self.permit) = (service, permit)
        (self.waiters, self.willRetry) = (waiters, willRetry)
    }

    /// Waits until the lease holds the lock.
    package func lock(_ request: EtcdLockRequest) async throws -> EtcdLockResponse {
        let won = try await contend(for: request.name, lease: request.lease, value: nil)
        return .with { ($0.header, $0.key) = (won.header, won.leader.key) }
    }

    /// Releases a lock.
    package func unlock(_ request: EtcdUnlockRequest) async throws -> EtcdHeaderResponse {
        let done: EtcdDeleteRangeResponse = try await call(.delete(.with { $0.key = request.key }))
        return .with { $0.header = done.header }
    }

    /// Waits until the lease leads.
    package func campaign(_ request: EtcdCampaignRequest) async throws -> EtcdCampaignResponse {
        try await contend(for: request.name, lease: request.lease, value: request.value)
    }

    /// Changes the value of a leader.
    package func proclaim(_ request: EtcdProclaimRequest) async throws -> EtcdHeaderResponse {
        guard request.hasLeader else { throw EtcdError.leaderMissing }
        var own = request.leader
        own.lease = try await lease(own.lease)
        let done: EtcdTxnResponse = try await call(own.ifUnchanged(own.put(request.value)))
        guard done.succeeded else { throw EtcdError.notLeader }
        return .with { $0.header = done.header }
    }

    /// Ends a leadership, if it still lasts.
    package func resign(_ request: EtcdResignRequest) async throws -> EtcdHeaderResponse {
        guard request.hasLeader else { throw EtcdError.leaderMissing }
        let done: EtcdTxnResponse = try await call(request.leader.withdrawal)
        return .with { $0.header = done.header }
    }

    /// Returns the current leader.
    package func leader(_ request: EtcdLeaderRequest) async throws -> EtcdLeaderResponse {
        let found: EtcdRangeResponse = try await call(.range(.oldestContender(for: request.name)))
        guard let first = found.kvs.first else { throw EtcdError.noLeader }
        return .with { ($0.header, $0.kv) = (found.header, first) }
    }

    /// Reports each leader and each of its values, until the task is cancelled.
    package func observe(
        _ request: EtcdLeaderRequest, report: (EtcdLeaderResponse) async throws -> Void
    ) async throws {
        let all = EtcdRangeRequest.oldestContender(for: request.name)
        var last = EtcdLeaderResponse()
        while true {
            let found: EtcdRangeResponse = try await call(.range(all))
            var leader = found.kvs.first?.key
            if let first = found.kvs.first, first != last.kv {
                (last.header, last.kv) = (found.header, first)
                try await report(last)
            }
            try await watch([(all.key, all.rangeEnd)], after: found.header) { event in
                leader = leader ?? event.kv.key
                guard event.kv.key == leader else { return true }
                guard event.type == .put else { return false }
                (last.header, last.kv) = (found.header, event.kv)
                last.header.revision = event.kv.modRevision
                try await report(last)
                return true
            }
        }
    }

    /// Creates the key of a lease, or finds it again, and waits until it is the oldest.
    private func contend(for name: Data, lease given: Int64, value: Data?) async throws
        -> EtcdCampaignResponse
    {
        let all = EtcdRangeRequest.oldestContender(for: name)
        guard permit.mayRead(KeySpan(all.key, all.rangeEnd)) else { throw EtcdError.denied }
        var own = EtcdLeaderKey()
        (own.name, own.lease) = (name, try await lease(given))
        own.key = all.key + Data(String(own.lease, radix: 16).utf8)
        var finding = LockWaiters.Finding()
        waiters.enter(own.key)
        defer {
            // Without a given lease, a repeated call has another key.
            if given != 0, !Task.isCancelled || willRetry() { finding.isKept = true }
            waiters.leave(own.key, with: finding)
        }
        // With a range, this request could lose its order to a withdrawal.
        let entry = own.ifUnchanged(own.put(value ?? Data()), else: [own.get])
        let entered = try await callDespiteCancellation(entry)
        let old = entered.firstFound
        own.rev = old?.createRevision ?? entered.header.revision
        finding.revision = own.rev
        let search = own.ifUnchanged(own.getPredecessor)
        // An earlier call may have won with this key, unless it is new or stands behind another.
        let mayHold =
            old == nil ? false : try await callDespiteCancellation(search).firstFound == nil
        if !mayHold {
            finding.withdraw = { [own] in
                // If the deletion fails, the key ends with its lease.
                try? service.submit(own.withdrawal, byteCount: 0, from: DeafCaller(), permit)
            }
        }
        if let value, let old, old.value != value {
            _ = try await proclaim(.with { ($0.leader, $0.value) = (own, value) })
        }
        while true {
            let look: EtcdTxnResponse = try await call(search)
            guard look.succeeded else { throw EtcdError.sessionExpired }
            guard let other = look.firstFound else {
                try Task.checkCancellation()
                finding.isKept = true
                return .with {
                    ($0.header, $0.leader) = (value == nil ? look.header : entered.header, own)
                }
            }
            try await watch([(other.key, Data()), (own.key, Data())], after: look.header) {
                $0.type == .put
            }
        }
    }

    private func lease(_ given: Int64) async throws -> Int64 {
        guard given == 0 else { return given }
        let request = EtcdRequest.grant(.with { $0.ttl = Self.defaultLeaseSeconds })
        return (try await call(request) as EtcdLeaseGrantResponse).id
    }

    private func call<Response: Message>(_ request: EtcdRequest) async throws -> Response {
        try Task.checkCancellation()
        do {
            return try await InnerCall([request], to: service, permit).next()
        } catch let error as EtcdError where [.notFound, .invalidArgument].contains(error.code) {
            // etcd's two services pass on only the text.
            throw EtcdError(.unknown, error.description)
        }
    }

    /// Runs a transaction from which a cancelled call still has to learn whether its key may go.
    private func callDespiteCancellation(_ request: EtcdRequest) async throws -> EtcdTxnResponse {
        try await Task { try await call(request) as EtcdTxnResponse }.value
    }

    /// Passes events to `body` until it returns false, or a compaction overtakes the watch.
    private func watch(
        _ spans: [(key: Data, end: Data)], after header: EtcdResponseHeader,
        _ body: (EtcdEvent) async throws -> Bool
    ) async throws {
        let requests = spans.map { span in
            var create = EtcdWatchCreateRequest()
            (create.key, create.rangeEnd) = span
            create.startRevision = header.revision + 1
            return EtcdRequest.watch(.with { $0.createRequest = create })
        }
        let stream = try InnerCall(requests, to: service, permit)
        while true {
            let answer: EtcdWatchResponse = try await stream.next()
            guard answer.compactRevision == 0 else { return }
            guard !answer.canceled else { throw EtcdError(.unknown, answer.cancelReason) }
            for event in answer.events {
                guard try await body(event) else { return }
            }
        }
    }
}

extension EtcdError {
    fileprivate static let leaderMissing = EtcdError(.unknown, "\"leader\" field must be provided")
    fileprivate static let notLeader = EtcdError(.unknown, "election: not leader")
    fileprivate static let noLeader = EtcdError(.unknown, "election: no leader")
    /// The key of a waiter was deleted, mostly because its lease has ended.
    static let sessionExpired = EtcdError(.unknown, "mutex: session is expired")
}

extension EtcdRangeRequest {
    fileprivate static func oldestContender(for name: Data) -> EtcdRangeRequest {
        var range = EtcdRangeRequest()
        (range.key, range.rangeEnd) = (name + Data("/".utf8), name + Data("0".utf8))
        (range.sortTarget, range.sortOrder, range.limit) = (.create, .ascend, 1)
        return range
    }
}

extension EtcdTxnResponse {
    fileprivate var firstFound: EtcdKeyValue? { responses.first?.responseRange.kvs.first }
}

extension EtcdLeaderKey {
    fileprivate var get: EtcdRequestOp { .with { $0.requestRange.key = key } }

    fileprivate var getPredecessor: EtcdRequestOp {
        var range = EtcdRangeRequest.oldestContender(for: name)
        (range.sortOrder, range.maxCreateRevision, range.keysOnly) = (.descend, rev - 1, true)
        return .with { $0.requestRange = range }
    }

    fileprivate var withdrawal: EtcdRequest {
        ifUnchanged(.with { $0.requestDeleteRange.key = key })
    }

    fileprivate func put(_ value: Data) -> EtcdRequestOp {
        var put = EtcdPutRequest()
        (put.key, put.value, put.lease) = (key, value, lease)
        return .with { $0.requestPut = put }
    }

    /// Returns a transaction that runs `step` if the key was created at `rev`, or is absent for 0.
    fileprivate func ifUnchanged(_ step: EtcdRequestOp, else others: [EtcdRequestOp] = [])
        -> EtcdRequest
    {
        var compare = EtcdCompare()
        (compare.key, compare.target, compare.createRevision) = (key, .create, rev)
        var all = EtcdTxnRequest()
        (all.compare, all.success, all.failure) = ([compare], [step], others)
        return .transaction(all)
    }
}
