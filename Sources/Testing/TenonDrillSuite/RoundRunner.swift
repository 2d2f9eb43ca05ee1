import FoundationEssentials
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonReports
import TenonText
import TenonWire

/// Runs the rounds of a drill on a cluster, and collects the results.
struct RoundRunner {
    private let request: DrillRunner
    private let session: DrillSession
    private let rate: DrillRate
    private let probe: PauseProbe

    private var random: SeededGenerator
    private let history: HistoryLog
    private var figures: RoundsFigures
    /// The operations of the counters' client in all rounds. The rounds share the counters, so a
    /// single check at the end covers the whole run.
    private var counterOperations: [HistoryOperation] = []
    /// The newest acknowledged version of each key, and the place of its attempt in the report.
    private var acknowledged: [Bytes: (version: Timestamp, place: Int)] = [:]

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

    /// Runs all rounds of `request` beside the user's programs, and returns the figures.
    ///
    /// - Parameter earlier: the attempts on another cluster, if this run repeats them.
    static func figures(
        of request: DrillRunner, on cluster: LocalCluster, after earlier: [RoundsFigures.Round]
    ) async throws -> RoundsFigures {
        try await DrillSession.with(cluster, for: request) { session in
            let facts = try await cluster.withClient {
                try await ClusterFacts(asking: $0, keyspaces: [session.homes.keyspace])
            }
            request.progress("measuring the maximum throughput")
            let rate = try await DrillRate.measure(session, for: request.plan)
            let probe = try PauseProbe(in: cluster.directory)
            defer { probe.stop() }
            var runner = RoundRunner(
                request: request, session: session, rate: rate, probe: probe,
                random: SeededGenerator(seed: request.seed),
                history: try HistoryLog(path: request.historyPath),
                figures: RoundsFigures(
                    plan: request.plan, injections: request.injections,
                    configuration: .init(session, rate, request.plan), attempts: earlier,
                    cluster: facts, isVolatile: LocalFile.isVolatile(cluster.directory)))
            let (_, commands) = try await request.application.run {
                UserApplication.variables(
                    endpoints: session.cluster.endpoints,
                    certificates: session.cluster.certificates.map(LocalFile.absolute),
                    keyspace: session.homes.keyspace)
            } around: { _ in
                try await runner.runAsMaintenance()
            }
            runner.figures.commands = commands
            return runner.figures
        }
    }

    /// Runs the drill in a pause of repair. Otherwise, the rounds would look like a crash loop, and
    /// a node would not get its leaders back (Rule R4).
    private mutating func runAsMaintenance() async throws {
        let client = session.probe.client
        let directory = try await client.describe()
        guard directory.repair.pausedUntil == nil else { return try await run() }
        try await client.direct(.repair(.pause(.days(1))))
        var failure: (any Error)?
        do { try await run() } catch { failure = error }
        if request.runningCluster != nil, (try? await client.direct(.repair(.pause(.zero)))) == nil
        {
            request.warn("repair is still paused: run `tenon repair resume`")
        }
        if let failure { throw failure }
    }

    /// Runs all rounds, and then reads every written key back.
    private mutating func run() async throws {
        // Operations of the measurement belong to no round, but the histories of the counters start
        // there.
        let measured = session.load.journal.take().operations
        counterOperations = measured.filter { $0.worker == session.load.configuration.workers }
        try history.append(counterOperations)
        do {
            try await runRounds()
            request.progress("reading everything back")
            try await readAllBack()
            request.progress("checking the counters")
            try await checkCounters()
            figures.scenarios = try await session.business?.verdicts() ?? []
        } catch {
            // An error of a damaged cluster must not hide the failure that came first.
            guard figures.attempts.contains(where: { $0.verdict == .failed }) else { throw error }
            figures.problems.append("the drill ended early: \(error)")
        }
        figures.historySha256 = history.digest()
        figures.linearizability = overallLinearizability()
    }

    /// Runs the rounds, until one has wrong data or proves a negative control.
    private mutating func runRounds() async throws {
        for (place, plan) in request.rounds.enumerated() {
            repeat {
                try await attempt(plan, number: place + 1)
            } while figures.attempts.needsRepetition && plan.injection.isRepeatable
            guard let last = figures.attempts.last, last.verdict == .failed else { continue }
            if request.isNegativeControl || last.hasWrongData(mayLose: scenario.mayLose) { return }
        }
    }

    // MARK: One round

