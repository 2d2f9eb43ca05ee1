import ArgumentParser
import Dispatch
import Glibc
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonTerminal
import UnixSignals

/// The job of `tenon lock`, which runs below a ``JobGuard``.
struct LockedJob: Sendable {
    /// The pause between two rounds of SIGKILL.
    private static let killPauseMicroseconds: UInt32 = 5_000

    private let program: [String]
    private let lease: TimeSpan
    private let grace: TimeSpan
    private let links: (own: GuardLink, ofGuard: GuardLink)

    init(_ program: [String], lease: TimeSpan, grace: TimeSpan) throws {
        self.program = program
        self.lease = lease
        self.grace = grace
        links = try GuardLink.pair()
    }

    /// Lets the job run until shortly before the end of this lease.
    func leaseBegan(at start: Instant) { links.own.send(.leaseBegan(start)) }

    /// Runs the job, and returns its exit code as a shell would. Even after a signal or a
    /// cancellation, the method returns only when all processes of the job have ended.
    func run(holding lock: HeldLock) async throws -> Int32 {
        let settings = [
            "TENON_LOCK_TOKEN=\(lock.token)", "TENON_LOCK_VALUE=\(lock.value.text ?? "")",
        ]
        try ChildProcesses.adoptOrphans()
        // A shell that has replaced itself by this command can leave children of its own.
        let strangers = Set(ProcessIdentity.descendants())
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint, .sighup)
        let child = try JobGuard.start(
            settings + program, links.ofGuard, lease: lease, grace: grace)
        let forwarder = Task { for await signal in signals { kill(child, signal.rawValue) } }
        defer { forwarder.cancel() }
        let code = await withTaskCancellationHandler {
            await withCheckedContinuation { done in
                DispatchQueue(label: "tenon.lock").async {
                    done.resume(returning: awaitEnd(of: child, sparing: strangers))
                }
            }
        } onCancel: {
            links.own.send(.lockLost)
        }
        guard links.own.receive() != .lockLost else {
            throw TenonError(
                .lockLost, .unknown, "the lock was not renewed in time, so the job was ended")
        }
        return code
    }

    /// Blocks until the guard has ended. If the guard was killed, this process ends the job.
    private func awaitEnd(of child: pid_t, sparing strangers: Set<ProcessIdentity>) -> Int32 {
        var status: Int32 = 0
        while unsafe waitpid(child, &status, 0) < 0 {
            guard errno == EINTR else { return Exit.unknown.rawValue }
        }
        let isKilled = status & 0x7f != 0
        while isKilled, case let rest = ProcessIdentity.descendants(except: strangers),
            !rest.isEmpty
        {
            for process in rest { process.signal(SIGKILL) }
            usleep(Self.killPauseMicroseconds)
        }
        return ChildProcesses.exitCode(in: status)
    }
}
