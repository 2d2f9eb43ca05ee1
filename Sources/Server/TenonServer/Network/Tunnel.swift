internal import NIOCore
internal import NIOPosix
import TenonCore
import TenonSecurity
import TenonWire

/// Carries a client's connection to a member that the client cannot reach itself.
///
///     client ⇄ Socket ⇄ InboundConnection ⇄ Tunnel ⇄ the member's port
///
/// The bytes are the client's own TLS session with the member, so this node can neither read nor
/// change them. If one end reads slowly, the tunnel stops reading from the other end.
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class Tunnel: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private static let connectTimeout = TimeAmount.seconds(2)
    /// The bytes for either end above which the other end must wait.
    private static let backlogBytesMax = 256 << 10

    private let client: Socket
    /// The connection to the member; nil before it opens and after the end.
    private var onward: (any Channel)?
    /// The client's bytes since the last ``flush()``.
    private var gathered = ByteBuffer()
    private var isClientHeld = false
    private var isClosed = false
    /// Runs when ``heldBytes`` has fallen; nil after the end.
    private var drained: (() -> Void)?
    /// Runs once: at the member's first bytes, or at the end.
    private var waitEnded: (() -> Void)?
    /// The client's bytes that the kernel has not taken yet.
    private(set) var heldBytes = 0

    init(for client: Socket, drained: @escaping () -> Void, waitEnded: @escaping () -> Void) {
        self.waitEnded = waitEnded
        self.client = client
        self.drained = drained
    }

    /// Connects to the member. A failure closes the client's connection with the reason.
    func connect(to address: SocketAddress, on loop: any EventLoop) {
        ClientBootstrap(group: loop)
            .connectTimeout(Self.connectTimeout)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try SilenceBound.client.apply(to: channel)
                    try channel.pipeline.syncOperations.addHandler(self)
                }
            }
            .connect(to: address)
            .whenFailure { self.end(because: "the tunnel cannot be opened: \($0)") }
    }

    // MARK: From the client

    /// Takes bytes for the member.
    func carry(_ bytes: Bytes) { heldBytes += gathered.writeBytes(bytes.array) }

    /// Writes the bytes of a whole read.
    func flush() {
        if let onward, gathered.readableBytes > 0 {
            let output = exchange(&gathered, with: ByteBuffer())
            onward.writeAndFlush(output).whenSuccess { [count = output.readableBytes] in
                self.heldBytes -= count
                self.paceClient()
                self.drained?()
            }
        }
        paceClient()
    }

    private func paceClient() {
        guard isClientHeld != (heldBytes > Self.backlogBytesMax) else { return }
        isClientHeld.toggle()
        client.holdInput(isClientHeld)
    }

    /// Ends the connection to the member, because the client's connection has ended.
    func close() {
        (isClosed, drained) = (true, nil)
        waitEnded.take()?()
        let channel = onward.take()
        channel?.close(promise: nil)
    }

    // MARK: From the member

    /// Reads from the member only while the client reads.
    func paceMember() {
        let hasSpace = client.backlogBytes <= Self.backlogBytesMax
        // This fails only on a closed channel.
        try? onward?.syncOptions?.setOption(.autoRead, value: hasSpace)
    }

    func channelActive(context: ChannelHandlerContext) {
        guard !isClosed else { return context.close(promise: nil) }
        onward = context.channel
        flush()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        waitEnded.take()?()
        client.send(TunnelRequest.frames(carrying: Array(buffer: unwrapInboundIn(data))))
        paceMember()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        end(because: "the tunnel has failed: \(error)")
    }

    func channelInactive(context: ChannelHandlerContext) {
        end(because: "the connection was closed")
    }

    private func end(because reason: String) {
        client.holdInput(false)
        client.close(after: Goodbye(reason: reason).framed())
    }
}
