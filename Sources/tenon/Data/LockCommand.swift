import ArgumentParser
import Foundation
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonText

struct LockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lock",
        abstract: "Run a program while holding a lock.",
        discussion: """
            The command waits for the lock, renews it while the program runs, and returns the \
            program's exit code. If the lock is lost, the program gets SIGTERM, and the exit code \
            is 3. If this command is stopped by a signal, the lock expires after its lease.

            The program gets the fencing token in TENON_LOCK_TOKEN, and the value of the lock's \
            key in TENON_LOCK_VALUE. A transaction with this value as a condition fails once the \
            lock is lost.

            EXAMPLES
              tenon lock lock/report -- ./make-report
              tenon lock lock/report --wait 0 -- ./make-report
            """)

    @OptionGroup var options: KeyspaceOptions
    @Option(
        help: ArgumentHelp(
            "The time after which a dead holder loses the lock (default: 10s).", valueName: "time"))
    var lease: TimeOption?
    @Option(
        help: ArgumentHelp("The longest wait for the lock (default: no limit).", valueName: "time"))
    var wait: TimeOption?
    @Argument(help: "The key of the lock.")
    var key: String
    @Argument(parsing: .postTerminator, help: "The program and its arguments, after --.")
    var program: [String] = []

    func validate() throws {
        guard !program.isEmpty else { throw ValidationError("Name a program after --.") }
    }

    func run() async throws {
        try await options.withKeyspace { [program] keyspace in
            let code = try await keyspace.withLock(
                key, lease: lease?.duration ?? .seconds(10), waitingAtMost: wait?.duration
            ) { lock in try await LockCommand.run(program, holding: lock) }
            guard code == 0 else { throw ExitCode(code) }
        }
    }

    /// Runs the program, and returns its exit code as a shell would.
    private static func run(_ program: [String], holding lock: HeldLock) async throws -> Int32 {
        let settings = [
            "TENON_LOCK_TOKEN=\(lock.token)", "TENON_LOCK_VALUE=\(lock.value.text ?? "")",
        ]
        // A child inherits the blocked and the ignored signals, so `env` resets them.
        let child = try spawn(["/usr/bin/env", "--default-signal"] + settings + program)
        let (ends, ended) = AsyncStream.makeStream(of: Int32.self)
        Thread.detachNewThread { ended.yield(exitCode(of: child)) }
        return try await withInterruptCleanUp {
            kill(child, SIGTERM)
        } body: {
            if let code = await ends.first(where: { _ in true }) { return code }
            kill(child, SIGTERM)
            throw CancellationError()
        }
    }

    /// Starts a program in the process group of this command, so that the program can use the
    /// terminal. Foundation's `Process` would start a new group.
    private static func spawn(_ arguments: [String]) throws -> pid_t {
        let texts = unsafe arguments.map { unsafe strdup($0) } + [nil]
        defer { unsafe texts.forEach { unsafe free($0) } }
        var child: pid_t = 0
        let error = unsafe posix_spawn(&child, arguments[0], nil, nil, texts, environ)
        guard error == 0 else { throw POSIXError(POSIXErrorCode(rawValue: error) ?? .EINVAL) }
        return child
    }

    /// Blocks until a child has ended. A signal counts as 128 plus its number.
    private static func exitCode(of child: pid_t) -> Int32 {
        var status: Int32 = 0
        while unsafe waitpid(child, &status, 0) < 0 {
            guard errno == EINTR else { return Exit.unknown.rawValue }
        }
        let signal = status & 0x7f
        return signal == 0 ? (status >> 8) & 0xff : 128 + signal
    }
}
