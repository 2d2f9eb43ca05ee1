package import NIOCore

extension SocketAddress {
    /// Whether only this machine can use the address. Only such addresses may go without TLS.
    package var isLoopback: Bool { ipAddress.map { $0 == "::1" || $0.hasPrefix("127.") } ?? false }
}
