package import TenonCore
package import TenonPeerWire

/// The cluster's time, as this node knows it. Wall time enters Tenon only here (Rule S2).
///
/// The node stores each clock as an *offset*: the clock's wall time minus this node's monotonic
/// clock, in milliseconds. Between two samples, the monotonic clock carries each clock forward.
///
/// The agreed clock is the median of all nodes' clocks. Clocks that the node has not heard count as
/// slow. So a minority of fast clocks never moves the agreed clock ahead.
///
///     unknown ──1──▶ agreed ──2──▶ stopped
///                       ▲             │
///                       └──────3──────┘
///
/// 1. At least half of the clocks are known. If a tablet has its quorum without them, the slowest
///    of two or more clocks serves. A single clock needs an operator.
/// 2. The median moves by more than 10 s against the monotonic clock.
/// 3. The median returns, or more than half of the nodes agree with the new median, or an operator
///    accepts the new time on any node.
///
/// While the clock is stopped, the time for new versions stands still. The *line* is the agreed
/// clock from before the step, carried forward by the monotonic clock. Voters check the versions of
/// new entries against the line.
///
/// If two nodes have reached a time far ahead of the line, ``TimeAhead`` continues from that time.
///
/// - Invariant: The time that the clock returns never goes back.
package struct AgreedClock: Sendable {
    /// The largest error of a leader's own clock, in milliseconds. A voter also accepts versions
    /// that are at most this far ahead of the agreed clock.
    package static let toleranceMilliseconds: Int64 = 500
    /// The largest step of the median, in milliseconds, that the agreed clock follows without an
    /// operator.
    package static let stepMaxMilliseconds: Int64 = 10_000
    /// The error, in milliseconds, at which a wrong clock counts as right again. The value is below
    /// ``toleranceMilliseconds``, so that the state does not change back and forth.
    private static let returnMilliseconds: Int64 = 400
    /// The age at which a sample expires. If too few fresh samples are left, expired samples still
    /// count.
    private static let freshFor = TimeSpan.seconds(5)
    /// The time for which a starting node waits for the last clocks, when at least half of the
    /// clocks are known.
    private static let patience = TimeSpan.seconds(1)
    /// The time for which a tablet with its quorum waits for half of the clocks.
    private static let quorumPatience = TimeSpan.seconds(2)
    /// The longest round trip of a usable answer. Slower answers are too inaccurate.
    package static let roundTripMax = TimeSpan.milliseconds(500)
    /// The largest wall time, in milliseconds. A version has 48 bits for its time.
    private static let wallMillisecondsMax: UInt64 = 1 << 47

    /// The newest sample of another node's clock, and that node's line.
    private struct Peer: Sendable {
        let node: NodeID
        var offset: Int64?
        var sampledAt = Instant.zero
        var line: PeerLine?
        /// The node's floor, if it is far ahead of the clocks.
        var floor: WallTime?
    }

    /// Another node's line, as an offset to this node's monotonic clock.
    private struct PeerLine: Sendable {
        var offset: Int64
        var isStopped: Bool
        var isAccepted: Bool
        var heardAt: Instant
    }

    /// The state of the clock, for the operator and the tablets.
    package struct State: Hashable, Sendable {
        /// Whether the agreed time is known.
        package var isKnown = false
        /// Whether this node's own clock is too far from the agreed clock. The node should then
        /// lead no tablet.
        package var isOwnClockWrong = false
        /// Whether the time stands still, because the clocks have stepped.
        package var isStopped = false
        /// Whether the time is ahead of the clocks, because they were set back.
        package var isAhead = false
    }

    private let me: NodeID
    private var peers: [Peer]
    private var ownOffset: Int64 = 0
    /// The value of ``ownOffset`` at the last computation of the median.
    private var ownOffsetUsed: Int64 = 0
    /// The median at its last computation; nil while unknown.
    private var median: Int64?
    /// The agreed clock; nil until the time is known.
    private var line: Int64?
    /// The time since which at least half of the clocks are known; nil otherwise.
    private var majoritySince: Instant?
    /// The latest time that the clock has returned for new versions. Later results are not earlier.
    private var floor: WallTime
    /// Whether an operator accepted the line, on this node or on another. Nodes whose clocks are
    /// stopped then follow the line.
    private var isAccepted = false
    private var ahead = TimeAhead()
    /// The time since which a tablet has its quorum, while the time is unknown.
    private var quorumSince: Instant?
    /// The number of clocks that suffices until half of the clocks are known; nil if none does.
    private var fewClocksMin: Int?
    package private(set) var state = State()

    /// - Parameter floor: the latest time in the versions of this node's tablets. The clock never
    ///   returns an earlier time.
    package init(me: NodeID, members: [NodeID], floor: WallTime) {
        self.me = me
        peers = members.filter { $0 != me }.sorted().map { Peer(node: $0) }
        self.floor = floor
    }

    // MARK: Questions

    /// Returns the time for new versions; nil while unknown.
    package mutating func time(at now: Instant) -> WallTime? {
        if isPlanted(.ownClockTrusted) { return AgreedClock.wall(ownOffset, now) }
        guard let line else { return nil }
        if !state.isStopped { floor = max(floor, time(by: line, at: now)) }
        return floor
    }

    /// Returns the time for end dates, which continues while the clock is stopped; nil while
    /// unknown.
    func runningTime(at now: Instant) -> WallTime? {
        line.map { max(floor, time(by: $0, at: now)) }
    }

    /// Returns the time of a clock, or the cluster's time if that runs ahead of this clock.
    private func time(by offset: Int64, at now: Instant) -> WallTime {
        let wall = AgreedClock.wall(offset, now)
        return max(wall, ahead.time(at: now) ?? wall)
    }

    /// Returns the distance of the time from the clocks; 0 unless the time is ahead.
    package func aheadMilliseconds(at now: Instant) -> UInt64 {
        guard state.isAhead, let line else { return 0 }
        return max(floor, time(by: line, at: now)).milliseconds
            - AgreedClock.wall(line, now).milliseconds
    }

    /// Whether this node's time stands still far ahead, because no other node has confirmed it.
    package func isAheadAlone(at now: Instant) -> Bool {
        line.map { AgreedClock.isFar(floor, after: time(by: $0, at: now)) } ?? false
    }

    /// Returns the time for clients; nil while unknown.
    ///
    /// A guess would do harm. If the guess is too early, the client's writes seem to be old
    /// retries. The tablet refuses them, and the client cannot know whether they have run
    /// (Rule S3).
    package func timeForClients(at now: Instant) -> WallTime? {
        if isPlanted(.clientTimeGuessed), line == nil {
            // As if the last flush were an hour old.
            return WallTime(milliseconds: floor.milliseconds - min(floor.milliseconds, 3_600_000))
        }
        guard let line else { return nil }
        return state.isStopped ? floor : max(floor, time(by: line, at: now))
    }

    /// Returns the highest version that this voter accepts from a leader. Logical steps above the
    /// tablet's last version are exempt, see ``Tablet/timely(_:notAfter:knowsTime:now:)``.
    package func newestAcceptable(at now: Instant) -> Timestamp {
        if isPlanted(.ownClockTrusted) { return .newest }
        guard let line else { return Timestamp(floor) }
        let agreed = max(floor, time(by: line, at: now)).milliseconds
        return Timestamp(
            WallTime(milliseconds: agreed + UInt64(AgreedClock.toleranceMilliseconds)))
    }

    /// Returns the highest version that other voters probably accept. Only the current clocks and
    /// ``TimeAhead`` count here, not the line or the times that this node has returned.
    package func latestByClocks(at now: Instant) -> Timestamp {
        guard let median, !isPlanted(.ownClockTrusted) else { return .newest }
        let tolerance = TimeSpan.milliseconds(Int(AgreedClock.toleranceMilliseconds))
        return Timestamp(time(by: median, at: now).later(by: tolerance))
    }

    /// The error of this node's own clock in milliseconds: positive if the clock is ahead of the
    /// median.
    package var ownError: Int64 { median.map { ownOffset - $0 } ?? 0 }

    /// The step of the clocks in milliseconds, from the line to the median; 0 unless the clock is
    /// stopped.
    package var step: Int64 {
        guard state.isStopped, let median, let line else { return 0 }
        return median - line
    }

    /// Returns the number of clocks with fresh samples, including this node's own clock.
    package func knownCount(at now: Instant) -> Int {
        1 + peers.count { isFresh($0, now) }
    }

    /// The number of nodes in the cluster.
    package var memberCount: Int { peers.count + 1 }

    /// Whether the clock of `node` is known, and accurate enough for a leader.
    package func isRight(_ node: NodeID, at now: Instant) -> Bool {
        guard let median, let peer = peers.first(where: { $0.node == node }), isFresh(peer, now),
            let offset = peer.offset
        else { return false }
        return AgreedClock.distance(offset, median) <= AgreedClock.toleranceMilliseconds
    }

    // MARK: Events

    /// Takes the current reading of this node's own clock. The node calls this method in each turn.
    package mutating func observe(_ wall: WallTime, at now: Instant) {
        let wall = min(wall.milliseconds, AgreedClock.wallMillisecondsMax)
        ownOffset = Int64(wall) - AgreedClock.milliseconds(now)
        ahead.observe(WallTime(milliseconds: wall), at: now)
        // A jump changes the median at once. Slow drift waits for the next ``tick(at:)``.
        if AgreedClock.distance(ownOffset, ownOffsetUsed) >= 50 || line == nil { agree(at: now) }
    }

    /// Takes the time of a committed version. So a node that was away confirms a time that is
    /// ahead. Near versions do not count, because a client's reads can raise them (Rule S8).
    package mutating func observe(committed time: WallTime, at now: Instant) {
        guard time > floor, let running = runningTime(at: now),
            AgreedClock.isFar(time, after: running)
        else { return }
        floor = time
    }

    /// Notes whether a tablet of this node has its quorum. The node calls this method at each
    /// upkeep while the time is unknown. A peer that knows the time counts like such a tablet.
    package mutating func note(hasQuorum: Bool, at now: Instant) {
        let isNeeded = hasQuorum || peers.contains { $0.line != nil }
        quorumSince = isNeeded ? quorumSince ?? now : nil
        let isOverdue = now.since(quorumSince ?? now) >= AgreedClock.quorumPatience
        fewClocksMin = isOverdue && !isPlanted(.timeNeedsMostClocks) ? 2 : nil
    }

    /// Updates the list of the cluster's nodes. Samples of nodes that stay are kept.
    package mutating func setMembers(_ members: [NodeID], at now: Instant) {
        let others = members.filter { $0 != me }.sorted()
        guard others != peers.map(\.node) else { return }
        let known = peers
        peers = others.map { node in known.first { $0.node == node } ?? Peer(node: node) }
        agree(at: now)
    }

    /// Computes the median again. The node calls this method at each upkeep, because clocks drift
    /// and samples expire.
    package mutating func tick(at now: Instant) { agree(at: now) }

    /// Takes a peer's answer to the question that this node sent at `answer.askedAt`.
    package mutating func heard(_ answer: ClockAnswer, from node: NodeID, at now: Instant) {
        guard answer.askedAt <= now, let index = peers.firstIndex(where: { $0.node == node })
        else { return }
        let roundTrip = now.since(answer.askedAt)
        guard roundTrip <= AgreedClock.roundTripMax else { return reached(.clockAnswerLate) }
        // The peer read its clock at an unknown moment of the round trip. The estimate is the
        // middle, so the error is at most half of the round trip.
        let way = Int64(roundTrip.wholeMilliseconds / 2)
        for sample in answer.samples { take(sample, way: way, roundTrip: roundTrip, now: now) }
        peers[index].line = answer.line.map {
            PeerLine(
                offset: AgreedClock.offset($0.time, now) + way, isStopped: $0.isStopped,
                isAccepted: $0.isAccepted, heardAt: now)
        }
        // These times get no estimate of their way, so no exchange makes them later.
        let latest = WallTime(milliseconds: AgreedClock.wallMillisecondsMax)
        peers[index].floor = answer.ahead.map { min($0.floor, latest) }
        if let time = answer.ahead?.running { ahead.raise(to: min(time, latest), at: now) }
        agree(at: now)
    }

    /// Keeps a sample if it is newer than the known sample. Each transfer makes a sample older, so
    /// a sample that returns through other nodes never counts as new.
    private mutating func take(
        _ sample: ClockAnswer.Sample, way: Int64, roundTrip: TimeSpan, now: Instant
    ) {
        guard let index = peers.firstIndex(where: { $0.node == sample.node }),
            sample.time.milliseconds <= AgreedClock.wallMillisecondsMax
        else { return }
        let age = UInt64(sample.ageMilliseconds) * 1_000_000 + roundTrip.nanoseconds + 1_000_000
        let sampledAt = Instant(nanoseconds: now.nanoseconds - min(now.nanoseconds, age))
        guard peers[index].offset == nil || sampledAt > peers[index].sampledAt else { return }
        peers[index].offset = AgreedClock.offset(sample.time, now) + way
        peers[index].sampledAt = sampledAt
    }

    /// Returns the answer to another node's question.
    package func answer(toQuestionAt askedAt: Instant, now: Instant) -> ClockAnswer {
        var answer = ClockAnswer(askedAt: askedAt)
        answer.samples.append(
            .init(node: me, time: AgreedClock.wall(ownOffset, now), ageMilliseconds: 0))
        for peer in peers.prefix(ClockAnswer.samplesMax - 1) {
            guard let offset = peer.offset else { continue }
            let age = now.since(peer.sampledAt).wholeMilliseconds + 1
            answer.samples.append(
                .init(
                    node: peer.node, time: AgreedClock.wall(offset, now),
                    ageMilliseconds: UInt32(clamping: age)))
        }
        answer.line = line.map {
            .init(
                time: AgreedClock.wall($0, now), isStopped: state.isStopped,
                isAccepted: isAccepted)
        }
        let running = ahead.time(at: now)
        let clocks = AgreedClock.wall(median ?? ownOffset, now)
        if running != nil || AgreedClock.isFar(floor, after: clocks) {
            answer.ahead = .init(floor: floor, running: running)
        }
        return answer
    }

    /// Accepts the clocks' current time as correct, on behalf of an operator.
    ///
    /// If this node's time is not stopped, the node only marks its line as accepted. Nodes whose
    /// time is stopped then follow this line. If a tablet has waited in vain for a second clock,
    /// the node begins with its own clock.
    ///
    /// - Returns: whether the time did not run on this node, and runs now.
    package mutating func accept(at now: Instant) -> Bool {
        agree(at: now)
        if median == nil, fewClocksMin != nil {
            fewClocksMin = 1
            line = ownOffset
            state.isKnown = true
            agree(at: now)
            return true
        }
        guard state.isStopped, let median else {
            isAccepted = line != nil
            return false
        }
        follow(median, isAccepted: true)
        runAhead(at: now)
        return true
    }

    // MARK: Agreement

    private mutating func agree(at now: Instant) {
        ownOffsetUsed = ownOffset
        defer { runAhead(at: now) }
        guard let median = takeMedian(at: now) ?? slowestOfFew else { return majoritySince = nil }
        self.median = median
        noteOwnError()
        guard let line else { return begin(with: median, at: now) }
        if AgreedClock.distance(median, line) <= AgreedClock.stepMaxMilliseconds {
            follow(median, isAccepted: isAccepted)
        } else {
            stop(at: median, now: now)
        }
    }

    /// Returns the median of all nodes' clocks; nil if fewer than half of the clocks are known.
    ///
    /// Unknown clocks count as slow. So of n clocks, the result is number (n - 1) / 2 + 1, counted
    /// from the fastest.
    private func takeMedian(at now: Instant) -> Int64? {
        let tolerated = (memberCount - 1) / 2
        var known = peers.filter { isFresh($0, now) }.compactMap(\.offset)
        // Most other nodes do not answer at the moment. Their old samples serve until they answer
        // again.
        if known.count < tolerated { known = peers.compactMap(\.offset) }
        known.append(ownOffset)
        guard known.count > tolerated else { return nil }
        return known.sorted()[known.count - 1 - tolerated]
    }

    /// The slowest known clock, if so few clocks suffice. One fast clock does not move it.
    private var slowestOfFew: Int64? {
        guard let fewClocksMin else { return nil }
        let known = peers.compactMap(\.offset) + [ownOffset]
        guard known.count >= fewClocksMin else { return nil }
        return isPlanted(.oneNodeMovesTime) ? known.max() : known.min()
    }

    /// Continues the time from the second-highest floor of all nodes, if that is far ahead of the
    /// line. The highest floor can come from the error of a single node.
    private mutating func runAhead(at now: Instant) {
        guard let line else { return }
        let clocks = AgreedClock.wall(line, now)
        if !state.isStopped, let shared = sharedFloor, AgreedClock.isFar(shared, after: clocks),
            !isPlanted(.timeWaitsForClocks)
        {
            ahead.raise(to: shared, at: now)
        }
        ahead.end(ifReachedBy: clocks, at: now)
        let lead = time(by: line, at: now).milliseconds - clocks.milliseconds
        let bound = state.isAhead ? Self.returnMilliseconds : Self.toleranceMilliseconds
        state.isAhead = lead > bound || isAheadAlone(at: now)
    }

    /// The latest time that two nodes have reached, or the only node; nil if no peer is ahead.
    private var sharedFloor: WallTime? {
        if peers.isEmpty || isPlanted(.oneNodeMovesTime) { return floor }
        let others = peers.compactMap(\.floor)
        return others.isEmpty ? nil : (others + [floor]).sorted(by: >)[1]
    }

    private func isFresh(_ peer: Peer, _ now: Instant) -> Bool {
        peer.offset != nil && now.since(peer.sampledAt) <= AgreedClock.freshFor
    }

    private mutating func noteOwnError() {
        let bound =
            state.isOwnClockWrong
            ? AgreedClock.returnMilliseconds : AgreedClock.toleranceMilliseconds
        state.isOwnClockWrong = abs(ownError) > bound && !isPlanted(.ownClockTrusted)
    }

    /// Sets the agreed clock for the first time since the node's start.
    ///
    /// If other nodes have an agreed clock, this node takes their line, even if the median differs.
    /// So a restart does not accept a step of the clocks.
    private mutating func begin(with median: Int64, at now: Instant) {
        let since = majoritySince ?? now
        majoritySince = since
        let lines = peers.compactMap(\.line).filter { now.since($0.heardAt) <= Self.freshFor }
        guard lines.isEmpty else {
            line = lines.map(\.offset).sorted()[(lines.count - 1) / 2]
            state.isKnown = true
            return agree(at: now)
        }
        let isComplete = peers.allSatisfy { isFresh($0, now) }
        guard isComplete || now.since(since) >= AgreedClock.patience else { return }
        reached(.clockBegun)
        state.isKnown = true
        follow(median, isAccepted: false)
    }

    private mutating func follow(_ median: Int64, isAccepted: Bool) {
        line = median
        state.isStopped = false
        self.isAccepted = isAccepted
    }

    /// Handles a median that is too far from the line.
    ///
    /// The wrong clock may be this node's monotonic clock. So the node follows the median if the
    /// lines of more than half of the nodes are near the median. The node also follows if an
    /// operator has accepted such a line. Otherwise, the time stops.
    private mutating func stop(at median: Int64, now: Instant) {
        let agreeing = peers.compactMap(\.line).filter {
            !$0.isStopped && now.since($0.heardAt) <= AgreedClock.freshFor
                && AgreedClock.distance($0.offset, median) <= AgreedClock.stepMaxMilliseconds
        }
        if agreeing.contains(where: \.isAccepted) {
            reached(.clockStepFollowed)
            return follow(median, isAccepted: true)
        }
        if agreeing.count * 2 > memberCount { return follow(median, isAccepted: false) }
        if !state.isStopped { reached(.clockStopped) }
        state.isStopped = true
        isAccepted = false
    }

    // MARK: Numbers

    private static func milliseconds(_ now: Instant) -> Int64 {
        Int64(now.nanoseconds / 1_000_000)
    }

    private static func offset(_ wall: WallTime, _ now: Instant) -> Int64 {
        Int64(min(wall.milliseconds, wallMillisecondsMax)) - milliseconds(now)
    }

    private static func wall(_ offset: Int64, _ now: Instant) -> WallTime {
        WallTime(milliseconds: UInt64(max(0, offset + milliseconds(now))))
    }

    private static func isFar(_ time: WallTime, after other: WallTime) -> Bool {
        time.milliseconds > other.milliseconds + UInt64(stepMaxMilliseconds)
    }

    private static func distance(_ left: Int64, _ right: Int64) -> Int64 { abs(left - right) }
}
