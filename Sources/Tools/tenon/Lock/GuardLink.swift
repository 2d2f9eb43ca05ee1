import Glibc
import TenonCore

/// One end of the socket between `tenon lock` and its guard. No call blocks.
struct GuardLink: Sendable {
    /// A packet of 8 bytes: the start of a lease in nanoseconds, or 0.
    enum Message: Equatable {
        case leaseBegan(Instant)
        case lockLost
        /// The other process has ended.
        case closed
    }

    let descriptor: Int32

    /// Returns both ends of a new link. They stay open until the process ends.
    static func pair() throws -> (GuardLink, GuardLink) {
        var ends: [Int32] = [0, 0]
        let kind = SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
        try ChildProcesses.check(unsafe socketpair(AF_UNIX, Int32(kind), 0, &ends) == 0 ? 0 : errno)
        return (GuardLink(descriptor: ends[0]), GuardLink(descriptor: ends[1]))
    }

    /// Sends a message if the other end has space. Without messages, the guard ends the job.
    func send(_ message: Message) {
        var word: UInt64 = if case .leaseBegan(let start) = message { start.nanoseconds } else { 0 }
        _ = unsafe Glibc.send(descriptor, &word, 8, Int32(MSG_NOSIGNAL))
    }

    /// Returns the next message; nil if none waits.
    func receive() -> Message? {
        var word: UInt64 = 0
        switch unsafe recv(descriptor, &word, 8, 0) {
        case 8: return word == 0 ? .lockLost : .leaseBegan(Instant(nanoseconds: word))
        case -1 where errno == EAGAIN: return nil
        default: return .closed
        }
    }
}
