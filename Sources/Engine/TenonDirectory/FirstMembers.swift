import TenonCore
import TenonPlacement
import TenonWire

/// Chooses the nodes for the first replicas of new tablets (Rule R6).
///
/// A new tablet gets as many voters as it would have without any drain or failure. Nodes that are
/// drained, absent or full get a replica only if the other nodes are too few, or on too few hosts
/// (Rule G4). If possible, the nodes are one of the ``Copysets``.
struct FirstMembers {
    private let judge: PlacementJudge
    /// The number of replicas on each node, by index in the layout. This includes the replicas
    /// chosen so far.
    private var loads: [Int]

    init(_ directory: Directory, _ facts: PlacementFacts, isAlive: (NodeID) -> Bool) {
        judge = PlacementJudge(facts.nodes(of: directory) { isAlive($0.id) })
        loads = judge.layout.nodes.map { node in
            // Among equally placed nodes, one with a problem is the last choice (Rule R3).
            directory.repair.troubles(of: node.id).isEmpty ? 0 : Directory.tabletsMax
        }
        for tablet in directory.tablets {
            for member in tablet.everyone {
                if let place = judge.layout.index(of: member.node) { loads[place] += 1 }
            }
        }
    }

    /// Whether the first members of `tablet` that answer can elect a leader and commit.
    func canStart(_ tablet: TabletDescriptor, of keyspace: Directory.Keyspace) -> Bool {
        judge.canCommit(
            on: tablet.target.map(\.node),
            under: keyspace.placement(from: tablet.lower, to: tablet.upper))
    }

    /// Whether a node is silent, and may still return.
    func isAwaited(_ node: NodeID) -> Bool {
        judge.layout.nodes.contains { $0.id == node && $0.keepsReplicas && !$0.isAlive }
    }

    /// Returns the record of an empty tablet, which has no voters yet. The controller creates the
    /// first replicas on the nodes of the target.
    ///
    /// - Parameter avoided: nodes that are the last choice among the working nodes.
    mutating func newTablet(
        _ id: TabletID, of keyspace: Directory.Keyspace, from lower: Bytes, to upper: Bytes?,
        avoiding avoided: [NodeID] = []
    ) throws(Refusal) -> TabletDescriptor {
        let policy = keyspace.placement(from: lower, to: upper)
        let (layout, loads) = (judge.layout, self.loads)
        let nodes = layout.nodes
        func rank(_ place: Int) -> (Int, Int, Int) {
            let node = nodes[place]
            let troubles = [
                avoided.contains(node.id), node.isDrained || node.health.isSick, node.health.isFull,
                !node.isAlive,
            ]
            return (troubles.lastIndex(of: true) ?? -1, loads[place], place)
        }
        let ranked = nodes.indices.filter { nodes[$0].keepsReplicas }.sorted { rank($0) < rank($1) }
        let count = layout.voterCount(keyspace.replicas, under: policy)
        var able = ranked.count { rank($0).0 < 0 }
        while true {
            do {
                let (places, rule) = try choose(
                    count, of: ranked.prefix(able), for: id, keyspace, policy)
                if able < ranked.count, layout.hasFreeHost(for: places, under: policy) {
                    able += 1
                    continue
                }
                precondition(
                    Set(places).count == count, "tablet \(id) needs \(count) nodes, not \(places)")
                for place in places { self.loads[place] += 1 }
                let members = places.enumerated().map { number, place in
                    Member(
                        replica: ReplicaID(UInt64(number) + 1), node: nodes[place].id,
                        isWitness: nodes[place].isWitness)
                }
                return TabletDescriptor(
                    id: id, keyspace: keyspace.id, generation: .first, lower: lower, upper: upper,
                    configuration: Generation(0), target: members, targetAcknowledgement: rule,
                    nextReplica: ReplicaID(UInt64(members.count) + 1))
            } catch {
                guard able < ranked.count else { throw error }
                able += 1
            }
        }
    }

    /// Returns `count` of the nodes in `able`, which are indexes in the layout.
    private func choose(
        _ count: Int, of able: ArraySlice<Int>, for id: TabletID, _ keyspace: Directory.Keyspace,
        _ policy: Placement.Policy
    ) throws(Refusal) -> ([Int], Acknowledgement) {
        let (layout, view) = (judge.layout, judge.layout.under(policy))
        let copyset = Copysets(of: count, in: layout, view)
            .ranked(for: id, isAble: able.contains, load: { loads[$0] }).first
        guard let places = copyset ?? view.best(count, isAble: able.contains, load: { loads[$0] })
        else {
            let cities = keyspace.onlyIn.isEmpty ? "" : " in the cities of --only-in"
            throw Refusal(.invalid, "no node may have replicas\(cities): add one first")
        }
        guard view.cost(of: places).misplaced == 0 else {
            throw Refusal(
                .invalid, "too few nodes have data: add one, or a witness would stand in a home")
        }
        let (nodes, rule) = (places.map { layout.nodes[$0].id }, policy.acknowledgement)
        guard let asked = layout.acknowledgement(of: nodes, asked: rule, inForce: rule) else {
            throw Refusal(
                .invalid,
                "the nodes are too few or too close for --ack \(rule.name): add nodes in other "
                    + "datacenters or cities first")
        }
        return (places, asked)
    }
}
