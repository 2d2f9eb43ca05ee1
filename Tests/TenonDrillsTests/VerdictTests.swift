import FoundationEssentials
import TenonChecker
import TenonCore
import Testing

@testable import TenonDrillSuite
@testable import TenonDrills

/// All times are milliseconds. The load lasts for 30 s, and the fault begins after 10 s.
@Suite("The verdict of a drill on a machine that pauses")
struct VerdictTests {
    private let tablet = TabletID(1)

    private func at(_ milliseconds: Int) -> Instant { .zero + .milliseconds(milliseconds) }

    private func pauses(_ periods: [Range<Int>]) -> MachinePauses {
        MachinePauses(
            periods.map { MachinePause(part: .disk, period: at($0.lowerBound)..<at($0.upperBound)) }
        )
    }

    /// Returns a put every 5 ms. A put within a stop gets its answer after the stop.
    private func puts(stops: [Range<Int>], latencyInFault: Int = 2) -> [HistoryOperation] {
        stride(from: 0, to: 30_000, by: 5).map { sent in
            let served = stops.first { $0.contains(sent) }?.upperBound ?? sent
            return HistoryOperation(
                worker: 0, sentAt: at(sent),
                answeredAt: at(served + (sent < 10_000 ? 2 : latencyInFault)),
                action: .put(key: "k", value: "v"), result: .ok,
                at: .init(tablet: tablet, version: Timestamp(1)))
        }
    }

    private func judged(
        _ drill: DrillPlan = .leaderDrain, _ injection: Injection = .drain,
        _ target: FaultTarget = .leader, stops: [Range<Int>] = [], paused: [Range<Int>] = [],
        isSpoiled: Bool = false,
        _ change: (inout RoundEvidence, inout RoundsFigures.Round) -> Void = { _, _ in }
    ) -> RoundsFigures.Round {
        var evidence = RoundEvidence(
            drill: drill, plan: PlannedRound(injection: injection, target: target), nodes: [],
            tablets: [tablet], wallTime: Date(timeIntervalSince1970: 10), start: .zero, claims: [:],
            fault: at(10_000)..<at(30_000), observed: FaultObservation(endedAt: at(25_000)),
            recording: Recording(operations: puts(stops: stops), latencies: [], unsent: 0))
        var round = RoundsFigures.Round(
            faultAt: "", injection: injection, target: target, node: "n1", faultSeconds: 15,
            acknowledged: 0, refused: 0, unknown: 0, lost: 0, stale: 0, inFlightAtFault: 0,
            latencyMillis: .init(p50: 0, p99: 0, max: 0), linearizability: "holds")
        change(&evidence, &round)
        return evidence.judging(round, pauses: pauses(paused), isSpoiled: isSpoiled)
    }

    private func leaderChange(at milliseconds: Int) -> [TabletID: [LeaderWatch.Claim]] {
        let first = LeaderWatch.Claim(at: .zero, term: 1, node: NodeID(1))
        return [tablet: [first, LeaderWatch.Claim(at: at(milliseconds), term: 2, node: NodeID(2))]]
    }

    private func attempts(_ verdicts: DrillVerdict...) -> RoundsFigures {
        let attempts = verdicts.enumerated().map { place, verdict in
            let stops = verdict == .passed ? [] : [12_000..<13_000]
            return judged(stops: stops, paused: verdict == .failed ? [] : stops) {
                $1.attempt = place + 1
                $1.acknowledged = 1
            }
        }
        let configuration = RoundsFigures.Configuration(
            nodes: 3, tablets: 1, workers: 1, keysPerRound: 1, valueBytes: 1,
            maximumOperationsPerSecond: 1, operationsPerSecond: 1, operationsPerSecondAtFault: 1,
            writesInFlight: 1, dropsOneAnswerIn: 1, gapBoundSeconds: 0.5, serveOptions: [])
        return RoundsFigures(
            plan: .leaderDrain, injections: [.drain], configuration: configuration,
            attempts: attempts)
    }

    @Test func `late and overdue turns of the probe are pauses`() {
        var log = PauseLog(start: .zero)
        for turn in [49, 149, 170] { log.noteTurn(of: .disk, at: at(turn)) }
        for turn in [40, 80, 120] { log.noteTurn(of: .scheduler, at: at(turn)) }
        let late = MachinePause(part: .disk, period: at(69)..<at(149))
        let overdue = MachinePause(part: .scheduler, period: at(140)..<at(200))
        #expect(log.pauses(in: at(0)..<at(200)).all == [late, overdue])
        #expect(log.pauses(in: at(150)..<at(200)).all == [overdue])
    }

