internal import TenonCore
internal import TenonNode
internal import TenonWire

/// A client's connection to a process of a node. The connection carries whole frames, in order in
/// each direction.
final class ClientLink {
    unowned let cluster: SimulatedCluster
    let process: SimulatedProcess
    let id: ConnectionID
    /// Called for each frame that arrives at the client.
    let receive: (Frame) -> Void
    /// Called once, when the client learns that the connection is closed.
    let closed: () -> Void
    private var isOpen = true
    private var toNode = ClientWay()
    private var toClient = ClientWay()
    private var decoder = FrameDecoder()
    /// Whether the client reads answers. Unread answers stay with the node.
    private(set) var isReading = true

    /// One direction of the connection: the frames that a network cut holds back, and the arrival
    /// time of the last frame.
    private struct ClientWay {
        var lastDelivery = Instant.zero
        var held: [[UInt8]] = []
    }

    /// Connects to the process and sends the client's hello.
    init(
        _ cluster: SimulatedCluster, _ process: SimulatedProcess,
        hello: ClientHello = ClientHello(cluster: .none, epoch: .first),
        as credential: Credential = .insecure,
        receive: @escaping (Frame) -> Void,
        closed: @escaping () -> Void
    ) {
        self.cluster = cluster
        self.process = process
        self.receive = receive
        self.closed = closed
        id = ConnectionID(process.nextConnection)
        process.nextConnection += 1
        process.clientLinks[id] = self
        cluster.connections.append(self)
        let due = cluster.now + cluster.draw(cluster.options.networkDelay)
        toNode.lastDelivery = due
        cluster.schedule(at: due, for: process) { [self] in
            guard isOpen else { return }
            process.node.clientOpened(
                id, hello: hello, as: credential, now: process.host.clock.local(at: cluster.now))
            cluster.want(turnOf: process)
        }
    }

    // MARK: Carrying frames

    func sendToNode(_ bytes: [UInt8]) {
        guard isOpen else { return }
        if cluster.cuts.contains(Way(from: Way.clients, to: process.host.id)) {
            toNode.held.append(bytes)
            return
        }
        // A machine that has started again after a power cut resets its earlier connections.
        guard process.host.process === process else {
            return endedByProcess(isDark: process.host.isDark)
        }
        let way = Way(from: Way.clients, to: process.host.id)
        let start = process.host.capacity?.occupy(from: cluster.now) ?? cluster.now
        let due = max(toNode.lastDelivery, start + cluster.passage(of: bytes.count, on: way))
        toNode.lastDelivery = due
        cluster.schedule(at: due, for: process) { [self] in arrive(bytes) }
    }

    /// Sends requests at once, numbered from `first`.
    func send(_ bodies: [RequestBody], _ header: RequestHeader, from first: Int = 1) {
        var writer = ByteWriter()
        for (number, body) in zip(first..., bodies) {
            writer.frame(.request, id: RequestID(UInt64(number))) {
                Request(header: header, body: body).encode(to: &$0)
            }
        }
        sendToNode(writer.take())
    }

    private func arrive(_ bytes: [UInt8]) {
        guard isOpen else { return }
        decoder.append(bytes)
        do throws(FrameError) {
            while let frame = try decoder.next() {
                process.node.received(
                    frame, from: id, now: process.host.clock.local(at: cluster.now))
            }
        } catch {
            process.host.notices.append(
                Notice(.warning, .messageDropped, "closing a client: \(error)"))
            closeByNode()
        }
        cluster.want(turnOf: process)
    }

    func sendToClient(_ bytes: [UInt8]) {
        guard isOpen else { return }
        if !isReading || cluster.cuts.contains(Way(from: process.host.id, to: Way.clients)) {
            toClient.held.append(bytes)
            return reportUnread()
        }
        let way = Way(from: process.host.id, to: Way.clients)
        let due = max(
            toClient.lastDelivery, cluster.now + cluster.passage(of: bytes.count, on: way))
        toClient.lastDelivery = due
        cluster.queue.enter(at: due) { [self] in
            guard isOpen else { return }
            for frame in ClientLink.frames(in: bytes) { receive(frame) }
        }
    }

    /// Bytes of answers that the node has sent and the client has not read.
    var unreadBytes: Int { toClient.held.reduce(0) { $0 + $1.count } }

    /// Bytes of requests that a network cut holds back.
    var heldBytes: Int { toNode.held.reduce(0) { $0 + $1.count } }

    private func reportUnread() {
        if !isReading { cluster.observer?.held(unreadBytes, on: process.host) }
        process.node.clientUnread(
            id, bytes: unreadBytes, now: process.host.clock.local(at: cluster.now))
        if process.node.wantsAnotherTurn { cluster.want(turnOf: process) }
    }

    /// Stops or resumes reading. When the client resumes, all waiting answers arrive.
    func setReading(_ isReading: Bool) {
        self.isReading = isReading
        if isReading { heal() }
    }

    /// Splits bytes into whole frames.
    static func frames(in bytes: [UInt8]) -> [Frame] {
        var decoder = FrameDecoder()
        decoder.append(bytes)
        var frames: [Frame] = []
        decoded("a client's frame") {
            while let frame = try decoder.next() { frames.append(frame) }
        }
        return frames
    }

    /// Resets the connection. Both ends learn of the reset at once.
    func reset() {
        guard isOpen, process.host.process === process else { return }
        process.node.clientClosed(id)
        process.clientLinks.removeValue(forKey: id)
        cluster.connections.removeAll { $0 === self }
        cluster.want(turnOf: process)
        end()
    }

    func heal() {
        let (forNode, forClient) = (toNode.held, toClient.held)
        toNode.held = []
        toClient.held = []
        for bytes in forNode { sendToNode(bytes) }
        for bytes in forClient { sendToClient(bytes) }
        if isOpen, !forClient.isEmpty, process.host.process === process { reportUnread() }
    }

    // MARK: The end

    /// Closes the connection from the node's side. Frames that the node sent earlier still arrive.
    func closeByNode() {
        process.node.clientClosed(id)
        process.clientLinks.removeValue(forKey: id)
        let due = max(
            toClient.lastDelivery, cluster.now + cluster.draw(cluster.options.networkDelay))
        cluster.queue.enter(at: due) { [self] in end() }
    }

    /// Ends the connection because the process has ended. After a power cut, nobody tells the
    /// client.
    func endedByProcess(isDark: Bool) {
        guard !isDark else { return }
        cluster.schedule(after: cluster.draw(cluster.options.networkDelay)) { [self] in end() }
    }

    private func end() {
        guard isOpen else { return }
        isOpen = false
        closed()
    }
}

/// Returns a value that is decoded from bytes which no fault changes. Traps if they are invalid.
func decoded<Value>(_ subject: String, _ decode: () throws -> Value) -> Value {
    do {
        return try decode()
    } catch {
        preconditionFailure("\(subject) cannot be read: \(error)")
    }
}
