import TenonCore
import TenonPlacement
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDirectory

/// Draws a layout, disks, failures and orders, and checks Rules R6 and R7 after each step.
///
/// The checks use ``Survival``, and not the planner's judge.
private struct DrawnHistory {
    private var cluster: ModelCluster
    private var random: SeededGenerator
    private let cities: [String]
    private let unit: Int
    /// Whether an order has given up survival that no policy promises.
    private var isForced = false
    /// The tablets whose last manual move was forced, or not.
    private var moved: [TabletID: Bool] = [:]
    private var log: [String] = []
    private(set) var violations: [String] = []
    private(set) var changes = 0

    init(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let cities = Array(["a", "b", "c"].prefix(random.pick([1, 2, 3, 3])))
        var places = (0..<3 + Int(random.below(4))).map { Self.place($0, cities, &random) }
        // In every fourth history, the first hosts have two nodes each (Rule G4).
        if seed % 4 == 3 {
            let hosts = places.prefix(3).enumerated().map { "\($1)/h\($0)" }
            places = hosts + hosts + places.dropFirst(3).prefix(1)
        }
        // Nodes report their disks in two ways, below and above some gibibytes.
        unit = random.pick([4 << 20, 16 << 30])
        (cluster, self.cities, self.random) = (try ModelCluster(places), cities, random)
        log = ["nodes at \(places)"]
    }

    private static func place(_ number: Int, _ cities: [String], _ random: inout SeededGenerator)
        -> String
    {
        let city =
            number < cities.count && random.below(4) > 0 ? cities[number] : random.pick(cities)
        return "\(city)/\(city)\(random.below(3))"
    }

    mutating func run(events: Int) throws {
        for number in 0..<events where violations.isEmpty {
            try number < 3 ? create() : happen()
            // Some events interrupt the work of the event before.
            let isInterrupted = number < events - 1 && random.below(4) == 0
            var cluster = cluster
            try cluster.settle(seconds: isInterrupted ? Int(random.below(3)) : 70) { check(&$0) }
            self.cluster = cluster
            if !isInterrupted { checkEnds() }
        }
    }

    // MARK: Events

    private mutating func happen() throws {
        let nodes = cluster.directory.nodes
        let node = random.pick(nodes)
        let other = random.pick(nodes)
        switch random.below(18) {
        case 0, 1: try create()
        case 2, 3: try give(.drain(node: node.name))
        case 4: try give(.undrain(node: node.name))
        case 5: try give(.remove(node: node.name, replacement: nil))
        case 6, 7, 15:
            // The replacement is often a new node.
            if random.below(2) == 0 { try join() }
            let new = cluster.directory.nodes.last ?? other
            try give(.remove(node: node.name, replacement: new.name))
        case 8:
            let tablet = random.pick(cluster.directory.tablets)
            let from = tablet.voters.first.flatMap { cluster.directory.node($0.node) } ?? node
            try give(.moveReplica(tablet.id, from: from.name, to: other.name))
        case 9:
            let name = random.pick(cluster.directory.keyspaces).name
            try give(.alterKeyspace(name: name, settings()))
        case 10:
            let order = SiteOrder(random.pick(SiteOrder.Action.allCases), random.pick(node.sites))
            try give(.site(order))
        case 11: try join()
        case 12, 13:
            let condition: ModelCluster.Condition = random.pick([.well, .slow, .stalled, .down])
            log.append("\(node.name) is \(condition)")
            cluster.set(condition, node.id.rawValue)
        case 14:
            log.append("\(node.name) and \(other.name) are cut, and the directory has a new leader")
            if node != other { cluster.cuts = [[node.id, other.id]] }
            cluster.changeLeader()
        default:
            try shrinkDisks()
            try give(.remove(node: node.name, replacement: nil))
        }
    }

    private mutating func join() throws {
        guard cluster.directory.nodes.count < 9 else { return }
        let place = Self.place(3, cities, &random)
        log.append("a node joins at \(place)")
        try cluster.join(at: place)
    }

    private mutating func shrinkDisks() throws {
        for node in cluster.directory.nodes {
            let free = 2 * ModelCluster.reserve + unit * Int(random.below(6))
            let capacity = cluster.used(node.id) + free
            cluster.hosts[node.id]?.capacity = capacity
            log.append("\(node.name) has space for \(free / unit)")
        }
        // The directory learns of the space before the next step.
        cluster.report()
    }

    private mutating func settings() -> KeyspaceSettings {
        KeyspaceSettings(
            replicas: random.pick([3, 3, 3, 5]), survive: random.pick([.node, .dc, .city, .city]),
            homes: random.below(5) == 0 ? [.init(prefix: Bytes(), city: random.pick(cities))] : [],
            acknowledgement: random.below(8) == 0 ? .dc : nil)
    }

    private mutating func create() throws {
        let name = "k\(log.count)"
        if try !give(.createKeyspace(name: name, settings())) {
            try give(.createKeyspace(name: name, KeyspaceSettings()))
        }
        // A keyspace is filled at once, if the disks are large.
        guard let id = cluster.directory.keyspace(named: name)?.id,
            cluster.hosts.values.allSatisfy({ $0.capacity == ModelCluster.Host().capacity })
        else { return }
        cluster.sizes[id] = unit * Int(1 + random.below(2))
    }