    /// Runs a round once, and appends the result.
    private mutating func attempt(_ plan: PlannedRound, number: Int) async throws {
        let attempt = figures.attempts.count { $0.round == number } + 1
        request.progress(
            "round \(number) of \(request.rounds.count): "
                + "\(plan.injection.rawValue) \(plan.target.rawValue)"
                + (attempt > 1 ? ", attempt \(attempt)" : ""))
        let start = DrillClock.now
        var result: RoundsFigures.Round
        do {
            result = try await evaluate(run(plan, number: number))
        } catch {
            throw BrokenRound(
                round: number, cause: error, isSpoiled: isSpoiled(by: probe.pauses(since: start)))
        }
        result.round = number
        result.attempt = attempt
        let remarks = result.verdict == .inconclusive ? [result.disturbance] : result.problems
        request.progress(
            "  gap \(result.gapSeconds) s, \(result.acknowledged) writes, lost \(result.lost), "
                + (["stale \(result.stale)"] + remarks).joined(separator: "; "))
        figures.attempts.append(result)
    }

    private func isSpoiled(by pauses: MachinePauses) -> Bool {
        request.isNegativeControl && pauses.longest >= DrillVerdict.spoilingPause
    }

    private mutating func run(_ plan: PlannedRound, number: Int) async throws -> RoundEvidence {
        let serial = figures.attempts.count + 1
        let fault = DrillFault(
            session: session, plan: plan, round: serial, turn: number - 1,
            seed: request.seed &+ UInt64(number))
        let phase = Duration.milliseconds(Int(random.below(1_000)))
        let pace = rate.pace(in: plan)
        let session = session
        let watch = LeaderWatch()
        let start = DrillClock.now
        var evidence = try await StopFlag.running {
            await watch.run(session, until: $0)
        } around: {
            try await session.load.run(round: serial, pace: pace, beside: session.business) {
                try await strike(fault, after: phase, pace: pace, since: start)
            }
        }
        try fault.deleteLostDisks()
        evidence.claims = watch.all
        evidence.recording = session.load.journal.take()
        if !session.homes.cities.isEmpty { evidence.wayHome = wayHome(evidence) }
        return evidence
    }

    /// Injects a fault into the running load. The caller adds the leaders and the operations.
    private func strike(
        _ fault: DrillFault, after phase: Duration, pace: StandardLoad.Pace, since start: Instant
    ) async throws -> RoundEvidence {
        let plan = fault.plan
        let isCompared = RoundJudgement.comparesPuts(fault.plan)
        try await Task.sleep(for: phase + (isCompared ? RoundEvidence.comparedTime : Self.leadTime))
        // If the rate does not rise, only a stall would bring enough writes in flight. The rest of
        // this stall would count for the fault.
        if DrillRate.rises(in: plan) { try await Self.awaitWritesInFlight(session.load) }
        // Choose the nodes only now, because leadership can move under load.
        let nodes = try await fault.targets()
        let wallTime = Date()
        let before = DrillClock.now
        session.load.press(until: before + TimeSpan(Self.pressTime))
        let observed = try await fault.inject(into: nodes)
        if isCompared {
            // The compared periods have equal lengths. A short stall weighs more in 2 s than in 10 s.
            let left = (before + TimeSpan(RoundEvidence.comparedTime)).since(DrillClock.now)
            try await Task.sleep(for: .nanoseconds(Int64(left.nanoseconds)))
        }
        try await sleepUnpaused(for: tail(of: plan, pace))
        return RoundEvidence(
            drill: scenario, plan: plan, nodes: nodes.map(\.name), tablets: Set(session.tablets),
            wallTime: wallTime, start: start, claims: [:], fault: before..<DrillClock.now,
            observed: observed, recording: Recording())
    }

    /// Sleeps longer if the machine pauses, so that a pause does not use up the time in which
    /// writes must flow again.
    private func sleepUnpaused(for duration: Duration) async throws {
        let start = DrillClock.now
        var left = duration
        for _ in 0..<Self.sleepsMax where left > .zero {
            try await Task.sleep(for: left)
            let slept = probe.pauses(since: start).unpaused(start..<DrillClock.now).length
            left = duration - .nanoseconds(slept.nanoseconds)
        }
    }

    /// Returns the duration of the load after the fault. This includes two windows of
    /// ``RecoveryTime``, because the first window can fail.
    private func tail(of plan: PlannedRound, _ pace: StandardLoad.Pace) -> Duration {
        let wasAway = plan.target == .all || plan.injection == .loseMajority
        let least = wasAway ? Self.restartTime : Self.tailTime
        let writesPerSecond = max(1, pace.perSecond * StandardLoad.writesOfTen / 10)
        let interval = TimeSpan.seconds(session.tablets.count) / writesPerSecond
        let windows = RecoveryTime.window(at: interval) * 2
        return least + .nanoseconds(Int64(windows.nanoseconds))
    }

    /// Raises the load to the higher rate, and waits until enough writes are in flight.
    private static func awaitWritesInFlight(_ load: StandardLoad) async throws {
        load.press(until: DrillClock.now + TimeSpan(pressTime + inFlightWait))
        try await Task.sleep(for: pressTime)
        try await Polling.holds(within: inFlightWait, every: .microseconds(500)) {
            load.journal.writesInFlight >= DrillRate.writesInFlightMin
        }
    }

