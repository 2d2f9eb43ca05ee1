internal import TenonCore
internal import TenonDispatch
internal import TenonNode
internal import TenonWire

/// The connections and the timer of a ``Dispatch`` under virtual time. `ClientLoop` in TenonClient
/// does the same with sockets.
///
/// Without a load balancer, the endpoints are all hosts, and a host's rank is the index of its link.
/// The timer rests between calls, so an idle client costs no events.
final class SimulatedClientLoop {
    private unowned let cluster: SimulatedCluster
    private var dispatch: Dispatch
    private var connections: [Int: ClientLink] = [:]
    /// The process that carries each tunnel.
    private var entries: [Int: SimulatedProcess] = [:]
    /// Whether the client reaches only a load balancer, which gives each connection to any node.
    let hasBalancer: Bool
    private var timerAt = Instant.distantFuture
    private var draws: SeededGenerator
    private var waiting: [(id: RequestID, completion: (CallEnd) -> Void)] = []
    private var attempts = OpenAttempts()
    /// The number of answers that have arrived in batches.
    private(set) var batchedAnswers = 0
    /// The identity of all later connections.
    var credential = Credential.insecure
    /// Sees each answer of a host before ``Dispatch`` does. Can replace a refusal or a directory.
    var intercept: (Frame, SimulatedHost) -> Answer? = { _, _ in nil }

    /// The default of `TenonClient.Configuration.connectTimeout`.
    private static let connectTimeout = TimeSpan.seconds(1)
    /// The percentage of connections to an unreachable host that fail only at the timeout.
    private static let timeoutPercent: UInt64 = 10
    private static let balancer = HostAndPort(host: "balancer", port: 7501)
    private static let eagerPauses = PausePolicy(
        shortest: .milliseconds(5), longest: .milliseconds(30))

    init(
        _ cluster: SimulatedCluster, isEager: Bool, hasBalancer: Bool,
        asksAllEndpoints: Bool = false, seed: UInt64
    ) {
        self.hasBalancer = hasBalancer
        self.cluster = cluster
        draws = SeededGenerator(seed: seed)
        var settings = Dispatch.Settings()
        settings.batchesLoneCalls = seed % 2 == 1
        settings.asksAllEndpoints = asksAllEndpoints
        if isEager { (settings.pauses, settings.reconnects) = (Self.eagerPauses, Self.eagerPauses) }
        dispatch = Dispatch(
            endpoints: hasBalancer ? [Self.balancer] : cluster.hosts.map(\.endpoint),
            settings: settings, seed: draws.next())
    }

    /// The request ID of the oldest call under way; nil between calls.
    var callID: RequestID? { waiting.first?.id }

    /// The directory by which the client routes; nil before the first one.
    var directory: Directory? { dispatch.routes.directory }

    /// Makes the client route by `directory`, until a node sends a directory.
    func adopt(_ directory: Directory) { dispatch.adopt(directory) }

    /// Starts a call. `completion` runs at the latest at the deadline.
    func submit(_ call: Call, _ completion: @escaping (CallEnd) -> Void) {
        submit(together: [call]) { completion($1) }
    }

    /// Starts calls in one turn. `completion` gets the place and the end of each call.
    func submit(together calls: [Call], _ completion: @escaping (Int, CallEnd) -> Void) {
        // A wake may have become due while the timer rested.
        act()
        for (place, call) in calls.enumerated() {
            let id = dispatch.submit(call, token: 0, at: cluster.now)
            waiting.append((id, { completion(place, $0) }))
        }
        act()
    }

    /// Performs the actions that ``Dispatch`` has decided.
    private func act() {
        if dispatch.nextWake <= cluster.now { wake() }
        let effects = dispatch.takeEffects()
        for link in effects.closes { close(link) }
        for link in effects.connects { connect(link) }
        for link in effects.flushes {
            let bytes = dispatch.takeOutbox(of: link)
            attempts.sent(bytes)
            if !bytes.isEmpty, !isTunnelBroken(link) { connections[link]?.sendToNode(bytes) }
        }
        for ended in effects.completions {
            let (id, end) = (ended.id, ended.result)
            guard let place = waiting.firstIndex(where: { $0.id == id }) else {
                preconditionFailure("call \(id) ended and nobody waits for it")
            }
            let open = attempts.end(id)
            if case .failure(let error) = end, error.outcome == .notApplied {
                cluster.observer?.reportedAsNotApplied(error.message, openAttempts: open)
            }
            waiting.remove(at: place).completion(end)
        }
        armTimer()
    }

    private func wake() {
        for link in dispatch.links.indices where dispatch.links[link].needsSocketReport {
            dispatch.socketHolds(connections[link]?.heldBytes ?? 0, on: link, at: cluster.now)
        }
        dispatch.wake(at: cluster.now)
    }

    private func armTimer() {
        guard !waiting.isEmpty, dispatch.nextWake < timerAt else { return }
        let due = max(dispatch.nextWake, cluster.now + .microseconds(1))
        timerAt = due
        cluster.queue.enter(at: due) { [weak self] in
            guard let self, timerAt == due else { return }
            timerAt = .distantFuture
            if !waiting.isEmpty { act() }
        }
    }

    // MARK: Connections

