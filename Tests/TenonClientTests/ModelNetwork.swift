import TenonCore
import TenonWire

@testable import TenonDispatch

/// A client, and three nodes behind a network that a test shapes, under virtual time. Node 1 leads.
final class ModelNetwork {
    private(set) var dispatch: Dispatch
    private(set) var now = Instant.zero + .seconds(100)
    var directory = Stage.directory(leaders: [1, 1])
    /// The nodes that answer at each host, in turn. All other hosts are silent.
    var hosts: [String: [UInt32]] = ["10.0.0.1": [1], "10.0.0.2": [2], "10.0.0.3": [3]]
    /// Whether the other hosts refuse connections instead.
    var refuses = false
    /// The nodes that no tunnel reaches.
    var dead: Set<UInt32> = []
    var roundTrip = TimeSpan.milliseconds(1)
    var offersTunnels = true
    /// The nodes that have recovered into the second epoch. Node 3 leads there.
    var recovered: Set<UInt32> = []
    /// The time by which the welcomes of a node come later.
    var welcomeDelays: [UInt32: TimeSpan] = [:]
    /// The requests that nodes have got, except those for the directory.
    private(set) var requests: [(node: UInt32, header: RequestHeader)] = []
    /// The writes that have reached the leader.
    private(set) var writes: [(body: RequestBody, isTunnelled: Bool)] = []
    /// The node of each working connection, by its link.
    private var connections: [Int: UInt32] = [:]
    private var unconfirmedBytes: [Int: Int] = [:]
    private var events: [(at: Instant, run: () -> Void)] = []
    private var end: CallEnd?
    private var turn = 0

    init(endpoints: [String] = ["10.0.0.1", "10.0.0.2", "10.0.0.3"], seed: UInt64 = 1) {
        var settings = Dispatch.Settings()
        settings.usesTLS = true
        dispatch = Dispatch(
            endpoints: endpoints.map { HostAndPort(host: $0, port: 1) }, settings: settings,
            seed: seed)
    }

    /// The number of open tunnels.
    var tunnels: Int { dispatch.links.count { $0.isTunnel && $0.state == .ready } }

    /// Makes the open connections to a node, or to all nodes, lose their packets.
    func forgetConnections(to node: UInt32? = nil) {
        connections = connections.filter { $0.value != node ?? $0.value }
    }

    /// Returns the milliseconds of a put; `Int.max` if it fails.
    func put(within timeout: TimeSpan = .seconds(5)) -> Int {
        let put = Operation.put(key: "a", value: "v", condition: .none)
        return time(.write(put), .key(keyspace: "default", "a"), within: timeout)
    }

    /// Returns the milliseconds of a get; `Int.max` if it fails.
    func get() -> Int { time(.ask(.get(key: "a", at: nil)), .key(keyspace: "default", "a")) }

    /// Ends all connections, as a restart of all nodes does.
    func resetConnections() {
        for link in dispatch.links.indices {
            after(.zero, on: link) {
                $0.dispatch.disconnected(link, incarnation: $1, "reset", at: $0.now)
            }
        }
        pass(.milliseconds(1))
    }

    /// Returns the milliseconds of a call to one node; `Int.max` if it fails.
    func ask(node: UInt32) -> Int { time(.ask(.acceptClock), .node(NodeID(node))) }

    private func time(
        _ work: Call.Work, _ route: Call.Route, within timeout: TimeSpan = .seconds(5)
    ) -> Int {
        let start = now
        end = nil
        _ = dispatch.submit(
            Call(work: work, route: route, deadline: now + timeout), token: 1, at: now)
        act()
        while end == nil { step(until: .distantFuture) }
        if case .success = end { return now.since(start).wholeMilliseconds }
        return .max
    }

    func pass(_ span: TimeSpan) {
        let limit = now + span
        while now < limit { step(until: limit) }
    }

    private func step(until limit: Instant) {
        now = max(now, min(limit, dispatch.nextWake, events.map(\.at).min() ?? limit))
        if let due = events.firstIndex(where: { $0.at <= now }) { events.remove(at: due).run() }
        act()
    }

