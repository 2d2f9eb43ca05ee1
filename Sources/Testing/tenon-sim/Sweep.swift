import ArgumentParser
import FoundationEssentials
import TenonCore
import TenonSimulator

struct Sweep: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run many seeds, each with the scenario of its turn.",
        discussion: """
            Every failure is written to a replay file, with as few faults as still make it fail, \
            and the command that replays it is printed. The end says which faults happened and \
            which rare branches and pairs of features no seed has reached.

            EXAMPLES
              tenon-sim sweep --seeds 1..10000 --jobs 2
              tenon-sim sweep --seeds 1..999999 --minutes 60 --jobs 2 --report sweep.json
              tenon-sim sweep --seeds 1..200 --scenario damage
              tenon-sim sweep --seeds 1..200 --scenario combined
              tenon-sim sweep --seeds 1..200 --all-threads
            """)

    @Option(help: "First and last seed, as A..B.")
    var seeds: SeedRange

    @Option(help: "A scenario for all seeds; without it each seed has the one of its turn.")
    var scenario: String?

    @Flag(help: "Give the nodes workers and several threads for jobs, in a random order.")
    var allThreads = false

    @Option(help: "Stop after so many minutes of real time.")
    var minutes: Double?

    @Option(help: "Child processes that run seeds.")
    var jobs = 1

    @Option(help: "Write the result to this file as JSON.")
    var report: String?

    @Option(help: "Where replay files of failures go.")
    var failures = "tenon-sim-failures"

    @Option(help: "Stop after so many failures.")
    var maxFailures = 5

    @Flag(help: "Print the result as JSON.")
    var json = false

    @OptionGroup var planting: Planting

    func validate() throws {
        guard (1...64).contains(jobs) else { throw ValidationError("--jobs: 1 to 64") }
        if ScenarioCatalogue.run(seed: 1, named: scenario) == nil {
            throw ValidationError("there is no scenario \(scenario ?? ""): see tenon-sim list")
        }
    }

    func run() async throws {
        var result = SweepReport(seeds: seeds, jobs: jobs)
        let begin = ContinuousClock.now
        var nextTold = 60.0
        let pool = WorkerPool(
            seeds: seeds.range, jobs: jobs, scenario: scenario, allThreads: allThreads)
        try await pool.run { event in
            try await take(event, &result)
            let seconds = (ContinuousClock.now - begin) / .seconds(1)
            if seconds >= nextTold {
                try tellProgress(result, after: seconds)
                nextTold += 60
            }
            let isLate = seconds >= (minutes ?? .infinity) * 60
            return isLate || result.failures.count >= maxFailures ? .stop : .proceed
        }
        result.realSeconds = (ContinuousClock.now - begin) / .seconds(1)
        try finish(result)
    }

    private func take(_ event: WorkerPool.Event, _ result: inout SweepReport) async throws {
        switch event {
        case .tick: break
        case .record(let record):
            result.add(record)
            guard let failure = record.failure, let text = record.replay else { return }
            try await note(failure, try ReplayFile(text), &result)
        case .trapped(let seed, let message):
            let file = try RunRecord.drawn(seed: seed, scenario, allThreads: allThreads)
            let lines = message.split(separator: "\n").suffix(3).joined(separator: " ")
            try await note(
                RunRecord.Failure(check: Check.trap.name, message: lines), file, &result)
        }
    }

    private func note(
        _ failure: RunRecord.Failure, _ file: ReplayFile, _ result: inout SweepReport
    ) async throws {
        var shrink = Shrink(file, failing: failure.check)
        let short = try await shrink.run()
        let path = "\(failures)/\(file.scenario)-\(file.seed).replay"
        let text =
            "# \(failure.check): \(failure.message.replacing("\n", with: " "))\n"
            + "# \(file.schedule.events.count) faults were drawn, these still fail.\n" + short.text
        try Files.write(text, to: path)
        let command = (["tenon-sim replay \(path)"] + Planting.arguments).joined(separator: " ")
        result.failures.append(
            SweepReport.Failure(
                seed: file.seed, scenario: file.scenario, check: failure.check,
                message: failure.message, command: command, setting: "\(short.setting)",
                faults: short.schedule.events.map { "\($0)" }))
        guard !json else { return }
        let lines = [
            "seed \(file.seed), scenario \(file.scenario): \(failure.check)",
            "  \(failure.message)",
            "  replay: \(command)",
            "  setting: \(short.setting)",
            "  \(short.schedule.events.count) of \(file.schedule.events.count) faults:",
        ]
        try Console.say((lines + short.schedule.events.map { "    \($0)" }).joined(separator: "\n"))
    }

    /// Writes a line of progress to standard error. The sweep does this once a minute.
    private func tellProgress(_ result: SweepReport, after seconds: Double) throws {
        try Console.note(
            "\((seconds / 60).text(digits: 0)) min: \(result.seedsRun) seeds, "
                + "\((result.virtualSeconds / 3_600).text(digits: 1)) simulated hours, "
                + "\(result.failures.count) failures")
    }

    private func finish(_ result: SweepReport) throws {
        let text = try result.jsonText([.prettyPrinted, .withoutEscapingSlashes])
        if let report { try Files.write(text + "\n", to: report) }
        print(json ? text : result.text)
        if !result.failures.isEmpty { throw ExitCode(1) }
    }
}

