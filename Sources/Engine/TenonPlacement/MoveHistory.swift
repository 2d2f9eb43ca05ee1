package import TenonCore

/// The recent moves that the planner chose for each tablet. They limit further moves, so that
/// replicas and leaders do not move back and forth.
///
/// Moves for balance and moves of leaders to their home have separate limits. So a leader can
/// return to a recovered city, even after many moves for balance. A city that fails repeatedly does
/// not get its leaders back every time.
package struct MoveHistory: Sendable {
    /// A limit of ``movesMax`` moves for each tablet within ``MoveHistory/window``.
    private struct Budget: Sendable {
        let movesMax: Int
        private var moves: [TabletID: [Instant]] = [:]

        init(_ movesMax: Int) { self.movesMax = movesMax }

        /// Whether the tablet may move now. If so, the move is recorded.
        mutating func take(_ tablet: TabletID, now: Instant) -> Bool {
            let recent = moves[tablet, default: []].filter { now < $0 + MoveHistory.window }
            guard recent.count < movesMax else {
                moves[tablet] = recent
                return false
            }
            moves[tablet] = recent + [now]
            return true
        }

        /// Forgets the moves of a tablet, because they have reached their purpose.
        mutating func forgive(_ tablet: TabletID) { moves[tablet] = nil }
    }

    /// A transfer of leadership that was requested and is not complete.
    private struct Handover: Hashable, Sendable {
        var node: NodeID
        /// The time of the last request.
        var since: Instant
        /// The number of earlier requests that did not succeed.
        var failures = 0
    }

    /// The largest number of moves of a tablet within ``window``. Moves for balance, failed moves
    /// for the policy, and replacements of absent learners count separately.
    package static let movesPerTabletMax = 2
    /// The largest number of moves of a tablet's replicas within ``window``, while the planner keeps
    /// copysets. The way to another copyset has several steps.
    package static let copysetMovesMax = 8
    /// The largest number of times that the leadership of a tablet returns home within ``window``.
    package static let homeMovesMax = 5
    /// The shortest absence of a node after which its learners are replaced. After a shorter
    /// absence, the node probably returns, and a new copy would be wasted.
    package static let absenceMin = TimeSpan.seconds(60)
    /// The shortest absence after which a node must catch up. A shorter absence leaves little work.
    package static let backlogAbsenceMin = TimeSpan.seconds(2)
    /// The time for which a move counts.
    package static let window = TimeSpan.seconds(300)
    /// Requests for the same transfer within this time count as a single attempt.
    private static let patience = TimeSpan.seconds(1)
    /// The time in which a transfer between distant cities ends and is reported.
    static let reportDelayMax = TimeSpan.seconds(2)
    /// The longest pause before a failed transfer is tried again. The first pause takes 2 s, and
    /// each further pause twice as long.
    ///
    /// A node that has just started needs some seconds to catch up. If a node can never take over,
    /// frequent attempts would do harm, because writes may wait during each attempt.
    private static let pauseMax = TimeSpan.seconds(64)

    private var balance = Budget(movesPerTabletMax)
    private var betweenCopysets = Budget(copysetMovesMax)
    private var homeward = Budget(homeMovesMax)
    /// Moves of voters for the policy that have not succeeded yet.
    private var towardsPolicy = Budget(movesPerTabletMax)
    /// The node of the latest expected voter, for each tablet in ``towardsPolicy``.
    private var newcomers: [TabletID: NodeID] = [:]
    /// Replacements of learners whose node is away.
    private var copies = Budget(movesPerTabletMax)
    /// The start of the absence, for each node that is away.
    private var absences: [NodeID: Instant] = [:]
    private var newNodes = NewNodes()
    private var returnedNodes = ReturnedNodes()
    /// The transfers of leadership that are under way.
    private var wanted: [TabletID: Handover] = [:]
    /// The leader of each tablet, and the time at which the planner first saw this leader.
    private var leaders: [TabletID: (node: NodeID, since: Instant, isFirst: Bool)] = [:]

    /// The changes of members that are under way.
    package var progress = MoveProgress()
    /// The obstacles that the last round has found.
    package internal(set) var obstacles: [Placement.Obstacle] = []
    /// The load that the nodes have reported.
    package var load = LoadBook()
    /// The steps for load, which have limits of their own.
    package var loadSteps = LoadSteps()

    package init() {}

    /// Whether a node may get leaderships for load. New and returned nodes must catch up first.
    func takesLoad(_ node: NodeID) -> Bool {
        !newNodes.contains(node) && !returnedNodes.contains(node) && !loadSteps.isShunned(node)
    }

    /// Whether a replica of the tablet may move now, for balance. If so, the move is recorded.
    package mutating func beginBalanceMove(of tablet: TabletID, now: Instant) -> Bool {
        balance.take(tablet, now: now)
    }

    /// Like ``beginBalanceMove(of:now:)``, while the planner keeps copysets.
    mutating func beginCopysetMove(of tablet: TabletID, now: Instant) -> Bool {
        betweenCopysets.take(tablet, now: now)
    }

    /// Whether a voter of the tablet may move to `node` now, because the policy prefers this node.
    /// If so, the attempt is recorded.
    ///
    /// Only failed attempts count, for example towards a node that fails again and again. The
    /// planner does not ask if the tablet is at risk.
    mutating func beginPolicyMove(of tablet: TabletID, to node: NodeID, now: Instant) -> Bool {
        guard towardsPolicy.take(tablet, now: now) else { return false }
        newcomers[tablet] = node
        return true
    }

    /// Records the current voters of a tablet. If the expected voter has joined, earlier attempts
    /// no longer count.
    mutating func note(_ tablet: TabletID, voters: [Member]) {
        guard let node = newcomers[tablet], voters.contains(where: { $0.node == node }) else {
            return
        }
        newcomers[tablet] = nil
        towardsPolicy.forgive(tablet)
    }

    /// Whether a learner of the tablet may be replaced now, because its node is away. If so, the
    /// replacement is recorded.
    mutating func beginLearnerMove(of tablet: TabletID, now: Instant) -> Bool {
        copies.take(tablet, now: now)
    }

    /// Records which nodes are away, new, or just back.
    mutating func note(_ nodes: [Placement.Node], now: Instant) {
        newNodes.note(nodes, now: now)
        returnedNodes.note(nodes, awaySince: self.absences, now: now)
        var absences: [NodeID: Instant] = [:]
        for node in nodes where !node.isAlive {
            absences[node.id] = self.absences[node.id] ?? now
        }
        self.absences = absences
    }

    /// Records that the replicas of a node are behind, because it is or was away.
    package mutating func note(catchingUp node: NodeID, now: Instant) {
        returnedNodes.note(catchingUp: node, now: now)
    }

    /// Whether a node has returned, and may still be catching up.
    func hasJustReturned(_ node: NodeID) -> Bool { returnedNodes.contains(node) }

    /// Forgets the leaders of tablets that no longer exist.
    mutating func note(_ tablets: [Placement.Tablet]) {
        guard leaders.count > tablets.count else { return }
        let existing = Set(tablets.map(\.id))
        leaders = leaders.filter { existing.contains($0.key) }
    }

    /// Whether a node has been away for longer than a restart takes (``absenceMin``).
    func isLongAway(_ node: NodeID, now: Instant) -> Bool {
        absences[node].map { now >= $0 + MoveHistory.absenceMin } ?? false
    }

    /// Whether the leadership of the tablet may move to `node` now, for balance. If so, the attempt
    /// is recorded. Repeated attempts that fail count as a single move.
    package mutating func beginBalanceTransfer(of tablet: TabletID, to node: NodeID, now: Instant)
        -> Bool
    {
        guard !newNodes.contains(node), !returnedNodes.contains(node) else { return false }
        if let isDue = isDue(tablet, to: node, now: now) { return isDue }
        guard balance.take(tablet, now: now) else { return false }
        wanted[tablet] = Handover(node: node, since: now)
        return true
    }

    /// Like ``beginBalanceTransfer(of:to:now:)``, for a transfer to a city that the policy prefers.
    package mutating func beginHomeTransfer(of tablet: TabletID, to node: NodeID, now: Instant)
        -> Bool
    {
        guard !returnedNodes.contains(node) else { return false }
        if let isDue = isDue(tablet, to: node, now: now) { return isDue }
        guard homeward.take(tablet, now: now) else { return false }
        wanted[tablet] = Handover(node: node, since: now)
        return true
    }

    /// Whether to repeat the request for an unfinished transfer now. Nil if no transfer is under
    /// way.
    private mutating func isDue(_ tablet: TabletID, to node: NodeID, now: Instant) -> Bool? {
        guard let last = wanted[tablet], now < last.since + MoveHistory.window else { return nil }
        if now < last.since + MoveHistory.patience { return last.node == node }
        guard now >= last.since + MoveHistory.pause(after: last.failures + 1) else { return false }
        wanted[tablet] = Handover(node: node, since: now, failures: last.failures + 1)
        return true
    }

    /// Whether the first attempt of a transfer is no longer requested, but may still succeed.
    func isReportAwaited(of tablet: TabletID, now: Instant) -> Bool {
        guard let last = wanted[tablet], last.failures == 0 else { return false }
        return (MoveHistory.patience..<MoveHistory.reportDelayMax).contains(now.since(last.since))
    }

    private static func pause(after failures: Int) -> TimeSpan {
        min(.seconds(1 << min(failures, 6)), pauseMax)
    }

    /// Records the current leader of a tablet. A transfer to this node is then complete.
    ///
    /// - Parameter hasJustStarted: whether the tablet's first members have just formed its group.
    package mutating func note(
        _ tablet: TabletID, ledBy node: NodeID, hasJustStarted: Bool = false, now: Instant
    ) {
        if wanted[tablet]?.node == node { wanted[tablet] = nil }
        guard case let known = leaders[tablet]?.node, known != node else { return }
        leaders[tablet] = (node, now, known == nil && hasJustStarted)
    }

    /// The time for which a tablet counts as new after its start.
    private static let newTabletSpan = TimeSpan.seconds(10)

    /// Whether a tablet has started empty a moment ago, and still has its first leader.
    func isNew(_ tablet: TabletID, now: Instant) -> Bool {
        leaders[tablet].map { $0.isFirst && now < $0.since + Self.newTabletSpan } ?? false
    }

    /// Returns the time since which the current leader of a tablet has led.
    func ledSince(_ tablet: TabletID) -> Instant { leaders[tablet]?.since ?? .zero }
}
