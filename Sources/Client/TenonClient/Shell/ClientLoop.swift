internal import TenonText
internal import TenonSecurity
internal import Glibc
internal import NIOCore
internal import NIOPosix
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The event loop of a client, with its sockets and its timer. ``Dispatch`` makes the decisions.
///
/// Each turn passes events to ``Dispatch`` and performs the resulting ``Dispatch/Effects``. A turn
/// writes at most once to each connection, and resumes the waiting tasks last.
///
/// `@unchecked Sendable`: only code on `eventLoop` accesses the variables.
final class ClientLoop: @unchecked Sendable {
    /// The number of resumed tasks of other threads from which their next calls wait for each other.
    private static let tasksOfHoldMin = 8
    /// The longest time of this wait, in case a task blocks its thread. It spans several holds, so
    /// that they share a timer.
    private static let holdMax = TimeSpan.milliseconds(8)

    let eventLoop: any EventLoop
    let executor: LoopExecutor
    let surroundings: Surroundings
    let published = PublishedDirectory()
    let outsideWork = RunningWork()
    private let inbox: Inbox
    private let publishedClock = Locked(ClusterClock())
    private let connectTimeout: TimeSpan
    private let firstEndpoint: Endpoint?

    private var dispatch: Dispatch
    private var tasks = WaitingTasks()
    /// The effects of an earlier turn, whose memory the next turn uses.
    private var spareEffects = Dispatch.Effects()
    /// The open channels, by their link.
    private var channels: [(any Channel)?] = []
    /// The number of attempts to open a socket, by their link.
    private var attempts: [Int: Int] = [:]
    private let localNode: (any LocalNode)?
    /// The connections without a socket, by their link.
    private var carried: [Int: any TransportConnection] = [:]
    private var batch = Inbox.Batch()
    private var timer: Scheduled<Void>?
    private var timerAt = Instant.distantFuture
    /// The time at which the last hold of the inbox ends, if it has not ended before.
    private var holdEnd = Instant.distantFuture
    /// Whether ``act(_:)`` is running. A failing write can report events of its channel meanwhile.
    private var isActing = false
    private var isShutDown = false
    private var log: ConnectionLog
    /// Nil for a client without TLS.
    private let certificates: ClientCertificates?

    private let certificateTime: @Sendable () -> WallTime
    private var nextReload: Instant

    init(
        endpoints: [Endpoint], configuration: TenonClient.Configuration,
        certificates: ClientCertificates?, eventLoop: any EventLoop
    ) throws(TenonError) {
        self.eventLoop = eventLoop
        firstEndpoint = endpoints.first
        executor = LoopExecutor(eventLoop)
        surroundings = Surroundings(configuration.world, executor: executor)
        nextReload = surroundings.now + CertificateFolder.checkInterval
        inbox = Inbox(
            callsMax: configuration.callsInFlightMax, bytesMax: configuration.bytesInFlightMax)
        connectTimeout = TimeSpan(configuration.connectTimeout)
        var settings = Dispatch.Settings()
        settings.silenceBound = TimeSpan(configuration.silenceBound)
        settings.pauses = PausePolicy(
            shortest: TimeSpan(configuration.retryPauseMin),
            longest: TimeSpan(configuration.retryPauseMax))
        if configuration.world != nil { settings.reconnects = settings.pauses }
        settings.locality = try configuration.parsedLocality()
        settings.usesTLS = certificates != nil
        settings.token = configuration.token
        self.certificates = certificates
        localNode = configuration.localNode
        log = ConnectionLog(configuration.logger)

        certificateTime = configuration.certificateTime ?? { .now }
        dispatch = Dispatch(
            endpoints: endpoints.map(\.address), settings: settings, seed: surroundings.next())
        guard let certificates, configuration.token == .empty else { return }
        dispatch.sign = { operation, session, keyspace, cluster in
            // If OpenSSL fails, the node refuses the write, and the next attempt signs again.
            try? WriteSignature(in: keyspace, of: cluster)
                .sign(operation, session, with: certificates.credentials.key)
        }
    }

    /// The client's newest directory. Any thread can read this property.
    var directory: Directory? { published.directory }

    /// Whether a task has ever made a call. Only then can connections and a timer exist.
    var hasHadCalls: Bool { inbox.hasGivenTokens }

    /// The estimate of the cluster's time; zero while unknown. Any thread can read this property.
    var clusterTime: Timestamp { publishedClock.withLock { $0.estimate(at: surroundings.now) } }

    // MARK: Called by tasks

