import FoundationEssentials
import TenonCore
import TenonText

/// The observations of an attempt at a round, and the times that follow from them.
struct RoundEvidence {
    var drill: DrillPlan
    var plan: PlannedRound
    /// The names of the affected nodes.
    var nodes: [String]
    /// The loaded tablets.
    var tablets: Set<TabletID>
    /// The wall clock time at the start of the fault.
    var wallTime: Date
    /// The start of the load.
    var start: Instant
    /// The observed leaders of each tablet.
    var claims: [TabletID: [LeaderWatch.Claim]]
    /// The time from the injecting call to the end of the load.
    var fault: Range<Instant>
    var observed: FaultObservation
    var recording: Recording
    /// Nil without homes.
    var wayHome: WayHome?

    /// The load before a fault, if the round compares latencies before and during the fault. This
    /// is about as long as such a fault. A single second often contains none of the disk's slow
    /// moments.
    static let comparedTime = Duration.seconds(10)

    /// The end of the fault, or of the load if the fault has no known end.
    var faultEnd: Instant { observed.endedAt ?? fault.upperBound }

    /// Returns `round` with its measured times, its problems and its verdict.
    ///
    /// - Parameter isSpoiled: see ``DrillVerdict/spoilingPause``.
    func judging(
        _ round: RoundsFigures.Round, pauses: MachinePauses, isSpoiled: Bool
    ) -> RoundsFigures.Round {
        var measured = timing(round, without: .none)
        let unpaused = pauses.all.isEmpty ? measured : timing(round, without: pauses)
        measured.verdict = DrillVerdict(
            measured: measured, unpaused: unpaused, mayLose: drill.mayLose, isSpoiled: isSpoiled)
        if measured.verdict == .passed, needsRaisedBound(unpaused, pauses) {
            measured.verdict = .inconclusive
        }
        measured.pauses = pauses.all.map { pause in
            let begin = pause.period.lowerBound
            let origin = fault.lowerBound
            return RoundsFigures.Pause(
                part: pause.part,
                fromSeconds: begin.since(origin).seconds - origin.since(begin).seconds,
                seconds: pause.length.seconds)
        }
        return measured
    }

    /// Whether the puts keep their bound only because pauses have slowed the puts before the fault.
    private func needsRaisedBound(_ unpaused: RoundsFigures.Round, _ pauses: MachinePauses) -> Bool
    {
        guard RoundJudgement.comparesPuts(plan) else { return false }
        let before = FaultMeasures.puts(
            recording.operations, sentIn: start..<fault.lowerBound, without: pauses)
        var round = unpaused
        round.putP99MillisBefore = before.percentile(99).milliseconds
        return !RoundJudgement.slowPuts(round).isEmpty
    }

    /// Returns `round` with its times and its problems, after subtracting `pauses`.
    private func timing(_ round: RoundsFigures.Round, without pauses: MachinePauses)
        -> RoundsFigures.Round
    {
        var round = round
        let operations = pauses.unpaused(recording.operations)
        let load = pauses.unpaused(start..<fault.upperBound)
        let gaps = RoundGaps(operations, tablets: tablets, load: load)
        // With homes, gaps after the restart of the lost nodes count separately.
        let gapPeriod = pauses.unpaused(fault.lowerBound..<(wayHome?.backAt ?? fault.upperBound))
        round.gapSeconds = gaps.longest(overlapping: gapPeriod).seconds
        round.homeGapSeconds = wayHome?.backAt.map {
            gaps.longest(overlapping: pauses.unpaused($0..<fault.upperBound)).seconds
        }
        round.homeSeconds = wayHome?.without(pauses).seconds
        round.writeRtoSeconds =
            RecoveryTime.afterFault(
                at: gapPeriod.lowerBound, until: load.upperBound, in: operations, tablets: tablets
            )?.seconds
        let leaders = LeaderWatch.Findings(claims, since: fault.lowerBound, without: pauses)
        round.leaderChanges = leaders.changes
        round.otherLeaderSeconds = leaders.allElsewhereAfter?.seconds
        measureLatencies(of: &round, without: pauses)
        let isReadOnly = plan.injection.forbidsWrites(on: plan.target)
        round.problems = complaints(without: pauses) + RoundJudgement.complaints(about: round)
        round.problems += gaps.complaints(
            overlapping: gapPeriod, boundSeconds: drill.gapBoundSeconds,
            readOnlyEnd: isReadOnly ? pauses.unpaused(faultEnd) : nil)
        return round
    }

    /// If the round compares latencies, the period of the fault lasts at least ``comparedTime``.
    private func measureLatencies(
        of round: inout RoundsFigures.Round, without pauses: MachinePauses
    ) {
        let least = fault.lowerBound + TimeSpan(RoundEvidence.comparedTime)
        let measures = FaultMeasures(
            recording.operations, from: start, fault: fault.lowerBound,
            end: RoundJudgement.comparesPuts(plan) ? max(faultEnd, least) : faultEnd,
            wallTime: wallTime, without: pauses)
        round.writeAvailability = measures.writeAvailability
        round.putP99MillisBefore = measures.putP99Before.milliseconds
        round.putP99MillisDuring = measures.putP99During.milliseconds
        round.putP50MillisDuring = measures.putP50During.milliseconds
        round.versionErrorSeconds = measures.versionErrorSeconds
    }

    /// Returns the violations that the figures of the report alone do not show.
    private func complaints(without pauses: MachinePauses) -> [String] {
        var complaints = observed.problems + acceptedWithoutMajority
        complaints += RoundJudgement.complaints(
            aboutLockWaits: observed.lockWaits.map { pauses.unpaused($0).length.seconds })
        if let wayHome {
            complaints += wayHome.without(pauses).complaints
            if drill.followsWayHome { complaints += wayHome.complaintsAboutFailover }
        }
        return complaints
    }

    private var acceptedWithoutMajority: [String] {
        guard let loss = observed.majorityLoss, let end = observed.commandAt else { return [] }
        let count = loss.impossibleWrites(in: recording.operations, stoppedAt: end)
        return count == 0 ? [] : ["\(count) writes were accepted without a majority"]
    }
}
