internal import Dispatch
internal import Glibc
internal import Synchronization
import TenonCore

/// Writes lines on a thread of its own, so that a stalled reader delays no caller (Rule S9).
///
/// A full queue drops new lines. When the reader continues, a notice takes their place.
final class LineQueue: Sendable {
    private struct State {
        var waiting: [String] = []
        var waitingBytes = 0
        /// The number of lines that were dropped after the last waiting line.
        var gap = 0
        var isWriting = false
    }

    private let descriptor: Int32
    private let bytesMax: Int
    private let notice: @Sendable (Int) -> String
    private let state = Locked(State())
    private let dropped = Atomic<UInt64>(0)
    private let writer = DispatchQueue(label: "tenon.log")

    /// - Parameters:
    ///   - bytesMax: the size at which the queue is full. The writer can hold as much again.
    ///   - notice: returns the line that replaces a number of dropped lines.
    init(to descriptor: Int32, bytesMax: Int = 1 << 20, notice: @escaping @Sendable (Int) -> String)
    {
        self.descriptor = descriptor
        self.bytesMax = bytesMax
        self.notice = notice
    }

    /// The number of lines that found the queue full, or whose write has failed.
    var droppedLines: UInt64 { dropped.load(ordering: .relaxed) }

    /// Adds a line without its end, and returns at once.
    func append(_ line: String) {
        if isPlanted(.logReaderAwaited) { return write(line) }
        state.withLock { state in
            guard state.waitingBytes < bytesMax else {
                state.gap += 1
                dropped.add(1, ordering: .relaxed)
                return
            }
            state.waiting.append(line)
            state.waitingBytes += line.utf8.count + 1
            if !state.isWriting { writer.async { self.writeAll() } }
            state.isWriting = true
        }
    }

    /// Blocks until all lines are written, at most for `limit`. Returns false if lines remain.
    func flush(within limit: TimeSpan) -> Bool {
        let done = DispatchSemaphore(value: 0)
        writer.async { done.signal() }
        return done.wait(timeout: .now() + .milliseconds(limit.wholeMilliseconds)) == .success
    }

    private func writeAll() {
        while true {
            let taken = state.withLock { state in
                defer { state = State(isWriting: !state.waiting.isEmpty) }
                return state
            }
            guard !taken.waiting.isEmpty else { return }
            taken.waiting.forEach(write)
            if taken.gap > 0 { write(notice(taken.gap)) }
        }
    }

    /// Writes each line by itself, so that the lines of processes with a common pipe stay whole.
    private func write(_ line: String) {
        var rest = Array((line + "\n").utf8)[...]
        while !rest.isEmpty {
            let count = unsafe rest.withUnsafeBytes {
                unsafe Glibc.write(descriptor, $0.baseAddress, $0.count)
            }
            if count > 0 {
                rest = rest.dropFirst(count)
            } else if count < 0, errno == EINTR || errno == EAGAIN {
                // The parent process may have made the descriptor non-blocking.
                var wanted = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                _ = unsafe poll(&wanted, 1, -1)
            } else {
                dropped.add(1, ordering: .relaxed)
                return
            }
        }
    }
}
