internal import TenonSecurity
internal import NIOCore

/// The last handler of a channel. It passes received bytes and the end of the connection to
/// ``ClientLoop``.
final class LinkHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let loop: ClientLoop
    private let link: Int
    private let incarnation: Int
    private var problem = "the connection was closed"
    /// Whether TLS has ended the connection.
    private var isDenial = false

    init(loop: ClientLoop, link: Int, incarnation: Int) {
        self.loop = loop
        self.link = link
        self.incarnation = incarnation
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var buffer = unwrapInboundIn(data)
        guard let bytes = buffer.readBytes(length: buffer.readableBytes) else { return }
        loop.received(bytes, on: link, incarnation: incarnation)
    }

    func channelReadComplete(context: ChannelHandlerContext) { loop.turnEnded() }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !isDenial { problem = ClientLoop.words(for: error) }
        isDenial = isDenial || error is SecurityError
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        loop.disconnected(link, incarnation: incarnation, problem, isDenial: isDenial)
    }
}
