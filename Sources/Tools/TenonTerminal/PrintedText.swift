@unsafe @preconcurrency import Glibc
import TenonText

/// Prints results, and escapes them for a terminal. In each file that imports this module, the
/// function replaces that of the standard library.
package func print(_ items: Any..., separator: String = " ", terminator: String = "\n") {
    let text = items.map { "\($0)" }.joined(separator: separator)
    Swift.print(Console.showsResults ? TerminalText.lines(text.utf8) : text, terminator: terminator)
}

/// The text that `print` has written to standard output.
///
/// `print` ignores errors and keeps text in a buffer, so each command checks the text at its end.
/// The attribute of the import is needed because Glibc declares `stdout` as a variable.
package enum PrintedText {
    /// Writes the rest of the buffer. Returns the failure of this or of an earlier write; nil if
    /// all text is written.
    package static func flush() -> OutputFailure? { unsafe flush(stdout) }

    /// Does the same for another stream than standard output.
    static func flush(_ stream: UnsafeMutablePointer<FILE>) -> OutputFailure? {
        let isFlushed = unsafe fflush(stream) == 0
        let reason = unsafe String(cString: strerror(errno))
        let hasFailed = unsafe ferror(stream) != 0
        guard hasFailed || !isFlushed else { return nil }
        if unsafe isReaderGone(fileno(stream)) { return .closed }
        return .failed(isFlushed ? "an earlier write failed" : reason)
    }

    /// Whether the descriptor is a pipe whose reader has closed it.
    private static func isReaderGone(_ descriptor: CInt) -> Bool {
        var output = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
        guard unsafe poll(&output, 1, 0) == 1 else { return false }
        return output.revents & Int16(POLLERR | POLLHUP) != 0
    }
}
