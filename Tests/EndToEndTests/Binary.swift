import Foundation
import Glibc
import TenonCore

/// The program under test: `TENON_BINARY`, or the one that was built together with these tests.
enum Binary {
    static let path =
        ProcessInfo.processInfo.environment["TENON_BINARY"]
        ?? URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent()
        .appending(path: "tenon").path

    /// What a run of the program left.
    struct Result: Sendable {
        var exitCode: Int32
        var output: String
        var errors: String
        /// From the start of the program until it closed its outputs.
        /// The time that the tests then wait for a thread of their own does not count.
        var duration: Duration
    }

    private static let starts = Locked(())

    /// Lets one caller at a time create its pipes and run its `Process`.
    ///
    /// A child inherits the descriptors that other threads open during its start. It would keep
    /// the pipes of another child open, whose end nobody would then see.
    static func startAlone<Value: Sendable>(_ body: () throws -> Value) throws -> Value {
        try starts.withLock { _ in try body() }
    }

    /// The output of another program; nil if it cannot be started or fails.
    static func output(of arguments: [String]) -> String? {
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = arguments
        let pipe = try? startAlone {
            let pipe = Foundation.Pipe()
            process.standardOutput = pipe
            try process.run()
            return pipe
        }
        guard let pipe else { return nil }
        defer { try? pipe.fileHandleForReading.close() }
        let data = pipe.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return process.terminationStatus == 0 ? String(decoding: data, as: UTF8.self) : nil
    }

    /// Returns both outputs of a shell command, whether it succeeds or not.
    static func shell(_ command: String) async -> String {
        await Blocking.run { output(of: ["bash", "-c", "{ \(command); } 2>&1; true"]) ?? "" }
    }

    /// Runs the program to its end with `input` on standard input.
    static func run(
        _ arguments: [String], environment: [String: String] = [:], input: String = ""
    ) async throws -> Result {
        let running = try RunningProcess(arguments, environment: environment)
        // As long as the program takes to read it.
        await Blocking.run {
            running.write(input)
            running.endInput()
        }
        return await running.finish()
    }
}

/// The program while it runs, its outputs collected as they come.
final class RunningProcess: Sendable {
    private let process = Process()
    private let input: Foundation.Pipe
    private let start: ContinuousClock.Instant
    private let output: Task<Ending, Never>
    private let errors: Task<Ending, Never>
    private let errorsSoFar = Transcript()

    /// The bytes that an output has had up to now.
    private final class Transcript: Sendable {
        let bytes = Locked(Data())
    }

    /// All bytes of an output, and the time at which the program closed it.
    private struct Ending {
        var bytes: Data
        var time: ContinuousClock.Instant
    }

    init(_ arguments: [String], environment: [String: String] = [:]) throws {
        process.executableURL = URL(filePath: Binary.path)
        process.arguments = arguments
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        start = .now
        let (inputPipe, outputPipe, errorPipe) = try Binary.startAlone { [process] in
            let pipes = (Foundation.Pipe(), Foundation.Pipe(), Foundation.Pipe())
            process.standardInput = pipes.0
            process.standardOutput = pipes.1
            process.standardError = pipes.2
            try process.run()
            return pipes
        }
        input = inputPipe
        // Both are read at once, or a full pipe would stop the program.
        output = Task {
            await Blocking.run { RunningProcess.readAll(outputPipe, into: Transcript()) }
        }
        errors = Task { [errorsSoFar] in
            await Blocking.run { RunningProcess.readAll(errorPipe, into: errorsSoFar) }
        }
    }

    var pid: pid_t { process.processIdentifier }
    var isRunning: Bool { process.isRunning }

    func write(_ text: String) {
        // Or a pipe without a reader would end the tests, too.
        signal(SIGPIPE, SIG_IGN)
        // The program may have ended without reading: its exit code tells.
        try? input.fileHandleForWriting.write(contentsOf: Data(text.utf8))
    }

    func endInput() { try? input.fileHandleForWriting.close() }

    /// SIGKILL: the program ends as in a crash.
    func kill() {
        // The number of one that has ended may be another's by now.
        if process.isRunning { _ = Glibc.kill(process.processIdentifier, SIGKILL) }
    }

    /// Whether standard error contains `text`, now or within ``Patience``.
    func comesToSay(_ text: String) async -> Bool {
        await Eventually.holds {
            errorsSoFar.bytes.withLock { $0.range(of: Data(text.utf8)) != nil }
        }
    }

    /// Waits for the end of the program. Kills the program if the test is cancelled.
    func finish() async -> Binary.Result {
        let output = await withTaskCancellationHandler {
            await self.output.value
        } onCancel: {
            kill()
        }
        let errors = await errors.value
        let process = process
        await Blocking.run { process.waitUntilExit() }
        return Binary.Result(
            exitCode: process.terminationStatus,
            output: String(decoding: output.bytes, as: UTF8.self),
            errors: String(decoding: errors.bytes, as: UTF8.self),
            duration: max(output.time, errors.time) - start)
    }

    private static func readAll(_ pipe: Foundation.Pipe, into transcript: Transcript) -> Ending {
        while case let piece = pipe.fileHandleForReading.availableData, !piece.isEmpty {
            transcript.bytes.withLock { $0.append(piece) }
        }
        try? pipe.fileHandleForReading.close()
        return Ending(bytes: transcript.bytes.withLock { $0 }, time: .now)
    }
}

/// Work that blocks, each on a thread of its own: on those of tasks it would stop all other tests,
/// of which a machine with two cores has two. Dispatch's are the same ones, and it gives tasks
/// others only after a while.
enum Blocking {
    static func run<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        await withCheckedContinuation { done in
            Thread.detachNewThread { done.resume(returning: body()) }
        }
    }
}