    private func connect(_ link: Int) {
        let incarnation = dispatch.links[link].incarnation
        var host = host(at: dispatch.links[link].endpoint)
        if let target = dispatch.links[link].tunnelTarget {
            entries[link] = host?.process
            host = host.flatMap { self.host(of: target, behind: $0) }
        }
        guard let host, let process = host.process, isReachable(host) else {
            let isSilent =
                host.map(isReachable) != true && draws.happens(percent: Self.timeoutPercent)
            let delay = isSilent ? Self.connectTimeout : cluster.options.networkDelay.upperBound
            return cluster.schedule(after: delay) { [weak self] in
                self?.disconnected(link, incarnation, "cannot connect")
            }
        }
        dispatch.connected(link, incarnation: incarnation, at: cluster.now)
        let hello = Self.hello(in: dispatch.takeOutbox(of: link))
        connections[link] = ClientLink(cluster, process, hello: hello, as: credential) {
            [weak self] in
            self?.received($0, from: host, link, incarnation)
        } closed: { [weak self] in
            self?.disconnected(link, incarnation, "connection reset")
        }
    }

    private func host(at endpoint: HostAndPort) -> SimulatedHost? {
        guard hasBalancer else {
            return cluster.hosts.first { $0.endpoint == endpoint || $0.address == "\(endpoint)" }
        }
        let running = cluster.hosts.filter { $0.process != nil }
        return endpoint == Self.balancer && !running.isEmpty ? draws.pick(running) : nil
    }

    /// Returns the host at which a tunnel ends; nil if its entry refuses it.
    private func host(of target: NodeID, behind entry: SimulatedHost) -> SimulatedHost? {
        guard isReachable(entry), let node = entry.node,
            node.id == target
                || node.carriesTunnels(to: target, now: entry.clock.local(at: cluster.now))
        else { return nil }
        return cluster.hosts.first { $0.node?.id == target }
    }

    /// Whether a tunnel has lost its entry, or the way between its entry and its target. It then
    /// stays silent, so the client must notice the loss.
    private func isTunnelBroken(_ link: Int) -> Bool {
        guard dispatch.links[link].tunnelTarget != nil else { return false }
        guard let entry = entries[link], let target = connections[link]?.process.host else {
            return true
        }
        let way = Way(from: entry.host.id, to: target.id)
        if entry.host.process !== entry || cluster.cuts.contains(way) { entries[link] = nil }
        return entries[link] == nil
    }

    private func isReachable(_ host: SimulatedHost) -> Bool {
        !host.isDark && !cluster.cuts.contains(Way(from: Way.clients, to: host.id))
            && !cluster.cuts.contains(Way(from: host.id, to: Way.clients))
    }

    private static func hello(in bytes: [UInt8]) -> ClientHello {
        let frames = ClientLink.frames(in: Array(bytes.dropFirst(Preface.byteCount)))
        guard frames.count == 1, let hello = try? ClientHello(from: frames[0].body) else {
            preconditionFailure("a client began with \(frames) instead of a hello")
        }
        return hello
    }

    /// Leaves a connection. The node is not told, so delayed requests can still arrive there.
    private func close(_ link: Int) {
        let problem = dispatch.links[link].problem
        precondition(!problem.hasPrefix("it sent garbage"), "a client left a node: \(problem)")
        connections[link] = nil
    }

    private func received(_ frame: Frame, from host: SimulatedHost, _ link: Int, _ incarnation: Int)
    {
        guard dispatch.links[link].incarnation == incarnation, !isTunnelBroken(link) else { return }
        var replacement: Answer?
        for single in singleFrames(of: frame) where single.kind == .answer {
            if hasBalancer, single.id == callID, entries[link] != nil {
                cluster.chronicle.noteTunnel()
            }
            attempts.answered(by: single)
            replacement = intercept(single, host)
        }
        var writer = ByteWriter()
        writer.frame(frame.kind, id: frame.id) {
            if let replacement { replacement.encode(to: &$0) } else { $0.raw(frame.body) }
        }
        dispatch.received(writer.take(), on: link, incarnation: incarnation, at: cluster.now)
        act()
    }

    /// Returns a frame for each answer of a batch, and any other frame unchanged.
    private func singleFrames(of frame: Frame) -> [Frame] {
        guard frame.kind == .answerBatch else { return [frame] }
        var writer = ByteWriter()
        var batch = decoded("a batch of answers") { try AnswerBatch(from: frame.body) }
        while !batch.isAtEnd {
            let (id, answer) = decoded("an answer") { try batch.next() }
            writer.frame(.answer, id: id) { answer.encode(to: &$0) }
            batchedAnswers += 1
            if !batch.isAtEnd { cluster.chronicle.noteBatch() }
        }
        return ClientLink.frames(in: writer.take())
    }

    private func disconnected(_ link: Int, _ incarnation: Int, _ problem: String) {
        guard dispatch.links[link].incarnation == incarnation else { return }
        connections[link] = nil
        dispatch.disconnected(link, incarnation: incarnation, problem, at: cluster.now)
        act()
    }
}

extension SimulatedHost {
    /// The address of the host's node.
    var endpoint: HostAndPort { HostAndPort(host: "10.0.0.\(id)", port: 7501) }
}
