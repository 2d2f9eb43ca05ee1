internal import Glibc
package import TenonCore
package import TenonWire

/// The injected fault of a node's disk. The event loop sets the fault, and the threads that use the
/// disk obey.
package final class DiskSwitches: Sendable {
    private struct State {
        var fault: DiskDisorder?
        /// Whether a fault of the kind `fail` has already failed its one operation.
        var isFailureSpent = false
    }

    private let state = Locked(State())
    /// The folder of the log, for faults that affect only the log.
    private let logDirectory: String
    /// The pause of a hanging thread before it checks again whether the fault has ended, in
    /// microseconds.
    private static let lookInterval: UInt32 = 2_000

    package init(logDirectory: String) { self.logDirectory = logDirectory }

    /// The current fault; nil for none. A hanging thread continues when the fault `hang` ends.
    package var fault: DiskDisorder? {
        get { state.withLock { $0.fault } }
        set {
            state.withLock { state in
                state.fault = newValue
                state.isFailureSpent = false
            }
        }
    }

    /// Whether a fault of the kind `fill` affects `path`.
    package func isFull(_ path: String) -> Bool {
        state.withLock { $0.fault?.kind == .fill && applies($0.fault, to: path) }
    }

    /// Delays or fails a sync as the fault requires. Call this before each sync.
    package func beforeSync(_ path: String) throws(FileError) {
        try failIfDue("fdatasync", path)
        if case .stall(let milliseconds)? = faultOf(path)?.kind {
            sleep(milliseconds: milliseconds, of: path)
        }
        hang(path)
    }

    /// Delays or fails a write as the fault requires. Call this before each write. A stalled disk
    /// does not delay writes, because they only reach the cache.
    package func beforeWrite(_ path: String) throws(FileError) {
        try failIfDue("write", path)
        hang(path)
    }

    private func faultOf(_ path: String) -> DiskDisorder? {
        state.withLock { applies($0.fault, to: path) ? $0.fault : nil }
    }

    private func applies(_ fault: DiskDisorder?, to path: String) -> Bool {
        guard let fault else { return false }
        return !fault.isLogOnly || path == logDirectory || path.hasPrefix(logDirectory + "/")
    }

    private func failIfDue(_ call: String, _ path: String) throws(FileError) {
        let isDue = state.withLock { state in
            guard state.fault?.kind == .fail, !state.isFailureSpent, applies(state.fault, to: path)
            else { return false }
            state.isFailureSpent = true
            return true
        }
        if isDue { throw FileError(.system(errno: EIO), call: call, path: path) }
    }

    private func hang(_ path: String) {
        while faultOf(path)?.kind == .hang { _ = usleep(DiskSwitches.lookInterval) }
    }

    /// Sleeps in steps of at most 10 ms, because the fault can end earlier.
    private func sleep(milliseconds: UInt32, of path: String) {
        var left = milliseconds
        while left > 0, case .stall? = faultOf(path)?.kind {
            let step = min(left, 10)
            _ = usleep(step * 1_000)
            left -= step
        }
    }
}
