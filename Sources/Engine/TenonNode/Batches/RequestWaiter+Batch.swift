import TenonCore
import TenonWire

/// A waiter that stands for several requests of a batch (Rule Q8).
///
/// The connection and the admission count each of the requests. So the waiter can be divided at any
/// time, also on a worker, and its parts are answered in its place.
extension RequestWaiter {
    /// The number of requests that wait.
    var count: Int { members?.count ?? 1 }

    /// Whether the waiter stands for requests of a batch.
    var isBatch: Bool { if case .some = members { true } else { false } }

    /// One waiter for each request.
    var singles: [RequestWaiter] { members?.map(single) ?? [self] }

    /// Returns the waiter of one request of the batch.
    func single(_ member: RequestBatch.Member) -> RequestWaiter {
        var single = self
        (single.members, single.request) = (nil, member.id)
        (single.requestBytes, single.ticket) = (Int32(member.countedBytes), ticket.part(cost: 1))
        return single
    }

    /// Keeps only some requests, because the others have got waiters of their own.
    mutating func keep(_ kept: [RequestBatch.Member]) {
        members = kept
        requestBytes = Int32(kept.countedBytes)
        ticket = ticket.part(cost: kept.count)
    }
}

extension [RequestWaiter] {
    /// The number of requests that wait.
    var requestCount: Int { indices.reduce(0) { $0 + self[$1].count } }
}

extension RequestBatch.Member {
    /// The bytes that count towards the client's bounds: about the size of the single request.
    var countedBytes: Int { RequestHeader.byteCount + 1 + payload.count }

    /// The time that the client still waited when the batch arrived.
    var timeout: TimeSpan { .milliseconds(Int(timeoutMilliseconds)) }
}

extension [RequestBatch.Member] {
    /// The bytes that count towards the client's bounds.
    var countedBytes: Int { payloadBytes + count * (RequestHeader.byteCount + 1) }

    /// The bytes of all keys or commands.
    var payloadBytes: Int { reduce(0) { $0 + $1.payload.count } }
}
