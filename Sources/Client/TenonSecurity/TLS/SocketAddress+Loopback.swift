package import NIOCore

extension SocketAddress {
    /// Whether only this machine can use the address. Only such addresses may go without TLS.
    package var isLoopback: Bool {
        // A socket for both versions shows an IPv4 address as ::ffff:127.0.0.1.
        ipAddress.map { $0 == "::1" || $0.hasPrefix("127.") || $0.hasPrefix("::ffff:127.") }
            ?? false
    }
}
