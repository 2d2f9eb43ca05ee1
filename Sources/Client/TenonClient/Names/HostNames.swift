package import NIOCore
internal import Synchronization
internal import TenonCore

/// Finds the addresses of host names, so that a slow name delays no other name (Rule S9).
///
/// Each name has at most one look-up at a time, on a thread of its own. If the look-up is slow or
/// fails, the caller gets the last good addresses. An IP address needs no look-up.
package final class HostNames: Sendable {
    /// The addresses of a name, with port 0.
    package typealias Answer = Result<[SocketAddress], Failure>

    /// The reason why a name has no address.
    package struct Failure: Error, Hashable, CustomStringConvertible {
        package let description: String

        /// The name does not exist.
        package static let unknown = Failure(description: "the host name is not known")
        /// The name server is slow or unreachable.
        package static let silent = Failure(
            description: "the name server does not answer: check it, or give an IP address")
        /// The process has no thread for a further look-up.
        static let busy = Failure(
            description: "too many look-ups of host names wait: check the name server")
    }

    private struct Name {
        var lastGood: [SocketAddress]?
        /// The start of the newest look-up.
        var askedAt = NIODeadline.distantPast
        var isAsking = false
        /// The callers that wait for the look-up, by their tickets.
        var waiters: [Int: EventLoopPromise<[SocketAddress]>] = [:]

        func fallback(after failure: Failure) -> Answer {
            lastGood.map(Answer.success) ?? .failure(failure)
        }
    }

    /// The names of this process, from the resolver of the system.
    package static let system = HostNames(lookUp: askSystem)

    private let lookUp: @Sendable (String) -> Answer
    private let patience: TimeAmount
    private let namesMax: Int
    private let names = Locked<[String: Name]>([:])
    private let tickets = Atomic(0)

    /// - Parameters:
    ///   - patience: the age of a look-up from which callers take the last good addresses.
    ///   - namesMax: the largest number of remembered names, and so of threads.
    ///   - lookUp: finds the addresses of a name, and may block.
    package init(
        patience: TimeAmount = .milliseconds(100), namesMax: Int = 1_024,
        lookUp: @escaping @Sendable (String) -> Answer
    ) {
        self.patience = patience
        self.namesMax = namesMax
        self.lookUp = lookUp
    }

    /// Returns the addresses of `host`, or a ``Failure``, after at most `limit`. A later answer of
    /// the name server serves the next call.
    package func addresses(of host: String, within limit: TimeAmount, on loop: any EventLoop)
        -> EventLoopFuture<[SocketAddress]>
    {
        if let literal = try? SocketAddress(ipAddress: host, port: 0) {
            return loop.submit { [literal] }
        }
        let promise = loop.makePromise(of: [SocketAddress].self)
        let ticket = tickets.add(1, ordering: .relaxed).newValue
        guard let (fallbackAt, isFirst) = enqueue(promise, ticket, for: host) else {
            promise.fail(Failure.busy)
            return promise.futureResult
        }
        let timer = loop.scheduleTask(deadline: min(.now() + limit, fallbackAt)) {
            self.endWait(ticket, for: host)
        }
        if isFirst, !OwnThread.start({ self.finish(host, with: self.lookUp(host)) }) {
            finish(host, with: .failure(.busy))
        }
        return promise.futureResult.always { _ in timer.cancel() }
    }

    /// Adds a waiter. The first waiter must start the look-up. Returns nil if the table is full.
    private func enqueue(
        _ waiter: EventLoopPromise<[SocketAddress]>, _ ticket: Int, for host: String
    )
        -> (fallbackAt: NIODeadline, isFirst: Bool)?
    {
        names.withLock { names in
            if names[host] == nil, names.count >= namesMax {
                let idle = names.lazy.filter { !$0.value.isAsking }
                guard let oldest = idle.min(by: { $0.value.askedAt < $1.value.askedAt }) else {
                    return nil
                }
                names[oldest.key] = nil
            }
            var name = names.removeValue(forKey: host) ?? Name()
            let isFirst = !name.isAsking
            if isFirst { (name.isAsking, name.askedAt) = (true, .now()) }
            if isPlanted(.lastAddressForgotten) { name.lastGood = nil }
            name.waiters[ticket] = waiter
            names[host] = name
            return (name.lastGood == nil ? .distantFuture : name.askedAt + patience, isFirst)
        }
    }

    private func endWait(_ ticket: Int, for host: String) {
        let (waiter, name) = names.withLock {
            ($0[host]?.waiters.removeValue(forKey: ticket), $0[host] ?? Name())
        }
        waiter?.completeWith(name.fallback(after: .silent).mapError { $0 })
    }

    private func finish(_ host: String, with answer: Answer) {
        let name = names.withLock { names in
            let name = names[host] ?? Name()
            names[host] = Name(
                lastGood: (try? answer.get()) ?? name.lastGood, askedAt: name.askedAt)
            return name
        }
        let result = answer.flatMapError(name.fallback)
        for waiter in name.waiters.values { waiter.completeWith(result.mapError { $0 }) }
    }
}