    /// Performs a call and waits for its result. A passed deadline or a cancellation ends the call
    /// with an error.
    ///
    /// Each level of async calls costs a frame and a check of the executor. So this method and its
    /// callers on the way of a get, a put and a transaction are inlined.
    ///
    /// - Parameter call: an autoclosure, because the closures below would copy a value.
    @inline(__always)
    func perform(_ call: @autoclosure () -> Call) async -> CallResult {
        #if Tracing
            var span = CallSpan(to: firstEndpoint, in: published)
        #endif
        let token = inbox.nextToken()
        let result: CallResult = await withTaskCancellationHandler {
            var resumed: Waiter?
            defer { resumed?.prefetchCallers() }
            return await unsafe withUnsafeContinuation { continuation in
                let waiter = unsafe Waiter(continuation)
                resumed = waiter
                #if Tracing
                    submit(span.add(call()), Inbox.Ticket(token: token, waiter: waiter))
                #else
                    submit(call(), Inbox.Ticket(token: token, waiter: waiter))
                #endif
                // If the task was cancelled before the submission, the handler found no call to
                // cancel.
                if Task.isCancelled { cancel(token) }
            }
        } onCancel: {
            cancel(token)
        }
        #if Tracing
            span.end(result)
        #endif
        return result
    }

    /// Performs the call of each prepare, and waits for the end of the attempt. The calls share a
    /// token, so one cancellation ends all of them.
    func collectVotes(of run: TransactionRun, by call: (Participant, Prepare) -> Call) async
        -> VoteCollector.End
    {
        #if Tracing
            var span = CallSpan(to: firstEndpoint, in: published)
        #endif
        let token = inbox.nextToken()
        let end: VoteCollector.End = await withTaskCancellationHandler {
            await unsafe withUnsafeContinuation { continuation in
                let collector = VoteCollector(
                    run, cancel: { self.cancel(token) },
                    finish: { unsafe continuation.resume(returning: $0) })
                for (participant, prepare) in run.prepares {
                    let waiter = Waiter(collector, voter: participant.tablet)
                    let ticket = Inbox.Ticket(token: token, waiter: waiter)
                    #if Tracing
                        submit(span.add(call(participant, prepare)), ticket)
                    #else
                        submit(call(participant, prepare), ticket)
                    #endif
                }
                // An earlier cancellation has missed the calls that were submitted after it.
                if Task.isCancelled || collector.hasNeedlessCalls { cancel(token) }
            }
        } onCancel: {
            cancel(token)
        }
        #if Tracing
            span.end(end)
        #endif
        return end
    }

    private func submit(_ call: consuming Call, _ ticket: Inbox.Ticket) {
        switch inbox.submit(call, ticket) {
        case .taken: break
        case .takenCallLoop: eventLoop.execute { self.drain() }
        case .refused(let error): ticket.waiter.resume(.failure(error))
        }
    }

    private func cancel(_ token: UInt64) {
        if inbox.cancel(token) { eventLoop.execute { self.drain() } }
    }

    private func releaseInbox(_ hold: Int? = nil) {
        if inbox.release(hold) { eventLoop.execute { self.drain() } }
    }

    /// Returns the node that answers at the first endpoint; nil without an open connection.
    func nodeAtFirstEndpoint() async -> NodeID? {
        await withCheckedContinuation { answer in
            eventLoop.execute { answer.resume(returning: self.dispatch.nodeAtFirstEndpoint) }
        }
    }

    /// Ends all calls and closes all connections. The event loop keeps running, so a connection
    /// that is still being made is closed when the attempt ends.
    func shutdown() async {
        await withCheckedContinuation { done in shutdown { done.resume() } }
    }

    /// Begins the shutdown, and calls `done` on the event loop at its end.
    func shutdown(then done: @escaping @Sendable () -> Void) {
        inbox.close()
        eventLoop.execute {
            self.drain()
            self.isShutDown = true
            self.timer?.cancel()
            self.certificates?.close()
            self.dispatch.shutdown()
            self.act(self.surroundings.now)
            done()
        }
    }

    // MARK: Called on the event loop

    /// The present knowledge of tablets and leaders.
    var routes: RouteTable {
        _read { yield dispatch.routes }
    }

    /// Passes the calls and cancellations of the inbox to ``Dispatch``.
    private func drain() {
        eventLoop.assertInEventLoop()
        inbox.take(into: &batch)
        let now = surroundings.now
        tasks.start(&batch, in: &dispatch, at: now)
        act(now)
    }

    /// Handles bytes of a link. When all bytes of the socket are read, ``turnEnded()`` follows.
    func received(_ bytes: [UInt8], on link: Int, incarnation: Int) {
        dispatch.received(bytes, on: link, incarnation: incarnation, at: surroundings.now)
    }

    /// Performs the pending actions, after all bytes of a socket were read.
    func turnEnded() {
        guard tasks.count == 1, !isActing, !awaitsTasks else { return act(surroundings.now) }
        holdEnd = .distantFuture
        // No other answer can join this turn. So a task of the executor runs at once, and its next
        // call leaves without a task of the event loop.
        inbox.hold()
        executor.runJobs { act(surroundings.now) }
        if inbox.release() { drain() }
    }

