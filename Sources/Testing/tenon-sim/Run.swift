import ArgumentParser
import FoundationEssentials
import TenonChecker
import TenonHistory
import TenonCore
import TenonSimulator
import TenonText

struct Run: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run one seed.",
        discussion: """
            EXAMPLES
              tenon-sim run --seed 42
              tenon-sim run --seed 42 --scenario damage --trace | less
              tenon-sim run --seed 42 --history /tmp/history.ndjson
            """)

    @Option(help: "Decides everything that happens.")
    var seed: UInt64

    @Option(help: "A name of `tenon-sim list`; without it the one that a sweep would run.")
    var scenario: String?

    @Flag(help: "Give the nodes workers and several threads for jobs, in a random order.")
    var allThreads = false

    @Flag(help: "Print every step.")
    var trace = false

    @Flag(help: "Print the result as JSON.")
    var json = false

    @Option(help: "Write what clients saw to this file (ndjson).")
    var history: String?

    @Option(help: "Write the schedule of faults to this file, to be replayed and edited.")
    var schedule: String?

    @OptionGroup var planting: Planting

    func run() throws {
        let file = try RunRecord.drawn(seed: seed, scenario, allThreads: allThreads)
        let (record, report) = try RunRecord.of(file, tell: trace ? { print($0) } : nil)
        if let history {
            try Data(HistoryFile.encode(report.history)).write(to: URL(filePath: history))
        }
        if let schedule { try Files.write(report.replay.text, to: schedule) }
        print(json ? try record.line : record.text)
        if record.failure != nil { throw ExitCode(1) }
    }
}

struct Replay: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run again what a failure left in a file.",
        discussion: """
            The file names a scenario and a seed and lists the faults; lines may be left out or \
            changed. A trace shows every step, what nodes say, and the Raft messages they send.

            EXAMPLES
              tenon-sim replay tenon-sim-failures/everything-42.replay --trace
              tenon-sim replay Tests/Regressions/*.replay
            """)

    @Argument(help: "Replay files.")
    var files: [String]

    @Flag(help: "Print every step.")
    var trace = false

    @Flag(help: "Print the result as JSON.")
    var json = false

    @Option(help: "Write what clients saw to this file (ndjson); of one replay only.")
    var history: String?

    @OptionGroup var planting: Planting

    func validate() throws {
        if files.isEmpty { throw ValidationError("name a replay file") }
        if history != nil, files.count > 1 {
            throw ValidationError("--history: of one replay file at a time")
        }
    }

    func run() throws {
        var failureCount = 0
        for file in files {
            let replay = try ReplayFile(String(decoding: Files.bytes(of: file), as: UTF8.self))
            let (record, report) = try RunRecord.of(replay, tell: trace ? { print($0) } : nil)
            if let history {
                try Data(HistoryFile.encode(report.history)).write(to: URL(filePath: history))
            }
            print(json ? try record.line : record.text)
            if record.failure != nil { failureCount += 1 }
        }
        if failureCount > 0 { throw ExitCode(1) }
    }
}

/// The hidden command `tenon-sim worker`, a child process of ``WorkerPool``. The command runs every
/// `step`th seed from `first` to `last`.
struct Worker: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Runs seeds for a sweep; one line of JSON each.", shouldDisplay: false)

    @Option var first: UInt64
    @Option var last: UInt64
    @Option var step: UInt64
    @Option var scenario: String?
    @Flag var allThreads = false
    @OptionGroup var planting: Planting

    func run() throws {
        var seed = first
        while seed <= last {
            let file = try RunRecord.drawn(seed: seed, scenario, allThreads: allThreads)
            let line = try RunRecord.of(file).record.line
            try Console.say(line)
            seed += step
            // The pool starts another child process for the remaining seeds.
            if ProcessMemory()?.residentBytes ?? 0 > Worker.residentBytesMax { return }
        }
    }

    /// The memory, in bytes, above which the process ends after a seed. Large runs fragment the
    /// heap, so the process would return little of this memory.
    private static let residentBytesMax: UInt64 = 2 << 30
}

struct List: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "List scenarios, workloads and the marks of rare branches.")

    func run() {
        print("Scenarios")
        for (name, summary) in ScenarioCatalogue.names {
            print("  " + name + name.padding(to: 20) + summary)
        }
        print("Workloads\n  " + WorkloadCatalogue.names.joined(separator: ", "))
        print("Marks")
        for mark in Mark.allCases { print("  \(mark)") }
    }
}

enum Files {
    static func bytes(of path: String) throws -> [UInt8] {
        do {
            return Array(try Data(contentsOf: URL(filePath: path)))
        } catch {
            throw Problem("cannot read \(path): \(error.fileProblem)")
        }
    }

    static func write(_ text: String, to path: String) throws {
        do {
            let url = URL(filePath: path)
            try FileManager.default.createDirectory(
                at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(text.utf8).write(to: url)
        } catch {
            throw Problem("cannot write \(path): \(error.fileProblem)")
        }
    }
}
