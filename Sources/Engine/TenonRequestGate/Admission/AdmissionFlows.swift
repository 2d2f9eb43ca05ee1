import TenonCore
import TenonWaiting

/// The state that the flows of one keyspace share.
final class Tenant {
    var weight = 1
    var rate = RateLimit()
    /// The flows with waiting requests, in the order of their turns.
    var turns = FIFO<Int>()
    var waitingCount = 0
    /// The requests that were refused since the queues were last empty.
    var refusedCount = 0
    fileprivate(set) var flowCount = 0
    /// The cost of the reads that may still start in this turn of the node.
    var readCredit = 0
    /// The requests that the rate has counted since the last report, and whether it has delayed one.
    var demand = (requests: UInt64(0), isUnmet: false)
}

/// The *flows* of a node, and the cost of their running requests. A flow is the reads, or the
/// writes, of one principal in one keyspace.
///
/// A request counts in the period of its start and in the next one. So requests that wait for a
/// lock or a quorum do not keep the window closed.
struct AdmissionFlows<Item> {
    /// The identity of a flow.
    struct Key: Hashable {
        let keyspace: KeyspaceID
        let isWrite: Bool
        var principal: String
    }

    /// A request in the queue of a flow.
    struct Waiting {
        let item: Item
        let cost: Int
        /// The time after which the request is refused.
        let expiry: Instant
    }

    /// The requests of a flow.
    struct Flow {
        let tenant: Tenant
        let key: Key
        var queue = FIFO<Waiting>()
        var waitingCost = 0
        var drain = DrainMeter()
        /// Whether ``Tenant/rate`` has a limit. Most requests then need not look at the tenant.
        fileprivate(set) var hasRate = false
        fileprivate(set) var running = 0
        /// The part of ``running`` that began in the previous period.
        fileprivate var older = 0
        fileprivate var usedIn: UInt16 = 0
        fileprivate var isLiving = true
    }

    /// The number of flows from which further principals of a keyspace share their flows.
    private static var namedMax: Int { 4_096 }

    var all: [Flow] = []
    /// The cost of the running requests of all flows.
    private(set) var running = 0
    private var places: [Key: Int] = [:]
    private var freePlaces: [Int] = []
    /// The sum of the weights of the tenants with flows.
    private var weights = 0
    private var period: UInt16 = 0

    /// Returns the place of a flow, which is valid until the next ``beginPeriod()``.
    mutating func place(of wanted: Key, in tenant: Tenant) -> Int {
        var key = wanted
        if places.count >= Self.namedMax, places[key] == nil { key.principal = "" }
        let place = places[key] ?? add(Flow(tenant: tenant, key: key))
        all[place].usedIn = period
        return place
    }

    private mutating func add(_ flow: Flow) -> Int {
        let place = freePlaces.popLast() ?? all.count
        if place == all.count { all.append(flow) } else { all[place] = flow }
        places[flow.key] = place
        count(place)
        return place
    }

    private mutating func count(_ place: Int) {
        let tenant = all[place].tenant
        if tenant.flowCount == 0 { weights += tenant.weight }
        tenant.flowCount += 1
        all[place].hasRate = tenant.rate.interval != nil
    }

    /// Takes up changed weights and limits of the tenants. - Complexity: O(flows).
    mutating func recount() {
        weights = 0
        for flow in all { flow.tenant.flowCount = 0 }
        for place in all.indices where all[place].isLiving { count(place) }
    }

    /// Returns the part of a window that a flow may use whatever the other flows do.
    func share(of place: Int, in window: Int) -> Int {
        let tenant = all[place].tenant
        return max(1, window * tenant.weight / (weights * tenant.flowCount))
    }

    /// Counts a request as running.
    mutating func start(_ cost: Int, in place: Int) -> AdmissionTicket {
        all[place].running += cost
        running += cost
        return AdmissionTicket(flow: UInt16(place), period: period, cost: UInt16(cost))
    }

    /// Ends a running request.
    mutating func finish(_ ticket: AdmissionTicket) {
        let (place, age) = (Int(ticket.flow), period &- ticket.period)
        guard age < 2 else { return }
        // The number of a period returns after hours, so a very old ticket can look new.
        let counted = age == 0 ? all[place].running - all[place].older : all[place].older
        let cost = min(Int(ticket.cost), counted)
        if age == 1 { all[place].older -= cost }
        all[place].running -= cost
        running -= cost
    }

    /// Stops counting the requests of the previous period, and removes the idle flows.
    mutating func beginPeriod() {
        period &+= 1
        for place in all.indices where all[place].isLiving {
            running -= all[place].older
            all[place].running -= all[place].older
            all[place].older = all[place].running
            guard all[place].running == 0, all[place].queue.isEmpty, period &- all[place].usedIn > 1
            else { continue }
            all[place].isLiving = false
            all[place].queue = FIFO()
            places[all[place].key] = nil
            freePlaces.append(place)
        }
        let sum = all.reduce(0) { $0 + $1.running }
        precondition(running == sum, "the node counts a cost of \(running), and its flows \(sum)")
        recount()
    }
}
