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
        /// The bytes that a node with ample space can take until it is nearly full; nil if unknown.
        package var spaceBytes: Int?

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
    /// Begins replacements, first for the tablets that can lose the fewest further voters.
    mutating func rescue(_ history: inout MoveHistory, now: Instant) {
        guard nodes.contains(where: \.health.losesVoters) else { return }
        let needy = tablets.indices.filter {
            !isHandled[$0] && !tablets[$0].isHeld && !unwanted(of: tablets[$0]).isEmpty
        }
        var deadEnds = DeadEnds(kinds)
        // Among equals, the directory comes first, because all other repairs need it.
        for (_, place) in needy.map({ (margin(of: tablets[$0]), $0) }).sorted(by: <) {
            let tablet = tablets[place]
            if mustWait(tablet, .rescue) { continue }
            let view = view(of: tablet, voters: tablet.voters.count)
            var failure: (cause: Refused, node: NodeID)?
            for old in unwanted(of: tablet) where !isHandled[place] {
                let isEviction = nodes[old].isAlive
                let purpose: MoveLimits.Purpose = isEviction ? .eviction : .rescue
                if mustWait(tablet, purpose) { continue }
                do {
                    let new = try deadEnds.search(for: tablet, leaving: nodes[old].id) {
                        () throws(Refused) in try substitute(for: old, in: tablet, view)
                    }
                    guard hasTurn(tablet, to: [new], purpose) else { continue }
                    // A copy that has filled its new disk must not begin again and again.
                    guard
                        !isEviction && !nodes[new].health.hasLowSpace
                            || history.beginPolicyMove(of: tablet.id, to: nodes[new].id, now: now)
                    else { continue }
                    exchange(place, nodes[old].id, for: new)
                    reached(isEviction ? .fullVoterReplaced : .deadVoterReplaced)
                } catch {
                    failure = failure ?? (error, nodes[old].id)
                }
            }
            if !isHandled[place] { dropDeadPair(place, view) }
            if let failure, !isHandled[place] { note(failure.cause, of: tablet, on: failure.node) }
        }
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

    /// Returns the best node for the voter on the node at `old`.
    private func substitute(for old: Int, in tablet: Placement.Tablet, _ view: PolicyLayout)
        throws(Refused) -> Int
    {
        let staying = places(tablet.voters).filter { $0 != old }
        let able = candidates(beside: staying, replacing: old, view).filter { !nodes[$0].isDrained }
        return try choose(among: able, beside: staying, for: tablet, view, Planner.care) { new in
            // The same site also keeps the distances of the tablet.
            let shared = ["city", "dc"].prefix {
                nodes[new].locality.name(at: $0) == nodes[old].locality.name(at: $0)
            }
            return burden(new) - shared.count << 24
        }
    }

    private static var care: PlacementJudge.Care {
        isPlanted(.repairLowersSurvival) ? .forced : .levels
    }

    /// Removes two dead voters if no spare node exists. Three live voters of five survive no loss,
    /// but three of three survive one. The tablet grows again when two nodes return or join.
    private mutating func dropDeadPair(_ place: Int, _ view: PolicyLayout) {
        let tablet = tablets[place]
        let dead = unwanted(of: tablet).filter { !nodes[$0].isAlive }
        let rest = places(tablet.voters).filter { !dead.contains($0) }
        guard tablet.followsClusterSize, dead.count == 2, rest.count == 3,
            ableToTake == rest.sorted(),
            judge.objection(to: rest, of: tablet, view, Planner.care) == nil
        else { return }
        begin(place, towards: rest)
    }
}
