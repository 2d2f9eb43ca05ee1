import TenonCore
import TenonPlacement

/// Nodes and tablets that follow the planner. Each change of voters takes two rounds.
struct PlannedCluster {
    var nodes: [Placement.Node] = []
    var tablets: [Placement.Tablet] = []
    /// The replicas that were made since the start.
    private(set) var copies = 0
    private var history = MoveHistory()
    private var now = Instant.zero

    /// Creates the nodes 1, 2, … with these localities.
    init(_ localities: [String]) throws {
        for locality in localities { try join(locality) }
    }

    /// Returns the localities of hosts with these numbers of nodes.
    static func hosts(_ sizes: [Int]) -> [String] {
        sizes.enumerated().flatMap { Array(repeating: "host=h\($0)", count: $1) }
    }

    mutating func join(_ locality: String = "") throws {
        let id = NodeID((nodes.last?.id.rawValue ?? 0) + 1)
        nodes.append(Placement.Node(id: id, locality: try Locality(parsing: locality)))
    }

    /// Adds a tablet with voters on the nodes at `places`. The first of them leads.
    mutating func add(on places: [Int], replicas: Int = 3, policy: Placement.Policy = .init()) {
        let voters = places.sorted().map {
            Member(replica: ReplicaID(UInt64($0) + 1), node: nodes[$0].id)
        }
        let tablet = Placement.Tablet(
            id: TabletID(UInt64(tablets.count) + 2), replicas: replicas, voters: voters,
            nextReplica: ReplicaID(1_000), leader: nodes[places[0]].id, policy: policy)
        tablets.append(tablet)
    }

    /// Adds tablets with a voter on each node, as founders make them.
    mutating func found(_ count: Int, replicas: Int = 3, policy: Placement.Policy = .init()) {
        for number in 0..<count {
            let places = nodes.indices.map { ($0 + number) % nodes.count }
            add(on: places, replicas: replicas, policy: policy)
        }
    }

    /// Runs a round, and returns whether it had steps.
    @discardableResult
    mutating func round() -> Bool {
        let placement = Placement(nodes: nodes, tablets: tablets)
        let steps = placement.steps(&history, now: now)
        now = now + .seconds(1)
        for step in steps { take(step) }
        return !steps.isEmpty
    }

    /// Runs rounds until the planner rests, even after its limits have expired.
    ///
    /// - Returns: whether the planner has come to rest.
    mutating func settle() -> Bool {
        var quiet = 0
        for _ in 0..<2_000 where quiet < 3 {
            quiet = round() ? 0 : quiet + 1
            if quiet > 0 { now = now + MoveHistory.window }
        }
        return quiet == 3
    }

    private mutating func take(_ step: Placement.Step) {
        func place(_ id: TabletID) -> Int { Int(id.rawValue) - 2 }
        switch step {
        case .retarget(let id, let target, _, let next):
            (tablets[place(id)].target, tablets[place(id)].nextReplica) = (target, next)
        case .settled(let id): tablets[place(id)].target = []
        case .transfer(let id, let node): tablets[place(id)].leader = node
        case .keepLearners: break
        case .advance(let id):
            var tablet = tablets[place(id)]
            copies += tablet.newcomers.count
            tablet.voters = tablet.target
            if !tablet.voters.contains(where: { $0.node == tablet.leader }) {
                tablet.leader = tablet.voters[0].node
            }
            tablets[place(id)] = tablet
        }
    }

    /// The nodes of each tablet's voters.
    var voters: [[Placement.Node]] {
        tablets.map { tablet in
            nodes.filter { node in tablet.voters.contains { $0.node == node.id } }
        }
    }

    private var staying: [NodeID] { nodes.filter { $0.keepsReplicas && $0.isAlive }.map(\.id) }

    /// For each working node, the number of nodes with which it shares a tablet.
    var peers: [Int] {
        let sets = Set(tablets.map { Set($0.voters.map(\.node)) })
        return staying.map { id in
            Set(sets.filter { $0.contains(id) }.joined()).subtracting([id]).count
        }
    }

    var replicas: [Int] {
        staying.map { id in tablets.count { $0.voters.contains { $0.node == id } } }
    }

    var leaders: [Int] { staying.map { id in tablets.count { $0.leader == id } } }
}

extension [Int] {
    /// The difference between the largest and the smallest number.
    var spread: Int { (self.max() ?? 0) - (self.min() ?? 0) }
}
