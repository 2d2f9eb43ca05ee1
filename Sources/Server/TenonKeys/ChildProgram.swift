import FoundationEssentials
import Glibc
package import TenonSecurity

/// A program that supplies a secret. It runs without a shell, because the container image has none.
///
/// The engine asks for a master key synchronously, also from a task. swift-subprocess needs a free
/// thread of the tasks' pool, so waiting for it would never end on a host with one processor.
package struct ChildProgram: Sendable {
    private static let outputBytesMax = 64 << 10
    /// The time between two looks at a silent program, in milliseconds.
    private static let pollMilliseconds: Int32 = 10

    private let words: [String]
    private let variables: [String]

    /// - Parameter command: words between spaces. Quotes keep a word with spaces together.
    package init(_ command: String, environment: [String: String]) {
        var (words, word, quote) = ([String](), String?.none, Character?.none)
        for character in command {
            if character == quote {
                quote = nil
            } else if quote == nil, character == "\"" || character == "'" {
                (quote, word) = (character, word ?? "")
            } else if quote == nil, character.isWhitespace {
                if let ended = word.take() { words.append(ended) }
            } else {
                word = (word ?? "") + String(character)
            }
        }
        if word != nil || words.isEmpty { words.append(word ?? "") }
        self.words = words
        variables = environment.map { "\($0)=\($1)" }
    }

    /// The path or the name of the program.
    package var name: String { words[0] }

    /// Runs the program, and returns its standard output. Blocks the thread.
    ///
    /// - Parameters:
    ///   - input: at most 32 KiB for its standard input; nil passes on the input of this process.
    ///   - timeout: the time after which the program is killed, with the programs that it started.
    package func output(input: [UInt8]? = nil, timeout: Duration) throws(SecurityError) -> [UInt8] {
        let ends = try makePipe()
        defer { for end in ends { close(end) } }
        let source = try input.map { bytes throws(SecurityError) in try makeSource(of: bytes) }
        defer { if let source { close(source) } }
        let child = try start(reading: source, writingTo: ends[1])
        return try collect(from: ends[0], of: child, timeout: timeout)
    }

    private func makePipe() throws(SecurityError) -> [Int32] {
        var ends: [Int32] = [0, 0]
        guard unsafe pipe(&ends) == 0 else { throw failure("gets no pipe") }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        return ends
    }

    /// Returns a pipe that already contains all `bytes`, so no write waits for the program.
    private func makeSource(of bytes: [UInt8]) throws(SecurityError) -> Int32 {
        let ends = try makePipe()
        defer { close(ends[1]) }
        _ = fcntl(ends[1], F_SETFL, O_NONBLOCK)
        guard unsafe write(ends[1], bytes, bytes.count) == bytes.count else {
            close(ends[0])
            throw failure("gets no input")
        }
        return ends[0]
    }

    private func start(reading input: Int32?, writingTo output: Int32) throws(SecurityError)
        -> pid_t
    {
        var files = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&files)
        defer { unsafe posix_spawn_file_actions_destroy(&files) }
        unsafe posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO)
        if let input {
            unsafe posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO)
            // A program that hangs must not keep the port and the connections of a node open.
            let names = try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
            for other in (names ?? []).compactMap({ Int32($0) }) where other > STDERR_FILENO {
                unsafe posix_spawn_file_actions_addclose(&files, other)
            }
        }
        // The child would inherit the blocked signals of this thread.
        var (attributes, none) = (posix_spawnattr_t(), sigset_t())
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe posix_spawnattr_setsigmask(&attributes, &none)
        // A process group of its own could not ask for a PIN at the terminal.
        let isAtTerminal = tcgetpgrp(STDIN_FILENO) == getpgrp()
        let flags = POSIX_SPAWN_SETSIGMASK | (isAtTerminal ? 0 : POSIX_SPAWN_SETPGROUP)
        unsafe posix_spawnattr_setflags(&attributes, Int16(flags))
        let arguments = unsafe words.map { unsafe strdup($0) }
        let environment = unsafe variables.map { unsafe strdup($0) }
        defer { _ = unsafe (arguments + environment).map { unsafe free($0) } }
        var child: pid_t = 0
        let error = unsafe posix_spawnp(
            &child, words[0], &files, &attributes, arguments + [nil], environment + [nil])
        guard error == 0 else {
            throw failure("cannot start (\(unsafe String(cString: strerror(error))))")
        }
        return child
    }

    /// Reads until the child ends. The end of the pipe is no sign, because a daemon can inherit it.
    private func collect(from pipe: Int32, of child: pid_t, timeout: Duration) throws(SecurityError)
        -> [UInt8]
    {
        let deadline = ContinuousClock.now + timeout
        var output = [UInt8](repeating: 0, count: Self.outputBytesMax)
        var (count, status, hasEnded) = (0, Int32(0), false)
        while count < output.count, .now < deadline {
            var request = pollfd(fd: pipe, events: Int16(POLLIN), revents: 0)
            if unsafe poll(&request, 1, hasEnded ? 0 : Self.pollMilliseconds) > 0 {
                let added = unsafe output[count...].withUnsafeMutableBytes {
                    unsafe read(pipe, $0.baseAddress, $0.count)
                }
                count += max(0, added)
            } else if hasEnded {
                guard status == 0 else { throw failure("has failed") }
                return Array(output[..<count])
            } else {
                hasEnded = unsafe waitpid(child, &status, WNOHANG) != 0
            }
        }
        if !hasEnded {
            for process in Self.family(of: child) + [-child] { kill(process, SIGKILL) }
            unsafe waitpid(child, &status, 0)
        }
        throw failure(count < output.count ? "takes over \(timeout)" : "prints too much")
    }

    /// Returns a process and its descendants, also those in other process groups.
    private static func family(of root: pid_t) -> [pid_t] {
        var children: [pid_t: [pid_t]] = [:]
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        for process in names.compactMap({ pid_t($0) }) {
            // The line is `PID (NAME) STATE PARENT …`.
            let line = FileManager.default.contents(atPath: "/proc/\(process)/stat") ?? Data()
            let rest = String(decoding: line, as: UTF8.self).split(separator: ")").last ?? ""
            let parent = rest.split(separator: " ").dropFirst().first.flatMap { pid_t($0) }
            if let parent { children[parent, default: []].append(process) }
        }
        var (waiting, found) = ([root], [pid_t]())
        while let next = waiting.popLast() {
            found.append(next)
            waiting += children.removeValue(forKey: next) ?? []
        }
        return found
    }

    private func failure(_ problem: String) -> SecurityError {
        SecurityError("\(name) \(problem): try it by hand")
    }
}
