import TenonCore

/// The balance of the numbers of replicas.
extension Planner {
    /// For the voters of a tablet and one of them that leaves: whether a node of each kind keeps
    /// all survival; nil before the first question.
    ///
    /// A city that must get no majority stays emptier for good, so each round asks about each tablet.
    private typealias Verdicts = [Shape: [Bool?]]

    /// Moves replicas from nodes with more replicas to nodes with fewer. A difference of a single
    /// replica stays, because a move would only reverse the difference.
    mutating func balanceReplicas(_ history: inout MoveHistory, now: Instant) {
        let takers = ableToTake.filter { nodes[$0].health.takesLoad && !nodes[$0].isDrained }
            .map { (place: $0, kind: kinds.of(nodes[$0].id)) }
        guard let fewest = takers.map({ replicaCounts[$0.place] }).min() else { return }
        var verdicts = Verdicts()
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            guard movesUnderWay < Placement.concurrentMovesMax else { return }
            let tablet = tablets[place]
            let staying = history.load.isPlacedByLoad(tablet.id, now: now) ? tablet.leader : nil
            let givers = movableVoters(of: tablet).filter {
                $0.node != staying && load($0.node) >= fewest + 2
            }
            guard !givers.isEmpty else { continue }
            let view = view(of: tablet)
            guard let (from, to) = unevenPair(givers, takers, for: tablet, view, &verdicts),
                history.beginBalanceMove(of: tablet.id, now: now)
            else { continue }
            exchange(place, from, for: to)
        }
    }

    /// Whether a move for balance or for load may give a tablet the voters at `places`.
    func allowsBalance(to places: [Int], of tablet: Placement.Tablet, _ view: PolicyLayout) -> Bool
    {
        !tablet.isPlacedByHand
            && !places.contains { progress.hasFailed(tablet.id, on: nodes[$0].id) }
            && view.cost(of: places) <= view.cost(of: self.places(tablet.voters))
            && judge.objection(to: places, of: tablet, view, .cities) == nil
    }

    private func load(_ node: NodeID) -> Int { index(of: node).map { replicaCounts[$0] } ?? 0 }

    /// Returns the voters that the balance may move.
    ///
    /// While a voter is down, the live voters stay. Otherwise, the replacement of the absent voter
    /// would copy the tablet back to the node that has just deleted it (Docs/Design/Tablets.md).
    private func movableVoters(of tablet: Placement.Tablet) -> [Member] {
        guard tablet.isSettled, !tablet.isPlacedByHand,
            tablet.voters.allSatisfy({ index(of: $0.node) != nil })
        else { return [] }
        let down = tablet.voters.filter { !isAlive($0) }
        if down.contains(where: { node($0.node)?.health.isExpectedBack == true }) { return [] }
        return down.isEmpty ? tablet.voters : down
    }

    /// Returns the best exchange for balance: from a voter's node to a node without a voter, with
    /// the largest difference in replicas. The exchange must keep all survival (Rule R6).
    private func unevenPair(
        _ givers: [Member], _ takers: [(place: Int, kind: Int)], for tablet: Placement.Tablet,
        _ view: PolicyLayout, _ verdicts: inout Verdicts
    ) -> (from: NodeID, to: Int)? {
        let voters = places(tablet.voters)
        var best: (rank: (Int, Int, UInt64), from: NodeID, to: Int)?
        for member in givers {
            let shape = Shape(tablet, leaving: member.node, name: kinds.of)
            var known = verdicts[shape] ?? Array(repeating: nil, count: kinds.count)
            let (others, own) = (places(tablet.voters.filter { $0 != member }), load(member.node))
            for (place, kind) in takers where known[kind] != false && !voters.contains(place) {
                let difference = own - replicaCounts[place]
                let rank = (
                    difference, member.node == tablet.leader ? 0 : 1, member.replica.rawValue
                )
                guard difference >= 2, best.map({ rank > $0.rank }) ?? true,
                    judge.objection(toCopyOf: tablet, on: place, view) == nil,
                    !progress.hasFailed(tablet.id, on: nodes[place].id)
                else { continue }
                known[kind] =
                    known[kind]
                    ?? (evensOut(tablet, member.node, nodes[place].id)
                        && allowsBalance(to: others + [place], of: tablet, view))
                if known[kind] == true { best = (rank, member.node, place) }
            }
            verdicts[shape] = known
        }
        return best.map { ($0.from, $0.to) }
    }
}
