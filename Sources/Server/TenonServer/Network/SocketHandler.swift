internal import NIOCore
import TenonSecurity
import TenonWire

/// The half of a ``Socket`` that runs on the channel's event loop: it decrypts, cuts and checks
/// frames, and encrypts. It knows nothing of the node.
///
/// `@unchecked Sendable`: only the channel's event loop uses the variables.
final class SocketHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    /// An order of the ``Socket``.
    enum Command: Sendable {
        case send([UInt8])
        case pause(TimeAmount)
        case holdInput(Bool)
        case becomePeerLink
        case close(lastBytes: [UInt8]?)
    }

    /// The end that has made the connection: the other end, or this node.
    enum Direction { case incoming, outgoing }

    /// The largest first frame of an incoming connection, in bytes.
    private static let helloBytesMax = 4_096
    /// The largest frame that arrives on an outgoing link, in bytes.
    private static let welcomeBytesMax = 64 << 10
    /// The time between two reports of a full socket's progress.
    private static let reportInterval = TimeAmount.milliseconds(100)
    /// The bytes that each read counts in addition to its content.
    private static let readOverheadBytes = 256

    let loop: SocketLoop
    private let direction: Direction
    /// Nil with `--insecure`.
    private let session: TLSSession?
    /// Nil once `socket` has the owner.
    private var owner: (any SocketOwner)?
    private var socket: Socket?
    /// The place in the pipeline that takes encrypted bytes; nil after the end.
    private var outlet: ChannelHandlerContext?
    /// Nil before the start and after the end.
    private var output: SocketOutput?
    /// Whether the session has one of the places of ``SocketBuffers/beginKeeping()``.
    private var keepsBuffers = false

    /// The first bytes of an incoming connection, until all eight are there.
    private var preface: [UInt8]?
    private var decoder: FrameDecoder
    private var dropsInput = false
    private var portion = ReadPortion()
    private var isPaused = false
    private var isHeld = false

    /// Nil for an incoming connection, and after the end.
    private var stalls: StallWatch?
    private var writtenBytes = 0
    private var reportedBytes = 0
    /// The next report; nil unless the socket is full.
    private var reportTimer: Scheduled<Void>?

    /// - Parameter session: established for an incoming connection. An outgoing link must call
    ///   ``addHandshake(to:worker:)``.
    init(_ direction: Direction, session: TLSSession?, owner: any SocketOwner, on loop: SocketLoop)
    {
        self.direction = direction
        self.session = session
        self.owner = owner
        self.loop = loop
        preface = direction == .incoming ? [] : nil
        decoder = FrameDecoder(
            frameBytesMax: direction == .incoming ? Self.helloBytesMax : Self.welcomeBytesMax)
    }

    /// Adds a handler that runs the handshake of an outgoing link, and decrypts the link's few
    /// answers. The owner must send nothing before the event `secured`.
    func addHandshake(to channel: any Channel, worker: TLSHandler.Worker) throws {
        guard let session else { return }
        session.keepBuffers()
        let handshake = TLSHandler(connecting: session, worker: worker) { self.post(.secured($0)) }
        try channel.pipeline.syncOperations.addHandler(handshake)
        outlet = try channel.pipeline.syncOperations.context(handler: handshake)
    }

    // MARK: Start and end

    func channelActive(context: ChannelHandlerContext) {
        guard let owner = owner.take() else { return }
        outlet = outlet ?? context
        output = SocketOutput(to: outlet ?? context) {
            // The error tells a failed network from an ended peer (Rule C1).
            if self.direction == .outgoing { self.post(.failed($0)) }
        }
        if direction == .incoming, let session, loop.buffers.beginKeeping() {
            keepsBuffers = true
            session.keepBuffers()
        }
        socket = Socket(self, owner: owner, remoteAddress: context.remoteAddress)
        post(.opened)
        if direction == .outgoing {
            stalls = StallWatch(context.channel) { self.post(.stalled($0)) }
        }
        // The last read of the handshake may have contained data.
        if direction == .incoming, session != nil { receive(ByteBuffer()) }
    }

    func channelInactive(context: ChannelHandlerContext) {
        (outlet, output, stalls, dropsInput) = (nil, nil, nil, true)
        if exchange(&keepsBuffers, with: false) { loop.buffers.endKeeping() }
        reportTimer.take()?.cancel()
        post(.closed)
        socket = nil
    }

    func handlerRemoved(context: ChannelHandlerContext) { (outlet, output) = (nil, nil) }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { fail(error) }

    private func fail(_ error: any Error) {
        post(.failed(error))
        outlet?.close(promise: nil)
    }

    private func post(_ event: Socket.Event, bytes: Int = 0) {
        if let socket { loop.post(event, to: socket, bytes: bytes) }
    }

    // MARK: Input

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        receive(unwrapInboundIn(data))
    }

    func channelReadComplete(context: ChannelHandlerContext) { portion.end(on: context.channel) }

    private func receive(_ input: ByteBuffer) {
        guard !dropsInput else { return }
        do {
            let (bytes, isOpen) = try loop.buffers.content(
                of: input, direction == .incoming ? session : nil)
            decoder.append(removingPreface(from: bytes))
            let requests = postFrames()
            portion.count(frames: requests, bytes: input.readableBytes)
            post(
                .readEnded(incompleteBytes: decoder.pendingBytes),
                bytes: bytes.count + Self.readOverheadBytes)
            if !isOpen { outlet?.close(promise: nil) }
        } catch {
            var alert = ByteBuffer()
            session?.takeOutput(into: &alert)
            output?.write(alert)
            fail(error)
        }
    }

    /// Returns the bytes that follow the preface. Posts the preface when it is complete.
    private func removingPreface(from bytes: [UInt8]) -> [UInt8] {
        guard let earlier = preface.take() else { return bytes }
        let all = earlier + bytes
        guard all.count >= Preface.byteCount else {
            preface = all
            return []
        }
        post(.preface(Array(all[..<Preface.byteCount])))
        return Array(all[Preface.byteCount...])
    }

    /// Returns the number of requests among the frames.
    private func postFrames() -> Int {
        var (isFirst, requests) = (true, 0)
        do {
            while !dropsInput, let frame = try decoder.next() {
                // If the owner refuses the hello, it closes the socket within a batch.
                if isFirst, direction == .incoming { decoder.admitLongFrames() }
                isFirst = false
                requests += frame.requestCount
                post(.frame(frame))
            }
        } catch {
            dropsInput = true
            post(.malformed(error))
        }
        return requests
    }

    private func pause(for span: TimeAmount) {
        guard !isPaused, portion.allowsPause else { return }
        isPaused = true
        updateReading()
        loop.eventLoop.scheduleTask(in: span) {
            self.isPaused = false
            self.updateReading()
        }
    }

    // MARK: Output

    /// Performs an order of the socket. Does nothing after the end of the connection.
    func perform(_ command: Command) {
        guard let outlet else { return }
        do {
            switch command {
            case .send(let bytes):
                let records = try loop.buffers.output(for: bytes, session)
                output?.write(records)
                writtenBytes += bytes.count
                stalls?.watch()
                reportProgress()
            case .pause(let span): pause(for: span)
            case .holdInput(let isHeld):
                self.isHeld = isHeld
                updateReading()
            case .becomePeerLink:
                try SilenceBound.peer.apply(to: outlet.channel)
                session?.keepBuffers()
            case .close(let lastBytes?):
                precondition(direction == .incoming, "last bytes would be encrypted twice")
                (dropsInput, decoder) = (true, FrameDecoder())
                outlet.channel.close(after: try loop.buffers.output(for: lastBytes, session))
            case .close(nil): outlet.close(promise: nil)
            }
        } catch {
            fail(error)
        }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        guard context.channel.isWritable, let timer = reportTimer.take() else { return }
        timer.cancel()
        reportProgress()
        updateReading()
    }

    /// Tells the socket how many bytes have left, if the socket counts a backlog. A write buffer
    /// below its upper limit counts as empty.
    private func reportProgress() {
        guard let channel = outlet?.channel else { return }
        var heldBytes = 0
        if !channel.isWritable {
            // Only a closed channel has no options, and `closed` then follows.
            heldBytes = (try? channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
            if reportTimer == nil { awaitSpace() }
        }
        guard writtenBytes - reportedBytes >= Socket.backlogBytesMin else { return }
        reportedBytes = max(reportedBytes, writtenBytes - heldBytes)
        post(.sent(totalBytes: reportedBytes))
    }

    private func awaitSpace() {
        reportTimer = loop.eventLoop.scheduleTask(in: Self.reportInterval) {
            self.reportTimer.take()?.cancel()
            self.reportProgress()
            self.updateReading()
        }
        updateReading()
    }

    /// Stops or continues the reading. A client that reads no answers may send no requests.
    private func updateReading() {
        guard direction == .incoming else { return }
        let isReading = reportTimer == nil && !isPaused && !isHeld
        // This fails only on a closed channel, on which no more bytes arrive.
        try? outlet?.channel.syncOptions?.setOption(.autoRead, value: isReading)
    }
}
