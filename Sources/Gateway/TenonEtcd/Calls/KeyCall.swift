import FoundationEssentials
import TenonCore
import TenonEtcdMessages

/// One call that reads or changes keys. All its changes get the same revision.
struct KeyCall {
    /// A transaction after its comparisons, which all see the state before the call.
    private struct Branch {
        var hasSucceeded = true
        var requests: [EtcdRequestOp.OneOf_Request] = []
        /// One branch for each transaction among the requests.
        var inner: [Branch] = []

        /// The requests of this branch and of the inner ones, in the order in which they run.
        var flattened: [EtcdRequestOp.OneOf_Request] {
            var branches = inner.makeIterator()
            return requests.flatMap { request in
                if case .requestTxn = request {
                    branches.next()?.flattened ?? []
                } else {
                    [request]
                }
            }
        }
    }

    private let store: RevisionStore
    private let meter: AnswerMeter
    private let leases: LeaseTable?
    private let counts: RangeCounts?
    private let revision: Int64

    /// A call that writes needs `leases`. Only a call on committed rows may have `counts`.
    init(
        _ store: RevisionStore, _ meter: AnswerMeter, leases: LeaseTable? = nil,
        counts: RangeCounts? = nil
    ) {
        (self.store, self.meter, self.leases, self.counts) = (store, meter, leases, counts)
        revision = store.head.revision + 1
    }

    func range(_ request: EtcdRangeRequest) async throws -> EtcdRangeResponse {
        try await RangeRead(request: request, store: store, meter: meter, counts: counts).answer()
    }

    func put(_ request: EtcdPutRequest) async throws -> EtcdPutResponse {
        try requireLease(request.lease)
        let key = Bytes(field: request.key)
        let previous = try await store.record(of: key)
        var (record, response) = (KeyRecord(), EtcdPutResponse())
        (record.created, record.modified) = (revision, revision)
        (record.version, record.lease) = (1, request.lease)
        var value = Bytes(field: request.value)
        if let previous, previous.isLive {
            let state = KeyState(key: key, record: previous)
            (record.created, record.version) = (previous.created, previous.version + 1)
            if request.ignoreLease { record.lease = previous.lease }
            if request.ignoreValue { value = try await store.values(of: [state])[0].compacted() }
            if request.prevKv { response.prevKv = try await messages(of: [state])[0] }
        } else if request.ignoreValue || request.ignoreLease {
            throw EtcdError.keyNotFound
        }
        record.content = store.stage(value: value)
        try store.change(key, from: previous, to: record)
        if request.lease != 0 { leases?.covers.add(key, to: request.lease) }
        response.header.revision = revision
        return response
    }

    func delete(_ request: EtcdDeleteRangeRequest) async throws -> EtcdDeleteRangeResponse {
        var response = EtcdDeleteRangeResponse()
        try await store.visit(KeySpan(request.key, request.rangeEnd)) { states in
            if request.prevKv { response.prevKvs += try await messages(of: states) }
            try await store.delete(states, at: revision)
            response.deleted += Int64(states.count)
            return true
        }
        response.header.revision = store.head.revision
        return response
    }

    func transaction(_ request: EtcdTxnRequest) async throws -> EtcdTxnResponse {
        let branch = try await choose(request)
        // If several operations are wrong, this order finds the same error as etcd.
        let requests = branch.flattened
        for case .requestPut(let put) in requests {
            if put.ignoreValue || put.ignoreLease,
                try await store.record(of: Bytes(field: put.key))?.isLive != true
            {
                throw EtcdError.keyNotFound
            }
            try requireLease(put.lease)
        }
        for case .requestRange(let range) in requests where range.revision != 0 {
            try store.head.requireReadable(range.revision)
        }
        return try await run(branch)
    }

    private func choose(_ request: EtcdTxnRequest) async throws -> Branch {
        var branch = Branch()
        for compare in request.compare where branch.hasSucceeded {
            branch.hasSucceeded = try await holds(compare)
        }
        branch.requests = (branch.hasSucceeded ? request.success : request.failure)
            .compactMap(\.request)
        for case .requestTxn(let inner) in branch.requests {
            branch.inner.append(try await choose(inner))
        }
        return branch
    }

    private func run(_ branch: Branch) async throws -> EtcdTxnResponse {
        var response = EtcdTxnResponse()
        (response.header, response.succeeded) = (EtcdResponseHeader(), branch.hasSucceeded)
        var inner = branch.inner[...]
        for request in branch.requests {
            var result = EtcdResponseOp()
            switch request {
            case .requestRange(let request): result.responseRange = try await range(request)
            case .requestPut(let request): result.responsePut = try await put(request)
            case .requestDeleteRange(let request):
                result.responseDeleteRange = try await delete(request)
            case .requestTxn: result.responseTxn = try await run(inner.removeFirst())
            }
            response.responses.append(result)
        }
        return response
    }

    /// Whether a comparison holds for all its keys. An absent key has zeros, but no value.
    private func holds(_ compare: EtcdCompare) async throws -> Bool {
        var verdict: Bool?
        try await store.visit(KeySpan(compare.key, compare.rangeEnd)) { states in
            for state in states where verdict != false {
                verdict = try await holds(compare, for: state)
            }
            return verdict != false
        }
        if let verdict { return verdict }
        guard compare.target != .value else { return false }
        return try await holds(compare, for: KeyState(key: Bytes(), record: KeyRecord()))
    }

    private func holds(_ compare: EtcdCompare, for state: KeyState) async throws -> Bool {
        let (record, result) = (state.record, compare.result)
        return switch compare.target {
        case .version: result.holds(record.version, compare.version)
        case .create: result.holds(record.created, compare.createRevision)
        case .mod: result.holds(record.modified, compare.modRevision)
        case .lease: result.holds(record.lease, compare.lease)
        case .value:
            result.holds(try await store.values(of: [state])[0], Bytes(field: compare.value))
        case .UNRECOGNIZED: result.holds(0, 0)
        }
    }

    private func requireLease(_ id: Int64) throws(EtcdError) {
        guard id == 0 || leases?.contains(id) == true else { throw .leaseNotFound }
    }

    private func messages(of states: [KeyState]) async throws -> [EtcdKeyValue] {
        try meter.add(AnswerMeter.size(of: states))
        return try await store.messages(of: states)
    }
}

extension EtcdCompare.CompareResult {
    fileprivate func holds<Field: Comparable>(_ stored: Field, _ given: Field) -> Bool {
        switch self {
        case .equal: stored == given
        case .notEqual: stored != given
        case .greater: stored > given
        case .less: stored < given
        case .UNRECOGNIZED: true
        }
    }
}
