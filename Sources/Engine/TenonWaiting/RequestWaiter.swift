package import TenonCore
package import TenonWire

/// A client's request that waits for its answer.
package struct RequestWaiter {
    package internal(set) var client: ClientAccount
    package internal(set) var request: RequestID
    /// The requests of a batch that share this waiter; nil for a single request.
    package var members: [RequestBatch.Member]?
    /// Bytes of the request, which count towards the client's bound until the answer.
    var requestBytes: Int32 = 0
    /// Bytes of the blocks that are loaded to answer the request, or of its undelivered answer.
    package internal(set) var loadingBytes: Int32 = 0
    /// The version of the access rules that admitted the request (Rule P1).
    package var rulesVersion = Timestamp.zero
    /// The work that the answer causes in the gate, which alone knows its type; nil for none.
    package var attachment: AnyObject?

    // For the ``RequestMeter``.

    package var arrivedAt = Instant.zero
    package internal(set) var tablet = TabletID(0)
    var trail: RequestTrail?
    package internal(set) var kind = RequestKind.control
    var row: RequestMeter.Row = 0

    /// The request's place among the running requests (Rule Q1).
    package var ticket = AdmissionTicket()
}

extension RequestWaiter {
    /// The name of the request's principal.
    package var principal: String { client.caller.principal.name }
}

/// A waiter that stands for several requests of a batch (Rule Q8).
///
/// The connection and the admission count each of the requests. So the waiter can be divided at any
/// time, also on a worker, and its parts are answered in its place.
extension RequestWaiter {
    /// The number of requests that wait.
    package var count: Int { members?.count ?? 1 }

    /// Whether the waiter stands for requests of a batch.
    package var isBatch: Bool { if case .some = members { true } else { false } }

    /// One waiter for each request.
    package var singles: [RequestWaiter] { members?.map(single) ?? [self] }

    /// Returns the waiter of one request of the batch.
    package func single(_ member: RequestBatch.Member) -> RequestWaiter {
        var single = self
        single.members = nil
        single.request = member.id
        single.requestBytes = Int32(member.countedBytes)
        single.ticket = ticket.part(cost: member.cost(isTransaction: kind == .txn))
        return single
    }

    /// Keeps only some requests, because the others have got waiters of their own.
    package mutating func keep(_ kept: [RequestBatch.Member]) {
        members = kept
        requestBytes = Int32(kept.countedBytes)
        ticket = ticket.part(cost: kept.cost(areTransactions: kind == .txn))
    }
}

extension [RequestWaiter] {
    /// The number of requests that wait.
    package var requestCount: Int { indices.reduce(0) { $0 + self[$1].count } }
}

extension RequestBatch.Member {
    /// The bytes that count towards the client's bounds: about the size of the single request.
    package var countedBytes: Int { RequestHeader.byteCount + 1 + payload.count }

    /// The cost of the single request in the admission.
    func cost(isTransaction: Bool) -> Int {
        AdmissionTicket.cost(ofBytes: payload.count, isTransaction: isTransaction)
    }

    /// The time that the client still waited when the batch arrived.
    package var timeout: TimeSpan { .milliseconds(Int(timeoutMilliseconds)) }
}

extension [RequestBatch.Member] {
    /// The bytes that count towards the client's bounds.
    package var countedBytes: Int { payloadBytes + count * (RequestHeader.byteCount + 1) }

    /// The cost of all single requests in the admission.
    package func cost(areTransactions: Bool) -> Int {
        reduce(0) { $0 + $1.cost(isTransaction: areTransactions) }
    }

    /// The bytes of all keys or commands.
    package var payloadBytes: Int { reduce(0) { $0 + $1.payload.count } }
}