    /// Handles the start of a link's connection.
    func opened(_ link: Int, incarnation: Int) {
        log.opened(link, to: dispatch.links[link].endpoint)
        let now = surroundings.now
        dispatch.connected(link, incarnation: incarnation, at: now)
        act(now)
    }

    /// Handles the end of a link's connection.
    func disconnected(_ link: Int, incarnation: Int, _ problem: String, isDenial: Bool = false) {
        if !isShutDown, dispatch.links[link].incarnation == incarnation {
            log.failed(link, to: dispatch.links[link].endpoint, problem, isDenial: isDenial)
        }
        let report: @Sendable () -> Void = { [self] in
            let now = surroundings.now
            dispatch.disconnected(
                link, incarnation: incarnation, problem, isDenial: isDenial, at: now)
            act(now)
        }
        // The files may already contain the successor of a refused certificate.
        guard isDenial || dispatch.links[link].hasDenial, let reload = reloadCertificates() else {
            return report()
        }
        reload.whenSuccess(report)
    }

    /// Begins to read the certificates again. If they have changed, all links connect anew.
    /// Returns nil if there is nothing to read.
    @discardableResult
    private func reloadCertificates() -> EventLoopFuture<Void>? {
        guard !isShutDown else { return nil }
        nextReload = surroundings.now + CertificateFolder.checkInterval
        return certificates?.reload(on: eventLoop) { [self] in
            dispatch.certificatesChanged(at: surroundings.now)
            act(surroundings.now)
        }
    }

    /// Performs the actions that ``Dispatch`` has decided.
    private func act(_ now: Instant) {
        let wasActing = exchange(&isActing, with: true)
        defer { isActing = wasActing }
        if holdEnd <= now {
            holdEnd = .distantFuture
            releaseInbox()
        }
        if nextReload <= now { reloadCertificates() }
        if dispatch.nextWake <= now, !isShutDown { wake(now) }
        // A channel that closes calls this method again, so the effects are local.
        var effects = exchange(&spareEffects, with: Dispatch.Effects())
        dispatch.takeEffects(into: &effects)
        if effects.hasNewDirectory { published.publish(dispatch.routes.directory) }
        publishedClock.withLock { $0 = dispatch.clock }
        for link in effects.closes where link < channels.count {
            let channel = channels[link].take()
            channel?.close(promise: nil)
            carried.removeValue(forKey: link)?.close()
        }
        if !isShutDown {
            for link in effects.connects { connect(link) }
            for link in effects.flushes { flush(link) }
        }
        if !effects.completions.isEmpty { resume(&effects.completions, at: now) }
        if !isShutDown { armTimer(now) }
        spareEffects = effects
    }

    /// Whether the inbox is held until resumed tasks of other threads have run.
    private var awaitsTasks: Bool { holdEnd < .distantFuture && inbox.isHeld }

    /// Resumes the tasks of the calls that have ended (Docs/Design/Client.md).
    private func resume(_ completions: inout [Dispatch.Completion], at now: Instant) {
        let (bytes, fromOtherThreads) = tasks.measure(completions)
        // Release the capacity first, so that a resumed task can start its next call.
        inbox.ended(calls: completions.count, bytes: bytes)
        // The tasks join a hold that still lasts. So groups of calls grow together.
        let joins = fromOtherThreads > 0 && awaitsTasks
        let holds = !isShutDown && (joins || fromOtherThreads >= ClientLoop.tasksOfHoldMin)
        let hold = holds ? inbox.hold() : nil
        tasks.resume(&completions, at: now) { eventLoop.execute { self.drain() } }
        guard let hold else { return }
        holdEnd = min(joins ? holdEnd : .distantFuture, now + ClientLoop.holdMax)
        outsideWork.begin()
        // The global executor starts this task after the resumed ones.
        Task.detached { [self] in
            releaseInbox(hold)
            outsideWork.end()
        }
    }

    private func wake(_ now: Instant) {
        for link in channels.indices where dispatch.links[link].needsSocketReport {
            guard let bytes = channels[link]?.unconfirmedBytes else { continue }
            dispatch.socketHolds(bytes, on: link, at: now)
        }
        dispatch.wake(at: now)
    }

    private func flush(_ link: Int) {
        let bytes = dispatch.takeOutbox(of: link)
        guard !bytes.isEmpty, link < channels.count else { return }
        guard let channel = channels[link] else {
            carried[link]?.send(bytes)
            return
        }
        var buffer = channel.allocator.buffer(capacity: bytes.count)
        buffer.writeBytes(bytes)
        channel.writeAndFlush(buffer, promise: nil)
    }

