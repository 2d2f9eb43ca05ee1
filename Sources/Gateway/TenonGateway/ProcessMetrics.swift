import FoundationEssentials
import Glibc
import TenonCore
import TenonText

/// The usual figures of a process for Prometheus. Reading them touches no disk.
struct ProcessMetrics {
    private let start = WallTime.now

    func write(to page: inout PrometheusText) {
        var (used, files) = (timespec(), rlimit())
        _ = unsafe clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used)
        _ = unsafe getrlimit(Int32(RLIMIT_NOFILE.rawValue), &files)
        page.counter(
            "process_cpu_seconds_total", "User and system time of the process.",
            Double(used.tv_sec) + Double(used.tv_nsec) / 1e9)
        page.gauge(
            "process_start_time_seconds", "Start of the process, in Unix time.",
            start.milliseconds / 1_000)
        page.gauge("process_max_fds", "The limit of file descriptors.", files.rlim_cur)
        if let open = try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd") {
            page.gauge("process_open_fds", "Open file descriptors.", open.count)
        }
        guard let memory = ProcessMemory() else { return }
        page.gauge("process_virtual_memory_bytes", "Virtual memory.", memory.virtualBytes)
        page.gauge("process_resident_memory_bytes", "Resident memory.", memory.residentBytes)
    }
}
