internal import TenonCore
internal import TenonDataDirectory
internal import TenonNode
internal import TenonNodeLoop
internal import TenonWire

/// A connection that `from` opens to `to`, and on which only `from` sends messages. Frames arrive
/// in order, or the link breaks.
final class SimulatedLink {
    enum State { case down, connecting, up }

    let from: SimulatedHost
    let to: SimulatedHost
    let stream: PeerStream
    var state = State.down
    /// The time at which the link has last connected.
    var upSince = Instant.zero
    /// Increases when the link connects or breaks. Frames of an earlier generation are lost.
    var generation: UInt64 = 0
    /// The generation that an MTU black hole has stopped.
    var blockedGeneration: UInt64?
    /// The arrival time of the last frame. Later frames do not arrive earlier.
    var lastDelivery = Instant.zero
    /// The frames that a network cut holds back. They arrive when the cut heals, as with TCP.
    var held: [[UInt8]] = []
    var pause = SimulatedLink.pauseMin
    /// Whether the link waits before the next attempt to connect.
    var isWaiting = false
    /// Whether the link never connects again.
    var isRemoved = false
    var decoder = FrameDecoder()
    /// Bytes that were sent and have not arrived. The sending node counts them as unwritten.
    var unwrittenBytes = 0

    static let pauseMin = TimeSpan.milliseconds(50)
    static let pauseMax = TimeSpan.seconds(1)

    init(from: SimulatedHost, to: SimulatedHost, stream: PeerStream) {
        self.from = from
        self.to = to
        self.stream = stream
    }

    var way: Way { Way(from: from.id, to: to.id) }
    var wayBack: Way { Way(from: to.id, to: from.id) }
}

/// Opens and breaks links, as the server does, and carries frames.
extension SimulatedCluster {
    private static let connectTimeout = TimeSpan.seconds(1)
    /// The time after which a silent connection counts as broken.
    static let silenceTimeout = TimeSpan.seconds(3)

    func link(from: SimulatedHost, to: SimulatedHost, _ stream: PeerStream) -> SimulatedLink? {
        links.first { $0.from === from && $0.to === to && $0.stream == stream }
    }

    // MARK: Making a link

    func dial(_ link: SimulatedLink) {
        guard let process = link.from.process, link.state == .down, !link.isRemoved else { return }
        link.state = .connecting
        link.isWaiting = false
        link.generation += 1
        link.held = []
        link.unwrittenBytes = 0
        link.decoder = FrameDecoder()
        link.lastDelivery = now
        let generation = link.generation
        if cuts.contains(link.way) || cuts.contains(link.wayBack) || link.to.isDark {
            return breakLink(link, after: SimulatedCluster.connectTimeout, "no connection")
        }
        let dialled = process.node.cluster.addresses.address(of: link.to.nodeID)
        guard let target = link.to.process, link.to.nodeID != NodeID(0),
            link.to.address == nil || link.to.address == dialled
        else {
            return breakLink(
                link, after: draw(options.networkDelay), "no connection", isReset: true)
        }
        let hello = frame(.peerHello, process.node.hello(to: link.to.nodeID, stream: link.stream))
        // TCP and TLS each take a round trip before the hello.
        schedule(after: draw(options.networkDelay) + distance(of: link.way) * 5, for: target) {
            [unowned self] in
            guard link.generation == generation else { return }
            accept(hello, link, target)
        }
    }

    private func frame(_ kind: FrameKind, _ hello: PeerHello) -> [UInt8] {
        var writer = ByteWriter()
        writer.frame(kind) { hello.encode(to: &$0) }
        return writer.take()
    }

    /// Lets the target read the hello and answer.
    private func accept(_ bytes: [UInt8], _ link: SimulatedLink, _ target: SimulatedProcess) {
        let generation = link.generation
        guard let hello = SimulatedCluster.hello(in: bytes) else {
            return breakLink(link, "no hello", isReset: true)
        }
        let refusal = target.node.heard(hello, now: target.host.clock.local(at: now))
        want(turnOf: target)
        if refusal == nil { dialBack(link) }
        let answer = frame(
            .peerWelcome, target.node.hello(to: hello.identity.node, stream: hello.stream))
        guard let dialer = link.from.process else { return }
        schedule(after: draw(options.networkDelay) + distance(of: link.way), for: dialer) {
            [unowned self] in
            guard link.generation == generation else { return }
            welcomed(answer, refusal: refusal, link, dialer)
        }
    }

    /// Opens the link in the opposite direction without a further pause, because the peer is
    /// evidently running.
    private func dialBack(_ link: SimulatedLink) {
        let back = self.link(from: link.to, to: link.from, link.stream)
        if let back, back.isWaiting { dial(back) }
    }

    private func welcomed(
        _ bytes: [UInt8], refusal: String?, _ link: SimulatedLink, _ dialer: SimulatedProcess
    ) {
        guard let hello = SimulatedCluster.hello(in: bytes) else {
            return breakLink(link, "no welcome", isReset: true)
        }
        want(turnOf: dialer)
        if let own = dialer.node.heard(hello, isAnswer: true, now: dialer.host.clock.local(at: now))
        {
            return breakLink(link, own, isReset: true)
        }
        (link.state, link.upSince) = (.up, now)
        link.pause = SimulatedLink.pauseMin
        dialer.node.linkUp(
            link.to.nodeID, link.stream, now: dialer.host.clock.local(at: now))
        if let refusal { breakLink(link, "it refuses us: \(refusal)", isReset: true) }
    }

