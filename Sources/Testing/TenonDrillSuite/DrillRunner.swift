import Foundation
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonText

/// Runs the rounds of a drill on a cluster, and collects the results.
struct DrillRunner {
    private let request: ScenarioRun
    private let session: DrillSession
    private let rate: DrillRate
    private let probe: PauseProbe

    private var random: SeededGenerator
    private var history: HistoryLog
    /// All attempts in order, including the discarded attempts. Each attempt has its own keys.
    private var results: [DrillReport.Round] = []
    /// The operations of the counters' client in all rounds. The rounds share the counters, so a
    /// single check at the end covers the whole run.
    private var counterOperations: [HistoryOperation] = []
    /// The newest acknowledged version of each key, and the place of its attempt in `results`.
    private var acknowledged: [Bytes: (version: Timestamp, place: Int)] = [:]
    private var failures: [String] = []
    /// The round with the longest gap.
    private var drawn: DrawnRound?

    /// The shortest load before a fault. The drill adds a random time of up to a second, so that
    /// the fault meets timers in any phase.
    private static let leadTime = Duration.seconds(1)
    /// The shortest load after a fault. This leaves time for a second window of ``RecoveryTime`` if
    /// writes do not flow in the first window.
    private static let tailTime = Duration.seconds(3)
    /// The shortest load after the loss of all nodes or of a majority. Operations that have waited
    /// then add to the load.
    private static let restartTime = Duration.seconds(15)
    /// The time at the higher rate around a fault: at least this long before the fault, and at most
    /// this long after its start.
    private static let pressTime = Duration.milliseconds(300)
    /// The longest additional wait for enough writes in flight, before a fault.
    private static let inFlightWait = Duration.seconds(2)
    /// The largest number of sleeps after a fault, on a machine that keeps pausing.
    private static let sleepsMax = 4

    private var scenario: DrillPlan { request.plan }

    init(
        _ request: ScenarioRun, session: DrillSession, rate: DrillRate, probe: PauseProbe
    ) throws {
        self.request = request
        self.session = session
        self.rate = rate
        self.probe = probe
        results = request.earlier?.attempts ?? []
        random = SeededGenerator(seed: request.seed)
        history = try HistoryLog(path: request.historyPath)
    }

    /// Runs all rounds, and then reads every written key back.
    mutating func run() async throws -> DrillFindings {
        // Operations of the measurement belong to no round, but the histories of the counters start
        // there.
        let measured = session.load.recorder.take().operations
        counterOperations = measured.filter { $0.worker == session.load.configuration.workers }
        try history.append(counterOperations)
        var counters = DrillReport.Counters(
            acknowledged: 0, foundApplied: 0, sum: 0, answersDropped: 0)
        var scenarios: [BusinessVerdict]?
        do {
            try await runRounds()
            request.progress("reading everything back")
            try await readAllBack()
            request.progress("checking the counters")
            counters = try await checkCounters()
            scenarios = try await session.business?.verdicts()
        } catch {
            // An error of a damaged cluster must not hide the failure that came first.
            guard results.contains(where: { $0.verdict == .failed }) else { throw error }
            failures.append("the drill ended early: \(error)")
        }
        return DrillFindings(
            attempts: results, counters: counters, historySha256: history.digest(),
            linearizability: overallLinearizability(), failures: failures,
            scenarios: scenarios, drawn: drawn)
    }

    /// Runs the rounds, until one has wrong data or proves a negative control.
    private mutating func runRounds() async throws {
        for (place, plan) in request.rounds.enumerated() {
            repeat {
                try await attempt(plan, number: place + 1)
            } while results.needsRepetition && plan.injection.isRepeatable
            guard let last = results.last, last.verdict == .failed else { continue }
            if request.isNegativeControl || last.hasWrongData(mayLose: scenario.mayLose) { return }
        }
    }

    // MARK: One round

    /// Runs a round once, and appends the result.
    private mutating func attempt(_ plan: PlannedRound, number: Int) async throws {
        let attempt = results.count { $0.round == number } + 1
        request.progress(
            "round \(number) of \(request.rounds.count): "
                + "\(plan.injection.rawValue) \(plan.target.rawValue)"
                + (attempt > 1 ? ", attempt \(attempt)" : ""))
        let start = DrillClock.now
        var result: DrillReport.Round
        do {
            result = try await evaluate(run(plan, number: number))
        } catch {
            throw BrokenRound(
                round: number, cause: error, isSpoiled: isSpoiled(by: probe.pauses(since: start)))
        }
        (result.round, result.attempt) = (number, attempt)
        let remarks = result.verdict == .inconclusive ? [result.disturbance] : result.problems
        request.progress(
            "  gap \(result.gapSeconds) s, \(result.acknowledged) writes, lost \(result.lost), "
                + (["stale \(result.stale)"] + remarks).joined(separator: "; "))
        results.append(result)
    }