    @Test func `simultaneous pauses count once, and the time to recover is bounded`() {
        let short = pauses([200..<400, 100..<300, 150..<160, 900..<1_100])
        #expect(short.unpaused(at(0)..<at(1_000)).length == .milliseconds(600))
        #expect(short.latency(from: at(0), to: at(1_000)) == .milliseconds(400))
        #expect(pauses([0..<10_000]).unpaused(at(0)..<at(15_000)).length == .seconds(3))
    }

    @Test func `a pause explains a gap only if it overlaps and is long enough`() {
        let gap = [12_000..<12_800]
        #expect(judged(stops: gap).verdict == .failed)
        #expect(judged(stops: gap, paused: [12_000..<12_400]).verdict == .inconclusive)
        #expect(judged(stops: gap, paused: [12_000..<12_250]).verdict == .failed)
        #expect(judged(stops: gap, paused: [12_700..<16_000]).verdict == .failed)
        #expect(judged(stops: gap + [20_000..<20_600], paused: gap).verdict == .failed)
        #expect(judged(stops: gap, paused: gap).gapSeconds == 0.805)
        #expect(judged(paused: gap).verdict == .passed)
    }

    @Test func `a pause explains the puts that it delays, but not a slow node`() {
        let stop = [12_000..<12_300]
        #expect(judged(.diskStall, .hang, .follower, stops: stop).verdict == .failed)
        let paused = judged(.diskStall, .hang, .follower, stops: stop, paused: stop)
        #expect(paused.verdict == .inconclusive)
        let slow = judged(.diskStall, .hang, .follower, paused: stop) { evidence, _ in
            evidence.recording.operations = puts(stops: stop, latencyInFault: 100)
        }
        #expect(slow.verdict == .failed)
    }

    @Test func `a pause before the fault does not let a slow node pass`() {
        let stop = [5_000..<5_300]
        let verdicts = [2, 100].map { latency in
            judged(.diskStall, .stall100, .follower, paused: stop) { evidence, _ in
                evidence.recording.operations = puts(stops: stop, latencyInFault: latency)
            }.verdict
        }
        #expect(verdicts == [.passed, .inconclusive])
    }

    @Test func `writes that only trickle after a late stop have no RTO`() {
        let trickle = stride(from: 22_000, to: 30_000, by: 500).map { $0..<$0 + 490 }
        #expect(judged(.diskFull, .fill, stops: [20_000..<22_000] + trickle).writeRtoSeconds == nil)
    }

    @Test func `a pause can explain the other bounds for times`() {
        let stop = [19_000..<22_000]
        for (paused, verdict) in [(stop, DrillVerdict.inconclusive), ([], .failed)] {
            #expect(judged(.oneWay, .deaf, stops: stop, paused: paused).verdict == verdict)
            let lock = judged(.clientKill, .abandon, paused: paused) { evidence, _ in
                evidence.observed.lockWaits = [at(18_000)..<at(22_000)]
            }
            let home = judged(.cityLoss, .kill, .city, stops: stop, paused: paused) { evidence, _ in
                evidence.wayHome = WayHome(
                    homes: [:], places: [:], claims: [:], struck: [], lostAt: at(10_000),
                    backAt: at(15_000), homeAt: at(46_000))
            }
            let clock = judged(.clockJump, .clockDrift, stops: stop, paused: paused) {
                evidence, _ in
                evidence.recording.operations[19_000 / 5].version = Timestamp(
                    WallTime(milliseconds: 19_000))
            }
            #expect([lock, home, clock].map(\.verdict) == [verdict, verdict, verdict])
        }
    }

    @Test func `only a pause of an election timeout explains a new leader`() {
        let verdicts = [14_000..<14_900, 14_600..<14_900, 11_000..<12_000].map { pause in
            judged(.slowLink, .delay, paused: [pause]) { evidence, _ in
                evidence.claims = leaderChange(at: 15_000)
            }.verdict
        }
        #expect(verdicts == [.inconclusive, .failed, .failed])
    }

