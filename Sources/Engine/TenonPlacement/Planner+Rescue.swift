import TenonCore

extension Placement {
    /// The problems of a node that the cluster has found by itself.
    package struct Health: Hashable, Sendable {
        /// Whether other nodes should replace the voters of this dead or nearly full node.
        package var losesVoters = false
        /// Whether maintenance or a lost city explains an absence, so that no voter leaves (Rule R2).
        package var isExpectedBack = false
        /// Whether the node is the last choice for new replicas.
        package var hasLowSpace = false
        package var isInCrashLoop = false
        /// Whether the node answers, but is stalled or much slower than its peers (Rule R8).
        package var isSick = false
        /// Nil if the node has ample space.
        package var disk: DiskReport?

        package init() {}

        /// Whether the node takes no writes.
        package var isFull: Bool { disk?.isFull ?? false }
        /// Whether the node may get replicas and leaderships for balance.
        var takesLoad: Bool { !hasLowSpace && !isInCrashLoop }
    }
}

/// Re-replication: replaces the voters of dead nodes and of nearly full disks (Rules R1 and R3).
///
/// A replacement is an ordinary move. The old voter stays a member until the new one has caught up,
/// so its node may return at any step.
extension Planner {
    /// The number of moves from which no voter leaves or reaches a disk with little space. The new
    /// node must have space for so many replicas.
    private static let evictionsMax = 2
    /// The number of repairs that may run even if other moves take all places.
    private static let reservedMoves = 2

    /// Begins replacements, first for the tablets that can lose the fewest further voters.
    mutating func rescue(_ history: inout MoveHistory, now: Instant) {
        guard nodes.contains(where: \.health.losesVoters) else { return }
        let needy = tablets.indices.filter {
            !isHandled[$0] && !tablets[$0].isHeld && !unwanted(of: tablets[$0]).isEmpty
        }
        let others = tablets.count { !$0.isSettled && unwanted(of: $0).isEmpty }
        let movesMax = Placement.concurrentMovesMax + min(others, Planner.reservedMoves)
        // Thousands of tablets can share the voters for which no node fits.
        var hopeless: [Placement.Policy: Set<[Int]>] = [:]
        // Among equals, the directory comes first, because all other repairs need it.
        for (_, place) in needy.map({ (margin(of: tablets[$0]), $0) }).sorted(by: <) {
            guard movesUnderWay < movesMax else { return }
            for old in unwanted(of: tablets[place]) where !isHandled[place] {
                let isEviction = nodes[old].isAlive
                let (id, policy) = (tablets[place].id, tablets[place].policy)
                let shape = [old] + places(tablets[place].voters).sorted()
                guard !isEviction || movesUnderWay < Planner.evictionsMax,
                    hopeless[policy]?.contains(shape) != true
                else { continue }
                guard let new = substitute(for: old, in: tablets[place]) else {
                    hopeless[policy, default: []].insert(shape)
                    continue
                }
                // A copy that has filled its new disk must not begin again and again.
                let isLimited = isEviction || node(new)?.health.hasLowSpace == true
                exchange(place, nodes[old].id, for: new) {
                    !isLimited || history.beginPolicyMove(of: id, to: new, now: now)
                }
                if isHandled[place] {
                    reached(isEviction ? .fullVoterReplaced : .deadVoterReplaced)
                }
            }
            if !isHandled[place] { dropDeadPair(place) }
        }
    }

    /// Returns the weight of a node in the choice among equally placed nodes. Lower is better.
    func burden(_ place: Int) -> Int {
        replicaCounts[place] + (nodes[place].health.takesLoad ? 0 : 1 << 30)
    }

    /// Returns the nodes whose voters should be replaced, the dead ones first.
    private func unwanted(of tablet: Placement.Tablet) -> [Int] {
        let all = places(tablet.voters).filter { nodes[$0].health.losesVoters }
        return all.filter { !nodes[$0].isAlive } + all.filter { nodes[$0].isAlive }
    }

    /// Returns the number of further voters that a tablet can lose.
    private func margin(of tablet: Placement.Tablet) -> Int {
        if isPlanted(.repairIgnoresDanger) { return 0 }
        let working = places(tablet.voters).count { nodes[$0].isAlive && !nodes[$0].health.isFull }
        return working - tablet.voters.count / 2 - 1
    }

    /// Returns the best node for the voter on the node at `old`; nil if each choice is unsafe.
    private mutating func substitute(for old: Int, in tablet: Placement.Tablet) -> NodeID? {
        let view = view(of: tablet)
        let voters = places(tablet.voters)
        let staying = voters.filter { $0 != old }
        func rank(_ new: Int) -> (LayoutCost, Int, Int, Int, Int) {
            // The same site also keeps the survival that the policy does not ask for.
            let shared = ["city", "dc"].prefix {
                nodes[new].locality.name(at: $0) == nodes[old].locality.name(at: $0)
            }
            let trouble = nodes[new].health.takesLoad ? 0 : 1
            return (view.cost(of: staying + [new]), trouble, -shared.count, replicaCounts[new], new)
        }
        // A dead node reports no sizes, so the largest known replica stands for its copies.
        let sizes = nodes.map { $0.health.disk?.largestReplicaBytes }
        let bytes = sizes[old] ?? sizes.compactMap { $0 }.max() ?? 0
        func hasSpace(_ new: Int) -> Bool {
            guard let disk = nodes[new].health.disk else { return true }
            return !disk.isNearlyFull && movesUnderWay < Self.evictionsMax
                && (disk.spareBytes - disk.reserveBytes) / Self.evictionsMax >= bytes
        }
        return ableToTake.filter {
            !voters.contains($0) && nodes[$0].canStandIn(for: nodes[old]) && hasSpace($0)
                && isAsSafe(staying + [$0], tablet, view)
        }.map(rank).min { $0 < $1 }.map { nodes[$0.4].id }
    }

    /// Whether `voters` keep the policy as well as the present voters would after their return.
    private func isAsSafe(_ voters: [Int], _ tablet: Placement.Tablet, _ view: PolicyLayout) -> Bool
    {
        if isPlanted(.repairLowersSurvival) { return true }
        let (before, after) = (view.cost(of: places(tablet.voters)), view.cost(of: voters))
        return after.misplaced <= before.misplaced && !after.isRiskier(than: before)
            && after.concentrated <= before.concentrated
            && mayStand(on: voters.map { nodes[$0].id }, tablet)
    }

    /// Removes two dead voters if no spare node exists. Three live voters of five survive no loss,
    /// but three of three survive one. The tablet grows again when two nodes return or join.
    private mutating func dropDeadPair(_ place: Int) {
        let tablet = tablets[place]
        let dead = unwanted(of: tablet).filter { !nodes[$0].isAlive }.map { nodes[$0].id }
        let rest = tablet.voters.filter { !dead.contains($0.node) }
        let view = view(of: tablet)
        guard tablet.followsClusterSize, dead.count == 2, rest.count == 3,
            ableToTake == places(rest).sorted(), isAsSafe(places(rest), tablet, view)
        else { return }
        movesUnderWay += 1
        retarget(place, rest, tablet.nextReplica)
    }
}

extension Placement.Node {
    /// Whether this node can take a voter of `old`. A drained node may stop at any moment.
    fileprivate func canStandIn(for old: Placement.Node) -> Bool {
        isWitness ? old.isWitness : mayLead
    }
}
