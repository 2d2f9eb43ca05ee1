internal import TenonCore
internal import TenonDataDirectory
internal import TenonNode
internal import TenonPeerWire
internal import TenonPeers
internal import TenonRaft
internal import TenonReplica
internal import TenonWire

/// A peer that uses the protocol correctly, but sends false information. Examples are a node of
/// another cluster, a copied data folder, and a replica that was removed long ago.
///
/// The node may refuse the stranger, close its connection or ignore it. The node must neither end
/// nor stop serving.
///
/// The stranger may claim to lead, but never confirms an uncommitted entry. Raft trusts a leader,
/// so no replica can detect this lie (Docs/Design/Testing.md).
struct Stranger {
    private var draws: SeededGenerator
    private unowned let cluster: SimulatedCluster

    init(_ cluster: SimulatedCluster, seed: UInt64) {
        self.cluster = cluster
        draws = SeededGenerator(seed: seed)
    }

    /// Sends a false hello to a node, or messages from a replica that is not a member.
    mutating func visit(_ host: SimulatedHost) {
        guard let process = host.process, !host.isPaused else { return }
        if draws.happens(percent: 50) {
            greet(process)
        } else {
            intrude(process)
        }
        cluster.want(turnOf: process)
    }

    // MARK: Hellos

    private mutating func greet(_ process: SimulatedProcess) {
        let now = process.host.clock.local(at: cluster.now)
        let hello = lie(to: process.node)
        guard process.node.heard(hello, now: now) == nil else { return }
        // The node has accepted the hello. The messages now count as messages of the node that the
        // hello names.
        for _ in 0..<4 { deliver(message(to: process.node), from: hello.identity.node, process) }
    }

    /// Makes a hello that no member would send to this node.
    private mutating func lie(to node: Node) -> PeerHello {
        var identity = PeerIdentity(
            cluster: node.identity.cluster, node: NodeID(UInt32(77 + draws.below(1_000))),
            folder: FolderID(high: draws.next(), low: draws.next()), boot: BootNumber(number()),
            nonce: draws.next(), epoch: node.identity.epoch, hasEntries: coin(),
            logPosition: number(), memberListDigest: node.identity.memberListDigest)
        if coin() { identity.memberListDigest = draws.next() }
        if coin() { identity.epoch = coin() ? identity.epoch.next : Epoch(number()) }
        switch draws.below(4) {
        case 0: identity.cluster = ClusterID(high: draws.next(), low: draws.next())
        case 1: identity.cluster = .none
        default: break
        }
        let receiver = coin() ? node.id : NodeID(UInt32(draws.below(200)))
        return PeerHello(
            stream: coin() ? .consensus : .bulk, receiver: receiver, identity: identity)
    }

    // MARK: Messages

    /// Sends messages from a replica that is not a member, over the connection of a node that is a
    /// member. The node could have had such a replica earlier.
    private mutating func intrude(_ process: SimulatedProcess) {
        let others = cluster.hosts.filter { $0 !== process.host && $0.nodeID != NodeID(0) }
        guard !others.isEmpty else { return }
        let other = others[Int(draws.below(UInt64(others.count)))]
        for _ in 0..<4 { deliver(message(to: process.node), from: other.nodeID, process) }
    }

    private func deliver(
        _ message: RaftMessage, from node: NodeID, _ process: SimulatedProcess
    ) {
        guard !confirmsUncommittedEntry(message, on: process.node) else { return }
        var outbox = PeerOutbox()
        guard outbox.append(.raft(message)) else { return }
        outbox.take(logPosition: 0) { frame in
            let body = Bytes(frame)[Frame.headerBytes..<frame.count]
            process.node.received(
                Frame(kind: .peerMessages, body: body), from: node, .consensus,
                now: process.host.clock.local(at: cluster.now))
        }
    }

    /// Whether the message claims that an uncommitted entry of the receiver is in the leader's log,
    /// or is committed.
    private func confirmsUncommittedEntry(_ message: RaftMessage, on node: Node) -> Bool {
        guard let place = (0..<node.probeCount).first(where: { node.probeID($0) == message.tablet })
        else { return false }
        let probe = node.probe(place)
        // A follower accepts a commit index for all entries that it has matched in this term.
        func commitsMatchedEntry(_ commit: LogIndex) -> Bool {
            probe.role != .leader && message.term == probe.term
                && min(commit, probe.last) > probe.commit
        }
        switch message.body {
        case .heartbeat(let heartbeat): return commitsMatchedEntry(heartbeat.commit)
        case .append(let append):
            let previous = append.previous
            let matchesUncommittedEntry =
                previous.index > probe.commit && previous.index <= probe.last
                && node.probeTerm(place, at: previous.index) == previous.term
            return matchesUncommittedEntry || commitsMatchedEntry(append.commit)
        default: return false
        }
    }

    private mutating func message(to node: Node) -> RaftMessage {
        let probe =
            node.probeCount > 0 ? node.probe(Int(draws.below(UInt64(node.probeCount)))) : nil
        return RaftMessage(
            tablet: probe?.tablet ?? TabletID(number()),
            from: ReplicaID(coin() ? UInt64.max : 1_000 + draws.below(1_000)),
            to: probe?.replica ?? ReplicaID(number()), epoch: node.identity.epoch,
            term: term(near: probe?.term ?? .zero), body: body(near: probe))
    }

    private mutating func body(near probe: TabletProbe?) -> RaftMessage.Body {
        let last = LogPosition(index: index(near: probe), term: term(near: probe?.term ?? .zero))
        switch draws.below(12) {
        case 0: return .preVoteRequest(last: last)
        case 1: return .preVoteAnswer(granted: true)
        case 2: return .voteRequest(last: last, isTransfer: coin())
        case 3: return .voteAnswer(granted: true)
        case 4:
            return .append(
                RaftMessage.Append(previous: last, commit: index(near: probe), entries: []))
        case 5: return .appendAccepted(match: index(near: probe))
        case 6: return .appendRejected(previous: index(near: probe), hint: last)
        case 7:
            return .heartbeat(
                RaftMessage.Heartbeat(
                    round: number(), sentAt: Instant(nanoseconds: number()),
                    wallTime: WallTime(milliseconds: number()), commit: index(near: probe),
                    sentThrough: index(near: probe), wantsPromise: coin()))
        case 8:
            return .heartbeatAnswer(
                RaftMessage.HeartbeatAnswer(
                    round: number(), sentAt: Instant(nanoseconds: number()),
                    sentThrough: index(near: probe), wallTime: WallTime(milliseconds: number()),
                    received: index(near: probe), durable: index(near: probe)))
        case 9: return .timeoutNow
        case 10: return .readRequest(batch: number())
        default: return .readAnswer(batch: number(), index: index(near: probe))
        }
    }

    // MARK: Numbers

    private mutating func coin() -> Bool { draws.below(2) == 0 }

    /// A small number, an arbitrary number, or a number near the maximum.
    private mutating func number() -> UInt64 {
        switch draws.below(4) {
        case 0: draws.below(8)
        case 1: .max
        case 2: .max - draws.below(4)
        default: draws.next()
        }
    }

    private mutating func term(near term: Term) -> Term {
        switch draws.below(4) {
        case 0: term
        case 1: term.next
        default: Term(number())
        }
    }

    private mutating func index(near probe: TabletProbe?) -> LogIndex {
        guard let probe, coin() else { return LogIndex(number()) }
        return LogIndex(probe.last.rawValue + draws.below(3))
    }
}
