import TenonReports
import TenonText

/// The figures of a drill with rounds. Later versions only add fields to their JSON.
///
/// The names of durations contain their units, and the values have at most three decimal places.
struct RoundsFigures: Sendable {
    let plan: DrillPlan
    let injections: [Injection]
    let configuration: Configuration
    /// All attempts in order, including the discarded attempts. Each attempt has its own keys.
    var attempts: [Round]
    var counters = Counters()
    /// The results of the bank workloads that ran beside the load.
    var scenarios: [BusinessVerdict] = []
    /// The results of the user's load and check.
    var commands: [ShellJob.Outcome] = []
    var linearizability = "holds"
    var historySha256 = ""
    /// The violations that belong to no round.
    var problems: [String] = []
    /// The round with the longest gap, for the page. A disturbed round counts with a gap of 0.
    var drawn: (line: TimeLine, nodes: [String], gapSeconds: Double)?
    /// The cluster before the first round.
    var cluster: ClusterFacts?
    /// Whether the data is on a file system in memory.
    var isVolatile = false

    struct Configuration: Encodable, Sendable {
        var nodes: Int
        var tablets: Int
        var workers: Int
        var keysPerRound: Int
        var valueBytes: Int
        /// The throughput of 256 concurrent callers without pauses, with the same mix of
        /// operations.
        var maximumOperationsPerSecond: Int
        /// The fixed rate of the open loop.
        var operationsPerSecond: Int
        /// The rate of the open loop, from at least 300 ms before a fault to 300 ms after its
        /// start.
        var operationsPerSecondAtFault: Int
        /// The average number of writes in flight at the higher rate, measured before the first
        /// round.
        var writesInFlight: Double
        /// The counters' client loses one answer in this many, together with the connection.
        var dropsOneAnswerIn: Int
        var gapBoundSeconds: Double
        var serveOptions: [String]
    }

    struct Round: Encodable, Sendable {
        var faultAt: String
        var injection: Injection
        var target: FaultTarget
        /// The names of the affected nodes, or `all`.
        var node: String
        /// The time from the injecting call to the end of the fault. If the drill cannot tell this
        /// end from the recovery, the time counts to the end of the load.
        var faultSeconds: Double
        /// The longest time between two successful writes on the worst tablet, during the fault and
        /// the recovery.
        var gapSeconds = 0.0
        /// The longest time from the fault, or from a later stop of writes, until writes flow
        /// again; nil if they did not. See ``RecoveryTime``.
        var writeRtoSeconds: Double?
        /// See ``DrillReport/rpoSeconds(lost:faultAt:)``.
        var rpoSeconds = 0.0
        var acknowledged: Int
        var refused: Int
        var unknown: Int
        var lost: Int
        /// The lost writes outside the time window that the operator was told; nil without one.
        var lostOutsideWindow: Int?
        var stale: Int
        var inFlightAtFault: Int
        /// The latency of all successful operations, from the time at which each operation was due.
        var latencyMillis: Latency
        /// `holds`, `violated: …` or `undecided: …`.
        var linearizability: String
        /// The number of new terms with a leader, from the fault to the end of the round, on the
        /// tablet with the most such terms.
        var leaderChanges = 0
        /// The time from the fault until every tablet had another leader than before; nil if a
        /// tablet kept its leader.
        var otherLeaderSeconds: Double?
        /// The share of writes that were acknowledged within a second, of all writes sent during
        /// the fault after its first 8 s. Nil if the fault was shorter.
        var writeAvailability: Double?
        /// The 99th percentile of the latency of puts before the fault.
        var putP99MillisBefore = 0.0
        /// The 99th percentile of the latency of puts during the fault.
        var putP99MillisDuring = 0.0
        /// The median latency of puts during the fault.
        var putP50MillisDuring = 0.0
        /// The largest difference between the time in an acknowledged version and the true time of
        /// the answer.
        var versionErrorSeconds = 0.0
        /// The availability of each city's keys, from the fault on; nil without homes.
        var cities: [CityAvailability]?
        /// The longest time between two successful writes on the worst tablet, after the restart of
        /// the lost nodes.
        var homeGapSeconds: Double?
        /// The time from the restart of the lost nodes until every tablet was led from its home;
        /// nil if this did not happen, or without homes.
        var homeSeconds: Double?
        /// The cluster's reaction to the fault.
        var found: String?
        /// The violations in this round, besides lost writes and stale reads.
        var problems: [String] = []
        /// The normal rate of the load in this round.
        var operationsPerSecond = 0
        /// The number of the round, from 1.
        var round = 1
        /// The number of the attempt at this round, from 1.
        var attempt = 1
        /// The pauses of the machine. All figures of the round include these pauses.
        var pauses: [Pause] = []
        /// The result of this attempt.
        var verdict = DrillVerdict.passed
    }

