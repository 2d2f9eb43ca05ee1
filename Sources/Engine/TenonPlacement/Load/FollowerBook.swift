import TenonCore

/// The tablets whose followers have lately had much work, and their moves to free nodes.
struct FollowerBook: Sendable {
    /// The mean work of followers from which they count as busy, in percent of their leader's work.
    /// Further leaders among three such voters would gain less than a first split must promise.
    private static let meanPercentMin = 50
    /// The same bound for each follower, because a single one may be busy with other work.
    private static let eachPercentMin = 40
    /// The time for which followers count as busy. It outlasts a stall of their leader.
    private static let memory = TimeSpan.seconds(20)
    /// The time after a step within which the next one is expected.
    private static let pause = TimeSpan.seconds(10)
    /// How often a tablet may replace all its voters within ``MoveHistory/window``.
    private static let replacementsMax = 2

    private var busyUntil: [TabletID: Instant] = [:]
    private var spreadUntil: [TabletID: Instant] = [:]
    /// The starts of each tablet's moves within ``MoveHistory/window``.
    private var starts: [TabletID: [Instant]] = [:]
    /// The last time at which a tablet was split for free nodes, or on its way to them.
    private var lastStep: Instant?

    /// Notes the busy shares of a tablet's leader, and of its followers that lead no load.
    mutating func note(_ tablet: Placement.Tablet, leader: Int, followers: [Int], now: Instant) {
        let isBusy =
            leader >= LoadReport.workingPercent && !followers.isEmpty
            && followers.reduce(0, +) * 100 >= leader * followers.count * Self.meanPercentMin
            && followers.allSatisfy { $0 * 100 >= leader * Self.eachPercentMin }
        if isBusy { busyUntil[tablet.id] = now + Self.memory }
        if !tablet.isSettled, starts[tablet.id] != nil { lastStep = now }
    }

    /// Notes that all nodes that may lead a tablet have much work. One such moment outweighs the
    /// noise of rates, and late reports.
    mutating func noteSpread(_ tablet: TabletID, now: Instant) {
        spreadUntil[tablet] = now + Self.memory
    }

    /// Notes that a tablet is split for a set of free nodes.
    mutating func noteSplit(now: Instant) { lastStep = now }

    /// Notes that a voter of a tablet moves to a free node.
    mutating func noteMove(of tablet: TabletID, now: Instant) {
        starts[tablet, default: []].append(now)
        lastStep = now
    }

    /// Forgets the shares and the moves that no longer count.
    mutating func expire(now: Instant) {
        // A leader that sends a copy has little time for writes, so its followers seem idle.
        if !isSpreading(now: now) { busyUntil = busyUntil.filter { now < $0.value } }
        spreadUntil = spreadUntil.filter { now < $0.value }
        starts = starts.mapValues { $0.filter { now < $0 + MoveHistory.window } }
            .filter { !$0.value.isEmpty }
    }

    func hasBusyFollowers(_ tablet: TabletID) -> Bool { busyUntil[tablet] != nil }

    /// Whether a split of a tablet would only move work between nodes that all have much of it.
    func isSpread(_ tablet: TabletID) -> Bool { spreadUntil[tablet] != nil }

    /// Whether the reports show the effect of all steps.
    func isSettled(now: Instant) -> Bool { lastStep.map { now >= $0 + LoadSteps.settling } ?? true }

    /// Whether tablets are on their way to free nodes, or have just been.
    func isSpreading(now: Instant) -> Bool { lastStep.map { now < $0 + Self.pause } ?? false }

    /// Whether a tablet has moves to free nodes left.
    func mayMove(_ tablet: Placement.Tablet) -> Bool {
        starts[tablet.id, default: []].count < Self.replacementsMax * tablet.voters.count
    }
}