    @discardableResult
    private mutating func give(_ plain: DirectoryOrder) throws -> Bool {
        var (order, forces) = (plain, false)
        switch plain {
        case .remove, .site, .moveReplica, .drain: forces = random.below(8) == 0
        default: break
        }
        if forces { order = .forced(plain) }
        let refusal = try cluster.give(order)
        log.append("\(refusal == nil ? "accepted" : "refused"): \(order)")
        guard refusal == nil else { return false }
        if case .moveReplica(let id, _, _) = plain { moved[id] = forces }
        // No order has to make up for a node that is already lost.
        let leaving = cluster.directory.nodes.filter { $0.state == .leaving }
        if !leaving.isEmpty, forces || leaving.contains(where: { !cluster.writes($0.id) }) {
            isForced = true
        }
        return true
    }

    // MARK: Checks

    private mutating func fail(_ kind: String, _ detail: String) {
        violations.append(([kind + ": " + detail] + log).joined(separator: "\n  "))
    }

    private mutating func check(_ cluster: inout ModelCluster) {
        for change in exchange(&cluster.changes, with: []) {
            changes += 1
            check(change, in: cluster)
        }
        for node in cluster.directory.nodes
        where cluster.used(node.id) > (cluster.hosts[node.id]?.capacity ?? 0) - ModelCluster.reserve
        {
            fail("filled disk", node.name)
        }
    }

    private mutating func check(_ change: ModelCluster.Change, in cluster: ModelCluster) {
        let directory = cluster.directory
        let (old, new) = (change.before.voters.map(\.node), change.voters.map(\.node))
        let text = "tablet \(change.before.id) from \(old) to \(new)"
        let staying = directory.nodes.count { $0.state != .leaving }
        if new.count < min(3, staying - (1 - staying % 2)), new.count < old.count || old.isEmpty {
            return fail("too few voters", text)
        }
        guard !old.isEmpty else { return }
        func margin(_ voters: [NodeID]) -> Int {
            voters.count { cluster.writes($0) && directory.node($0)?.state != .draining }
                - voters.count / 2
        }
        if new.count >= old.count, margin(new) < margin(old) { fail("fewer working voters", text) }
        let removed = old.filter { !new.contains($0) }.compactMap(directory.node)
        guard let keyspace = directory.keyspace(change.before.keyspace),
            moved[change.before.id] != true, !directory.nodes.contains(where: \.yieldsMajority),
            !removed.contains(where: { $0.state == .leaving && !cluster.writes($0.id) })
        else { return }
        let (before, after) = (
            Reach(old, keyspace.policy, directory), Reach(new, keyspace.policy, directory)
        )
        let promised = keyspace.policy.survive
        if before.survives(promised), !after.survives(promised), !isForced {
            return fail("promise broken", text)
        }
        guard old.count == new.count, keyspace.policy.homes.isEmpty, before.survives(promised),
            change.before.acknowledgement.rule == keyspace.policy.acknowledgement, !isForced,
            removed.allSatisfy({ cluster.writes($0.id) && $0.state != .draining })
        else { return }
        if FailureLevel.allCases.contains(where: { before.survives($0) && !after.survives($0) }) {
            fail("survives less", text)
        }
        let isBalance =
            moved[change.before.id] == nil && removed.allSatisfy { $0.state == .serving }
        if isBalance, !after.fatal(.city).isSubset(of: before.fatal(.city)) {
            fail("further city", text)
        }
    }

    /// Checks that all work has ended, or names its obstacle.
    private mutating func checkEnds() {
        let directory = cluster.directory
        for tablet in directory.tablets {
            let isLeft = tablet.voters.contains { directory.node($0.node)?.state == .leaving }
            guard isLeft || tablet.voters.isEmpty || !tablet.isSettled,
                !directory.obstacles.contains(where: { $0.keyspace == tablet.keyspace }),
                !cluster.hasJustBegun(tablet)
            else { continue }
            fail("silent obstacle", "\(tablet), \(directory.obstacles)")
        }
    }
}

/// The losses that a set of voters survives.
private struct Reach {
    private let survival: Survival

    init(_ voters: [NodeID], _ policy: PlacementPolicy, _ directory: Directory) {
        let nodes = directory.nodes.map {
            Topology.Node(
                id: $0.id, name: $0.name,
                locality: (try? Locality(parsing: $0.locality)) ?? .unknown)
        }
        survival = Survival(
            voters: voters, acknowledgement: policy.acknowledgement, in: Topology(nodes))
    }

    func fatal(_ level: FailureLevel) -> Set<FailureDomain> {
        Set(survival.losses(at: level).filter { $0.verdict != .byItself }.map(\.domain))
    }

    func survives(_ level: FailureLevel) -> Bool { fatal(level).isEmpty }
}

@Suite(.needs(.optimisedEngine)) struct OrderPropertyTests {
    @Test(arguments: 0..<40)
    func `no order or move weakens a keyspace, fills a disk, or hangs in silence`(seed: Int) throws
    {
        var history = try DrawnHistory(seed: UInt64(seed))
        try history.run(events: 14)
        #expect(history.violations.isEmpty, "\(history.violations.first ?? "")")
        #expect(history.changes >= 3)
    }
}

extension SeededGenerator {
    fileprivate mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int(below(UInt64(values.count)))]
    }
}
