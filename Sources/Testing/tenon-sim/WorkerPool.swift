import Foundation
import Glibc

/// Child processes that run seeds. A trap of the engine ends a child process and not the sweep.
///
/// Child `k` of `n` runs every `n`th seed. A single thread waits for the output of all children.
final class WorkerPool {
    /// A result from a child process, or its crash.
    enum Event {
        case record(RunRecord)
        /// The child process crashed during this seed. The message is its standard error.
        case trapped(seed: UInt64, message: String)
    }

    private struct Child {
        let process: Process
        let output: FileHandle
        let errorFile: URL
        var pending = Data()
        /// The seed that the child process is running.
        var seed: UInt64
        var isOver = false
    }

    private let seeds: ClosedRange<UInt64>
    private let jobs: UInt64
    /// The arguments that choose the run of a seed.
    private let choice: [String]
    private var children: [Child] = []

    init(seeds: ClosedRange<UInt64>, jobs: Int, scenario: String?, allThreads: Bool) throws {
        self.seeds = seeds
        self.jobs = UInt64(jobs)
        choice =
            (scenario.map { ["--scenario", $0] } ?? []) + (allThreads ? ["--all-threads"] : [])
        for place in 0..<self.jobs where seeds.lowerBound + place <= seeds.upperBound {
            children.append(try spawn(from: seeds.lowerBound + place))
        }
    }

    private func spawn(from seed: UInt64) throws -> Child {
        let range = ["--first", "\(seed)", "--last", "\(seeds.upperBound)", "--step", "\(jobs)"]
        let process = Process.ofOwnProgram(["worker"] + range + choice)
        let pipe = Pipe()
        process.standardOutput = pipe
        let errorFile = FileManager.default.temporaryDirectory
            .appending(path: "tenon-sim-\(ProcessInfo.processInfo.processIdentifier)-\(seed).err")
        try Data().write(to: errorFile)
        process.standardError = try FileHandle(forWritingTo: errorFile)
        try process.run()
        return Child(
            process: process, output: pipe.fileHandleForReading, errorFile: errorFile, seed: seed)
    }

    /// Whether all child processes have ended and no seed is left.
    var isOver: Bool { children.allSatisfy(\.isOver) }

    /// Waits for output of the child processes. Returns no events if there is no output within
    /// `seconds`.
    func next(within seconds: Double) throws -> [Event] {
        let living = children.indices.filter { !children[$0].isOver }
        var descriptors = living.map {
            pollfd(fd: children[$0].output.fileDescriptor, events: Int16(POLLIN), revents: 0)
        }
        let count = unsafe poll(&descriptors, UInt(descriptors.count), Int32(seconds * 1_000))
        guard count > 0 else { return [] }
        var events: [Event] = []
        for (place, descriptor) in zip(living, descriptors) where descriptor.revents != 0 {
            events += try read(place)
        }
        return events
    }

    private func read(_ place: Int) throws -> [Event] {
        let data = children[place].output.availableData
        guard !data.isEmpty else { return try end(place) }
        children[place].pending += data
        var events: [Event] = []
        while let lineEnd = children[place].pending.firstIndex(of: 0x0A) {
            let line = children[place].pending[..<lineEnd]
            children[place].pending = Data(children[place].pending[(lineEnd + 1)...])
            let record = try JSONDecoder().decode(RunRecord.self, from: Data(line))
            children[place].seed = record.seed + jobs
            events.append(.record(record))
        }
        return events
    }

    /// Handles a child process that has closed its output. If the child crashed or reached its
    /// memory limit, a new child process runs the remaining seeds.
    private func end(_ place: Int) throws -> [Event] {
        let child = children[place]
        child.process.waitUntilExit()
        let message = (try? String(contentsOf: child.errorFile, encoding: .utf8)) ?? ""
        try? FileManager.default.removeItem(at: child.errorFile)
        children[place].isOver = true
        let hasDied = child.process.terminationStatus != 0
        let next = hasDied ? child.seed + jobs : child.seed
        if next <= seeds.upperBound { children[place] = try spawn(from: next) }
        guard hasDied else { return [] }
        return [.trapped(seed: child.seed, message: message)]
    }

    /// Ends all child processes at once, even in the middle of a seed.
    func stop() {
        for place in children.indices where !children[place].isOver {
            children[place].process.terminate()
            children[place].process.waitUntilExit()
            try? FileManager.default.removeItem(at: children[place].errorFile)
            children[place].isOver = true
        }
    }
}

extension Process {
    /// Prepares a child process of this program, with the same planted fault.
    static func ofOwnProgram(_ arguments: [String]) -> Process {
        let process = Process()
        process.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        process.arguments = arguments + Planting.arguments
        // The message of a trap is enough, and a backtrace would take seconds.
        let own = ["SWIFT_BACKTRACE": "enable=no"]
        process.environment = ProcessInfo.processInfo.environment.merging(own) { $1 }
        return process
    }
}
