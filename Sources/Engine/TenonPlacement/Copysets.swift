package import TenonCore

/// The few sets of nodes that the tablets of one policy should use as their voters.
///
/// The nodes stand in a ring, in which neighbours are in different places. Each node begins one
/// set, which takes the next nodes that the policy allows:
///
///     hosts   a  b  c  a  b  c  a  b  c
///     ring    1  4  7  2  5  8  3  6  9
///     sets    └─────┘
///                └─────┘  …
///
/// So with three voters, a node shares tablets with four peers in a cluster of any size. Its
/// batches stay dense, and few combinations of failures take a majority. A repair has four sources.
/// Neighbouring sets differ in one node, so the balance can move a tablet from set to set.
///
/// All sets have the lowest ``LayoutCost``, so they never conflict with a policy. Nodes are indexes
/// in the ``VoterLayout``.
package struct Copysets: Sendable {
    /// The smallest cluster with copysets. In a smaller one, a ring has all nodes as peers.
    package static let nodesMin = 6
    /// The fewest tablets that make their voters a copyset.
    private static let tabletsMin = 3

    /// Each set is sorted.
    private var sets: [[Int]] = []
    /// For each node, the indexes of its sets.
    private var setsOfNode: [[Int]] = []

    /// Creates an empty value, which prefers no nodes.
    init() {}

    /// Creates the sets of `count` voters. A short absence of a node does not change them.
    ///
    /// - Parameter used: the number of tablets on each sorted set of voters. A set with half of a
    ///   fair share stays a copyset, so a change of the ring does not move all tablets.
    /// - Complexity: O(nodes · count⁴ + used sets).
    package init(
        of count: Int, in layout: VoterLayout, _ view: PolicyLayout, used: [[Int]: Int] = [:]
    ) {
        guard count > 1, layout.nodes.count >= Self.nodesMin else { return }
        let ring = layout.ring.filter { layout.nodes[$0].staysInUse && view.admits($0) }
        var seats = [Int?](repeating: nil, count: layout.nodes.count)
        for (seat, node) in ring.enumerated() { seats[node] = seat }
        guard let first = view.best(count, isAble: { seats[$0] != nil }, load: { seats[$0] ?? 0 })
        else { return }
        setsOfNode = seats.map { _ in [] }
        let least = view.cost(of: first)
        // Going backwards, each node replaces the most distant member that the policy can spare.
        var members = ring.filter(first.contains)
        for node in ring.reversed() {
            let leaving =
                members.first { $0 == node }
                ?? members.last { old in
                    view.cost(of: members.map { $0 == old ? node : $0 }) <= least
                }
            if let leaving { members = [node] + members.filter { $0 != leaving } }
            add(members.sorted())
        }
        // Tidy: the order does not change a sum.
        let share = max(Self.tabletsMin, used.values.reduce(0, +) / (2 * sets.count))
        for set in used.filter({ $1 >= share }).keys.sorted(by: { $0.lexicographicallyPrecedes($1) }
        )
        where set.allSatisfy({ seats[$0] != nil }) && view.cost(of: set) <= least {
            add(set)
        }
    }

    private mutating func add(_ set: [Int]) {
        guard !setsOfNode[set[0]].contains(where: { sets[$0] == set }) else { return }
        for node in set { setsOfNode[node].append(sets.count) }
        sets.append(set)
    }

    /// Returns the sets of allowed nodes for a tablet that can choose freely, the least loaded first.
    package func ranked(for tablet: TabletID, isAble: (Int) -> Bool, load: (Int) -> Int) -> [[Int]]
    {
        guard !sets.isEmpty else { return [] }
        // With a fixed order among equals, only sets without a common node would get tablets.
        let turn = Int(tablet.rawValue / UInt64(sets.count) % UInt64(sets.count))
        return sets.indices.filter { sets[$0].allSatisfy(isAble) }.map { index in
            (sets[index].reduce(0) { $0 + load($1) }, (index + turn) % sets.count, index)
        }.sorted { $0 < $1 }.map { sets[$0.2] }
    }

    /// Returns the nodes that bring `voters` nearest to a copyset, as one further voter.
    func companions(of voters: [Int]) -> [Int] {
        guard !sets.isEmpty else { return [] }
        var (most, result) = (0, [Int]())
        for voter in voters {
            for index in setsOfNode[voter] {
                let common = sets[index].count(where: voters.contains)
                if common > most { (most, result) = (common, []) }
                guard common == most else { continue }
                for node in sets[index] where !voters.contains(node) && !result.contains(node) {
                    result.append(node)
                }
            }
        }
        return result
    }
}

extension VoterLayout {
    /// All nodes, in an order that spreads each city, datacenter and host evenly.
    fileprivate var ring: [Int] {
        interleaved(Array(nodes.indices), from: isPlanted(.exposedLayoutAllowed) ? nil : .city)
    }

    private func interleaved(_ places: [Int], from level: FailureLevel?) -> [Int] {
        guard let level, places.count > 1 else { return places }
        let (domains, lower) = (domains(at: level), FailureLevel.allCases.last { $0 < level })
        let members = Dictionary(grouping: places) { domains[$0] }
        let groups = places.compactMap { place in
            members[domains[place]].flatMap { $0[0] == place ? interleaved($0, from: lower) : nil }
        }
        // Each node stands at a fraction of the ring. The groups begin one after the other.
        let seats = groups.enumerated().flatMap { number, group in
            group.enumerated().map {
                (node: $1, part: 2 * (groups.count * $0 + number) + 1, whole: group.count)
            }
        }
        return seats.sorted { ($0.part * $1.whole, $0.node) < ($1.part * $0.whole, $1.node) }
            .map(\.node)
    }
}

extension Placement.Node {
    /// Whether the node neither leaves nor loses its voters.
    fileprivate var staysInUse: Bool { keepsReplicas && !health.losesVoters }
}