    /// A pause of the machine during a round.
    struct Pause: Encodable, Sendable {
        var part: MachinePause.Part
        /// The time from the fault to the start of the pause; negative for an earlier pause.
        var fromSeconds: Double
        var seconds: Double
    }

    struct CityAvailability: Encodable, Hashable, Sendable {
        var city: String
        /// The share of operations that succeeded within a second.
        var served: Double
        /// The number of operations that clients sent.
        var operations: Int
    }

    struct Latency: Encodable, Sendable {
        var p50: Double
        var p99: Double
        var max: Double
    }

    struct Spread: Encodable, Hashable, Sendable {
        var median: Double
        var max: Double

        /// Creates the median and the maximum of `values`; zeros if there are no values.
        init(_ values: [Double]) {
            let sorted = values.sorted()
            let middle = sorted.count / 2
            max = sorted.last ?? 0
            if sorted.isEmpty {
                median = 0
            } else if sorted.count.isMultiple(of: 2) {
                median = DrillReport.rounded((sorted[middle - 1] + sorted[middle]) / 2)
            } else {
                median = sorted[middle]
            }
        }
    }

    struct Group: Encodable, Sendable {
        var injection: Injection
        var target: FaultTarget
        var rounds: Int
        var gapSeconds: Spread
    }

    /// The results of compare-and-set increments by a client that loses answers.
    struct Counters: Encodable, Hashable, Sendable {
        var acknowledged = 0
        /// Increments with an unknown outcome that were applied, as later reads showed.
        var foundApplied = 0
        /// The sum of all counters at the end. Unless writes may be lost, this must be the sum of
        /// the two fields above.
        var sum = 0
        var answersDropped = 0
    }
}

extension RoundsFigures.Configuration {
    /// Describes the cluster and the load of a session.
    init(_ session: DrillSession, _ rate: DrillRate, _ plan: DrillPlan) {
        let layout = session.cluster.layout
        let load = session.load.configuration
        self.init(
            nodes: layout.nodes.count, tablets: session.tablets.count, workers: load.workers,
            keysPerRound: load.keysPerRound, valueBytes: load.valueBytes,
            maximumOperationsPerSecond: rate.maximumPerSecond, operationsPerSecond: rate.perSecond,
            operationsPerSecondAtFault: rate.perSecondAtFault,
            writesInFlight: DrillReport.rounded(rate.writesInFlight),
            dropsOneAnswerIn: DrillSession.dropsOneAnswerIn, gapBoundSeconds: plan.gapBoundSeconds,
            serveOptions: layout.serveOptions)
    }
}

