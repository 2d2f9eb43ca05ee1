import NIOCore

/// Passes the bytes of a connection to another one on the same event loop, at that one's pace.
final class RelayHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    /// The event by which a connection learns that its gateway is no longer the active one.
    struct Deposed: Sendable {}

    /// The silence after which a deposed gateway counts as dead. A live one still sends answers.
    private static let silenceMax = TimeAmount.seconds(1)
    /// The time for the last bytes after one end has closed.
    private static let lingerTime = TimeAmount.seconds(5)

    private let other: any Channel
    private var lastRead = NIODeadline.distantPast

    private init(to other: any Channel) { self.other = other }

    static func join(_ first: any Channel, _ second: any Channel) throws {
        try second.pipeline.syncOperations.addHandler(RelayHandler(to: first))
        try first.pipeline.syncOperations.addHandler(RelayHandler(to: second))
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        other.write(unwrapInboundIn(data), promise: nil)
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        lastRead = .now()
        other.flush()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        guard event is Deposed else { return }
        let end = lastRead + Self.silenceMax
        guard .now() < end else { return context.close(promise: nil) }
        context.eventLoop.scheduleTask(deadline: end) { [channel = context.channel] in
            channel.pipeline.fireUserInboundEventTriggered(Deposed())
        }
    }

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
    private let awaitsRequest: Bool
    private var first = ByteBuffer()

    /// With `awaitsRequest`, HTTP/2 stays silent until a request comes. A health check sends one at
    /// once. A client of gRPC waits for the server, and meanwhile uses its other addresses.
    init(_ reception: Reception, _ pages: StatusPages, awaitsRequest: Bool) {
        (self.reception, self.pages, self.awaitsRequest) = (reception, pages, awaitsRequest)
    }

    /// Whether the frames after the preface include headers, or are too long to be held.
    private var hasRequest: Bool {
        let (prefaceBytes, frameHeadBytes, headersKind) = (24, 9, UInt32(1))
        var place = prefaceBytes
        while let lengthAndKind = first.getInteger(at: place, as: UInt32.self) {
            if lengthAndKind & 0xFF == headersKind { return true }
            place += frameHeadBytes + Int(lengthAndKind >> 8)
        }
        return place > 1_024
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        first.writeImmutableBuffer(unwrapInboundIn(data))
        guard first.readableBytes >= Self.preface.count else { return }
        do {
            if first.readableBytesView.starts(with: Self.preface) {
                guard !awaitsRequest || hasRequest else { return }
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
        reception.noteFailure(error)
        context.close(promise: nil)
    }
}
