import Glibc
import NIOPosix

/// The program of the setting `credential_process`. It runs without a shell, because the container
/// image has none.
struct CredentialProcess: Sendable {
    private static let outputBytesMax = 64 << 10
    /// The time between two looks at a silent program, in milliseconds.
    private static let pollMilliseconds: Int32 = 10

    /// The time after which the program is killed.
    var timeout = Duration.seconds(60)
    private let words: [String]
    private let variables: [String]

    /// - Parameter command: words between spaces. Quotes keep a word with spaces together.
    init(_ command: String, environment: [String: String]) {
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
        self.words = words + [word ?? ""]
        variables = environment.map { "\($0)=\($1)" }
    }

    /// Runs the program on a thread that may block, and returns its standard output.
    func output() async throws -> [UInt8] {
        try await NIOThreadPool.singleton.runIfActive {
            var ends: [Int32] = [0, 0]
            guard unsafe pipe(&ends) == 0 else { throw failure("gets no pipe") }
            defer { for end in ends { close(end) } }
            for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
            return try collect(from: ends[0], of: start(writingTo: ends[1]))
        }
    }

    private func start(writingTo output: Int32) throws -> pid_t {
        var files = unsafe posix_spawn_file_actions_t()
        unsafe posix_spawn_file_actions_init(&files)
        defer { unsafe posix_spawn_file_actions_destroy(&files) }
        unsafe posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO)
        // The child would inherit the blocked signals of this thread.
        var (attributes, none) = (posix_spawnattr_t(), sigset_t())
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe posix_spawnattr_setsigmask(&attributes, &none)
        unsafe posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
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
    private func collect(from pipe: Int32, of child: pid_t) throws -> [UInt8] {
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
            kill(child, SIGKILL)
            unsafe waitpid(child, &status, 0)
        }
        throw failure(count < output.count ? "takes over \(timeout)" : "prints too much")
    }

    private func failure(_ problem: String) -> BackupError {
        BackupError(.target, "credential_process \(words[0]) \(problem): try it by hand")
    }
}
