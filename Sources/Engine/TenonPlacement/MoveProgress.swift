package import TenonCore

/// Watches the changes of members that are under way, and finds those that do not advance (Rule R7).
///
///     no progress ──▶ another leader ── no progress ──▶ another target
package struct MoveProgress: Sendable {
    /// The next attempt for a change without progress.
    enum Remedy { case otherLeader, otherTarget }

    private struct Move: Sendable {
        var voters: [Member]
        /// The nodes that get a copy, and the size of a copy in bytes.
        var copies: (nodes: [NodeID], bytes: Int)
        /// The time at which the planner first saw the target.
        var since: Instant
        /// The last progress, or the last remedy.
        var progressAt: Instant
        /// The last time at which the tablet's leader did not reach a new voter.
        var unreachedAt: Instant?
        /// The number of remedies since the last progress.
        var remedies = 0
    }

    /// The time without progress after which a move to an unreachable node needs a remedy.
    private static let shortPatience = TimeSpan.seconds(10)
    /// The same time for other moves. It counts only while no copy advances anywhere, because
    /// copies wait for each other.
    private static let longPatience = TimeSpan.seconds(60)
    /// The time for which a leader's report about a copy counts.
    private static let reportLife = TimeSpan.seconds(3)
    /// The time in which a node measures its disk and reports it.
    private static let measuringDelay = TimeSpan.seconds(2)

    private var moves: [TabletID: Move] = [:]
    /// The last progress of a copy, for each tablet. A voter that lags also gets a copy.
    private var copying: [TabletID: Instant] = [:]
    private var lastProgress = Instant.zero
    /// The nodes that a tablet's copies have not reached, until ``MoveHistory/window`` has passed.
    private var failures: [TabletID: (nodes: [NodeID], at: Instant)] = [:]
    /// The time since which each tablet has been held, by a split or a merge.
    private var heldSince: [TabletID: Instant] = [:]
    /// The copies that have just ended, which the reports of their nodes may not count yet.
    private var arrivals: [(node: NodeID, bytes: Int, at: Instant)] = []

    package init() {}

    /// Takes the tablets whose copies advance, and those whose leader does not reach a new voter.
    package mutating func take(advancing: [TabletID], unreached: [TabletID], now: Instant) {
        for id in advancing {
            (copying[id], lastProgress) = (now, now)
            guard !unreached.contains(id) else { continue }
            moves[id]?.progressAt = now
            moves[id]?.remedies = 0
            failures[id] = nil
        }
        for id in unreached { moves[id]?.unreachedAt = now }
    }

    /// Whether a round may change something without new input.
    package var isWaiting: Bool { !arrivals.isEmpty || !copying.isEmpty }

    /// Records the targets of all tablets, and forgets earlier targets.
    mutating func note(_ tablets: [Placement.Tablet], _ judge: PlacementJudge, now: Instant) {
        var earlier = exchange(&moves, with: [:])
        for tablet in tablets where !tablet.target.isEmpty {
            let copies = (tablet.newcomers.map(\.node), judge.bytes(of: tablet))
            let isKnown = earlier[tablet.id]?.voters == tablet.target
            moves[tablet.id] =
                isKnown
                ? earlier.removeValue(forKey: tablet.id)
                : Move(voters: tablet.target, copies: copies, since: now, progressAt: now)
        }
        for (_, move) in earlier.sorted(by: { $0.key < $1.key }) where move.copies.bytes > 0 {
            arrivals += move.copies.nodes.map { ($0, move.copies.bytes, now) }
        }
        let held = exchange(&heldSince, with: [:])
        for tablet in tablets where tablet.isHeld { heldSince[tablet.id] = held[tablet.id] ?? now }
        arrivals.removeAll { now >= $0.at + Self.measuringDelay }
        copying = copying.filter { now < $1 + Self.reportLife }
        failures = failures.filter { now < $1.at + MoveHistory.window }
    }

    /// Sets space aside for the copies that the reports of the nodes may lack.
    package func charge(_ judge: inout PlacementJudge) {
        // Tidy: the order does not change a sum.
        for move in moves.values {
            for node in move.copies.nodes { judge.expect(bytes: move.copies.bytes, on: node) }
        }
        for arrival in arrivals { judge.expect(bytes: arrival.bytes, on: arrival.node) }
    }

    /// Whether a snapshot of the tablet is being sent. A new leader would have to begin it again.
    func isCopying(_ tablet: TabletID) -> Bool { !copying.isEmpty && copying[tablet] != nil }

    /// Whether a tablet has not reached its target within ``MoveHistory/window``.
    func isOverdue(_ tablet: TabletID, now: Instant) -> Bool {
        moves[tablet].map { now >= $0.since + MoveHistory.window } ?? false
    }

    /// Whether a split or a merge has kept the members of a tablet fixed for longer than it should.
    func isHeldTooLong(_ tablet: TabletID, now: Instant) -> Bool {
        !heldSince.isEmpty && heldSince[tablet].map { now >= $0 + Self.shortPatience * 2 } == true
    }

    /// Restarts the patience of a move that has another obstacle.
    mutating func excuse(_ tablet: TabletID, now: Instant) { moves[tablet]?.progressAt = now }

    /// Returns the remedy that is due, and restarts the patience; nil if the move may take longer.
    ///
    /// - Parameter isUnheard: whether the tablet's leader has not even begun the move.
    mutating func remedy(for tablet: TabletID, isUnheard: Bool, now: Instant) -> Remedy? {
        guard var move = moves[tablet], !isPlanted(.stuckMoveStays) else { return nil }
        let isUnreached = move.unreachedAt.map { now < $0 + Self.reportLife } ?? false
        let end =
            isUnreached || isUnheard
            ? move.progressAt + Self.shortPatience
            : max(move.progressAt, lastProgress) + Self.longPatience
        guard now >= end else { return nil }
        (move.progressAt, move.remedies) = (now, move.remedies + 1)
        moves[tablet] = move
        return move.remedies == 1 ? .otherLeader : .otherTarget
    }

    /// Whether a move has needed a remedy, or repeats a failed move, and has not advanced since.
    func isHindered(_ tablet: TabletID, _ newcomers: [NodeID]) -> Bool {
        moves[tablet]?.remedies ?? 0 > 0 || newcomers.contains { hasFailed(tablet, on: $0) }
    }

    /// Notes that the copies of a tablet have not reached `nodes`.
    mutating func giveUp(_ tablet: TabletID, on nodes: [NodeID], now: Instant) {
        let others = failures[tablet]?.nodes.filter { !nodes.contains($0) } ?? []
        failures[tablet] = (others + nodes, now)
    }

    /// Whether a recent copy of the tablet has not reached `node`.
    func hasFailed(_ tablet: TabletID, on node: NodeID) -> Bool {
        !failures.isEmpty && failures[tablet]?.nodes.contains(node) == true
    }
}