    private mutating func evaluate(_ evidence: RoundEvidence) async throws -> RoundsFigures.Round {
        let pauses = probe.pauses(since: evidence.start)
        let recording = evidence.recording
        let operations = recording.operations
        try history.append(operations)
        let counterWorker = session.load.configuration.workers
        counterOperations += operations.filter { $0.worker == counterWorker }
        let ofKeys = operations.filter { $0.worker != counterWorker }
        let lost = try await session.keyspace.lostWrites(in: ofKeys)
        let loss = evidence.observed.majorityLoss
        let uncertain = scenario.mayLose ? loss?.uncertainKeys(in: ofKeys) ?? [] : []
        let certain =
            uncertain.isEmpty
            ? ofKeys : ofKeys.filter { $0.key.map { !uncertain.contains($0) } ?? false }
        remember(certain)
        let verdict = RegisterCheck().verdict(of: certain)
        let round = RoundsFigures.Round(
            faultAt: evidence.wallTime.formatted(
                Date.ISO8601FormatStyle(includingFractionalSeconds: true)),
            injection: evidence.plan.injection, target: evidence.plan.target,
            node: evidence.plan.target == .all ? "all" : evidence.nodes.joined(separator: ","),
            faultSeconds: evidence.faultEnd.since(evidence.fault.lowerBound).seconds,
            rpoSeconds: DrillReport.rpoSeconds(lost: lost, faultAt: evidence.fault.lowerBound),
            acknowledged: recording.writes(.ok),
            refused: recording.writes(.fail) + recording.unsent,
            unknown: recording.writes(.unknown), lost: lost.count,
            lostOutsideWindow: loss.map { outside($0, lost) },
            stale: DrillMeasures.staleReads(in: certain).count,
            inFlightAtFault: DrillMeasures.writesInFlight(
                in: operations, at: evidence.fault.lowerBound),
            latencyMillis: RoundsFigures.Latency(
                p50: recording.latencies.percentile(50).milliseconds,
                p99: recording.latencies.percentile(99).milliseconds,
                max: recording.latencies.percentile(100).milliseconds),
            linearizability: verdict.text, cities: availability(evidence),
            found: evidence.observed.found,
            operationsPerSecond: rate.pace(in: evidence.plan).perSecond)
        let judged = evidence.judging(round, pauses: pauses, isSpoiled: isSpoiled(by: pauses))
        let gap = judged.verdict == .inconclusive ? 0 : judged.longestGapSeconds
        if gap >= figures.drawn?.gapSeconds ?? 0 {
            figures.drawn = (timeLine(evidence), evidence.nodes, gap)
        }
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

    private func availability(_ evidence: RoundEvidence) -> [RoundsFigures.CityAvailability]? {
        let cities = session.homes.cities.values.sorted()
        guard !cities.isEmpty else { return nil }
        let sent = evidence.recording.operations.filter {
            $0.sentAt >= evidence.fault.lowerBound
                && $0.sentAt + FaultMeasures.patience < evidence.fault.upperBound
        }
        return cities.map { city in
            let own = sent.filter { $0.key?.starts(with: Bytes(DrillKeys.home(of: city))) ?? false }
            return RoundsFigures.CityAvailability(
                city: city, served: FaultMeasures.availability(of: own, without: .none),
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
                acknowledged[key] = (version, figures.attempts.count)
            }
        }
    }

    /// Reads all acknowledged writes back, because a later fault can destroy the writes of an
    /// earlier round.
    private mutating func readAllBack() async throws {
        let contents = try await session.keyspace.contents(of: acknowledged.keys.sorted())
        for (key, write) in acknowledged
        where DrillMeasures.isLost(write.version, found: contents[key] ?? nil) {
            figures.attempts[write.place].lost += 1
            figures.attempts[write.place].lostOutsideWindow? += 1
            figures.attempts[write.place].verdict = .failed
        }
    }

    private mutating func checkCounters() async throws {
        let problems = try await session.load.counters.settle(with: session.keyspace)
        let accounts = session.load.counters.accounts
        figures.counters = RoundsFigures.Counters(
            acknowledged: accounts.reduce(0) { $0 + $1.acknowledged },
            foundApplied: accounts.reduce(0) { $0 + $1.foundApplied },
            sum: accounts.reduce(0) { $0 + ($1.known?.count ?? 0) },
            answersDropped: session.proxies.reduce(0) { $0 + $1.dropped })
        // If increments may be lost, the counters prove nothing.
        guard !scenario.mayLose else { return }
        let stale = DrillMeasures.staleReads(in: counterOperations).count
        figures.problems += problems + (stale > 0 ? ["\(stale) stale reads of counters"] : [])
    }

    private func overallLinearizability() -> String {
        let ofCounters =
            scenario.mayLose ? [] : [RegisterCheck().verdict(of: counterOperations).text]
        let all = figures.attempts.map(\.linearizability) + ofCounters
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
