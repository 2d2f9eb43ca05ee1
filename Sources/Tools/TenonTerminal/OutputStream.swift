import Dispatch
import SystemPackage
import TenonCore
import TenonText

/// A write to standard output has failed, usually because the reader has closed the pipe.
package enum OutputFailure: Error {
    /// The reader of the output has closed it, because it needs no more.
    case closed
    /// The output could not be written, for example because the disk is full.
    case failed(String)
}

/// Standard output for concurrent tasks. The bytes of each ``write(_:)`` stay together.
///
/// A separate queue gathers the bytes into large system calls. If the reader is slower than the
/// tasks, the tasks wait, so the memory is bounded.
package final class OutputStream: Sendable {
    /// The size of the buffer above which a task must wait, in bytes.
    private static let bufferedBytesMax = 1 << 20

    private struct State {
        var buffer: [UInt8] = []
        var isWriting = false
        var failure: OutputFailure?
        var waiters: [CheckedContinuation<Void, Never>] = []
    }

    private let state = Locked(State())
    private let queue = DispatchQueue(label: "tenon.output")

    package init() {}

    /// Adds bytes to the buffer. If the buffer is then too large, waits until all bytes are
    /// written. A terminal gets the bytes escaped, so they must not end within a character.
    package func write(_ bytes: [UInt8]) async throws(OutputFailure) {
        let bytes = Console.showsResults ? Array(TerminalText.lines(bytes).utf8) : bytes
        let (isToStart, isToWait) = state.withLock { state in
            guard state.failure == nil else { return (false, false) }
            state.buffer += bytes
            let isToStart = !state.isWriting
            state.isWriting = true
            return (isToStart, state.buffer.count > OutputStream.bufferedBytesMax)
        }
        if isToStart { queue.async { self.drain() } }
        if isToWait { await written() }
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    /// Waits until all bytes are written.
    package func flush() async throws(OutputFailure) {
        await written()
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    private func written() async {
        await withCheckedContinuation { waiter in
            let isDone = state.withLock { state in
                guard state.isWriting else { return true }
                state.waiters.append(waiter)
                return false
            }
            if isDone { waiter.resume() }
        }
    }

    /// Writes until the buffer is empty. Runs on the queue.
    private func drain() {
        while true {
            let (bytes, waiters) = state.withLock { state in
                let taken = (state.buffer, state.buffer.isEmpty ? state.waiters : [])
                state.buffer = []
                if taken.0.isEmpty {
                    state.waiters = []
                    state.isWriting = false
                }
                return taken
            }
            for waiter in waiters { waiter.resume() }
            guard !bytes.isEmpty else { return }
            if let failure = OutputStream.writeAll(bytes) {
                state.withLock { $0.failure = failure }
            }
        }
    }

    /// Writes to standard output, and blocks the thread. Returns the failure; nil if all bytes are
    /// written.
    private static func writeAll(_ bytes: [UInt8]) -> OutputFailure? {
        do {
            try FileDescriptor.standardOutput.writeAll(bytes)
            return nil
        } catch Errno.brokenPipe {
            return .closed
        } catch {
            return .failed("\(error)")
        }
    }
}
