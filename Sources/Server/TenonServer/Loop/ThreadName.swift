internal import Glibc

/// The names of a node's threads, as `top -H` and `Benchmarks/loop-share` show them.
enum ThreadName: String, Sendable {
    case loop = "tenon-loop"
    case log = "tenon-log"
    case io = "tenon-io"
    case worker = "tenon-worker"
    case read = "tenon-read"
    case flush = "tenon-flush"
    case compaction = "tenon-compact"

    /// Names the calling thread. If that fails, the thread works under its old name.
    func adopt() {
        let descriptor = unsafe open("/proc/thread-self/comm", O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        _ = unsafe write(descriptor, rawValue, rawValue.utf8.count)
        _ = close(descriptor)
    }
}
