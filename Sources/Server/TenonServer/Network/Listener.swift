internal import Logging
internal import NIOCore
internal import NIOPosix
import TenonSecurity

/// The port of a node. With TLS, connections pass through the ``Entrance`` first.
struct Listener: Sendable {
    /// The number of connections that the kernel keeps until the node accepts them.
    private static let backlog: Int32 = 4_096

    /// The limits of a connection's write buffer, in bytes. Above the upper limit, the node counts
    /// the unread answers. It then reads no more from the client until the buffer is below the
    /// lower limit.
    ///
    /// The node does not count smaller buffers. A small upper limit therefore bounds the uncounted
    /// memory of 10,000 connections.
    private static let uncountedAnswers = ChannelOptions.Types.WriteBufferWaterMark(
        low: 64 << 10, high: 256 << 10)

    let driver: NodeDriver

    func bind(to address: NetworkAddress) async throws -> any Channel {
        let entrance = driver.security?.entrance
        // The kernel's queue is not fair: a new client waits behind a whole flood. So the entrance
        // empties the queue before each round of handshakes, and its gate decides the order.
        let accepts = entrance == nil ? 4 : UInt(Listener.backlog)
        let children: any EventLoopGroup = entrance?.loop ?? driver.sockets.group
        return try await ServerBootstrap(group: entrance?.loop ?? driver.loop, childGroup: children)
            .serverChannelOption(.backlog, value: Listener.backlog)
            .serverChannelOption(.maxMessagesPerRead, value: accepts)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard let entrance else { return try serve(channel, nil) }
                    try channel.pipeline.syncOperations.addHandler(
                        HandshakeHandler(channel, at: entrance, admit: adopt))
                }
            }
            .bind(host: address.host, port: address.port).get()
    }

    /// Makes a socket from the entrance a channel of one of the ``SocketLoops``.
    private func adopt(_ arrival: Entrance.Arrival) {
        ClientBootstrap(group: driver.sockets.group)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try serve(channel, arrival) }
            }
            .withConnectedSocket(arrival.descriptor)
            .whenFailure { driver.logger.debug("a connection ended after its handshake: \($0)") }
    }

    private func serve(_ channel: any Channel, _ arrival: Entrance.Arrival?) throws {
        try SilenceBound.client.apply(to: channel)
        try channel.syncOptions?.setOption(.writeBufferWaterMark, value: Listener.uncountedAnswers)
        try channel.syncOptions?.setOption(.recvAllocator, value: ReadPortion.largeReads)
        let handler = SocketHandler(
            .incoming, session: arrival?.session,
            owner: InboundConnection(driver: driver, peer: arrival?.peer, at: channel.localAddress),
            on: driver.sockets.loop(of: channel))
        try channel.pipeline.syncOperations.addHandler(handler)
    }
}
