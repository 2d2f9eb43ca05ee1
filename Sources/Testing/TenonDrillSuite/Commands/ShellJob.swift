import FoundationEssentials
import Glibc
import SystemPackage
import TenonClient
import TenonCore
import TenonLocalCluster

/// A user's command, which `/bin/sh` runs in a session of its own.
///
/// So Ctrl-C does not reach a repair, and the drill can find the children of a hung command. The
/// output passes through a deleted file, because a closed terminal must not end a repair either.
final class ShellJob: Sendable {
    /// The result of a command, for the report.
    struct Outcome: Encodable, Sendable {
        /// The option that has named the command, without hyphens.
        var role: String
        var command: String
        /// A signal counts as 128 plus its number. Nil if the process could not be ended.
        var exitCode: Int32?
        var seconds: Double
        /// The reason why the command fails the drill; nil if it does not.
        var problem: String?

        /// The problem with the name of the option.
        var failure: String? { problem.map { "--\(role) \($0)" } }
        /// The result for the terminal.
        var line: String { failure ?? "--\(role) has succeeded" }
        /// The result for the page.
        var result: String { problem ?? "has succeeded" }
    }

    private struct State {
        var exitCode: Int32?
        var seconds = 0.0
        /// The output after the last line feed.
        var rest: [UInt8] = []
    }

    /// The time between SIGTERM and SIGKILL after an error, a timeout or a signal.
    static let shortGrace = Duration.seconds(5)
    /// After SIGTERM, the shell waits for its program, and passes the program's exit code on.
    private static let prelude = "trap 'exit $?' TERM; "
    /// Ends the process group `$2` when the process `$1` is gone.
    private static let guardScript =
        "while kill -0 $1; do sleep 1; done; kill -TERM -$2 && sleep 5 && kill -KILL -$2"
    /// The most output that one look passes on, in bytes.
    private static let relayBytesMax = 64 << 10
    /// The most looks at the output after the end. A remaining child can write forever.
    private static let lastRelaysMax = 16

    private let role: String
    private let command: String
    private let process: ProcessIdentity
    private let watchdog: ProcessIdentity?
    private let output: FileDescriptor?
    private let say: @Sendable (String) -> Void
    private let start = ContinuousClock.now
    private let state = Locked(State())

    /// Starts a command.
    ///
    /// - Parameter outlivesDrill: whether the command continues if SIGKILL ends the drill.
    init(
        _ role: String, _ command: String, variables: [String: String],
        outlivesDrill: Bool = false, say: @escaping @Sendable (String) -> Void
    ) throws {
        self.role = role
        self.command = command
        self.say = say
        let path =
            FileManager.default.temporaryDirectory.path + "/tenon-\(role)-\(UUID().uuidString)"
        // Without space for the file, the command still runs: it may be a repair.
        let file = unsafe open(path, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        defer { unsafe unlink(path) }
        output = file < 0 ? nil : FileDescriptor(rawValue: file)
        do {
            process = try ProcessLauncher.launch(
                "/usr/bin/env",
                arguments: variables.map { "\($0)=\($1)" } + [
                    "/bin/sh", "-c", Self.prelude + command,
                ],
                log: file < 0 ? "/dev/null" : path)
        } catch {
            try? output?.close()
            throw error
        }
        let watch = ["-c", Self.guardScript, "sh", "\(getpid())", "\(process.pid)"]
        watchdog =
            outlivesDrill
            ? nil : try? ProcessLauncher.launch("/bin/sh", arguments: watch, log: "/dev/null")
    }

    deinit { try? output?.close() }

    /// The time since the start.
    var age: Duration { start.duration(to: .now) }

    /// Passes new output on, and returns the exit code; nil while the command runs.
    @discardableResult
    func poll() -> Int32? {
        state.withLock { state in
            relay(&state)
            guard state.exitCode == nil else { return state.exitCode }
            state.seconds = DrillReport.rounded(age / .seconds(1))
            var status: Int32 = 0
            guard unsafe waitpid(process.pid, &status, WNOHANG) > 0 else { return nil }
            state.exitCode = status & 0x7f == 0 ? status >> 8 & 0xff : 128 + status & 0x7f
            return state.exitCode
        }
    }

    /// Waits until the command ends, its age reaches `limit`, or the task is cancelled.
    ///
    /// A command that still runs is then ended with its children. Otherwise, the children stay,
    /// because a repair may start nodes.
    func finish(within limit: Duration, grace: Duration = shortGrace) async -> Outcome {
        _ = try? await Polling.holds(within: limit - age) { poll() != nil }
        if let code = poll() { return close(code == 0 ? nil : "has failed with exit code \(code)") }
        let seconds = age.components.seconds
        await terminate(grace: grace)
        return close("had not ended after \(seconds) s, and was stopped")
    }

    /// Ends a command that must run until now, and all its children.
    func stop(grace: Duration) async -> Outcome {
        let early = poll()
        await terminate(grace: grace)
        if let early { return close("has ended before the drill, with exit code \(early)") }
        switch poll() {
        case 0?, (128 + SIGTERM)?: return close(nil)
        case nil, (128 + SIGKILL)?: return close("has not ended after SIGTERM")
        case let code?: return close("has failed with exit code \(code)")
        }
    }

    private func terminate(grace: Duration) async {
        let members = process.sessionMembers()
        for member in members where member.signal(SIGTERM) { member.signal(SIGCONT) }
        @Sendable func remaining() -> [ProcessIdentity] {
            defer { poll() }
            return members.filter { $0.state != .ended } + process.sessionMembers()
        }
        // A cancellation shortens the grace, but never skips the kill.
        let short = min(grace, Self.shortGrace)
        _ = try? await Polling.holds(within: grace - short) { remaining().isEmpty }
        let isOver = try? await Task {
            _ = try await Polling.holds(within: short) { remaining().isEmpty }
            return try await Polling.holds(within: Self.shortGrace) {
                remaining().map { $0.signal(SIGKILL) }.isEmpty
            }
        }.value
        if isOver != true { say("note: a process of --\(role) cannot be killed") }
    }

    private func close(_ problem: String?) -> Outcome {
        watchdog?.killAndReap()
        for _ in 0..<Self.lastRelaysMax { poll() }
        return state.withLock { state in
            if !state.rest.isEmpty { tell(state.rest) }
            state.rest = []
            return Outcome(
                role: role, command: command, exitCode: state.exitCode, seconds: state.seconds,
                problem: problem)
        }
    }

    private func relay(_ state: inout State) {
        guard let more = try? output?.read(upTo: Self.relayBytesMax), !more.isEmpty else { return }
        var lines = (state.rest + more).split(separator: 10, omittingEmptySubsequences: false)
        let isOpen = (lines.last?.count ?? .max) < Self.relayBytesMax
        state.rest = isOpen ? Array(lines.removeLast()) : []
        for line in lines { tell(line) }
    }

    private func tell(_ line: some Collection<UInt8>) {
        say("\(role): \(String(decoding: line, as: UTF8.self))")
    }
}

extension FileDescriptor {
    /// Reads at most `count` bytes, from `offset` or else from the current position.
    func read(upTo count: Int, at offset: Int? = nil) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        let length = try unsafe bytes.withUnsafeMutableBytes { buffer in
            guard let offset else { return try unsafe read(into: buffer) }
            return try unsafe read(fromAbsoluteOffset: Int64(offset), into: buffer)
        }
        return Array(bytes[..<length])
    }
}