    private func act() {
        for (link, bytes) in unconfirmedBytes { dispatch.socketHolds(bytes, on: link, at: now) }
        if dispatch.nextWake <= now { dispatch.wake(at: now) }
        let effects = dispatch.takeEffects()
        for link in effects.connects { connect(link) }
        for link in effects.flushes { serve(link) }
        end = effects.completions.first?.result ?? end
    }

    /// Runs `body` later, unless the link's connection has ended by then.
    private func after(
        _ span: TimeSpan, on link: Int, _ body: @escaping (ModelNetwork, Int) -> Void
    ) {
        let incarnation = dispatch.links[link].incarnation
        let run = { [unowned self] in
            if dispatch.links[link].incarnation == incarnation { body(self, incarnation) }
        }
        events.append((now + span, run))
    }

    private func connect(_ link: Int) {
        (connections[link], unconfirmedBytes[link]) = (nil, nil)
        let target = dispatch.links[link].tunnelTarget?.rawValue
        guard let nodes = hosts[dispatch.links[link].endpoint.host], !dead.contains(target ?? 0)
        else {
            return after(refuses || target != nil ? roundTrip : .seconds(1), on: link) {
                $0.dispatch.disconnected(link, incarnation: $1, "no connection", at: $0.now)
            }
        }
        turn += 1
        let node = target ?? nodes[turn % nodes.count]
        connections[link] = node
        after(roundTrip, on: link) { $0.dispatch.connected(link, incarnation: $1, at: $0.now) }
        var welcome = ServerWelcome(
            version: ProtocolRange.current.newest, cluster: ClusterID(high: 9, low: 9),
            node: NodeID(node), epoch: directory(of: node).epoch,
            clusterTime: Timestamp(WallTime(milliseconds: 9)))
        welcome.offersTunnels = offersTunnels
        var writer = ByteWriter()
        writer.frame(.serverWelcome) { welcome.encode(to: &$0) }
        let delay = roundTrip * (target == nil ? 3 : 4) + (welcomeDelays[node] ?? .zero)
        deliver(writer.take(), on: link, after: delay)
    }

    /// Returns a node's directory. After the recovery, the keyspace has another number.
    private func directory(of node: UInt32) -> Directory {
        guard recovered.contains(node) else { return directory }
        var new = Stage.directory(leaders: [3, 3])
        (new.epoch, new.keyspaces[0].id) = (Epoch.first.next, KeyspaceID.default.next)
        for place in new.tablets.indices { new.tablets[place].keyspace = new.keyspaces[0].id }
        return new
    }

    private func deliver(_ bytes: [UInt8], on link: Int, after span: TimeSpan) {
        after(span, on: link) { $0.dispatch.received(bytes, on: link, incarnation: $1, at: $0.now) }
    }

    private func serve(_ link: Int) {
        let bytes = dispatch.takeOutbox(of: link)
        guard let node = connections[link] else {
            unconfirmedBytes[link, default: 0] += bytes.count
            return
        }
        guard !bytes.starts(with: Preface.client) else { return }
        var decoder = FrameDecoder()
        decoder.append(bytes)
        while let frame = try? decoder.next(), let request = try? Request(from: frame.body) {
            var writer = ByteWriter()
            if request.body != .describe { requests.append((node, request.header)) }
            let answer = answer(request.body, of: node, on: link)
            writer.frame(.answer, id: frame.id) { answer.encode(to: &$0) }
            deliver(writer.take(), on: link, after: roundTrip)
        }
    }

    private func answer(_ body: RequestBody, of node: UInt32, on link: Int) -> Answer {
        let directory = directory(of: node)
        if case .get = body {
            return .value(nil, at: ReadPoint(tablet: TabletID(2), version: .zero))
        }
        guard case .write = body else { return body == .describe ? .directory(directory) : .done }
        let leader = directory.tablets[0].leader
        guard NodeID(node) == leader else {
            return .refusal(Refusal(.notLeader, "", leader: leader))
        }
        writes.append((body, dispatch.links[link].isTunnel))
        return Stage.written()
    }
}
