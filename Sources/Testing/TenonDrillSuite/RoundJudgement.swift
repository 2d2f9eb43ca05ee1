/// The bounds of a round, besides lost writes, stale reads and the drill's own bound for gaps.
enum RoundJudgement {
    /// The longest median time until another node leads, after the disk of a leader hangs. This is
    /// the stall bound (Rule C1) and a second.
    static let otherLeaderSecondsMax = 1.5
    /// The largest number of leader changes in a round with a partition, which may last five
    /// minutes.
    static let leaderChangesMax = 2
    /// The smallest share of writes that are acknowledged within a second during a partition.
    static let availabilityMin = 0.95
    /// The largest factor by which a fault of a minority may raise the latency of puts.
    static let putP99FactorMax = 2.0
    /// The smallest bound for the latency of puts during a fault. On a machine with two cores,
    /// smaller differences are noise.
    static let putP99MillisFloor = 25.0
    /// The largest error of the time in a version. This is the tolerance of the agreed clock (Rule
    /// S2), and a second for the answer.
    static let versionErrorSecondsMax = 1.5

    /// The largest number of leader changes if the clocks of all three nodes jump and return, one
    /// after another. Each of these six steps can leave the leader alone with its time, so that it
    /// hands over.
    static let allClocksChangesMax = 6

    /// The bound of the write RTO.
    static let writeRtoSecondsMax = 8.0
    /// The bound of the write RTO if all nodes were down. Operations that have waited then add to
    /// the load.
    static let restartSecondsMax = 30.0

    /// The bound of the write RTO if an operator has to give a command.
    static let recoverySecondsMax = 300.0

    /// Returns the violations of these bounds in a round.
    static func complaints(about round: RoundsFigures.Round) -> [String] {
        recovery(round) + particulars(of: round) + wayHome(round)
    }

    /// Checks the write RTO. A fault that forbids all writes has no such bound.
    private static func recovery(_ round: RoundsFigures.Round) -> [String] {
        if round.injection.forbidsWrites(on: round.target) { return [] }
        let bound =
            round.injection == .loseMajority
            ? recoverySecondsMax : round.target == .all ? restartSecondsMax : writeRtoSecondsMax
        guard let seconds = round.writeRtoSeconds, seconds >= bound else { return [] }
        return ["writes flowed again after \(seconds) s; the bound is \(bound) s"]
    }

    /// The longest gap while leadership returns home. Leaders hand over, so no election timeout
    /// passes.
    static let homeGapSecondsMax = 0.5

    private static func wayHome(_ round: RoundsFigures.Round) -> [String] {
        guard let seconds = round.homeGapSeconds, seconds > homeGapSecondsMax else { return [] }
        return ["a gap of \(seconds) s on the way back; the bound is \(homeGapSecondsMax) s"]
    }

    private static func particulars(of round: RoundsFigures.Round) -> [String] {
        switch (round.injection, round.target) {
        case (.hang, .leader), (.stall2s, .leader):
            return round.otherLeaderSeconds == nil ? ["the leader stayed with a dead disk"] : []
        case (.hang, .follower), (.stall2s, .follower), (.stall100, .follower):
            return slowPuts(round)
        case (.delay, _), (.lossy, _), (.capped, _):
            return followsSlowLink(round) + changes(round, atMost: 0)
        case (.single, _), (.chain, _), (.hub, _), (.constrained, _), (.deaf, _), (.mute, _):
            return changes(round, atMost: leaderChangesMax) + availability(round)
        case (.cut, .leader):
            return changes(round, atMost: leaderChangesMax) + availability(round)
        case (.cut, .follower): return changes(round, atMost: 0) + availability(round)
        case (.renew, _): return gap(round, below: renewalGapSecondsMax) + refusals(round)
        case (.destroy, .follower): return slowPuts(round)
        case (.drainStop, _), (.drainCancel, _), (.upgrade, _): return refusals(round)
        case (.clone, _), (.rolledBack, _), (.stranger, _), (.doctored, _), (.stolen, _),
            (.rotate, _):
            return gap(round, below: intrusionGapSecondsMax)
        case (.clockAhead, _), (.clockBehind, _), (.clockDecade, _), (.clockDrift, _):
            return versions(round)
                + changes(round, atMost: round.target == .all ? allClocksChangesMax : 1)
        default: return []
        }
    }