    private static func hello(in bytes: [UInt8]) -> PeerHello? {
        var decoder = FrameDecoder()
        decoder.append(bytes)
        do {
            guard let frame = try decoder.next() else { return nil }
            return try PeerHello(from: frame.body)
        } catch {
            return nil  // The caller breaks the link, as a server does.
        }
    }

    // MARK: Breaking a link

    /// Breaks a link. After a short delay, the sending node is told and begins to reconnect.
    func breakLink(_ link: SimulatedLink, _ problem: String, isReset: Bool) {
        guard link.state != .down else { return }
        link.state = .down
        link.generation += 1
        link.held = []
        guard let process = link.from.process else { return }
        let generation = link.generation
        schedule(after: draw(options.networkDelay) + distance(of: link.way), for: process) {
            [unowned self] in
            guard link.generation == generation else { return }
            process.node.linkDown(
                link.to.nodeID, link.stream, problem: problem, isReset: isReset,
                now: process.host.clock.local(at: now))
            want(turnOf: process)
            redial(link, process)
        }
    }

    /// Breaks a link later, unless it has broken or connected again by then.
    func breakLink(
        _ link: SimulatedLink, after delay: TimeSpan, _ problem: String, isReset: Bool = false
    ) {
        schedule(after: delay) { [unowned self, generation = link.generation] in
            if link.generation == generation { breakLink(link, problem, isReset: isReset) }
        }
    }

    private func redial(_ link: SimulatedLink, _ process: SimulatedProcess) {
        link.isWaiting = true
        let generation = link.generation
        schedule(after: link.pause, for: process) { [unowned self] in
            guard link.generation == generation else { return }
            dial(link)
        }
        link.pause = min(link.pause * 2, SimulatedLink.pauseMax)
    }

    /// Breaks a link in the middle of a frame.
    func reset(from: Int, to: Int, _ stream: PeerStream) {
        guard let link = link(from: host(from), to: host(to), stream), link.state == .up
        else { return }
        link.decoder.append([UInt8](repeating: 0xFF, count: 3))
        breakLink(link, "reset on the way", isReset: true)
    }

    // MARK: Carrying frames

    func send(_ bytes: [UInt8], from host: SimulatedHost, to node: NodeID, _ stream: PeerStream) {
        let link = links.first {
            $0.from === host && $0.to.nodeID == node && $0.stream == stream
        }
        guard let link, link.state == .up else { return }
        note(bytes.count, on: link)
        guard link.blockedGeneration != link.generation else { return }
        if host.losesLongPackets, bytes.count > 1_400 {
            link.blockedGeneration = link.generation
            breakLink(link, after: SimulatedCluster.silenceTimeout, "no connection")
        } else if let line = lines[host.id], line !== lines[link.to.id] {
            line.send(bytes, on: link)
        } else {
            pass(bytes, link)
        }
    }

    /// Carries a frame that has left its city, unless a cut holds it back.
    func pass(_ bytes: [UInt8], _ link: SimulatedLink) {
        if cuts.contains(link.way) {
            link.held.append(bytes)
        } else {
            carry(bytes, link)
        }
    }

    func carry(_ bytes: [UInt8], _ link: SimulatedLink) {
        guard let target = link.to.process else { return }  // The frame is lost.
        let fate =
            link.stream == .consensus ? fate(of: link.way) : (copies: 1, isOvertaken: false)
        if fate.copies == 0 { note(-bytes.count, on: link) }
        for copy in 0..<fate.copies {
            var due = now + passage(of: bytes.count, on: link.way)
            if !fate.isOvertaken {
                due = max(link.lastDelivery, due)
                link.lastDelivery = due
            }
            carry(bytes, link, target, due, isFirst: copy == 0)
        }
    }

    /// Updates the number of unwritten bytes, and tells the sending node.
    private func note(_ bytes: Int, on link: SimulatedLink) {
        link.unwrittenBytes += bytes
        guard let process = link.from.process else { return }
        process.node.linkHolds(
            link.to.nodeID, link.stream, unwrittenBytes: link.unwrittenBytes)
        if process.node.wantsAnotherTurn { want(turnOf: process) }
    }

    private func carry(
        _ bytes: [UInt8], _ link: SimulatedLink, _ target: SimulatedProcess, _ due: Instant,
        isFirst: Bool
    ) {
        let generation = link.generation
        schedule(at: due, for: target) { [unowned self] in
            guard link.generation == generation else { return }
            if isFirst { note(-bytes.count, on: link) }
            deliver(bytes, link, target)
        }
    }

    private func deliver(_ bytes: [UInt8], _ link: SimulatedLink, _ target: SimulatedProcess) {
        guard let sender = link.from.node?.identity,
            target.node.isSpeaker(sender.nonce, of: sender.node)
        else { return breakLink(link, "another process speaks for this node", isReset: true) }
        link.decoder.append(bytes)
        do throws(FrameError) {
            while let frame = try link.decoder.next() {
                target.node.received(
                    frame, from: link.from.nodeID, link.stream,
                    now: target.host.clock.local(at: now))
            }
        } catch {
            target.host.notices.append(
                Notice(.warning, .messageDropped, "closing a link: \(error)"))
            breakLink(link, "\(error)", isReset: true)
        }
        want(turnOf: target)
    }
}
