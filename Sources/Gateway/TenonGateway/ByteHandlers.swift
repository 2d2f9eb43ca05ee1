import NIOCore

/// Passes the bytes of a connection to another one on the same event loop, at that one's pace.
final class RelayHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The time for the last bytes after one end has closed.
    private static let lingerTime = TimeAmount.seconds(5)

    private let other: any Channel

    private init(to other: any Channel) { self.other = other }

    static func join(_ first: any Channel, _ second: any Channel) throws {
        try second.pipeline.syncOperations.addHandler(RelayHandler(to: first))
        try first.pipeline.syncOperations.addHandler(RelayHandler(to: second))
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        other.write(unwrapInboundIn(data), promise: nil)
    }

    func channelReadComplete(context: ChannelHandlerContext) { other.flush() }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        _ = other.setOption(.autoRead, value: context.channel.isWritable)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        let timer = other.eventLoop.scheduleTask(in: Self.lingerTime) { [other] in
            other.close(promise: nil)
        }
        other.writeAndFlush(ByteBuffer()).whenComplete { [other] _ in
            timer.cancel()
            other.close(promise: nil)
        }
    }
}

/// Joins small writes. An answer has four of them, and each would become a record of TLS.
final class WriteCoalescer: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let bytesMax = 32 << 10

    private var joined: ByteBuffer?
    private var promises: [EventLoopPromise<Void>] = []

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        if joined == nil { joined = context.channel.allocator.buffer(capacity: 512) }
        joined?.writeImmutableBuffer(unwrapOutboundIn(data))
        if let promise { promises.append(promise) }
        if joined?.readableBytes ?? 0 >= Self.bytesMax { pass(context) }
    }

    func flush(context: ChannelHandlerContext) {
        // A write can change the writability, and so cause further writes.
        while joined != nil { pass(context) }
        context.flush()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        for promise in exchange(&promises, with: []) {
            promise.fail(ChannelError.ioOnClosedChannel)
        }
    }

    private func pass(_ context: ChannelHandlerContext) {
        guard let bytes = joined.take() else { return }
        let waiting = exchange(&promises, with: [])
        context.write(wrapOutboundOut(bytes)).whenComplete { result in
            for promise in waiting { promise.completeWith(result) }
        }
    }
}

/// Chooses HTTP/2 or HTTP/1.1 by the first bytes, and then leaves the pipeline.
final class ProtocolSelector: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private static let preface = Array("PRI ".utf8)

    private let reception: Reception
    private let pages: StatusPages
    private var first = ByteBuffer()

    init(_ reception: Reception, _ pages: StatusPages) {
        (self.reception, self.pages) = (reception, pages)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        first.writeImmutableBuffer(unwrapInboundIn(data))
        guard first.readableBytes >= Self.preface.count else { return }
        do {
            if first.readableBytesView.starts(with: Self.preface) {
                try GRPCHandler(reception).install()
            } else {
                try JSONHandler(reception.line, reception, pages).install()
            }
            context.fireChannelRead(wrapInboundOut(first))
            context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
        } catch {
            context.close(promise: nil)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}