    private func isSpoiled(by pauses: MachinePauses) -> Bool {
        request.isNegativeControl && pauses.longest >= DrillVerdict.spoilingPause
    }

    private mutating func run(_ plan: PlannedRound, number: Int) async throws -> RoundEvidence {
        let serial = results.count + 1
        let fault = DrillFault(
            session: session, plan: plan, round: serial, turn: number - 1,
            seed: request.seed &+ UInt64(number))
        let phase = Duration.milliseconds(Int(random.below(1_000)))
        let pace = rate.pace(in: plan)
        let session = session
        let watch = LeaderWatch()
        async let loading: Void = session.run(round: serial, pace: pace)
        async let watching: Void = watch.run(session)
        let start = DrillClock.now
        let nodes: [LocalCluster.Node]
        let observed: FaultObservation
        let injected: Range<Instant>
        let wallTime: Date
        do {
            let isCompared = RoundJudgement.comparesPuts(plan)
            try await Task.sleep(
                for: phase + (isCompared ? RoundEvidence.comparedTime : DrillRunner.leadTime))
            // If the rate does not rise, only a stall would bring enough writes in flight. The rest
            // of this stall would count for the fault.
            if DrillRate.rises(in: plan) { try await DrillRunner.awaitWritesInFlight(session.load) }
            // Choose the nodes only now, because leadership can move under load.
            nodes = try await fault.targets()
            wallTime = Date()
            let before = DrillClock.now
            session.load.press(until: before + TimeSpan(DrillRunner.pressTime))
            observed = try await fault.inject(into: nodes)
            if isCompared {
                // The compared periods have equal lengths. A short stall weighs more in 2 s than in
                // 10 s.
                let left = (before + TimeSpan(RoundEvidence.comparedTime)).since(DrillClock.now)
                try await Task.sleep(for: .nanoseconds(Int64(left.nanoseconds)))
            }
            try await sleepUnpaused(for: tail(of: plan, pace))
            injected = before..<DrillClock.now
        } catch {
            session.stopLoad()
            watch.stop()
            await loading
            await watching
            throw error
        }
        session.stopLoad()
        watch.stop()
        await loading
        await watching
        try fault.deleteLostDisks()
        var evidence = RoundEvidence(
            drill: scenario, plan: plan, nodes: nodes.map(\.name), tablets: Set(session.tablets),
            wallTime: wallTime, start: start, claims: watch.all, fault: injected,
            observed: observed, recording: session.load.recorder.take())
        if !session.homes.cities.isEmpty { evidence.wayHome = wayHome(evidence) }
        return evidence
    }

    /// Sleeps longer if the machine pauses, so that a pause does not use up the time in which
    /// writes must flow again.
    private func sleepUnpaused(for duration: Duration) async throws {
        let start = DrillClock.now
        var left = duration
        for _ in 0..<DrillRunner.sleepsMax where left > .zero {
            try await Task.sleep(for: left)
            let slept = probe.pauses(since: start).unpaused(start..<DrillClock.now).length
            left = duration - .nanoseconds(slept.nanoseconds)
        }
    }

    /// Returns the duration of the load after the fault. This includes two windows of
    /// ``RecoveryTime``, because the first window can fail.
    private func tail(of plan: PlannedRound, _ pace: DrillLoad.Pace) -> Duration {
        let wasAway = plan.target == .all || plan.injection == .loseMajority
        let least = wasAway ? DrillRunner.restartTime : DrillRunner.tailTime
        let writesPerSecond = max(1, pace.perSecond * OperationMix.writesOfTen / 10)
        let interval = TimeSpan.seconds(session.tablets.count) / writesPerSecond
        let windows = RecoveryTime.window(at: interval) * 2
        return least + .nanoseconds(Int64(windows.nanoseconds))
    }

    /// Raises the load to the higher rate, and waits until enough writes are in flight.
    private static func awaitWritesInFlight(_ load: DrillLoad) async throws {
        let deadline = DrillClock.now + TimeSpan(pressTime + inFlightWait)
        load.press(until: deadline)
        try await Task.sleep(for: pressTime)
        let least = DrillRate.writesInFlightMin
        while load.recorder.writesInFlight < least, DrillClock.now < deadline {
            // A loop without a sleep would take a core from the nodes.
            try await Task.sleep(for: .microseconds(500))
        }
    }

