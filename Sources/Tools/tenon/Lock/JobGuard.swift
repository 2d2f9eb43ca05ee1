import ArgumentParser
import Dispatch
import Glibc
import TenonCore
import TenonLocalCluster
import TenonTerminal

/// The process between `tenon lock` and its job. It ends the job before the lease ends, also if
/// `tenon lock` is killed or paused. The guard itself ends only after the job's last process.
///
///     tenon lock ── start of each lease ──▶ guard ──▶ program ──▶ further processes
struct JobGuard {
    /// The name under which the program `tenon` runs as a guard.
    private static let name = "lock-guard"
    /// The signals that end the job.
    private static let stopSignals = [SIGTERM, SIGINT, SIGHUP, SIGQUIT]
    /// The longest time between two looks at the link and the clock.
    private static let tickNanoseconds = 20_000_000

    private let link: GuardLink
    private let program: [String]
    private var deadlines: JobDeadlines
    /// The exit code after the first reason to stop: the end of the program, or a signal.
    private var code: Int32?

    /// Starts a guard, which runs `program` through env(1).
    static func start(_ program: [String], _ link: GuardLink, lease: TimeSpan, grace: TimeSpan)
        throws -> pid_t
    {
        try ChildProcesses.check(fcntl(link.descriptor, F_SETFD, 0) == 0 ? 0 : errno)
        let numbers = [Int(link.descriptor), lease.wholeMilliseconds, grace.wholeMilliseconds]
        // This path also works after an upgrade has replaced the file.
        return try ChildProcesses.spawn(
            "/proc/self/exe", [name] + numbers.map(String.init) + program,
            blocking: stopSignals + [SIGCHLD, SIGTSTP, SIGTTIN, SIGTTOU])
    }

    /// Reads the arguments from ``start(_:_:lease:grace:)``; nil for any other command line.
    init?(arguments: [String]) {
        let numbers = arguments.dropFirst().prefix(3).compactMap { Int($0) }
        guard arguments.first == Self.name, numbers.count == 3 else { return nil }
        link = GuardLink(descriptor: Int32(clamping: numbers[0]))
        deadlines = JobDeadlines(lease: .milliseconds(numbers[1]), grace: .milliseconds(numbers[2]))
        program = ["/usr/bin/env"] + arguments.dropFirst(4)
    }

    private var now: Instant { Instant(nanoseconds: DispatchTime.now().uptimeNanoseconds) }

    /// Runs the job to its end, and returns the exit code.
    mutating func run() -> Int32 {
        do {
            _ = fcntl(link.descriptor, F_SETFD, FD_CLOEXEC)
            try ChildProcesses.adoptOrphans()
            if advance() == .running { watch(try ChildProcesses.spawn(program[0], program)) }
        } catch {
            Console.error("cannot start \(program[0]): \(error)")
        }
        if deadlines.hasExpired { link.send(.lockLost) }
        return code ?? Exit.notApplied.rawValue
    }

    private mutating func watch(_ child: pid_t) {
        // A signal to the whole process group must not stop or kill the guard.
        setpgid(0, 0)
        var isTerminated = false
        while reap(child) {
            switch advance() {
            case .terminating where !isTerminated:
                isTerminated = true
                for process in ProcessIdentity.descendants() {
                    process.signal(SIGTERM)
                    process.signal(SIGCONT)
                }
            case .killing: for process in ProcessIdentity.descendants() { process.signal(SIGKILL) }
            case .running, .terminating: break
            }
            awaitSignalOrTick()
        }
    }

    /// Collects the ended children. Returns whether a process of the job remains.
    private mutating func reap(_ child: pid_t) -> Bool {
        while true {
            var status: Int32 = 0
            let ended = unsafe waitpid(-1, &status, WNOHANG)
            guard ended > 0 else { return ended == 0 }
            if ended == child { stop(with: ChildProcesses.exitCode(in: status)) }
        }
    }

    private mutating func advance() -> JobDeadlines.Phase {
        reading: while let message = link.receive() {
            switch message {
            case .leaseBegan(let start): deadlines.leaseBegan(at: start)
            case .lockLost: deadlines.lockLost(at: now)
            case .closed:
                deadlines.stop(at: now)
                break reading
            }
        }
        return deadlines.advance(to: now)
    }

    private mutating func awaitSignalOrTick() {
        var signals = ChildProcesses.set(of: Self.stopSignals + [SIGCHLD])
        var tick = timespec(tv_sec: 0, tv_nsec: Self.tickNanoseconds)
        let signal = unsafe sigtimedwait(&signals, nil, &tick)
        if Self.stopSignals.contains(signal) { stop(with: 128 + signal) }
    }

    private mutating func stop(with code: Int32) {
        self.code = self.code ?? code
        deadlines.stop(at: now)
    }
}
