package import TenonCore

/// A split that the planner wants, because a tablet has too much load to fit on another node.
package struct LoadSplit: Hashable, Sendable {
    package var tablet: TabletID
    /// The generation of the key range in which the leader has found the cut.
    package var generation: Generation
    package var cut: LoadReport.Cut
    /// Whether a part will move to free nodes with all its voters.
    var isForFreeNodes = false
}

/// The recent and the unfinished steps that the planner has taken for load. They decide when the
/// planner may take the next step.
package struct LoadSteps: Sendable {
    /// The ``patience`` of a server.
    package static let standardPatience = TimeSpan.seconds(5)
    /// The time after a step within which the reports show its effect.
    static let settling = TimeSpan.seconds(3)
    /// The time between two searches for steps.
    private static let searchInterval = TimeSpan.milliseconds(250)
    /// The largest number of moves of a tablet within ``MoveHistory/window``.
    package static let movesPerTabletMax = 3
    /// The time within which a voter must take over a leadership.
    private static let takeOverMax = TimeSpan.seconds(5)
    /// The time between two requests for a transfer.
    private static let requestInterval = TimeSpan.seconds(1)
    /// The time for which a node gets no load after a move to it has failed.
    private static let shunning = TimeSpan.seconds(60)

    /// A leadership on its way to a node, which may first need a replica.
    private struct Move: Sendable {
        var node: NodeID
        var deadline: Instant
        var nextRequest = Instant.zero
    }

    /// The time for which the load must be uneven before the first step.
    package var patience = standardPatience
    /// Whether the present load decides where followers are. The balance of counts then leaves all
    /// voters of busy tablets alone, because it would move one back.
    private(set) var placesFollowers = false
    var followers = FollowerBook()
    private var moves: [TabletID: Move] = [:]
    /// The starts of each tablet's moves within ``MoveHistory/window``.
    private var starts: [TabletID: [Instant]] = [:]
    private var shunnedUntil: [NodeID: Instant] = [:]
    /// The splits that the directory has not yet recorded.
    private var wanted: [LoadSplit] = []
    private var splitting: [(split: LoadSplit, newTablet: TabletID, since: Instant)] = []
    private var unevenSince: Instant?
    private var lastStep = Instant.zero
    private var nextSearch = Instant.zero

    // MARK: Pace

    /// Whether a search for steps is due. A result of true restarts the interval.
    mutating func beginSearch(now: Instant) -> Bool {
        guard now >= nextSearch else { return false }
        nextSearch = now + LoadSteps.searchInterval
        return true
    }

    /// Notes the result of a search. Returns whether the load has been uneven for long enough.
    mutating func note(isUneven: Bool, now: Instant) -> Bool {
        // Until the reports show the last step, an even load is only an estimate.
        if !isUneven, isSettled(now: now) { unevenSince = nil }
        guard isUneven else { return false }
        let since = unevenSince ?? now
        unevenSince = since
        return now >= since + patience
    }

    /// Returns the load from which a node gives load to another, in percent of that node's load.
    /// Steps end at a lower bound than they begin, so that noise does not start them again.
    func unevenPercent(now: Instant) -> Int { now < lastStep + LoadSteps.settling * 2 ? 125 : 135 }

    /// Whether the reports show the effect of the last step.
    func isSettled(now: Instant) -> Bool { now >= lastStep + LoadSteps.settling }

    /// Whether the reports show all steps, and no leadership or split is on its way.
    func isResting(now: Instant) -> Bool { isSettled(now: now) && !hasMoves && !wantsSplits }

    /// Forgets the steps that no longer count.
    ///
    /// - Parameter isBusy: whether the cluster still has load.
    mutating func expire(isBusy: Bool, now: Instant) {
        if !isBusy { placesFollowers = false }
        followers.expire(now: now)
        // The tablet of such a move no longer exists.
        moves = moves.filter { now < $0.value.deadline + MoveHistory.window }
        starts = starts.mapValues { $0.filter { now < $0 + MoveHistory.window } }
            .filter { !$0.value.isEmpty }
        shunnedUntil = shunnedUntil.filter { now < $0.value }
        splitting.removeAll { now >= $0.since + SizeSplits.pause }
    }

    // MARK: Moves

    /// Whether any leadership is on its way.
    var hasMoves: Bool { !moves.isEmpty }

    /// Returns the node to which a tablet's leadership is on its way.
    func destination(of tablet: TabletID) -> NodeID? { moves[tablet]?.node }

    /// Whether a tablet has moves left.
    func mayMove(_ tablet: TabletID) -> Bool {
        starts[tablet, default: []].count < LoadSteps.movesPerTabletMax
    }

    /// Whether a move to the node has failed recently.
    func isShunned(_ node: NodeID) -> Bool { shunnedUntil[node] != nil }

    /// Notes that a tablet's leadership should move to `node`.
    mutating func beginMove(of tablet: TabletID, to node: NodeID, now: Instant) {
        moves[tablet] = Move(node: node, deadline: now + LoadSteps.takeOverMax)
        starts[tablet, default: []].append(now)
        lastStep = now
    }

    /// Notes that a follower of a tablet moves. That counts like a move of its leader.
    mutating func noteFollowerMove(of tablet: TabletID, now: Instant) {
        starts[tablet, default: []].append(now)
        placesFollowers = true
    }

    /// Notes that a voter of a tablet moves to a free node.
    mutating func noteMoveToFreeNode(of tablet: TabletID, now: Instant) {
        followers.noteMove(of: tablet, now: now)
        placesFollowers = true
    }

    /// Gives a move more time, because the members of its tablet are changing.
    mutating func prolongMove(of tablet: TabletID, now: Instant) {
        moves[tablet]?.deadline = now + LoadSteps.takeOverMax
    }

    /// Whether to request the transfer of a move now. Gives the move up after its deadline.
    mutating func beginRequest(for tablet: TabletID, now: Instant) -> Bool {
        guard let move = moves[tablet], now >= move.nextRequest else { return false }
        guard now < move.deadline else {
            endMove(of: tablet, hasFailed: true, now: now)
            return false
        }
        moves[tablet]?.nextRequest = now + LoadSteps.requestInterval
        return true
    }

    /// Ends a move. After a failure, its node gets no load for a while.
    mutating func endMove(of tablet: TabletID, hasFailed: Bool, now: Instant) {
        guard let move = moves.removeValue(forKey: tablet) else { return }
        if hasFailed { shunnedUntil[move.node] = now + LoadSteps.shunning }
        lastStep = now
    }

    // MARK: Splits

    /// Asks the directory for a split.
    mutating func want(_ split: LoadSplit) { wanted.append(split) }

    /// Whether ``takeSplits()`` would return a split.
    package var wantsSplits: Bool { !wanted.isEmpty }

    /// Removes and returns the wanted splits. The planner asks again for a split that has not begun.
    package mutating func takeSplits() -> [LoadSplit] { exchange(&wanted, with: []) }

    /// Notes that the directory records a split.
    package mutating func began(_ split: LoadSplit, newTablet: TabletID, now: Instant) {
        splitting.append((split, newTablet, now))
        lastStep = now
        guard split.isForFreeNodes else { return }
        followers.noteSplit(now: now)
        placesFollowers = true
    }

    /// Ends the splits whose new tablets exist, and divides their rates in `book`.
    mutating func endSplits(
        among tablets: [Placement.Tablet], in book: inout LoadBook, now: Instant
    ) {
        for (split, newTablet, _) in splitting where tablets.contains(where: { $0.id == newTablet })
        {
            book.divide(split, newTablet: newTablet, now: now)
            splitting.removeAll { $0.newTablet == newTablet }
            // The earlier moves were those of another key range.
            starts[split.tablet] = nil
            lastStep = now
        }
    }
}
