import Foundation
import Glibc
import TenonClient

/// Messages for the person at the terminal. They go to standard error, because standard output is
/// for results.
enum Console {
    /// Whether standard error is a terminal. Otherwise, commands show no progress and ask no
    /// questions.
    static var isTerminal: Bool { isatty(STDERR_FILENO) == 1 }

    /// Writes an error message. The message names the failure and the remedy.
    static func error(_ message: String) { note("error: \(message)") }

    /// Writes a line to standard error.
    static func note(_ line: String) { write(line + "\n") }

    /// Replaces the current line of the terminal. Does nothing if standard error is not a terminal.
    static func progress(_ text: String) {
        guard isTerminal else { return }
        write("\r\u{1B}[K" + text)
    }

    /// Clears the line that ``progress(_:)`` has written.
    static func progressEnded() { progress("") }

    /// Writes text to standard error. An error is ignored, because the command can still succeed
    /// and its exit code must be right.
    static func write(_ text: String, to file: FileHandle = .standardError) {
        try? file.write(contentsOf: Data(text.utf8))
    }
}

/// A stopwatch on the monotonic clock. The time starts when the value is created.
struct Stopwatch: Sendable {
    private let start = ContinuousClock.now

    /// The time since the start, in seconds.
    var seconds: Double {
        (ContinuousClock.now - start).inSeconds
    }
}

extension Duration {
    /// The length in seconds, with fractions.
    var inSeconds: Double {
        let (whole, atto) = components
        return Double(whole) + Double(atto) / 1e18
    }
}