    @Test func `a handover that a pause delays does not fail the median`() {
        let round = judged(.diskStall, .hang, paused: [10_500..<10_900]) { evidence, _ in
            evidence.claims = leaderChange(at: 11_700)
        }
        #expect(round.verdict == .inconclusive)
        #expect(RoundJudgement.complaints(aboutAll: [round]).isEmpty)
    }

    @Test func `no pause excuses wrong data or a broken rule`() {
        let stop = [12_000..<14_000]
        let flaws: [(inout RoundEvidence, inout RoundsFigures.Round) -> Void] = [
            { $1.lost = 1 }, { ($1.lost, $1.lostOutsideWindow) = (1, 0) }, { $1.stale = 1 },
            { $1.linearizability = "violated: k" },
            { evidence, _ in evidence.observed.problems = ["the intruder was not refused"] },
        ]
        for flaw in flaws { #expect(judged(stops: stop, paused: stop, flaw).verdict == .failed) }
    }

    @Test func `only wrong data proves a negative control after a long pause`() {
        let late = judged(stops: [12_000..<14_000], isSpoiled: true)
        #expect(late.verdict.ofNegativeControl == .inconclusive)
        #expect(judged(isSpoiled: true) { $1.lost = 1 }.verdict.ofNegativeControl == .passed)
        #expect(judged(isSpoiled: true).verdict.ofNegativeControl == .failed)
    }

    @Test func `a disturbed round is repeated at most twice`() {
        #expect(attempts(.inconclusive, .inconclusive).attempts.needsRepetition)
        #expect(!attempts(.failed, .inconclusive).attempts.needsRepetition)
        #expect(!attempts(.passed).attempts.needsRepetition)
        let disturbed = attempts(.inconclusive, .inconclusive, .inconclusive)
        #expect(!disturbed.attempts.needsRepetition && disturbed.discardedRounds.count == 2)
        #expect(disturbed.report.verdict == .inconclusive && disturbed.report.failures.count == 1)
    }

    @Test func `the last attempt decides, unless a discarded attempt has lost a write`() {
        #expect(attempts(.inconclusive, .failed).report.verdict == .failed)
        var findings = attempts(.inconclusive, .passed)
        #expect(findings.report.verdict == .passed)
        findings.attempts[0].lost = 1
        #expect(findings.report.verdict == .failed)
    }

    @Test func `the write RTO shows a late stop, and counts from its start`() {
        #expect(judged().writeRtoSeconds == 0)
        let full = judged(.diskFull, .fill, stops: [20_000..<22_000, 22_500..<23_000])
        #expect(full.writeRtoSeconds == 3.005 && full.verdict == .passed)
        #expect(judged(stops: [20_000..<20_300, 20_800..<21_000]).writeRtoSeconds == 0.305)
        let dead = judged(.diskFull, .fill) { evidence, _ in
            evidence.recording.operations.removeAll { $0.sentAt > at(27_000) }
        }
        #expect(dead.writeRtoSeconds == nil && dead.verdict == .failed)
    }

    @Test func `a custom drill has the same three verdicts`() {
        func report(value: StoredValue?) -> Drill.Report {
            Drill.Report(
                puts(stops: [12_000..<13_000]), contents: ["k": value], span: at(0)..<at(30_000),
                faultStart: at(10_000), acknowledgedWrites: 1, failedOperations: 0,
                pauses: pauses([12_000..<12_400]))
        }
        let kept = report(value: StoredValue(bytes: "v", version: Timestamp(1)))
        let verdicts = [2_000, 800, 500].map { kept.verdict(gapBound: .milliseconds($0)) }
        #expect(verdicts == [.passed, .inconclusive, .failed])
        #expect(report(value: nil).verdict(gapBound: .seconds(2)) == .failed)
    }

    @Test func `a JUnit file tells the results apart, and escapes all text`() {
        let elements: [DrillVerdict?: String] = [
            .failed: "<failure ", .inconclusive: "<skipped ", nil: "<error ",
        ]
        var report = JUnitReport(name: "a<&>\"\n\u{1B}é")
        (report.message, report.output) = (report.name, report.name)
        for verdict in [DrillVerdict.passed, .failed, .inconclusive, nil] {
            report.verdict = verdict
            for (other, element) in elements {
                #expect(report.xml.contains(element) == (other == verdict))
            }
            let escaped = report.xml.ranges(of: "a&#60;&#38;&#62;&#34;&#10;\u{FFFD}é")
            #expect(escaped.count == (verdict == .passed ? 3 : 4))
        }
    }
}
