internal import Glibc
package import NIOCore

/// The time after which the kernel closes a connection whose other end does not answer.
///
/// A host that loses its power or its network closes no connection. Without these options, an idle
/// connection to such a host stays open forever. A busy connection stays silent for up to two
/// minutes after the network is back, because TCP doubles the pause after each attempt.
package struct SilenceBound: Sendable {
    /// Seconds without any packet after which the kernel asks the other end for an answer.
    private let idleSeconds: SocketOptionValue
    /// Seconds between two such questions.
    private let pauseSeconds: SocketOptionValue
    /// The number of questions without an answer that end the connection.
    private let questions: SocketOptionValue
    /// Milliseconds for which sent bytes may stay unconfirmed; 0 for the default of the kernel.
    private let unconfirmedMilliseconds: SocketOptionValue

    /// Closes an idle connection after 25 s. A client may read its answers as slowly as it likes.
    package static let client = SilenceBound(
        idleSeconds: 10, pauseSeconds: 5, questions: 3, unconfirmedMilliseconds: 0)
    /// Closes any connection after about 5 s.
    package static let peer = SilenceBound(
        idleSeconds: 2, pauseSeconds: 1, questions: 3, unconfirmedMilliseconds: 5_000)

    /// Sets the options of `channel`. The caller is on the event loop of the channel.
    package func apply(to channel: any Channel) throws {
        let options = [
            (TCP_KEEPIDLE, idleSeconds), (TCP_KEEPINTVL, pauseSeconds), (TCP_KEEPCNT, questions),
            (TCP_USER_TIMEOUT, unconfirmedMilliseconds),
        ]
        for (name, value) in options {
            try channel.syncOptions?.setOption(
                .tcpOption(NIOBSDSocket.Option(rawValue: name)), value: value)
        }
        try channel.syncOptions?.setOption(.socketOption(.so_keepalive), value: 1)
    }
}
