import TenonCore
import TenonWaiting

/// Decides whether a request starts, waits or is refused (Rules Q1 and Q2).
///
///     let flow = admission.flow(…)
///     admission.start(cost, in: flow, now: now)       a ticket, or else:
///     admission.enqueue(item, …)                      the request waits, or is refused
///     admission.takeStartable(now: now)               in each turn
///     admission.finish(ticket, isServed: true)        with each answer
///
/// A flow may always use its share of the window, and may borrow while the window has space.
/// Docs/Design/Overload.md gives the reasons.
struct Admission<Item> {
    /// The reason why a request cannot start in time.
    struct Excess: Hashable {
        /// The time that the waiting requests of its flow need.
        let wait: TimeSpan
        /// Whether the keyspace's rate is the cause, and not the node's capacity.
        let isOverRate: Bool
    }

    private typealias LookUp = (connection: ConnectionID, keyspace: KeyspaceID, flow: Int)

    /// The cost of the reads that the heaviest of several busy keyspaces starts in a turn. Tablets
    /// serve their reads in equal turns, so shares of the window alone would not weigh reads.
    private static var readsPerTurn: Int { 128 }
    /// The refusals from which a keyspace counts as far above its rate.
    private static var floodRefusals: Int { 64 }

    private let waitMax: TimeSpan
    private let period: TimeSpan
    private var nextPeriod = Instant.zero
    private var window: AdmissionWindow
    private var flows = AdmissionFlows<Item>()
    private var tenants: [KeyspaceID: Tenant] = [:]
    /// The tenants with waiting requests.
    private var backlog: [Tenant] = []
    /// The last look-ups. Most requests follow a request of the same connection.
    private var lastRead: LookUp?
    private var lastWrite: LookUp?
    /// Whether a waiting request may be able to start.
    private(set) var wantsTurn = false
    /// The time at which a rate lets the next waiting request start.
    private(set) var nextDeadline = Instant.distantFuture

    init(waitMax: TimeSpan, windowMin: Int) {
        self.waitMax = waitMax
        period = max(.milliseconds(500), waitMax * 2)
        window = AdmissionWindow(sizeMin: windowMin, span: waitMax / 2)
    }

    var hasWaiting: Bool { !backlog.isEmpty }
    var windowSize: Int { window.size }
    var runningCost: Int { flows.running }

    func waitingCount(in keyspace: KeyspaceID) -> Int { tenants[keyspace]?.waitingCount ?? 0 }

    // MARK: Keyspaces

    /// Sets the weights of all keyspaces, and this node's time between two of their requests.
    mutating func adopt(
        _ keyspaces: [(id: KeyspaceID, weight: Int, interval: TimeSpan?)], now: Instant
    ) {
        var current: [KeyspaceID: Tenant] = [:]
        for (id, weight, interval) in keyspaces {
            let tenant = tenants[id] ?? Tenant()
            tenant.weight = isPlanted(.weightIgnored) ? 1 : weight
            tenant.rate.set(interval: interval, now: now)
            current[id] = tenant
        }
        // A tablet can serve before its node's copy of the directory has the keyspace.
        tenants = current.merging(tenants.filter { $0.value.flowCount > 0 }) { new, _ in new }
        flows.recount()
        wantsTurn = hasWaiting
    }

    /// Changes this node's part of a keyspace's rate.
    func set(interval: TimeSpan, of keyspace: KeyspaceID, now: Instant) {
        tenants[keyspace]?.rate.set(interval: interval, now: now)
    }

    /// Returns the requests that a keyspace's rate has counted since the last call; nil if the
    /// keyspace has wanted more.
    func takeDemand(of keyspace: KeyspaceID) -> UInt64? {
        guard let tenant = tenants[keyspace] else { return 0 }
        defer { tenant.demand = (0, false) }
        return tenant.demand.isUnmet ? nil : tenant.demand.requests
    }

    // MARK: Arrivals