extension RoundsFigures: Encodable {
    private enum CodingKeys: CodingKey {
        case layout, configuration, rounds, discardedRounds, gapSeconds, groups, counters
        case lostOutsideWindow
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        let layout = "\(configuration.nodes) nodes, \(configuration.tablets) tablets"
        let gaps = rounds.filter { $0.target == plan.target }.map(\.gapSeconds)
        try fields.encode(layout + ", all on one machine and one kernel", forKey: .layout)
        try fields.encode(configuration, forKey: .configuration)
        try fields.encode(rounds, forKey: .rounds)
        try fields.encode(discardedRounds, forKey: .discardedRounds)
        try fields.encode(Spread(gaps), forKey: .gapSeconds)
        try fields.encode(groups, forKey: .groups)
        if plan.mayLose { try fields.encode(lostOutsideWindow, forKey: .lostOutsideWindow) }
        try fields.encode(counters, forKey: .counters)
    }

    /// The gaps for each injection and target, in the order of their first rounds.
    private var groups: [Group] {
        var rest = rounds[...]
        var groups: [Group] = []
        while let first = rest.first {
            func isAlike(_ round: Round) -> Bool {
                round.injection == first.injection && round.target == first.target
            }
            let gaps = rest.filter(isAlike).map(\.gapSeconds)
            groups.append(
                Group(
                    injection: first.injection, target: first.target, rounds: gaps.count,
                    gapSeconds: Spread(gaps)))
            rest.removeAll(where: isAlike)
        }
        return groups
    }

    /// The rounds as a table for the terminal, and the figures below the table.
    var lines: [String] {
        let header = [
            "round", "injection", "target", "node", "gap s", "write RTO s", "acknowledged",
            "refused", "unknown", "lost", "stale", "in flight", "p99 ms", "leaders", "led after s",
        ]
        let rows = rounds.enumerated().map { place, round in
            [
                String(place + 1), round.injection.rawValue, round.target.rawValue, round.node,
                text(round.gapSeconds), round.writeRtoSeconds.map(text) ?? "none",
                String(round.acknowledged), String(round.refused), String(round.unknown),
                String(round.lost), String(round.stale), String(round.inFlightAtFault),
                text(round.latencyMillis.p99), String(round.leaderChanges),
                round.otherLeaderSeconds.map(text) ?? "-",
            ]
        }
        return [TextTable(header: header, rows: rows).description, ""] + summary
    }

    private var summary: [String] {
        let gaps = groups.map { group in
            "gap \(group.injection.rawValue) \(group.target.rawValue): median "
                + "\(text(group.gapSeconds.median)) s, longest \(text(group.gapSeconds.max)) s "
                + "(\(group.rounds) rounds)"
        }
        let repeated = discardedRounds.map {
            "round \($0.round) was repeated after attempt \($0.attempt): \($0.disturbance)"
        }
        let head = gaps + details + repeated
        return head + [
            "load: \(configuration.operationsPerSecond) operations/s of at most "
                + "\(configuration.maximumOperationsPerSecond), at a fault "
                + "\(configuration.operationsPerSecondAtFault) with "
                + "\(text(configuration.writesInFlight)) writes in flight",
            "counters: \(counters.sum) = \(counters.acknowledged) acknowledged + "
                + "\(counters.foundApplied) found applied "
                + "(\(counters.answersDropped) answers dropped)",
        ]
    }

    /// Results of the rounds that the table does not contain.
    private var details: [String] {
        rounds.enumerated().flatMap { place, round in
            var lines: [String] = []
            if let found = round.found { lines.append("round \(place + 1): \(found)") }
            for city in round.cities ?? [] {
                lines.append(
                    "round \(place + 1): \(city.city): \(text(city.served * 100)) % of "
                        + "\(city.operations) operations within 1 s")
            }
            if let gap = round.homeGapSeconds {
                let after = round.homeSeconds.map { "home after \(text($0)) s" } ?? "not home"
                lines.append(
                    "round \(place + 1): \(after), on the way back a gap of \(text(gap)) s")
            }
            if let share = round.writeAvailability {
                lines.append(
                    "round \(place + 1): \(text(share * 100)) % of writes within 1 s, after 8 s")
            }
            return lines
        }
    }

    private func text(_ number: Double) -> String { DrillReport.text(number) }
}