/// A range of seeds, written as `A..B`. Both ends are included.
struct SeedRange: ExpressibleByArgument, Codable {
    var first: UInt64
    var last: UInt64

    var range: ClosedRange<UInt64> { first...last }

    init?(argument: String) {
        let ends = argument.split(separator: "..", omittingEmptySubsequences: false)
        guard ends.count == 2, let first = UInt64(ends[0]), let last = UInt64(ends[1]),
            first <= last
        else { return nil }
        self.first = first
        self.last = last
    }
}

/// The result of a sweep.
struct SweepReport: Codable {
    struct Failure: Codable {
        var seed: UInt64
        var scenario: String
        var check: String
        var message: String
        var command: String
        var setting: String
        var faults: [String]
    }

    var seeds: SeedRange
    var jobs: Int
    var seedsRun = 0
    var lastSeedRun: UInt64 = 0
    var seedsByScenario: [String: Int] = [:]
    /// Runs with a setting. The setting is drawn from the seed or belongs to the scenario.
    var seedsInSettings = 0
    var virtualSeconds = 0.0
    /// Wall-clock time of the sweep.
    var realSeconds = 0.0
    /// Processor time of all simulations together.
    var simulationSeconds = 0.0
    var operations = 0
    var answered = 0
    var unknown = 0
    var events = 0
    var steps = 0
    var faults: [String: Int] = [:]
    var marks: [String: Int] = [:]
    var marksNotReached: [String] = Mark.allCases.map { "\($0)" }
    /// The number of runs in which each feature had an effect.
    var features: [String: Int] = [:]
    /// The pairs of features that never had an effect in the same run.
    var pairsNotReached = Feature.pairs(among: Feature.allCases)
    var failures: [Failure] = []

    init(seeds: SeedRange, jobs: Int) {
        self.seeds = seeds
        self.jobs = jobs
    }

    mutating func add(_ record: RunRecord) {
        seedsRun += 1
        lastSeedRun = max(lastSeedRun, record.seed)
        seedsByScenario[record.scenario, default: 0] += 1
        if !record.setting.isEmpty { seedsInSettings += 1 }
        virtualSeconds += record.virtualSeconds
        simulationSeconds += record.realSeconds
        operations += record.operations
        answered += record.answered
        unknown += record.unknown
        events += record.events
        steps += record.steps
        faults.merge(record.faults, uniquingKeysWith: +)
        marks.merge(record.marks, uniquingKeysWith: +)
        marksNotReached.removeAll { record.marks[$0] != nil }
        for name in record.features { features[name, default: 0] += 1 }
        let pairs = Feature.pairs(among: record.features.compactMap(Feature.init))
        pairsNotReached.removeAll(where: pairs.contains)
    }

    var text: String {
        let seconds = max(realSeconds, 0.001)
        let pace = virtualSeconds / max(simulationSeconds, 0.001)
        return [
            "\(seedsRun) seeds (\(seeds.first)..\(lastSeedRun)), \(seedsInSettings) in drawn "
                + "settings, \(failures.count) failures",
            "\((virtualSeconds / 3_600).text(digits: 1)) simulated hours in "
                + "\((seconds / 60).text(digits: 1)) minutes: \(pace.text(digits: 0)) times real "
                + "time a job",
            "\(operations) operations, \((Double(operations) / seconds).text(digits: 0)) a real "
                + "second; \(steps) steps checked",
            "scenarios: " + RunRecord.list(seedsByScenario),
            "faults: " + RunRecord.list(faults),
            "marks: " + RunRecord.list(marks),
            "never reached: " + RunRecord.list(marksNotReached),
            "features: " + RunRecord.list(features),
            "pairs never reached: " + RunRecord.list(pairsNotReached),
        ].joined(separator: "\n")
    }
}
