import FoundationEssentials
import Subprocess
import SystemPackage
import TenonSimulator

/// Child processes that run seeds. A trap of the engine ends a child process and not the sweep.
///
/// Child `k` of `n` runs every `n`th seed.
struct WorkerPool {
    /// A result from a child process, its crash, or the passing of time.
    enum Event {
        case record(RunRecord)
        /// The child process crashed during this seed. The message is its standard error.
        case trapped(seed: UInt64, message: String)
        /// A second has passed, so that a long seed cannot delay a time limit.
        case tick

        /// The seed and the name of the check, if a run has failed.
        var failure: (seed: UInt64, check: String)? {
            switch self {
            case .record(let record): record.failure.map { (record.seed, $0.check) }
            case .trapped(let seed, _): (seed, Check.trap.name)
            case .tick: nil
            }
        }
    }

    /// The caller's answer to an event.
    enum Decision { case proceed, stop }

    private typealias Events = AsyncThrowingStream<Event, any Error>

    /// The largest record of a child process, and its largest standard error, in bytes.
    static let outputBytesMax = 16 << 20

    private let seeds: ClosedRange<UInt64>
    private let jobs: UInt64
    /// The arguments that choose the run of a seed, and the planted fault.
    private let choice: [String]

    init(seeds: ClosedRange<UInt64>, jobs: Int, scenario: String?, allThreads: Bool) {
        self.seeds = seeds
        self.jobs = UInt64(jobs)
        choice =
            (scenario.map { ["--scenario", $0] } ?? []) + (allThreads ? ["--all-threads"] : [])
            + Planting.arguments
    }

    /// Describes a child process of this program.
    static func ownProgram(_ arguments: [String]) -> Configuration {
        let program = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().path
        // The message of a trap is enough, and a backtrace would take seconds.
        return Configuration(
            executable: .path(FilePath(program)), arguments: Arguments(arguments),
            environment: .inherit.updating(["SWIFT_BACKTRACE": "enable=no"]))
    }

    /// Runs the seeds, and passes one event at a time to `handle`. Meanwhile, at most one event
    /// for each seed waits. A stop ends all child processes, even in the middle of a seed.
    func run(_ handle: (Event) async throws -> Decision) async throws {
        let (events, sink) = Events.makeStream()
        try await withThrowingTaskGroup { group in
            defer { group.cancelAll() }
            group.addTask { await runAll(into: sink) }
            group.addTask {
                while true {
                    try await Task.sleep(for: .seconds(1))
                    sink.yield(.tick)
                }
            }
            for try await event in events where try await handle(event) == .stop { return }
        }
    }

    /// Runs all child processes, and then ends the events.
    private func runAll(into sink: Events.Continuation) async {
        do {
            try await withThrowingDiscardingTaskGroup { group in
                for index in 0..<jobs {
                    group.addTask { try await runShare(from: seeds.lowerBound + index, into: sink) }
                }
            }
            sink.finish()
        } catch {
            sink.finish(throwing: error)
        }
    }

    /// Runs every `jobs`th seed. If a child process crashes or reaches its memory limit, a new one
    /// runs the remaining seeds.
    private func runShare(from first: UInt64, into sink: Events.Continuation) async throws {
        var seed = first
        while seed <= seeds.upperBound {
            let range = [
                "--first", "\(seed)", "--last", "\(seeds.upperBound)", "--step", "\(jobs)",
            ]
            let child = try await Subprocess.run(
                Self.ownProgram(["worker"] + range + choice), input: .none, output: .sequence,
                error: .string(limit: Self.outputBytesMax)
            ) { child in
                let lines = child.standardOutput.strings(
                    separatedBy: .unicodeScalarSequence(["\n"]),
                    bufferingPolicy: .maxLineLength(Self.outputBytesMax))
                for try await line in lines {
                    let record = try JSONDecoder().decode(RunRecord.self, from: Data(line.utf8))
                    seed = record.seed + jobs
                    sink.yield(.record(record))
                }
            }
            // A cancellation kills the child process, which is no trap.
            try Task.checkCancellation()
            guard !child.terminationStatus.isSuccess else { continue }
            sink.yield(.trapped(seed: seed, message: child.standardError))
            seed += jobs
        }
    }
}
