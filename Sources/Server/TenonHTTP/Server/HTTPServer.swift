package import NIOCore
import NIOHTTP1
import NIOPosix
package import TenonClient
import TenonCore
package import TenonOperations
import TenonSecurity

/// The HTTP address of a node.
///
/// `@unchecked Sendable`: only `loop` uses the variables outside of the mutex.
package final class HTTPServer: @unchecked Sendable {
    /// The time limits of a connection.
    package struct Deadlines: Sendable {
        /// From the connection to the end of its first head, including the TLS handshake.
        package var firstHead = TimeAmount.seconds(10)
        /// From an answer to the end of the next head. Prometheus scrapes more often than this.
        package var nextHead = TimeAmount.seconds(120)
        /// For a whole body, and for the client to take a whole answer.
        package var transfer = TimeAmount.seconds(30)

        package init() {}
    }

    /// The event loop of all connections, and of the clients for their frames.
    package let loop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
    /// The event loop of the node's other clients. It also creates all clients, because they read
    /// files, which must not stop a health check.
    package let clientLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
    /// Runs the requests for data on ``clientLoop``. That loop then reads no further values while
    /// it turns earlier values into JSON, so values cannot pile up.
    private let gatewayExecutor: any TaskExecutor
    let site: Site
    let deadlines: Deadlines
    var bounds: HTTPBounds
    let turns: TurnQueue
    private var channels: [Int: any Channel] = [:]
    private var lastNumber = 0
    private var heads = ResponseHeads()
    private let requests: Handover
    private let answers: Handover
    private let counts = Locked(ServerFigures.HTTP())
    private let listener = Locked<(any Channel)?>(nil)

    /// - Parameters:
    ///   - node: the node's first address, and the settings for a client of it.
    ///   - connectionsMax: the largest number of open connections.
    ///   - readBytesMax: the memory for the values that running requests have read.
    package init(
        _ observer: NodeObserver, _ gatekeeper: Gatekeeper,
        node: (endpoint: Endpoint, configuration: TenonClient.Configuration), connectionsMax: Int,
        readBytesMax: Int = 64 << 20, deadlines: Deadlines = Deadlines()
    ) {
        gatewayExecutor = LoopExecutor(clientLoop)
        let clients = [clientLoop, loop].map {
            GatewayClients(
                node.endpoint, node.configuration, atMost: max(1, connectionsMax / 4), on: $0)
        }
        let gateway = Gateway(
            clients: clients[0], frameClients: clients[1], answerBytesMax: readBytesMax)
        site = Site(observer: observer, gatekeeper: gatekeeper, gateway: gateway)
        bounds = HTTPBounds(connectionsMax: connectionsMax)
        turns = TurnQueue(on: loop)
        requests = Handover(from: loop, to: clientLoop)
        answers = Handover(from: clientLoop, to: loop)
        self.deadlines = deadlines
    }

    /// The connections and answers since the start. Any thread may read them.
    package var figures: ServerFigures.HTTP { counts.withLock { $0 } }

    /// Begins to listen, and returns the port.
    @discardableResult
    package func bind(host: String, port: Int) async throws -> Int {
        let channel = try await ServerBootstrap(group: loop)
            .serverChannelOption(.backlog, value: 1_024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 1_024, initial: 2_048, maximum: RequestReader.pieceBytesMax)
            )
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try SilenceBound.client.apply(to: channel)
                    try self.serve(channel)
                }
            }
            .bind(host: host, port: port).get()
        listener.withLock { $0 = channel }
        return channel.localAddress?.port ?? port
    }

    /// Closes the port and all connections.
    package func shutdown() async {
        listener.withLock { $0 }?.close(promise: nil)
        await site.gateway.clients.shutdown()
        await site.gateway.frameClients.shutdown()
        loop.execute { for channel in self.channels.values { channel.close(promise: nil) } }
    }

    private func serve(_ channel: any Channel) throws {
        lastNumber += 1
        let number = lastNumber
        let connection = HTTPConnection(number, on: channel, of: self)
        let pipeline = channel.pipeline.syncOperations
        try pipeline.addHandler(ProtocolSwitch(connection, site))
        let reader = RequestReader(for: connection)
        connection.reader = reader
        try pipeline.addHandlers(HTTPResponseEncoder(), reader, connection)
        channels[number] = channel
        channel.closeFuture.whenComplete { _ in
            self.channels[number] = nil
            self.bounds.closed(number)
            self.count { _ in }
        }
        let surplus = bounds.opened(number)
        if let surplus { loop.execute { self.channels[surplus]?.close(promise: nil) } }
        count {
            $0.opened += 1
            if surplus != nil { $0.refused += 1 }
        }
    }

    /// Computes the answer to a request for data, in a batch with the other requests of this turn.
    func runInBatch(_ request: AdmittedRequest, of connection: HTTPConnection) {
        requests.pass { [self] in
            Task(executorPreference: gatewayExecutor) { [self] in
                let response = await site.answer(request)
                answers.pass(endsBatch: response.body.count > HTTPBounds.smallAnswerBytes) {
                    connection.finish(.data, with: response)
                }
            }
        }
    }

    /// Computes the answer to any other request, and returns its task.
    func run(
        _ request: AdmittedRequest, as work: HTTPBounds.Work, of connection: HTTPConnection,
        into stream: EventStream?
    ) -> Task<Void, Never> {
        Task(executorPreference: work == .observation ? nil : gatewayExecutor) { [self] in
            let response = await site.answer(request, into: stream)
            loop.execute { connection.finish(work, with: response) }
        }
    }

    /// Counts an answer, and returns its head.
    func issue(_ response: Response, keepsAlive: Bool) -> HTTPResponseHead {
        countAnswer(status: response.status.code)
        return heads.head(of: response, keepsAlive: keepsAlive, at: site.observer.moment)
    }

    func countAnswer(status: UInt) { count { $0.answers[status, default: 0] += 1 } }

    /// Lets `change` update the figures.
    private func count(_ change: (inout ServerFigures.HTTP) -> Void) {
        let connections = bounds.connectionCount
        counts.withLock {
            $0.connections = connections
            change(&$0)
        }
    }
}

/// Adds TLS to a connection whose first byte begins a handshake. So a loopback address serves both
/// `http://` and `https://`, and a network address can answer `http://` with an explanation.
private final class ProtocolSwitch: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    private let connection: HTTPConnection
    private let site: Site

    init(_ connection: HTTPConnection, _ site: Site) {
        self.connection = connection
        self.site = site
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let pipeline = context.pipeline.syncOperations
        defer { pipeline.removeHandler(context: context, promise: nil) }
        guard unwrapInboundIn(data).readableBytesView.first == TLSSession.firstByte,
            let credentials = site.gatekeeper.credentials
        else { return context.fireChannelRead(data) }
        do {
            let session = try TLSSession(.httpServer, credentials(), at: site.observer.time)
            let handler = TLSHandler(servingHTTP: session, accept: connection.secured)
            try pipeline.addHandler(handler, position: .after(self))
            context.fireChannelRead(data)
        } catch {
            context.fireErrorCaught(error)
        }
    }
}