    private mutating func evaluate(_ evidence: RoundEvidence) async throws -> DrillReport.Round {
        let pauses = probe.pauses(since: evidence.start)
        let recording = evidence.recording
        let operations = recording.operations
        try history.append(operations)
        let counterWorker = session.load.configuration.workers
        counterOperations += operations.filter { $0.worker == counterWorker }
        let ofKeys = operations.filter { $0.worker != counterWorker }
        let contents = try await session.keyspace.contents(
            of: Set(ofKeys.compactMap(\.key)).sorted())
        let loss = evidence.observed.majorityLoss
        let uncertain = scenario.mayLose ? loss?.uncertainKeys(in: ofKeys) ?? [] : []
        let certain =
            uncertain.isEmpty
            ? ofKeys : ofKeys.filter { $0.key.map { !uncertain.contains($0) } ?? false }
        remember(certain)
        let lost = DrillMeasures.lostWrites(in: ofKeys) { contents[$0] ?? nil }
        let verdict = RegisterCheck().verdict(of: certain)
        let round = DrillReport.Round(
            faultAt: evidence.wallTime.formatted(
                Date.ISO8601FormatStyle(includingFractionalSeconds: true)),
            injection: evidence.plan.injection, target: evidence.plan.target,
            node: evidence.plan.target == .all ? "all" : evidence.nodes.joined(separator: ","),
            faultSeconds: evidence.faultEnd.since(evidence.fault.lowerBound).seconds,
            rpoSeconds: DrillSummary.rpoSeconds(lost: lost, faultAt: evidence.fault.lowerBound),
            acknowledged: recording.writes(.ok),
            refused: recording.writes(.fail) + recording.unsent,
            unknown: recording.writes(.unknown), lost: lost.count,
            lostOutsideWindow: loss.map { outside($0, lost) },
            stale: DrillMeasures.staleReads(in: certain).count,
            inFlightAtFault: DrillMeasures.writesInFlight(
                in: operations, at: evidence.fault.lowerBound),
            latencyMillis: DrillReport.Latency(
                p50: recording.latency(percent: 50).milliseconds,
                p99: recording.latency(percent: 99).milliseconds,
                max: recording.latency(percent: 100).milliseconds),
            linearizability: verdict.text, cities: availability(evidence),
            found: evidence.observed.found,
            operationsPerSecond: rate.pace(in: evidence.plan).perSecond)
        let judged = evidence.judging(round, pauses: pauses, isSpoiled: isSpoiled(by: pauses))
        let gap = judged.verdict == .inconclusive ? 0 : judged.longestGapSeconds
        if gap >= drawn?.gapSeconds ?? 0 { drawn = (timeLine(evidence), evidence.nodes, gap) }
        return judged
    }

    /// Returns the number of lost writes outside the time window that the operator was told.
    private func outside(_ loss: MajorityLoss, _ lost: [HistoryOperation]) -> Int {
        lost.count { write in
            guard let tablet = write.at?.tablet, let version = write.version ?? write.at?.version
            else { return true }
            return !loss.mayLose(tablet, version)
        }
    }

    private func wayHome(_ evidence: RoundEvidence) -> WayHome {
        WayHome(
            homes: session.homes.cities, places: session.cities, claims: evidence.claims,
            struck: Set(
                session.cluster.layout.nodes.filter { evidence.nodes.contains($0.name) }
                    .map(session.number)),
            lostAt: evidence.fault.lowerBound, backAt: evidence.observed.backAt,
            homeAt: evidence.observed.homeAt)
    }

    private func availability(_ evidence: RoundEvidence) -> [DrillReport.CityAvailability]? {
        let cities = session.homes.cities.values.sorted()
        guard !cities.isEmpty else { return nil }
        let sent = evidence.recording.operations.filter {
            $0.sentAt >= evidence.fault.lowerBound
                && $0.sentAt + FaultMeasures.patience < evidence.fault.upperBound
        }
        return cities.map { city in
            let own = sent.filter { $0.key?.starts(with: Bytes(DrillKeys.home(of: city))) ?? false }
            let served = own.count { operation in
                guard operation.result == .ok, let answered = operation.answeredAt else {
                    return false
                }
                return answered.since(operation.sentAt) <= FaultMeasures.patience
            }
            return DrillReport.CityAvailability(
                city: city,
                served: DrillReport.rounded(Double(served) / Double(max(1, own.count))),
                operations: own.count)
        }
    }