    /// Returns the flow of a request.
    mutating func flow(
        of principal: @autoclosure () -> String, on connection: ConnectionID,
        in keyspace: KeyspaceID, isWrite: Bool
    ) -> Int {
        if let last = isWrite ? lastWrite : lastRead, last.connection == connection,
            last.keyspace == keyspace
        {
            return last.flow
        }
        let name = isPlanted(.principalsShareQueue) ? "" : principal()
        let known = tenants[keyspace]
        let tenant = known ?? Tenant()
        if known == nil { tenants[keyspace] = tenant }
        let flow = flows.place(
            of: .init(keyspace: keyspace, isWrite: isWrite, principal: name), in: tenant)
        let found: LookUp = (connection, keyspace, flow)
        if isWrite { lastWrite = found } else { lastRead = found }
        return flow
    }

    /// Starts a request; nil if the request cannot start now.
    mutating func start(_ cost: Int, in flow: Int, now: Instant) -> AdmissionTicket? {
        guard flows.all[flow].waitingCost == 0, hasSpace(flow, borrowing: .max) else { return nil }
        if flows.all[flow].hasRate {
            let tenant = flows.all[flow].tenant
            guard tenant.turns.isEmpty, tenant.rate.nextStart <= now else { return nil }
            tenant.useRate(now: now)
        }
        return flows.start(cost, in: flow)
    }

    /// Starts `count` requests of the smallest cost; nil unless each of them could start now. A rate
    /// counts only single requests.
    mutating func start(together count: Int, in flow: Int) -> AdmissionTicket? {
        guard flows.all[flow].waitingCost == 0, !flows.all[flow].hasRate,
            flows.running + count <= window.size
                || flows.all[flow].running + count <= flows.share(of: flow, in: window.size)
        else { return nil }
        return flows.start(count, in: flow)
    }

    private func hasSpace(_ flow: Int, borrowing bound: Int) -> Bool {
        let running = flows.all[flow].running
        return flows.running < window.size && running < bound
            || running < flows.share(of: flow, in: window.size)
    }

    /// Lets a request wait for its turn. Returns the excess if the wait would be too long.
    mutating func enqueue(
        _ item: @autoclosure () -> Item, cost: Int, in flow: Int, timeout: TimeSpan, now: Instant
    ) -> Excess? {
        let (tenant, excess) = (flows.all[flow].tenant, excess(of: flow, now: now))
        if excess.isOverRate { tenant.demand.isUnmet = true }
        // The other half of the timeout is for the request's work, or for the way of its refusal.
        guard excess.wait <= min(waitMax, timeout / 2) else {
            tenant.refusedCount += 1
            return excess
        }
        if flows.all[flow].queue.isEmpty {
            if tenant.turns.isEmpty {
                backlog.append(tenant)
                tenant.refusedCount = 0
            }
            tenant.turns.append(flow)
            flows.all[flow].drain.begin(now: now)
        }
        let expiry = now + min(waitMax * 2, timeout / 2)
        flows.all[flow].queue.append(.init(item: item(), cost: cost, expiry: expiry))
        flows.all[flow].waitingCost += cost
        tenant.waitingCount += 1
        return nil
    }

    /// Estimates the wait of a further request of a flow.
    private func excess(of flow: Int, now: Instant) -> Excess {
        let (tenant, count) = (flows.all[flow].tenant, flows.all[flow].queue.count)
        // Each other flow has one turn before each request of this flow.
        let others = tenant.turns.count - (count > 0 ? 1 : 0)
        let forRate = tenant.rate.wait(
            behind: min(tenant.waitingCount, count + others * (count + 1)), now: now)
        let forSpace = flows.all[flow].drain.time(
            for: flows.all[flow].waitingCost,
            slowest: period * 2 / flows.share(of: flow, in: window.size))
        let isOverRate = forRate > .zero && (hasSpace(flow, borrowing: .max) || forRate > forSpace)
        // A queue that an outage has stopped seems endless, but its requests expire within a period.
        return Excess(wait: isOverRate ? forRate : min(forSpace, period), isOverRate: isOverRate)
    }

    /// Frees the place of a request.
    mutating func finish(_ ticket: AdmissionTicket, isServed: Bool) {
        flows.finish(ticket)
        if isServed { window.note(served: Int(ticket.cost)) }
        if hasWaiting { wantsTurn = true }
    }

    // MARK: Turns

