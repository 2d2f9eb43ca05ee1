import TenonCore

/// The choice of a node for a new voter.
extension Planner {
    /// Returns the weight of a node in the choice among equally placed nodes. Lower is better.
    func burden(_ place: Int) -> Int {
        replicaCounts[place] + (nodes[place].health.takesLoad ? 0 : 1 << 30)
    }

    /// Whether a node is the last choice for a tablet, wherever the node stands: it is drained, or
    /// an earlier copy of the tablet has not reached it.
    func isLastChoice(_ place: Int, for tablet: Placement.Tablet) -> Bool {
        nodes[place].isDrained || progress.hasFailed(tablet.id, on: nodes[place].id)
    }

    /// Returns the best of `candidates` for a voter beside the voters in `staying`.
    ///
    /// Among nodes that the policy likes equally, the result keeps the most survival that the
    /// policy does not ask for. Then the lowest `weight` decides. Outside a copyset, a node weighs
    /// more by the ``tolerance``.
    ///
    /// - Parameter care: the survival that the change must keep; nil if further voters follow.
    func choose(
        among candidates: [Int], beside staying: [Int], for tablet: Placement.Tablet,
        _ view: PolicyLayout, _ care: PlacementJudge.Care?, weight: (Int) -> Int
    ) throws(Refused) -> Int {
        func objection(to place: Int, _ care: PlacementJudge.Care?) -> PlacementJudge.Objection? {
            guard let care else { return judge.objection(toCopyOf: tablet, on: place, view) }
            return judge.objection(to: staying + [place], of: tablet, view, care)
        }
        let companions = view.copysets.companions(of: staying)
        let ranked = candidates.map {
            (
                isLastChoice($0, for: tablet) ? 1 : 0, view.cost(of: staying + [$0]),
                weight($0) + (companions.contains($0) ? 0 : tolerance), $0
            )
        }.sorted { $0 < $1 }
        var failure = Refused.noNode
        for (isLast, cost, _, place) in ranked {
            if let objection = objection(to: place, care) {
                failure = max(failure, Refused(objection))
                continue
            }
            let equals = ranked.filter { $0.0 == isLast && $0.1.differsOnlyInCrowding(from: cost) }
            for more in [PlacementJudge.Care.cities, .levels] where more > care ?? .forced {
                if let safer = equals.first(where: { objection(to: $0.3, more) == nil }) {
                    return safer.3
                }
            }
            return place
        }
        throw failure
    }

    /// Returns the nodes that may keep a new voter beside `staying`, even if they are down now.
    ///
    /// - Parameter replaced: the node whose voter leaves. A witness cannot replace a copy.
    func candidates(beside staying: [Int], replacing replaced: Int?, _ view: PolicyLayout) -> [Int]
    {
        let misplaced = view.cost(of: staying).misplaced
        return nodes.indices.filter { place in
            guard nodes[place].keepsReplicas, !staying.contains(place), place != replaced,
                view.admits(place)
            else { return false }
            guard nodes[place].isWitness else { return true }
            return replaced.map { nodes[$0].isWitness } != false
                && view.cost(of: staying + [place]).misplaced <= misplaced
        }
    }
}
