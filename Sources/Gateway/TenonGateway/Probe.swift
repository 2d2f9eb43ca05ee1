import NIOCore
import NIOPosix
import TenonClient

/// The health check by which a standby tests the path of its relays.
///
/// It comes before TLS, so it needs no certificate that the clients' authority has signed.
final class Probe: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The reason why the active gateway serves no relay.
    enum Fault: String {
        case unreachable = "takes no connection: check its --advertise, and the firewall"
        case silent = "does not answer: check its machine"
        case unready = "is not ready: see its /readyz"
    }

    fileprivate static let question = ByteBuffer(string: "GET /tenon-probe HTTP/1.0\r\n\r\n")
    fileprivate static let ready = ByteBuffer(string: "ready\n")
    private static let timeMax = TimeAmount.seconds(1)

    private let result: EventLoopPromise<Fault?>

    private init(_ result: EventLoopPromise<Fault?>) { self.result = result }

    /// Returns the fault of the gateway at `target`; nil if it serves.
    static func fault(of target: Endpoint, on loop: any EventLoop) async -> Fault? {
        do {
            return try await ClientBootstrap(group: loop)
                .connect(to: target.host, port: target.port, within: timeMax, on: loop)
                .flatMap { ask($0) }.get()
        } catch {
            return .unreachable
        }
    }

    private static func ask(_ channel: any Channel) -> EventLoopFuture<Fault?> {
        let result = channel.eventLoop.makePromise(of: Fault?.self)
        let timer = channel.eventLoop.scheduleTask(in: timeMax) { result.succeed(.silent) }
        try? channel.pipeline.syncOperations.addHandler(Probe(result))
        channel.writeAndFlush(question, promise: nil)
        return result.futureResult.always { _ in
            timer.cancel()
            channel.close(promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        result.succeed(unwrapInboundIn(data) != Self.ready ? .unready : nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        result.succeed(.unready)
    }
}

/// Answers a ``Probe``. After any other first bytes, it leaves the pipeline.
final class ProbeResponder: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let isReady: Bool

    init(isReady: Bool) { self.isReady = isReady }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard unwrapInboundIn(data) == Probe.question else {
            context.fireChannelRead(data)
            return context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        }
        if isReady { context.writeAndFlush(wrapOutboundOut(Probe.ready), promise: nil) }
        context.close(promise: nil)
    }
}
