import TenonCore

/// Gives each tablet with busy followers nodes of its own (Docs/Design/Load.md).
///
/// Further leaders among busy followers gain little, and each tablet adds rounds and syncs. So such
/// a load gets one tablet for each set of free nodes, and all voters of a part move there.
struct GroupSpread {
    typealias Busy = FollowerRelief.Busy

    /// The next step of a tablet. Nodes are indexes in the planner.
    enum Step {
        case exchange(leaving: Int, to: Int)
        /// A split whose smaller part has about this rate.
        case split(rate: Int)
        /// None, until a tablet on the same nodes has ended its change of members.
        case wait
    }

    /// A tablet takes no step if a node of its voters has this many times its rate.
    private static let crowdMax = 5
    /// A node is free for a tablet that has this many times the node's work.
    private static let freeFactor = 8
    /// A voter should leave if the other work of its node is a quarter of its tablet's rate.
    private static let crowdedDivisor = 4

    /// The tablets with busy followers. The least busy one is first, because it is cheapest to copy.
    let tablets: [Busy]
    /// The rates that each node leads, or follows for one of the ``tablets``, after all moves that
    /// are under way.
    private var work: [Int]
    /// The nodes of those ``tablets`` whose members change.
    private var changing: Set<Int> = []

    /// - Parameter ledRates: the rate that each node leads.
    init(of busy: [Busy], ledRates: [Int], _ planner: Planner, _ book: FollowerBook) {
        tablets = busy.filter { book.hasBusyFollowers(planner.tablets[$0.place].id) }
            .sorted { ($0.rate, $0.place) < ($1.rate, $1.place) }
        // A node that does both has at least the larger of the two rates.
        work = zip(ledRates, planner.votedRates(of: tablets)).map { max($0, $1) }
        for (place, rate) in tablets where !planner.tablets[place].isSettled {
            let voters = planner.nodesWithData(of: planner.tablets[place])
            if isLarge(rate, on: voters) { changing.formUnion(voters) }
        }
    }

    /// Returns the next step of one of the ``tablets``; nil if it needs none, or if too few nodes
    /// are free.
    mutating func step(for busy: Busy, _ planner: inout Planner, _ history: MoveHistory) -> Step? {
        let (tablet, book) = (planner.tablets[busy.place], history.loadSteps.followers)
        let voters = planner.nodesWithData(of: tablet)
        let isShort = voters.contains { history.load.isFull(planner.nodes[$0].id) }
        guard isShort, !book.isSpread(tablet.id), isLarge(busy.rate, on: voters) else { return nil }
        let crowded = voters.filter { (work[$0] - busy.rate) * Self.crowdedDivisor >= busy.rate }
        let leaving = crowded.isEmpty ? voters : crowded
        let free = replacements(for: leaving, of: busy, &planner, history)
        guard let sets = free.map(\.count).min(), sets > 0 else { return nil }
        guard changing.isDisjoint(with: voters) else { return .wait }
        if crowded.isEmpty { return split(of: busy, freeSets: sets) }
        guard book.mayMove(tablet) else { return nil }
        let next = leaving.firstIndex { planner.nodes[$0].id != tablet.leader } ?? 0
        changing.formUnion(voters)
        work[free[next][0]] += busy.rate
        return .exchange(leaving: leaving[next], to: free[next][0])
    }

    /// Whether each peer has three fifths of the work of the tablet's busiest voter.
    ///
    /// - Parameter peers: the nodes that may lead the tablet.
    func isSpread(_ place: Int, among peers: [Int], _ planner: Planner) -> Bool {
        let most = mostWork(on: planner.nodesWithData(of: planner.tablets[place]))
        return peers.allSatisfy { work[$0] * 5 >= most * 3 }
    }

    private func mostWork(on nodes: [Int]) -> Int { nodes.map { work[$0] }.max() ?? 0 }

    private func isLarge(_ rate: Int, on voters: [Int]) -> Bool {
        rate * Self.crowdMax > mostWork(on: voters)
    }

    /// Returns the split that divides the tablet's fair shares into two halves; nil for one share.
    private func split(of busy: Busy, freeSets: Int) -> Step? {
        let fair = max(1, tablets.reduce(0) { $0 + $1.rate } / (tablets.count + freeSets))
        let shares = (busy.rate + fair / 2) / fair
        return shares >= 2 ? .split(rate: busy.rate * (shares / 2) / shares) : nil
    }

    /// Divides the free nodes among the voters that they can replace.
    private func replacements(
        for leaving: [Int], of busy: Busy, _ planner: inout Planner, _ history: MoveHistory
    ) -> [[Int]] {
        var lists = leaving.map { _ in [Int]() }
        for node in planner.receivers(history)
        where work[node] * Self.freeFactor <= busy.rate
            && !history.load.isFull(planner.nodes[node].id)
        {
            let possible = planner.replaceableVoters(of: planner.tablets[busy.place], by: node)
            let shortest = leaving.indices.filter { possible.contains(leaving[$0]) }
                .min { lists[$0].count < lists[$1].count }
            if let shortest { lists[shortest].append(node) }
        }
        return lists
    }
}

extension Planner {
    /// Returns the nodes of a tablet's voters, without its witnesses.
    func nodesWithData(of tablet: Placement.Tablet) -> [Int] {
        places(tablet.voters.filter { !$0.isWitness })
    }
}