    private func armTimer(_ now: Instant) {
        let next = min(dispatch.nextWake, holdEnd)
        guard next < timerAt else { return }
        timer?.cancel()
        timerAt = next
        let pause = max(timerAt.since(now), .milliseconds(1))
        timer = eventLoop.scheduleTask(in: .nanoseconds(Int64(pause.nanoseconds))) {
            self.timerAt = .distantFuture
            self.act(self.surroundings.now)
        }
    }

    // MARK: Sockets

    private func connect(_ link: Int) {
        while channels.count <= link { channels.append(nil) }
        let endpoint = dispatch.links[link].endpoint
        let incarnation = dispatch.links[link].incarnation
        let receiver = TransportReceiver(loop: self, link: link, incarnation: incarnation)
        if dispatch.links[link].tunnelTarget == nil,
            let connection = localNode?.connect(to: endpoint, for: receiver)
        {
            return carried[link] = connection
        }
        if let world = surroundings.world {
            guard dispatch.links[link].tunnelTarget == nil else {
                return receiver.closed("a simulated world has no tunnels")
            }
            carried[link] = world.connect(to: endpoint, for: receiver)
            return
        }
        let timeout = TimeAmount.nanoseconds(Int64(connectTimeout.nanoseconds))
        let turn = attempts[link, default: 0]
        attempts[link] = turn + 1
        outsideWork.begin()
        ClientBootstrap(group: eventLoop)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            // If the node's host vanishes, the kernel closes the idle connection after 25 s.
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPIDLE)), value: 10)
            .channelOption(.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPINTVL)), value: 5)
            .channelOption(.tcpOption(NIOBSDSocket.Option(rawValue: TCP_KEEPCNT)), value: 3)
            .channelOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 4_096, initial: 65_536, maximum: 1 << 20)
            )
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try self.addHandlers(to: channel, link, incarnation)
                }
            }
            .connect(
                to: endpoint.host, port: endpoint.port, within: timeout, on: eventLoop, turn: turn
            )
            .hop(to: eventLoop)
            .whenComplete { self.connected(link, incarnation, $0) }
    }

    private func addHandlers(to channel: any Channel, _ link: Int, _ incarnation: Int) throws {
        let pipeline = channel.pipeline.syncOperations
        if let target = dispatch.links[link].tunnelTarget {
            try addTLS(to: channel) { self.dispatch.distrust(of: $0) }
            try pipeline.addHandler(TunnelHandler(to: target))
        }
        try addTLS(to: channel) {
            self.dispatch.identified(
                link, incarnation: incarnation, as: $0, at: self.surroundings.now)
        }
        try pipeline.addHandler(LinkHandler(loop: self, link: link, incarnation: incarnation))
    }

    /// - Parameter distrust: returns the reason to refuse a certificate; nil to accept it.
    private func addTLS(to channel: any Channel, distrust: @escaping (Credential) -> String?) throws
    {
        guard let credentials = certificates?.credentials else { return }
        let session = try TLSSession(.client, credentials, at: certificateTime())
        session.keepBuffers()
        let handler = TLSHandler(connecting: session) { peer throws(SecurityError) in
            if let problem = distrust(peer.credential) { throw SecurityError(problem) }
        }
        try channel.pipeline.syncOperations.addHandler(handler)
    }

    private func connected(
        _ link: Int, _ incarnation: Int, _ result: Result<any Channel, any Error>
    ) {
        defer { outsideWork.end() }
        switch result {
        case .success(let channel):
            guard !isShutDown, dispatch.links[link].incarnation == incarnation else {
                channel.close(promise: nil)
                return
            }
            guard certificates != nil || channel.remoteAddress?.isLoopback == true else {
                disconnected(
                    link, incarnation: incarnation, Goodbye.plaintext.reason, isDenial: true)
                return channel.close(promise: nil)
            }
            channels[link] = channel
            opened(link, incarnation: incarnation)
        case .failure(let error):
            disconnected(link, incarnation: incarnation, ClientLoop.words(for: error))
        }
    }

    /// Returns the reason why a connection failed, for an error message.
    static func words(for error: any Error) -> String {
        switch error {
        case let error as NIOConnectionError:
            return error.connectionErrors.first.map { words(for: $0.error) } ?? "cannot connect"
        case let error as IOError: return error.localizedText
        case ChannelError.connectTimeout: return "no connection in time"
        default: return "\(error)"
        }
    }
}

extension IOError {
    /// The meaning of the error number.
    fileprivate var localizedText: String {
        switch errnoCode {
        case 110: "connection timed out"
        case 111: "connection refused"
        case 104: "connection reset"
        case 113: "no route to host"
        case 101: "network unreachable"
        default: description
        }
    }
}
