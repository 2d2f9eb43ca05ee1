import ArgumentParser
import TenonClient
import TenonTerminal

struct LockCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lock",
        abstract: "Run a program while holding a lock.",
        discussion: """
            The command waits for the lock, renews it while the program runs, and returns the \
            program's exit code.

            The job is the program with all processes that it starts. The job ends before the \
            lock can pass on, even if this command is killed or paused. When the program ends or \
            this command is stopped, the rest of the job gets SIGTERM, and SIGKILL after --grace. \
            If renewals fail, the job gets SIGTERM after 80 % of the lease, and SIGKILL after \
            90 %. If the lock is lost, the exit code is 3.

            The program gets the fencing token in TENON_LOCK_TOKEN, and the value of the lock's \
            key in TENON_LOCK_VALUE. A transaction with this value as a condition fails once the \
            lock is lost.

            EXAMPLES
              tenon lock lock/report -- ./make-report
              tenon lock lock/report --wait 1s -- ./make-report
            """)

    @OptionGroup var options: KeyspaceOptions
    @OptionGroup var form: KeyForm
    @Option(help: .time("The time after which a dead holder loses the lock (default: 10s)."))
    var lease: TimeOption?
    @Option(help: .time("The longest wait for the lock (default: no limit)."))
    var wait: TimeOption?
    @Option(help: .time("The time from SIGTERM to SIGKILL, while the lock is held (default: 10s)."))
    var grace: TimeOption?
    @Argument(help: "The key of the lock.")
    var key: String
    @Argument(parsing: .postTerminator, help: "The program and its arguments, after --.")
    var program: [String] = []

    func validate() throws {
        try require(!program.isEmpty, "Name a program after --.")
    }

    func run() async throws {
        let key = try form.key(key, "key").tenonBytes
        let lease = lease?.span ?? .seconds(10)
        let job = try LockedJob(program, lease: lease, grace: grace?.span ?? .seconds(10))
        try await options.withKeyspace { keyspace in
            let code = try await keyspace.withLock(
                key, lease: .milliseconds(lease.wholeMilliseconds), waitingAtMost: wait?.duration,
                leaseBegan: job.leaseBegan
            ) { try await job.run(holding: $0) }
            guard code == 0 else { throw ExitCode(code) }
        }
    }
}
