import TenonCore

/// Moves followers of busy tablets from full nodes to nodes with less work (Docs/Design/Load.md).
///
/// Even leaders are not enough: a follower also logs and applies each write, and the clients wait
/// for the node with most work.
struct FollowerRelief {
    /// A tablet with load, as an index in the planner.
    typealias Busy = (place: Int, rate: Int)

    /// The time for which a node must be full, because each move copies a tablet.
    static let fullMin = TimeSpan.seconds(10)
    /// The ratio between the work of two nodes from which a follower moves, in percent.
    private static let unevenPercent = 125

    /// Returns the nodes that may give a follower away.
    static func fullNodes(of planner: Planner, _ history: MoveHistory) -> [Int] {
        planner.nodes.indices.filter {
            history.load.processors.isFull(planner.nodes[$0].id, for: fullMin)
        }
    }

    private let busy: [Busy]
    /// The rates of each node's voters, after all moves that are under way. Leaders count twice.
    private var work: [Int]

    /// - Parameter ledRates: the rate that each node leads.
    init(of busy: [Busy], ledRates: [Int], _ planner: Planner) {
        self.busy = busy
        work = zip(ledRates, planner.votedRates(of: busy)).map(+)
    }

    /// Begins at most one move, from the full node that has most work.
    func relieve(
        _ full: [Int], _ planner: inout Planner, _ history: inout MoveHistory, now: Instant
    ) {
        guard let from = full.max(by: { work[$0] < work[$1] }) else { return }
        let leaving = planner.nodes[from].id
        let receivers = planner.receivers(history).filter {
            work[from] * 100 > work[$0] * Self.unevenPercent
        }
        let followed = busy.filter { place, rate in
            let tablet = planner.tablets[place]
            return rate >= history.load.partRateMin && tablet.isSettled && !tablet.isHeld
                && !planner.isHandled[place] && tablet.leader != leaving
                && history.loadSteps.mayMove(tablet.id)
                && tablet.voters.contains { $0.node == leaving }
        }
        for to in receivers.sorted(by: { (work[$0], $0) < (work[$1], $1) }) {
            // The gap may reverse, but then it has a third of its size. So noise moves nothing back.
            for (place, rate) in followed where rate * 3 <= (work[from] - work[to]) * 2 {
                let tablet = planner.tablets[place]
                guard planner.replaceableVoters(of: tablet, by: to).contains(from) else { continue }
                guard planner.hasTurn(tablet, to: [to]) else { return }
                planner.exchange(place, leaving, for: to)
                return history.loadSteps.noteFollowerMove(of: tablet.id, now: now)
            }
        }
    }
}

extension Planner {
    /// Returns the rates of each node's voters, after all moves that are under way.
    func votedRates(of busy: [FollowerRelief.Busy]) -> [Int] {
        var rates = nodes.map { _ in 0 }
        for (place, rate) in busy {
            for node in places(tablets[place].wanted) { rates[node] += rate }
        }
        return rates
    }

    /// Returns the nodes that may get a voter of a busy tablet.
    func receivers(_ history: MoveHistory) -> [Int] {
        ableToTake.filter {
            !nodes[$0].isWitness && nodes[$0].health.takesLoad && history.takesLoad(nodes[$0].id)
        }
    }

    /// Returns the voters that a replica on the node `to` can replace without harm to the policy.
    mutating func replaceableVoters(of tablet: Placement.Tablet, by to: Int) -> [Int] {
        let (view, voters) = (view(of: tablet), places(tablet.voters))
        guard voters.count == tablet.voters.count, voters.allSatisfy({ nodes[$0].isAlive }),
            !voters.contains(to), view.admits(to)
        else { return [] }
        return voters.filter { leaving in
            let after = voters.filter { $0 != leaving } + [to]
            return !nodes[leaving].isWitness && evensOut(tablet, nodes[leaving].id, nodes[to].id)
                && (allowsBalance(to: after, of: tablet, view) || isPlanted(.loadIgnoresPolicy))
        }
    }
}
