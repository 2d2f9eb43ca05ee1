import Glibc
import SystemPackage
import TenonTerminal

/// The system calls with which `tenon lock` and its guard start and await processes.
enum ChildProcesses {
    /// Source: linux/prctl.h.
    private static let setChildSubreaper: Int32 = 36

    /// Makes this process the parent of each descendant whose own parent ends. So no process can
    /// leave the job, not even with a session of its own.
    static func adoptOrphans() throws {
        // With an ignored SIGCHLD, the kernel would discard the exit codes.
        signal(SIGCHLD, SIG_DFL)
        // Swift does not import prctl(2), because the function is variadic. On Linux, integers
        // pass to such a function like fixed arguments.
        typealias Control = @convention(c) (Int32, UInt, UInt, UInt, UInt) -> Int32
        guard let symbol = unsafe dlsym(nil, "prctl") else { throw Errno.noFunction }
        let control = unsafe unsafeBitCast(symbol, to: Control.self)
        try check(control(setChildSubreaper, 1, 0, 0, 0) == 0 ? 0 : errno)
    }

    /// Starts a program in the process group of this process, so that the program can use the
    /// terminal. Foundation's `Process` would start a new group.
    ///
    /// - Parameter blocked: the signals that the child blocks. All have their default actions.
    static func spawn(_ path: String, _ arguments: [String], blocking blocked: [Int32] = []) throws
        -> pid_t
    {
        let texts = unsafe arguments.map { unsafe strdup($0) } + [nil]
        defer { unsafe texts.forEach { unsafe free($0) } }
        var (attributes, mask, all) = (posix_spawnattr_t(), set(of: blocked), sigset_t())
        try check(unsafe posix_spawnattr_init(&attributes))
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe sigfillset(&all)
        try check(unsafe posix_spawnattr_setsigdefault(&attributes, &all))
        try check(unsafe posix_spawnattr_setsigmask(&attributes, &mask))
        let flags = Int16(POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK)
        try check(unsafe posix_spawnattr_setflags(&attributes, flags))
        var child: pid_t = 0
        try check(unsafe posix_spawn(&child, path, nil, &attributes, texts, environ))
        return child
    }

    /// Returns the signals in the form of the system calls.
    static func set(of signals: [Int32]) -> sigset_t {
        var set = sigset_t()
        for signal in signals { unsafe sigaddset(&set, signal) }
        return set
    }

    /// Returns the exit code in a status of waitpid(2). A signal counts as 128 plus its number.
    static func exitCode(in status: Int32) -> Int32 {
        let signal = status & 0x7f
        return signal == 0 ? (status >> 8) & 0xff : 128 + signal
    }

    /// Throws unless the error number is 0.
    static func check(_ error: Int32) throws {
        guard error == 0 else { throw Errno(rawValue: error) }
    }
}
