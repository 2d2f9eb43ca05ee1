package import NIOCore
package import NIOPosix

extension ClientBootstrap {
    /// Connects to a host, and tries all its addresses within `timeout`.
    ///
    /// All outgoing connections use this method. SwiftNIO's own resolver has a single queue for each
    /// event loop, in which even an IP address waits behind a slow name.
    ///
    /// - Parameter turn: chooses the first address. A paused node still accepts connections, so the
    ///   next attempt must begin with another address.
    package func connect(
        to host: String, port: Int, within timeout: TimeAmount, on loop: any EventLoop,
        turn: Int = 0, names: HostNames = .system
    ) -> EventLoopFuture<any Channel> {
        // The wait for the name ends first, so that the error names the cause.
        let limit = TimeAmount.nanoseconds(timeout.nanoseconds / 4 * 3)
        let all = names.addresses(of: host, within: limit, on: loop)
        return connectTimeout(timeout)
            .resolver(FoundAddresses(all: all, turn: turn))
            .connect(host: host, port: port)
            .flatMapErrorThrowing { throw ($0 as? NIOConnectionError)?.dnsAError ?? $0 }
    }
}

/// Passes one answer of ``HostNames`` to SwiftNIO.
private struct FoundAddresses: Resolver, Sendable {
    let all: EventLoopFuture<[SocketAddress]>
    let turn: Int

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(of: .inet, port: port)
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(of: .inet6, port: port)
    }

    /// Lets the look-up continue, because its answer serves the next attempt.
    func cancelQueries() {}

    private func addresses(of family: NIOBSDSocket.ProtocolFamily, port: Int)
        -> EventLoopFuture<[SocketAddress]>
    {
        all.map { all in
            var addresses = all.filter { $0.protocol == family }
            for place in addresses.indices { addresses[place].port = port }
            let first = turn % max(1, addresses.count)
            return Array(addresses[first...] + addresses[..<first])
        }
    }
}
