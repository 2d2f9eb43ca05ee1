import TenonCore

/// Gives each tablet the right number of voters, on nodes that may keep replicas (Rule G1).
///
/// The right number counts nodes that are down, so a change may have to wait for them.
extension Planner {
    /// The next voters of a tablet, as indexes in ``nodes``.
    struct Repair {
        var voters: [Int]
        /// The survival that the change keeps.
        var care: PlacementJudge.Care
        /// The leaving node whose voter goes first; nil if all voters may stay.
        var leaving: NodeID?
    }

    /// The reason why a tablet gets no ``Repair``.
    struct Hindrance: Error {
        var cause: Refused
        /// The node whose voter cannot leave; nil if all voters may stay.
        var leaving: NodeID?
    }

    /// Begins the changes for leaving nodes and for the number of voters.
    mutating func repair() {
        var deadEnds = DeadEnds(kinds)
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            let (wanted, leaving) = (votersWanted(tablet), leavingNode(of: tablet))
            guard wanted != tablet.voters.count || leaving != nil, !mustWait(tablet) else {
                continue
            }
            let view = view(of: tablet, voters: wanted)
            do {
                let repair = try repaired(tablet, toHave: wanted, view, &deadEnds)
                if hasTurn(tablet, to: repair.voters) { begin(place, towards: repair.voters) }
            } catch {
                // The cluster's own choice of more or fewer voters is no need.
                guard leaving != nil || !tablet.followsClusterSize else { continue }
                note(error.cause, of: tablet, on: error.leaving)
            }
        }
    }

    /// Returns the node of a voter that must go; nil if all may stay.
    func leavingNode(of tablet: Placement.Tablet) -> NodeID? {
        tablet.voters.first(where: mustGo)?.node
    }

    private func mustGo(_ voter: Member) -> Bool { node(voter.node)?.keepsReplicas != true }

    /// Returns the right number of voters for a tablet.
    mutating func votersWanted(_ tablet: Placement.Tablet) -> Int {
        let (policy, replicas) = (tablet.policy, tablet.replicas)
        let count = voterCounts[policy]?[replicas] ?? layout.voterCount(replicas, under: policy)
        voterCounts[policy, default: [:]][replicas] = count
        guard count < tablet.voters.count || count == 1 && replicas > 1 else { return count }
        let view = view(of: tablet)
        let able = nodes.indices.filter { nodes[$0].keepsReplicas && view.admits($0) }
        // If the allowed cities have too few nodes, the tablet keeps its copies and waits for more.
        let kept = Placement.votersWanted(replicas, nodes: tablet.voters.count)
        if !policy.onlyIn.isEmpty, layout.usable(able) < kept { return kept }
        // After a recovery, a second copy is worth more than an odd number of voters.
        let hasTwo = tablet.voters.count == 2 && leavingNode(of: tablet) == nil
        let getsTwo = isAfterRecovery && able.count { !nodes[$0].isWitness } == 2
        return hasTwo || getsTwo ? max(count, min(2, replicas)) : count
    }

    /// Returns the next voters of a tablet that should have `wanted` voters.
    ///
    /// If the voter of one leaving node must wait, it stays, and that of another one goes first.
    func repaired(
        _ tablet: Placement.Tablet, toHave wanted: Int, _ view: PolicyLayout,
        _ deadEnds: inout DeadEnds
    ) throws(Hindrance) -> Repair {
        func attempt(without leaving: NodeID?) throws(Refused) -> Repair {
            try deadEnds.search(for: tablet, leaving: leaving) { () throws(Refused) in
                try repaired(tablet, toHave: wanted, without: leaving, view)
            }
        }
        let first = leavingNode(of: tablet)
        var hindrance: Hindrance
        do {
            return try attempt(without: first)
        } catch {
            hindrance = Hindrance(cause: error, leaving: first)
        }
        guard hindrance.cause != .busy else { throw hindrance }
        var repairs: [Repair] = []
        for other in tablet.voters.filter(mustGo).dropFirst() {
            do {
                repairs.append(try attempt(without: other.node))
            } catch {
                guard error > hindrance.cause else { continue }
                hindrance = Hindrance(cause: error, leaving: other.node)
            }
        }
        repairs.removeAll { repair in !repair.voters.contains { nodes[$0].id == first } }
        guard let safest = repairs.max(by: { $0.care < $1.care }) else { throw hindrance }
        return safest
    }

    /// Returns the next voters of a tablet, if the voter on the node `leaving` goes first.
    ///
    /// The change keeps as much survival as the nodes can keep. If only a node that is absent or
    /// full could keep it, the tablet waits for that node. An operator's order was judged before it
    /// was accepted, so a removal that no node can make up for has been forced.
    private func repaired(
        _ tablet: Placement.Tablet, toHave wanted: Int, without leaving: NodeID?,
        _ view: PolicyLayout
    ) throws(Refused) -> Repair {
        let present = tablet.voters.count
        var cares: [PlacementJudge.Care] = [.levels, .promised, .forced]
        if leaving == nil { cares = wanted < present ? [.promised, .forced] : [.promised] }
        var recovered = self
        recovered.judge = judge.afterRecovery
        var failure = Refused.noNode
        // A tablet grows as far as it can. A voter is replaced before the number changes, if only
        // this order keeps the survival.
        var counts = [wanted] + stride(from: wanted - 2, to: present, by: -2)
        if leaving != nil, wanted != present { counts.append(present) }
        for care in cares {
            for count in counts {
                do {
                    let next = try voters(count, for: tablet, without: leaving, view, care)
                    return Repair(voters: next, care: care, leaving: leaving)
                } catch {
                    failure = max(failure, error)
                }
            }
            // A copy on a lost node is worth nothing, so any other node is better than a wait.
            if let leaving, node(leaving)?.isAlive != true, failure != .busy { continue }
            for count in counts
            where (try? recovered.voters(count, for: tablet, without: leaving, view, care)) != nil {
                throw failure
            }
        }
        throw failure
    }

    /// Returns `count` voters that differ from the present ones as little as possible.
    ///
    /// The result replaces at most one voter of a leaving node, so the tablet never has too few
    /// voters. Missing voters are added together, because an even number of voters survives no more
    /// losses than the next lower odd number.
    private func voters(
        _ count: Int, for tablet: Placement.Tablet, without leaving: NodeID?, _ view: PolicyLayout,
        _ care: PlacementJudge.Care
    ) throws(Refused) -> [Int] {
        let present = places(tablet.voters)
        var staying = present.filter { nodes[$0].keepsReplicas }
        guard staying.count < count else { return try best(count, of: staying, tablet, view, care) }
        // If no node can replace a leaving voter, the voter stays. Fewer copies would be worse.
        let others = present.filter { !nodes[$0].keepsReplicas && nodes[$0].id != leaving }
        let going = (present.filter { nodes[$0].id == leaving } + others)
            .prefix(count - staying.count)
        staying += going.dropFirst()
        while staying.count < count - 1 {
            let able = candidates(beside: staying, replacing: nil, view)
            staying.append(
                try choose(among: able, beside: staying, for: tablet, view, nil, weight: burden))
        }
        let able = candidates(beside: staying, replacing: going.first, view)
        if let named = going.first.flatMap({ index(of: nodes[$0].replacement) }),
            able.contains(named), !progress.hasFailed(tablet.id, on: nodes[named].id)
        {
            switch judge.objection(to: staying + [named], of: tablet, view, care) {
            case nil: return staying + [named]
            case .busy: throw .busy
            default: break
            }
        }
        return staying + [
            try choose(among: able, beside: staying, for: tablet, view, care, weight: burden)
        ]
    }

    /// Returns the `count` of `voters` that a tablet should keep: a copyset, if possible. If several
    /// other choices are equal, the voters on the nodes with the most replicas leave, and the leader
    /// stays.
    private func best(
        _ count: Int, of voters: [Int], _ tablet: Placement.Tablet, _ view: PolicyLayout,
        _ care: PlacementJudge.Care
    ) throws(Refused) -> [Int] {
        func rank(_ kept: [Int]) -> (LayoutCost, Int, Int, Int, Int) {
            let harms = [PlacementJudge.Care.levels, .cities].count {
                judge.objection(to: kept, of: tablet, view, $0) != nil
            }
            return (
                view.cost(of: kept), kept.count { !nodes[$0].takesWrites || nodes[$0].isDrained },
                harms, kept.reduce(0) { $0 + replicaCounts[$1] },
                kept.contains { nodes[$0].id == tablet.leader } ? 0 : 1
            )
        }
        if let set = copyset(among: voters, for: tablet, view), set.count == count { return set }
        // Founders can give a tablet any number of voters, and all subsets would be too many.
        var voters = voters
        while voters.count > Planner.subsetsOfMax, voters.count > count {
            let rests = voters.reversed().map { left in voters.filter { $0 != left } }
            voters = rests.map { (rank($0), $0) }.min { $0.0 < $1.0 }?.1 ?? []
        }
        let subsets = voters.count == count ? [voters] : Planner.subsets(count, of: voters)
        // Only a removal takes worse voters instead of waiting for the best ones.
        let least = leavingNode(of: tablet) == nil ? subsets.map(view.cost).min() : nil
        let allowed = subsets.filter { kept in
            least.map { view.cost(of: kept).duties == $0.duties } ?? true
                && judge.objection(to: kept, of: tablet, view, care) == nil
        }
        guard let kept = allowed.map({ (rank($0), $0) }).min(by: { $0.0 < $1.0 })?.1 else {
            throw .noNode
        }
        return kept
    }

    /// The largest number of voters of which the planner compares all subsets.
    private static let subsetsOfMax = 7

    /// Returns all subsets with `count` elements. Those with the first elements come first.
    private static func subsets(_ count: Int, of all: [Int]) -> [[Int]] {
        (0..<1 << all.count).filter { $0.nonzeroBitCount == count }.map { mask in
            all.indices.filter { mask >> $0 & 1 == 1 }.map { all[$0] }
        }
    }
}