    /// Removes and returns the waiting requests that start now.
    ///
    /// - Complexity: O(flows with waiting requests + started requests).
    mutating func takeStartable(now: Instant) -> [(item: Item, ticket: AdmissionTicket)] {
        (wantsTurn, nextDeadline) = (false, .distantFuture)
        var started: [(item: Item, ticket: AdmissionTicket)] = []
        let rivals = backlog.filter { $0.rate.wait(behind: $0.waitingCount, now: now) == .zero }
        let weights = rivals.reduce(0) { $0 + $1.weight }
        let heaviest = rivals.reduce(1) { max($0, $1.weight) }
        for tenant in backlog {
            let reads = max(1, Self.readsPerTurn * min(tenant.weight, heaviest) / heaviest)
            tenant.readCredit = rivals.count > 1 ? min(0, tenant.readCredit) + reads : .max
            let part = window.size * tenant.weight / max(weights, tenant.weight)
            if nextStart(of: tenant) <= now {
                let bound = part / tenant.turns.count
                takeTurns(of: tenant, borrowing: bound, now: now, into: &started)
            }
            if !tenant.turns.isEmpty, case let next = nextStart(of: tenant), next > now {
                nextDeadline = min(nextDeadline, next)
            }
        }
        backlog.removeAll { $0.turns.isEmpty }
        return started
    }

    /// A keyspace far above its rate starts requests in groups, which share an entry and a sync.
    private func nextStart(of tenant: Tenant) -> Instant {
        tenant.refusedCount < Self.floodRefusals
            ? tenant.rate.nextStart : tenant.rate.nextGroup(delayMax: waitMax / 4)
    }

    /// Starts one request of each flow in turn, until the rate is used or no flow has space.
    private mutating func takeTurns(
        of tenant: Tenant, borrowing bound: Int, now: Instant,
        into started: inout [(item: Item, ticket: AdmissionTicket)]
    ) {
        var passed: [Int] = []
        while !tenant.turns.isEmpty, tenant.rate.nextStart <= now {
            let flow = tenant.turns.removeFirst()
            let (isRead, fits) = (!flows.all[flow].key.isWrite, hasSpace(flow, borrowing: bound))
            guard fits, !isRead || tenant.readCredit > 0 else {
                if fits { wantsTurn = true }
                flows.all[flow].drain.note(started: 0, now: now)
                passed.append(flow)
                continue
            }
            let next = flows.all[flow].queue.removeFirst()
            flows.all[flow].waitingCost -= next.cost
            flows.all[flow].drain.note(started: next.cost, now: now)
            tenant.waitingCount -= 1
            tenant.useRate(now: now)
            if isRead { tenant.readCredit -= next.cost }
            started.append((next.item, flows.start(next.cost, in: flow)))
            if !flows.all[flow].queue.isEmpty { tenant.turns.append(flow) }
        }
        tenant.turns.append(contentsOf: passed)
    }

    /// Adapts the window. Removes and returns the requests that have waited too long, because their
    /// queue was slower than estimated.
    ///
    /// - Complexity: O(flows + waiting requests).
    mutating func runUpkeep(now: Instant, lag: TimeSpan = .zero) -> [(item: Item, excess: Excess)] {
        window.update(now: now, lag: lag)
        if now >= nextPeriod {
            (nextPeriod, lastRead, lastWrite) = (now + period, nil, nil)
            flows.beginPeriod()
        }
        var late: [(item: Item, excess: Excess)] = []
        for tenant in backlog {
            for flow in (0..<tenant.turns.count).map({ tenant.turns[$0] }) {
                let expired = flows.all[flow].queue.remove { $0.expiry < now }
                flows.all[flow].waitingCost -= expired.reduce(0) { $0 + $1.cost }
                tenant.waitingCount -= expired.count
                let excess = excess(of: flow, now: now)
                late += expired.map { ($0.item, excess) }
            }
            _ = tenant.turns.remove { flows.all[$0].queue.isEmpty }
        }
        backlog.removeAll { $0.turns.isEmpty }
        (wantsTurn, nextDeadline) = (hasWaiting, .distantFuture)
        return late
    }
}

extension Tenant {
    fileprivate func useRate(now: Instant) {
        rate.use(now: now)
        demand.requests += 1
    }
}
