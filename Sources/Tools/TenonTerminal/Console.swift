import Glibc
import SystemPackage
import TenonClient
import TenonText

/// Messages for the person at the terminal. They go to standard error, because standard output is
/// for results.
package enum Console {
    /// Whether standard error is a terminal. Otherwise, commands show no progress and ask no
    /// questions.
    package static var isTerminal: Bool { isatty(STDERR_FILENO) == 1 }

    /// Whether standard output is a terminal. Only then are results escaped: scripts need the bytes.
    package static let showsResults = isatty(STDOUT_FILENO) == 1

    /// Returns a user's text, such as a path, for a result. On a terminal, it stays in its line.
    package static func field(_ text: String) -> String {
        showsResults ? TerminalText.field(text) : text
    }

    /// Writes an error message. The message names the failure and the remedy.
    package static func error(_ message: String) { note("error: \(message)") }

    /// Writes a message to standard error.
    package static func note(_ message: String) {
        write(TerminalText.message(message, isOnTerminal: isTerminal) + "\n")
    }

    /// Writes several lines, such as a table, to standard error.
    package static func report(_ text: String) { write(TerminalText.lines(text.utf8) + "\n") }

    /// Replaces the current line of the terminal. Does nothing if standard error is not a terminal.
    package static func progress(_ text: String) {
        guard isTerminal else { return }
        write("\r\u{1B}[K" + TerminalText.field(text))
    }

    /// Clears the line that ``progress(_:)`` has written.
    package static func progressEnded() { progress("") }

    /// Writes text to standard error. An error is ignored, because the command can still succeed
    /// and its exit code must be right.
    static func write(_ text: String, to descriptor: CInt = STDERR_FILENO) {
        _ = try? FileDescriptor(rawValue: descriptor).writeAll(text.utf8)
    }
}

/// A stopwatch on the monotonic clock. The time starts when the value is created.
package struct Stopwatch: Sendable {
    private let start = ContinuousClock.now

    package init() {}

    /// The time since the start, in seconds.
    package var seconds: Double {
        (ContinuousClock.now - start).inSeconds
    }
}

extension Duration {
    /// The length in seconds, with fractions.
    package var inSeconds: Double {
        let (whole, atto) = components
        return Double(whole) + Double(atto) / 1e18
    }
}
