package import TenonCore
package import TenonPeerWire
package import TenonWaiting
package import TenonWire

/// Applies the queues and the quotas of a node to the requests of clients (Rules Q1 to Q3).

package final class RequestAdmission {
    typealias Excess = Admission<QueuedRequest>.Excess

    /// The cost of the running requests from which snapshots yield.
    private static let busyCost = 64

    private var surveys = SurveyBudgets()
    private var queues: Admission<QueuedRequest>
    package private(set) var quotas = QuotaLedger()

    init(waitMax: TimeSpan, windowMin: Int) {
        queues = Admission(waitMax: waitMax, windowMin: windowMin)
    }

    package var hasWaiting: Bool { queues.hasWaiting }
    /// Whether a waiting request may be able to start.
    package var wantsTurn: Bool { queues.wantsTurn }
    /// The time at which a rate lets the next waiting request start.
    package var nextDeadline: Instant { queues.nextDeadline }

    /// The load of a node.
    package enum Load {
        /// The node serves requests, or stores the entries of other leaders.
        case light
        /// Many requests are running.
        case busy
        /// Requests wait for space in the window.
        case full
    }

    /// The load to which snapshots yield; nil if there is little.
    package var pressure: Load? {
        if hasWaiting, queues.runningCost >= queues.windowSize / 2 { return .full }
        return queues.runningCost >= Self.busyCost ? .busy : nil
    }

    // MARK: Requests

    /// Starts a request. Returns false if the caller must enqueue the request instead.
    func start(
        _ request: Request, of tenant: KeyspaceID, for waiter: inout RequestWaiter, now: Instant
    ) -> Bool {
        let keyspace = request.header.keyspace
        guard !waiter.ticket.isHeld, !keyspace.isSystem, let cost = request.body.admissionCost,
            !isPlanted(.admissionOff)
        else { return true }
        let flow = flow(of: waiter.client, in: tenant, isWrite: waiter.kind.isWrite)
        guard let ticket = queues.start(cost, in: flow, now: now) else { return false }
        waiter.ticket = ticket
        return true
    }

    /// Starts all requests of a batch; nil if they must take their turns one by one.
    package func start(_ batch: RequestBatch, of client: ClientConnection) -> AdmissionTicket? {
        let flow = flow(of: client.account, in: batch.header.keyspace, isWrite: batch.kind.isWrite)
        let cost = batch.members.cost(areTransactions: batch.kind == .transactions)
        return queues.start(together: cost, in: flow)
    }

    /// Lets a request wait for its turn. Returns the excess if the wait would be too long.
    func enqueue(_ request: Request, of tenant: KeyspaceID, _ waiter: RequestWaiter, now: Instant)
        -> Excess?
    {
        let header = request.header
        let flow = flow(of: waiter.client, in: tenant, isWrite: waiter.kind.isWrite)
        return queues.enqueue(
            QueuedRequest(request: request, waiter: waiter), cost: request.body.admissionCost ?? 1,
            in: flow, timeout: .milliseconds(Int(header.timeoutMilliseconds)), now: now)
    }

    private func flow(of client: ClientAccount, in keyspace: KeyspaceID, isWrite: Bool) -> Int {
        queues.flow(of: client.caller.principal.name, on: client.id, in: keyspace, isWrite: isWrite)
    }

    /// Removes and returns the waiting requests that start now.
    func takeStartable(now: Instant) -> [(item: QueuedRequest, ticket: AdmissionTicket)] {
        queues.takeStartable(now: now)
    }

    /// Frees the place of a request.
    func finish(_ ticket: AdmissionTicket, isServed: Bool) {
        queues.finish(ticket, isServed: isServed)
    }

    /// Removes and returns the requests that have waited too long.
    func runUpkeep(now: Instant, lag: TimeSpan) -> [(item: QueuedRequest, excess: Excess)] {
        surveys.forgetIdle(now: now)
        return queues.runUpkeep(now: now, lag: lag)
    }

    /// Counts the work for a status or a directory. Returns a refusal if the budget is spent.
    package func surveyRefusal(costing work: TimeSpan, by caller: Caller, now: Instant) -> Refusal?
    {
        guard !isPlanted(.sideRequestsUnbounded),
            let wait = surveys.take(work, for: caller.principal.name, now: now)
        else { return nil }
        return Refusal(
            .overloaded, "too many requests for the status or the directory: ask less often",
            retryAfterMilliseconds: UInt32(clamping: wait.wholeMilliseconds + 20))
    }

    // MARK: Quotas

    /// Takes up the quotas of a new copy of the directory.
    package func adopt(_ directory: Directory, now: Instant) {
        quotas.adopt(directory)
        adoptQueues(of: directory, now: now)
    }

    /// Does the same for a directory that differs from the last one only in keyspaces, and in these
    /// tablets.
    package func follow(
        changed: [TabletDescriptor], removed: [TabletID], in directory: Directory, now: Instant
    ) {
        quotas.follow(changed: changed, removed: removed, in: directory)
        adoptQueues(of: directory, now: now)
    }

    private func adoptQueues(of directory: Directory, now: Instant) {
        let keyspaces = directory.keyspaces.map {
            (id: $0.id, weight: Int($0.quota.weight), interval: quotas.interval(of: $0.id))
        }
        queues.adopt(keyspaces, now: now)
    }

    /// Whether any keyspace has a quota of bytes.
    package var limitsBytes: Bool { quotas.limitsBytes }

    /// Whether a keyspace has as much data as its quota allows.
    package func isFull(_ keyspace: KeyspaceID) -> Bool {
        quotas.limitsBytes && quotas.refusal(in: keyspace) != nil
    }

    /// Returns a refusal if a write adds data to a full keyspace; nil otherwise.
    package func quotaRefusal(of command: Bytes, in keyspace: KeyspaceID, by caller: Caller)
        -> Refusal?
    {
        guard limitsBytes, let refusal = quotas.refusal(in: keyspace) else { return nil }
        var reader = ByteReader(command)
        guard let operation = (try? Command(from: &reader))?.operation else { return nil }
        let isSteward = [Verb.write, .export].allSatisfy {
            caller.rights.allows($0, from: Bytes(), to: nil, in: keyspace)
        }
        return switch QuotaReserve.need(of: operation) {
        case .nothing: nil
        case .reserve: isSteward && quotas.hasReserve(in: keyspace) ? nil : refusal
        case .quota: refusal
        }
    }

    /// Measures this node's use of the quotas, if a report is due.
    package func reportUse(now: Instant, size: (TabletID) -> QuotaUse.Size?) -> QuotaUse {
        quotas.report(on: queues, now: now, size: size)
    }

    /// Notes the report of another node.
    package func note(_ use: QuotaUse, of node: NodeID, now: Instant) {
        quotas.note(use, of: node, now: now)
    }

    /// Returns the tablets of full keyspaces, if their flush is due.
    package func takeTabletsToFlush(now: Instant) -> [TabletID] {
        quotas.takeTabletsToFlush(now: now)
    }

    /// Adds the state of the queues and the quotas to a reading.
    package func report(to metrics: inout NodeMetrics) {
        metrics.admissionWindow = queues.windowSize
        metrics.admissionRunning = queues.runningCost
        for index in metrics.keyspaces.indices {
            guard let id = metrics.keyspaces[index].id else { continue }
            metrics.keyspaces[index].queued = queues.waitingCount(in: id)
            metrics.keyspaces[index].quotaBytes = quotas.bytes(of: id)
        }
    }
}

