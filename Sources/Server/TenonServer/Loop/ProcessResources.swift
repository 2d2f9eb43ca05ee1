import CTenon
internal import Glibc
import TenonCore

/// Reads the processor time and the memory of this process from the kernel.
enum ProcessResources {
    /// User and system time of all threads.
    static func cpuMicroseconds() -> UInt64 {
        var usage = rusage()
        guard unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage) == 0 else { return 0 }
        let seconds = usage.ru_utime.tv_sec + usage.ru_stime.tv_sec
        let micros = usage.ru_utime.tv_usec + usage.ru_stime.tv_usec
        return UInt64(seconds) * 1_000_000 + UInt64(micros)
    }

    /// User and system time of the calling thread.
    static var threadCPUMicroseconds: UInt64 {
        var time = timespec()
        guard unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time) == 0 else { return 0 }
        return UInt64(time.tv_sec) * 1_000_000 + UInt64(time.tv_nsec) / 1_000
    }

    /// Allows this process as many file descriptors as the system permits. The usual limit of 1,024
    /// is too low for the files and the clients of a node.
    ///
    /// - Returns: the largest number of file descriptors of this process.
    static func raiseDescriptorLimit() -> Int {
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var limit = rlimit()
        guard unsafe getrlimit(resource, &limit) == 0 else { return 1_024 }
        var raised = limit
        raised.rlim_cur = limit.rlim_max
        if unsafe setrlimit(resource, &raised) == 0 { limit = raised }
        return Int(clamping: limit.rlim_cur)
    }

    /// Lowers the priority of the calling thread. If the call fails, the thread still works, but
    /// delays the event loop more.
    static func setThreadNiceness(_ niceness: Int32) {
        // On Linux, this call affects only the calling thread.
        _ = setpriority(__priority_which_t(PRIO_PROCESS.rawValue), 0, niceness)
    }

    /// Bounds the freed memory that the allocator keeps, if the budget is below the standard one.
    ///
    /// By itself, glibc keeps up to 64 MiB for each thread that has once freed a large buffer.
    static func fitAllocator(to budget: MemoryBudget) {
        guard budget.totalBytes < MemoryBudget.standard.totalBytes else { return }
        ctenon_bound_free_memory(Int32(budget.totalBytes / 128))
    }

    /// Keeps the memory of this process out of core dumps, because it contains keys and values.
    static func forbidCoreDumps() throws(ServerError) {
        let result = ctenon_forbid_core_dumps()
        guard result == 0 else {
            throw ServerError(
                "core dumps cannot be turned off (errno \(-result)): give --allow-core-dumps",
                isFinal: true)
        }
    }

    static var allowsCoreDumps: Bool { ctenon_allows_core_dumps() != 0 }
}
