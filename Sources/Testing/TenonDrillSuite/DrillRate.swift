import TenonClient
import TenonCore
import TenonText

/// The rate of a drill's load: normally a quarter of the cluster's maximum.
///
/// Around a fault, the rate can be higher, so that enough writes are in flight when the fault
/// begins. The rate is not always that high. Without spare processor time, nodes delay each other,
/// which separate machines would not do.
struct DrillRate: Sendable {
    /// The throughput of 256 concurrent callers without pauses, in operations per second.
    var maximumPerSecond: Int
    /// The normal rate, in operations per second.
    var perSecond: Int
    /// The rate around a fault, in operations per second.
    var perSecondAtFault: Int
    /// The average number of writes in flight at the rate around a fault.
    var writesInFlight: Double

    /// The number of writes that should be in flight when a fault begins.
    static let writesInFlightMin = 100
    private static let callers = 256
    private static let measuredFor = Duration.seconds(3)
    private static let triedFor = Duration.milliseconds(1_500)
    /// The highest rate around a fault, in percent of the maximum. At a higher rate, queues could
    /// grow without end.
    private static let percentMax = 90

    /// Returns the rates for a round. A round that compares latencies runs at an eighth of the
    /// maximum. Batches shrink with the rate, so even a quarter keeps two cores nearly busy.
    func pace(in round: PlannedRound) -> StandardLoad.Pace {
        let normal = RoundJudgement.comparesPuts(round) ? maximumPerSecond / 8 : perSecond
        return StandardLoad.Pace(
            perSecond: normal,
            perSecondAtFault: DrillRate.rises(in: round) ? perSecondAtFault : normal)
    }

    /// Whether the rate rises around the fault. The higher rate fills the cores, which would decide
    /// a bound for latency. The loss of a follower endangers no write in flight.
    static func rises(in round: PlannedRound) -> Bool {
        !RoundJudgement.judgesLatency(round) && round.target != .follower
    }

    /// Measures the maximum, and then finds the rates for `drill`.
    static func measure(_ session: DrillSession, for drill: DrillPlan) async throws -> DrillRate {
        let maximum = max(100, try await maximum(session.load))
        // These faults need a full log or large tables within seconds.
        let needsData = drill.injections.contains { [.fill, .flipLog, .flipTable].contains($0) }
        var rate = DrillRate(
            maximumPerSecond: maximum, perSecond: maximum / (needsData ? 2 : 4),
            perSecondAtFault: maximum / 2, writesInFlight: 0)
        while true {
            rate.writesInFlight = try await writesInFlight(
                session.load, perSecond: rate.perSecondAtFault)
            let next = rate.perSecondAtFault * 5 / 4
            guard rate.writesInFlight < Double(writesInFlightMin),
                next <= maximum * percentMax / 100
            else { return rate }
            rate.perSecondAtFault = next
        }
    }

    /// Returns the throughput of a closed loop, in operations per second.
    private static func maximum(_ load: StandardLoad) async throws -> Int {
        let start = DrillClock.now
        // The keys of round 0 belong to no fault.
        try await DrillLoad.closed(clients: callers) {
            await load.call(&$0, round: 0, usesCounters: false)
        }.run { try await Task.sleep(for: measuredFor) }
        let answered = load.journal.take().latencies.count
        return answered * 1_000 / max(1, DrillClock.now.since(start).wholeMilliseconds)
    }

    /// Returns the average number of writes in flight while the open loop runs at this rate.
    private static func writesInFlight(_ load: StandardLoad, perSecond: Int) async throws -> Double
    {
        let pace = StandardLoad.Pace(perSecond: perSecond, perSecondAtFault: perSecond)
        var sum = 0
        var looks = 0
        try await load.run(round: 0, pace: pace) {
            let end = DrillClock.now + TimeSpan(triedFor)
            while DrillClock.now < end {
                try await Task.sleep(for: .microseconds(700))
                sum += load.journal.writesInFlight
                looks += 1
            }
        }
        return Double(sum) / Double(max(1, looks))
    }
}

/// Rounded numbers for reports.
extension TimeSpan {
    var seconds: Double { DrillReport.rounded(Double(nanoseconds) / 1e9) }
    var milliseconds: Double { DrillReport.rounded(Double(nanoseconds) / 1e6) }
}