/// A request that has passed the access rules, and waits in the ``Admission``.
package struct QueuedRequest {
    package internal(set) var request: Request
    package internal(set) var waiter: RequestWaiter

    /// Gives the request its place, and takes the wait off its timeout.
    /// - Returns: false if the client no longer waits.
    mutating func begin(with ticket: AdmissionTicket, now: Instant) -> Bool {
        waiter.ticket = ticket
        let waited = UInt32(clamping: now.since(waiter.arrivedAt).wholeMilliseconds)
        guard waited < request.header.timeoutMilliseconds, waiter.client.isOpen else {
            return false
        }
        request.header.timeoutMilliseconds -= waited
        return true
    }
}

extension Admission.Excess {
    /// The answer for the client.
    var refusal: Refusal {
        Refusal(
            .overloaded,
            isOverRate
                ? "the keyspace is over its --max-rate: send less, or raise the quota"
                : "the node's queue is full: send less, or add nodes",
            retryAfterMilliseconds: UInt32(clamping: wait.wholeMilliseconds + 1))
    }
}

extension RequestBody {
    /// The estimated work, in units of a small put; nil for a request that never waits for a turn.
    var admissionCost: Int? {
        let extra: Int
        switch self {
        case .get, .lifetime: return 1
        case .write(let command):
            return AdmissionTicket.cost(
                ofBytes: command.count, isTransaction: RequestKind(self) == .txn)
        // Reads cost as much as in the turn of their tablet (``PendingRead/cost``).
        case .getMany(let keys, _, _): extra = max(0, keys.count - 1)
        case .scan(let scan): extra = max(0, scan.limit) / 16
        case .cut(let cut): extra = (cut.keys.count + cut.ranges.count) / 16
        case .watch: return isPlanted(.sideRequestsUnbounded) ? nil : 1
        case .backup: return isPlanted(.sideRequestsUnbounded) ? nil : 32
        default: return nil
        }
        return min(AdmissionTicket.costMax, 1 + extra)
    }
}