    /// Returns the violations of bounds for the median of several rounds.
    static func complaints(aboutAll rounds: [RoundsFigures.Round]) -> [String] {
        let hung = rounds.filter { $0.injection == .hang && $0.target == .leader }
        // A time from an inconclusive round must not raise the median above the bound.
        let spans = hung.compactMap { round in
            round.otherLeaderSeconds.map {
                round.verdict == .inconclusive ? min($0, otherLeaderSecondsMax) : $0
            }
        }
        guard !spans.isEmpty else { return [] }
        let median = RoundsFigures.Spread(spans).median
        guard median > otherLeaderSecondsMax else { return [] }
        return [
            "another led \(median) s after a disk hung (median); the bound is "
                + "\(otherLeaderSecondsMax) s"
        ]
    }

    /// Whether the round exceeds ``otherLeaderSecondsMax``, which only the median must keep.
    static func isHandoverLate(_ round: RoundsFigures.Round) -> Bool {
        round.injection == .hang && round.target == .leader
            && round.otherLeaderSeconds ?? 0 > otherLeaderSecondsMax
    }

    /// The longest time for which the locks of a dead client may delay another client.
    static let lockWaitSecondsMax = 2.0

    /// Returns a violation if a wait exceeds ``lockWaitSecondsMax``.
    static func complaints(aboutLockWaits seconds: [Double]) -> [String] {
        guard let longest = seconds.max(), longest > lockWaitSecondsMax else { return [] }
        return ["a delay of \(longest) s; the bound is \(lockWaitSecondsMax) s"]
    }

    /// Whether the round has a bound for the latency of puts.
    static func judgesLatency(_ round: PlannedRound) -> Bool {
        comparesPuts(round) || [.delay, .lossy, .capped].contains(round.injection)
    }

    /// Whether the round compares the latencies of puts before and during the fault.
    static func comparesPuts(_ round: PlannedRound) -> Bool {
        switch (round.injection, round.target) {
        case (.hang, .follower), (.stall2s, .follower), (.stall100, .follower),
            (.destroy, .follower):
            true
        default: false
        }
    }

    /// Returns a violation if the fault has raised the p99 of puts too far.
    static func slowPuts(_ round: RoundsFigures.Round) -> [String] {
        let bound = max(putP99MillisFloor, round.putP99MillisBefore * putP99FactorMax)
        guard round.putP99MillisDuring > bound else { return [] }
        return [
            "put p99 went from \(round.putP99MillisBefore) to \(round.putP99MillisDuring) ms"
        ]
    }

    /// The largest median latency of puts while a link is slow. This is half of the injected delay,
    /// so puts that wait for the slow link exceed the bound.
    static let putP50MillisMax = 100.0

    private static func followsSlowLink(_ round: RoundsFigures.Round) -> [String] {
        guard round.putP50MillisDuring > putP50MillisMax else { return [] }
        return ["puts took \(round.putP50MillisDuring) ms (median): they wait for the slow link"]
    }

    private static func changes(_ round: RoundsFigures.Round, atMost bound: Int) -> [String] {
        guard round.leaderChanges > bound else { return [] }
        return ["\(round.leaderChanges) leader changes; at most \(bound) are allowed"]
    }

    private static func availability(_ round: RoundsFigures.Round) -> [String] {
        guard let share = round.writeAvailability, share < availabilityMin else { return [] }
        return ["of writes after 8 s only \(share * 100) % were acknowledged within 1 s"]
    }

    /// The longest gap while nodes are replaced.
    static let renewalGapSecondsMax = 1.0
    /// The longest gap while a node with a false identity tries to join.
    static let intrusionGapSecondsMax = 1.0

    private static func gap(_ round: RoundsFigures.Round, below bound: Double) -> [String] {
        guard round.gapSeconds >= bound else { return [] }
        return ["a gap of \(round.gapSeconds) s; the bound is \(bound) s"]
    }

    /// Checks that no write failed, because planned maintenance must not cause errors.
    private static func refusals(_ round: RoundsFigures.Round) -> [String] {
        let failed = round.refused + round.unknown
        return failed == 0 ? [] : ["\(failed) writes failed after the client's retries"]
    }

    /// Checks the times in versions. If the clocks of all nodes jump, the agreed clock stops until
    /// the clocks are right again (Rule S2). Versions may then be late by the duration of the
    /// fault.
    private static func versions(_ round: RoundsFigures.Round) -> [String] {
        let standstill =
            round.target == .all && round.injection != .clockDrift ? round.faultSeconds : 0
        guard round.versionErrorSeconds > versionErrorSecondsMax + standstill else { return [] }
        return ["a version stands \(round.versionErrorSeconds) s from the true time"]
    }
}
