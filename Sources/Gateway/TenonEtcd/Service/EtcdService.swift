import TenonCore
import TenonEtcdMessages

/// A request that has passed its checks.
final class Submission: Sendable {
    let request: EtcdRequest
    let caller: any EtcdCaller
    let permit: Permit
    let use: KeyUse
    private let footprint: Int
    private let total: Locked<Int>

    /// The memory of all requests that wait or run.
    private static let totalBytesMax = 256 << 20

    fileprivate init(
        _ request: EtcdRequest, byteCount: Int, _ caller: any EtcdCaller, _ permit: Permit,
        _ limits: RequestLimits, total: Locked<Int>
    ) throws(EtcdError) {
        let use = try KeyUse(checking: request, byteCount: byteCount, permit, limits)
        let footprint = 2_048 + byteCount + 256 * use.spanCount
        try total.withLock { total throws(EtcdError) in
            guard total + footprint <= Self.totalBytesMax else { throw .tooManyRequests }
            total += footprint
        }
        (self.request, self.caller, self.permit) = (request, caller, permit)
        (self.use, self.footprint, self.total) = (use, footprint, total)
    }

    deinit { total.withLock { [footprint] in $0 -= footprint } }

    /// Whether the request runs beside the executor.
    var isSideRead: Bool { use.isLong && !use.writes }
}

/// The entrance to the executor of one tenure. Any thread may use it.
package final class EtcdService: Sendable {
    /// The version of etcd that the gateway reports by default. kubeadm refuses older ones.
    package static let version = "3.5.24"

    /// The state of the executor, for metrics.
    package struct Figures: Sendable {
        package var term: Int64 = 0
        package var revision: Int64 = 0
        package var compacted: Int64 = 0
        package var liveBytes: Int64 = 0
        package var leases = 0
        package var watches = 0
        package var watchesBehind = 0
        package var requests = 0
        package var commits = 0
        /// The end of the last turn. An idle executor has several turns per second.
        package var lastTurn = ContinuousClock.now
    }

    private struct Queue {
        var waiting: [Submission] = []
        var renewals: [(id: Int64, submission: Submission)] = []
        var isStopped = false
    }

    private let queue = Locked(Queue())
    private let heldBytes = Locked(0)
    private let signal: AsyncStream<Void>.Continuation
    /// Has an element whenever the executor may have work, and ends with the service.
    let signals: AsyncStream<Void>
    private let renewalSignal = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
    /// The same for ``Renewals``.
    var renewalSignals: AsyncStream<Void> { renewalSignal.stream }
    let leaseCovers = LeaseCovers()
    /// The time before which no standby claims the keyspace, because of the owner's last pulse.
    let unchallengedUntil = Locked(ContinuousClock.now)
    let published = Locked(Figures())
    /// The URLs of all running gateways.
    let members = Locked<[String]>([])

    init() { (signals, signal) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1)) }

    /// Returns a service that refuses each request as unavailable.
    package static func stopped() -> EtcdService {
        let service = EtcdService()
        service.stop()
        return service
    }

    package var figures: Figures { published.withLock { $0 } }

    /// Whether the service refuses each request.
    package var isStopped: Bool { queue.withLock { $0.isStopped } }

    /// Takes a request of `byteCount` bytes. The caller gets its answers in the order of its
    /// requests, except that a renewal can pass an earlier one.
    package func submit(
        _ request: EtcdRequest, byteCount: Int, from caller: any EtcdCaller, _ permit: Permit,
        _ limits: RequestLimits = RequestLimits()
    ) throws(EtcdError) {
        let submission = try Submission(
            request, byteCount: byteCount, caller, permit, limits, total: heldBytes)
        // Only the executor can read the keys of a lease.
        var renewed: Int64?
        if case .renew(let renewal) = request, leaseCovers.proves(permit, mayWrite: renewal.id) {
            renewed = renewal.id
        }
        let isFirst = try queue.withLock { queue throws(EtcdError) in
            guard !queue.isStopped else { throw .leaderChanged }
            if let renewed {
                queue.renewals.append((renewed, submission))
                renewalSignal.continuation.yield()
                return false
            }
            queue.waiting.append(submission)
            return queue.waiting.count == 1
        }
        if isFirst { wake() }
    }

    /// Lets the executor look for work.
    package func wake() { signal.yield() }

    /// Removes the waiting requests.
    func take() -> [Submission] { queue.withLock { exchange(&$0.waiting, with: []) } }

    /// Removes the waiting renewals of leases.
    func takeRenewals() -> [(id: Int64, submission: Submission)] {
        queue.withLock { exchange(&$0.renewals, with: []) }
    }

    /// Refuses further requests. The executor ends after the accepted ones.
    func stop() {
        queue.withLock { $0.isStopped = true }
        signal.finish()
        renewalSignal.continuation.finish()
    }
}