    /// Returns the time line of a round. Without homes, all keys share one row.
    private func timeLine(_ evidence: RoundEvidence) -> TimeLine {
        var homes = session.homes.cities
        if homes.isEmpty { for tablet in session.tablets { homes[tablet] = "any node" } }
        let back = evidence.observed.backAt ?? evidence.faultEnd
        let names = Dictionary(
            session.cluster.layout.nodes.map { (session.number(of: $0), $0.name) },
            uniquingKeysWith: { one, _ in one })
        return TimeLine(
            operations: evidence.recording.operations, homes: homes,
            claims: evidence.claims, names: names, span: evidence.start..<evidence.fault.upperBound,
            fault: evidence.fault.lowerBound..<back)
    }

    // MARK: Final checks

    private mutating func remember(_ operations: [HistoryOperation]) {
        for operation in operations where operation.isWrite && operation.result == .ok {
            guard let key = operation.key, let version = operation.version else { continue }
            if version > acknowledged[key]?.version ?? .zero {
                acknowledged[key] = (version, results.count)
            }
        }
    }

    /// Reads all acknowledged writes back, because a later fault can destroy the writes of an
    /// earlier round.
    private mutating func readAllBack() async throws {
        let contents = try await session.keyspace.contents(of: acknowledged.keys.sorted())
        for (key, write) in acknowledged.sorted(by: { $0.key < $1.key }) {
            guard let now = contents[key] ?? nil, now.version >= write.version else {
                results[write.place].lost += 1
                results[write.place].lostOutsideWindow? += 1
                results[write.place].verdict = .failed
                continue
            }
        }
    }

    private mutating func checkCounters() async throws -> DrillReport.Counters {
        let keyspace = session.keyspace
        try await session.load.counters.settle(with: keyspace)
        let accounts = session.load.counters.accounts
        // If increments may be lost, the counters prove nothing.
        if !scenario.mayLose { failures += accounts.flatMap(\.contradictions) }
        for account in accounts where !scenario.mayLose {
            let expected = account.acknowledged + account.foundApplied
            let actual = account.known?.count ?? 0
            if actual != expected {
                failures.append("\(account.key) holds \(actual), not \(expected)")
            }
        }
        let stale = DrillMeasures.staleReads(in: counterOperations).count
        if stale > 0, !scenario.mayLose { failures.append("\(stale) stale reads of counters") }
        return DrillReport.Counters(
            acknowledged: accounts.reduce(0) { $0 + $1.acknowledged },
            foundApplied: accounts.reduce(0) { $0 + $1.foundApplied },
            sum: accounts.reduce(0) { $0 + ($1.known?.count ?? 0) },
            answersDropped: session.proxies.reduce(0) { $0 + $1.dropped })
    }

    private func overallLinearizability() -> String {
        let ofCounters =
            scenario.mayLose ? [] : [RegisterCheck().verdict(of: counterOperations).text]
        let all = results.map(\.linearizability) + ofCounters
        return all.first { $0.hasPrefix("violated") } ?? all.first { $0 != "holds" } ?? "holds"
    }
}

/// An error that ended a round early, for example because the cluster did not recover.
package struct BrokenRound: Error, CustomStringConvertible {
    package let round: Int
    package let cause: any Error
    /// Whether the round is a negative control in which a pause can have caused the error.
    package let isSpoiled: Bool

    package var description: String { "round \(round): \(cause)" }
}

/// The results of all rounds of a run.
struct DrillFindings: Sendable {
    /// All attempts in order, including the discarded attempts.
    var attempts: [DrillReport.Round]
    var counters: DrillReport.Counters
    var historySha256: String
    var linearizability: String
    var failures: [String]
    /// The results of the bank workloads that ran beside the load; nil if there were none.
    var scenarios: [BusinessVerdict]?
    /// The round with the longest gap.
    var drawn: DrawnRound?
}

/// A round for the drawing, with the affected nodes. A disturbed round counts with a gap of 0.
typealias DrawnRound = (line: TimeLine, nodes: [String], gapSeconds: Double)

extension Verdict {
    /// The verdict as text for a report.
    var text: String {
        switch self {
        case .holds: "holds"
        case .violated(let violation): "violated: \(violation.explanation)"
        case .undecided(let reason): "undecided: \(reason)"
        }
    }
}
