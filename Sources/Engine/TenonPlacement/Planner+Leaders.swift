import TenonCore

/// The placement of leaders: in the home of the tablet if there is a home, otherwise evenly.
extension Planner {
    /// Transfers the leadership of each tablet away from nodes that may not lead. Balance and
    /// limits do not matter, because an operator is waiting.
    mutating func transferFromNodesThatMayNotLead(_ history: MoveHistory) {
        for place in tablets.indices {
            guard let leader = node(tablets[place].leader),
                !leader.mayLead || !leader.health.isFitToLead,
                let to = bestLeader(for: tablets[place], avoiding: history.hasJustReturned)
            else { continue }
            transfer(place, to: to)
        }
    }

    /// Transfers leadership to the most preferred city that has a suitable voter.
    mutating func sendLeadersHome(_ history: inout MoveHistory, now: Instant) {
        if isPlanted(.leadersStayAway) { return }
        var transfers = 0
        for place in tablets.indices where !isHandled[place] {
            guard transfers < Placement.transfersMax else { return }
            let view = view(of: tablets[place])
            guard let from = self.index(of: tablets[place].leader), view.rank(of: from) > 0,
                let to = bestLeader(for: tablets[place]), view.rank(of: to) < view.rank(of: from),
                history.beginHomeTransfer(of: tablets[place].id, to: nodes[to].id, now: now)
            else { continue }
            transfers += 1
            transfer(place, to: to)
        }
    }

    /// Transfers leadership from nodes that lead more tablets to nodes that lead fewer.
    ///
    /// The tablets of new keyspaces move first, so that their creation disturbs no other keyspace.
    /// Then follow the oldest leaderships. So after an operator's transfer, another tablet restores
    /// the balance.
    mutating func balanceLeaders(_ history: inout MoveHistory, now: Instant) {
        guard let fewest = leaderCounts.min(), !awaitsReports(history, now: now) else { return }
        let isNew = tablets.map { history.isNew($0.id, now: now) }
        // These nodes can give up a new tablet in a later round.
        let awaited = Set(
            tablets.indices.filter { isNew[$0] && isHandled[$0] }.map { tablets[$0].leader })
        let candidates = tablets.indices.filter { place in
            guard !isHandled[place], let from = index(of: tablets[place].leader),
                isNew[place] || !awaited.contains(tablets[place].leader)
            else { return false }
            let stays = tablets[place].id == .directory && leaderCounts[from] >= Planner.manyLeaders
            return !stays && leaderCounts[from] >= fewest + 2
                && !history.load.isPlacedByLoad(tablets[place].id, now: now)
        }.map { (age: isNew[$0] ? 0 : 1, since: history.ledSince(tablets[$0].id), place: $0) }
        var transfers = 0
        for (_, _, place) in candidates.sorted(by: <) {
            guard transfers < Placement.transfersMax else { return }
            let view = view(of: tablets[place])
            guard let from = self.index(of: tablets[place].leader),
                let to = bestLeader(for: tablets[place]), isAsNear(to, from, view),
                leaderCounts[from] >= leaderCounts[to] + 2,
                history.beginBalanceTransfer(of: tablets[place].id, to: nodes[to].id, now: now)
            else { continue }
            transfers += 1
            transfer(place, to: to)
        }
    }

    /// Whether reports of distant leaders may still be on their way, so that the counts are wrong.
    ///
    /// A new leader of the directory has its own reports first. It would hand the directory on at
    /// once, and so would each successor.
    private func awaitsReports(_ history: MoveHistory, now: Instant) -> Bool {
        if tablets.contains(where: { history.isReportAwaited(of: $0.id, now: now) }) { return true }
        return tablets.contains { $0.id == .directory }
            && now < history.ledSince(.directory) + MoveHistory.reportDelayMax
            && tablets.contains { index(of: $0.leader) == nil }
    }

    /// The number of leaders on a node from which the directory does not move for balance.
    ///
    /// A new leader of the directory needs a report of each tablet. Until it has all reports, its
    /// own node seems to lead too many tablets, so the directory would move again and again.
    private static let manyLeaders = 64

    /// Whether the policy prefers the node `to` at least as much as the node `from`.
    private func isAsNear(_ to: Int, _ from: Int, _ view: PolicyLayout) -> Bool {
        if isPlanted(.leadersStayAway) { return view.rank(of: to) == view.rank(of: from) }
        return view.rank(of: to) <= view.rank(of: from)
    }

    /// Returns the best voter to take over from the current leader: a live voter in the most
    /// preferred city. If several voters are equal, the result is the voter whose node leads the
    /// fewest tablets.
    ///
    /// - Parameter isBehind: whether a node is the last choice among equally preferred nodes.
    private mutating func bestLeader(
        for tablet: Placement.Tablet, avoiding isBehind: (NodeID) -> Bool = { _ in false }
    ) -> Int? {
        let view = view(of: tablet)
        let able = tablet.voters.compactMap { index(of: $0.node) }.filter {
            nodes[$0].mayLead && nodes[$0].isAlive && nodes[$0].id != tablet.leader
        }
        func rank(_ place: Int) -> (Int, Int, Int, Int) {
            (view.rank(of: place), isBehind(nodes[place].id) ? 1 : 0, leaderCounts[place], place)
        }
        // An unfit node takes over only from a node that must not lead.
        let stable = able.filter { nodes[$0].health.isFitToLead }
        let isForced = stable.isEmpty && node(tablet.leader)?.mayLead == false
        return (isForced ? able : stable).min { rank($0) < rank($1) }
    }

    /// Adds the step that transfers the leadership of a tablet to a node.
    mutating func transfer(_ place: Int, to node: Int) {
        precondition(
            tablets[place].voters.contains { $0.node == nodes[node].id },
            "tablet \(tablets[place].id): node \(nodes[node].id) would lead, and the voters are "
                + "\(tablets[place].voters)")
        if let from = self.index(of: tablets[place].leader) { leaderCounts[from] -= 1 }
        leaderCounts[node] += 1
        isHandled[place] = true
        tablets[place].leader = nodes[node].id
        steps.append(.transfer(tablets[place].id, to: nodes[node].id))
    }
}

extension Placement.Health {
    /// Whether the node is neither in a crash loop (Rule R4) nor sick (Rule R8).
    var isFitToLead: Bool { !isInCrashLoop && !isSick }
}
