internal import NIOCore
internal import TenonCore
internal import TenonWire

/// The client's end of a tunnel. The handlers after it see a connection to the target.
///
///     socket ⇄ TLS with the entry ⇄ TunnelHandler ⇄ TLS with the target ⇄ LinkHandler
final class TunnelHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The reason why the entry has ended the tunnel.
    private struct Ending: Error, CustomStringConvertible {
        let description: String
    }

    /// Nil once the request is written.
    private var request: TunnelRequest?
    private var decoder = FrameDecoder()

    init(to target: NodeID) { request = TunnelRequest(to: target) }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        // The first bytes follow the request at once, which saves a round trip.
        var output = ByteBuffer(bytes: request.take()?.opening() ?? [])
        output.writeBytes(TunnelRequest.frames(carrying: Array(buffer: unwrapOutboundIn(data))))
        context.write(wrapOutboundOut(output), promise: promise)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        decoder.append(Array(buffer: unwrapInboundIn(data)))
        do {
            while let frame = try decoder.next() {
                switch frame.kind {
                case .tunnelData:
                    context.fireChannelRead(wrapInboundOut(ByteBuffer(bytes: frame.body.array)))
                case .goodbye: throw Ending(description: try Goodbye(from: frame.body).reason)
                default: throw Ending(description: "a frame of kind \(frame.kind) in a tunnel")
                }
            }
        } catch {
            context.fireErrorCaught(error)
        }
    }
}
