import TenonCore

/// The balance of the numbers of replicas, and the gathering of tablets on copysets.
///
/// Each move lowers one sum: half of the square of each node's replicas, plus the ``tolerance`` for
/// each voter outside the nearest copyset. So the two aims do not undo each other.
extension Planner {
    /// The effect of a move on the number of a tablet's voters in the nearest copyset.
    private enum Course: Int, CaseIterable {
        case gathering = 1
        case sliding = 0
        case scattering = -1
    }

    /// The knowledge of one pass over the tablets.
    private struct Search {
        let course: Course
        let takers: [(place: Int, kind: Int)]
        /// The fewest replicas with which a node can give one away.
        let loadMin: Int
        /// For the voters of a tablet and one of them that leaves: whether a node of each kind keeps
        /// all survival; nil before the first question.
        ///
        /// A city that must get no majority stays emptier for good, so each round asks about each
        /// tablet.
        var verdicts: [Shape: [Bool?]] = [:]
        /// The tablets that no move improves, whatever their size and their history.
        var resting: Set<Shape> = []
    }

    /// Moves replicas from nodes with more replicas to nodes with fewer, and onto copysets. A
    /// difference of a single replica stays, because a move would only reverse the difference.
    ///
    /// The balance waits for all other changes, which would make its moves useless.
    mutating func balanceReplicas(_ history: inout MoveHistory, now: Instant) {
        let takers = ableToTake.filter { nodes[$0].health.takesLoad && !nodes[$0].isDrained }
            .map { (place: $0, kind: kinds.of(nodes[$0].id)) }
        guard let fewest = takers.map({ replicaCounts[$0.place] }).min() else { return }
        for course in tolerance > 0 ? Course.allCases : [.sliding] {
            // A tablet leaves its copyset only if no other move is left.
            guard !hasWaitingMoves, course != .scattering || limits.isIdle else { return }
            var search = Search(
                course: course, takers: takers, loadMin: fewest + differenceMin(course))
            balance(&search, &history, now: now)
        }
    }

    private mutating func balance(
        _ search: inout Search, _ history: inout MoveHistory, now: Instant
    ) {
        for place in tablets.indices where !isHandled[place] && !tablets[place].isHeld {
            let tablet = tablets[place]
            let isBusy = history.load.isPlacedByLoad(tablet.id, now: now)
            if isBusy, history.loadSteps.placesFollowers { continue }
            let staying = isBusy ? tablet.leader : nil
            let givers = movableVoters(of: tablet).filter {
                $0.node != staying && load($0.node) >= search.loadMin
            }
            guard !givers.isEmpty, limits.allows(.init(leader: index(of: tablet.leader))),
                !search.resting.contains(Shape(exactly: tablet)), !mustWait(tablet)
            else { continue }
            let view = view(of: tablet, voters: tablet.voters.count)
            guard let (from, to) = unevenPair(givers, for: tablet, view, &search),
                hasTurn(tablet, to: [to]),
                tolerance > 0
                    ? history.beginCopysetMove(of: tablet.id, now: now)
                    : history.beginBalanceMove(of: tablet.id, now: now)
            else { continue }
            exchange(place, from, for: to)
            search.resting = []
        }
    }

    /// Returns the smallest difference in replicas for which a move is worth its copy.
    private func differenceMin(_ course: Course) -> Int { 2 - course.rawValue * tolerance }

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
        _ givers: [Member], for tablet: Placement.Tablet, _ view: PolicyLayout,
        _ search: inout Search
    ) -> (from: NodeID, to: Int)? {
        let (voters, least) = (places(tablet.voters), differenceMin(search.course))
        var best: (rank: (Int, Int, UInt64), from: NodeID, to: Int)?
        var isTypical = givers.count == voters.count { replicaCounts[$0] >= search.loadMin }
        for member in givers {
            guard let from = index(of: member.node) else { continue }
            let shape = Shape(tablet, leaving: member.node, name: kinds.of)
            var known = search.verdicts[shape] ?? Array(repeating: nil, count: kinds.count)
            let others = voters.filter { $0 != from }
            let companions = view.copysets.companions(of: others)
            func isInside(_ place: Int) -> Int { companions.contains(place) ? 1 : 0 }
            for (place, kind) in search.takers where known[kind] != false && !voters.contains(place)
            {
                let difference = replicaCounts[from] - replicaCounts[place]
                let rank = (
                    difference, member.node == tablet.leader ? 0 : 1, member.replica.rawValue
                )
                guard difference >= least, best.map({ rank > $0.rank }) ?? true,
                    isInside(place) - isInside(from) == search.course.rawValue
                else { continue }
                guard judge.objection(toCopyOf: tablet, on: place, view) == nil,
                    !progress.hasFailed(tablet.id, on: nodes[place].id)
                else {
                    isTypical = isTypical && !view.admits(place)
                    continue
                }
                known[kind] =
                    known[kind]
                    ?? (evensOut(tablet, member.node, nodes[place].id)
                        && allowsBalance(to: others + [place], of: tablet, view))
                if known[kind] == true { best = (rank, member.node, place) }
            }
            search.verdicts[shape] = known
        }
        if best == nil, isTypical { search.resting.insert(Shape(exactly: tablet)) }
        return best.map { ($0.from, $0.to) }
    }
}
