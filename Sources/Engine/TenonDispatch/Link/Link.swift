package import TenonCore
internal import TenonWire

/// One of the client's paths to a node, as a state machine. `ClientLoop` owns the socket.
///
/// ```
/// idle ── openIfNeeded ──▶ connecting ── connected ──▶ greeting ── welcomed ──▶ ready
///                           ▲     │                       │                       │
///             openIfNeeded, │     └──────── failed ───────┴───────────────────────┘
///           after the pause │                  │
///                           └───── resting ◀───┘
/// ```
package struct Link {
    /// The state of the connection.
    enum State: Hashable {
        case idle
        /// `ClientLoop` opens a socket.
        case connecting(since: Instant)
        /// The client has sent its ``ClientHello``, and waits for the node's ``ServerWelcome``.
        case greeting(since: Instant)
        case ready
        /// The last connection failed. The client opens no new connection before `until`.
        case resting(until: Instant)
    }

    /// The reaction to a node that owes answers and is silent.
    enum Silence: Hashable {
        case none
        /// Look for other paths and nodes, because the connection is slow to open.
        case bypass
        /// Ask the node for a sign of life.
        case ping
        /// Move the node's calls to other nodes, but keep the connection open.
        case suspect
        /// Move the calls that went to the suspected node because no other node was usable.
        case reclaim
        /// Close the connection.
        case abandon
    }

    /// The silence bounds after which a node without a welcome is suspected. Behind a near proxy,
    /// a far node needs three round trips for its welcome.
    private static let boundsOfGreeting = 6
    /// The silence bounds after which the client gives up a TLS handshake.
    private static let boundsOfHandshake = 25
    /// The refused connections after which a firewall is as likely as an ended process.
    private static let refusalsBeforeTunnel = 6
    /// The pauses after a failed tunnel. Each attempt costs a healthy node a handshake.
    private static let tunnelPauses = PausePolicy(
        shortest: .milliseconds(200), longest: .seconds(1))

    /// The address to connect to. For a tunnel, this is the address of the entry.
    package private(set) var endpoint: HostAndPort
    /// Whether another node, the *entry*, carries the connection.
    let isTunnel: Bool
    /// Whether the program has named the endpoint.
    let isGiven: Bool
    /// The node that lists the endpoint in the directory, or the target of a tunnel. Nil for other
    /// endpoints, such as a load balancer.
    var owner: NodeID?
    /// The number of the node, from the directory or from the node's welcome; nil before both.
    private(set) var node: NodeID?
    /// Whether the node is in the newest directory, and its calls use this link.
    var isChosen = false
    /// Whether the node joined after the client's first directory, and has never welcomed the
    /// client.
    var isNew = false
    /// The state of the connection. Only the methods of this type change it.
    private(set) var state = State.idle
    /// Identifies the current connection. The client ignores events of earlier connections, which
    /// have other numbers.
    package private(set) var incarnation = 0
    /// The reason of the last failure; empty when the link is ready.
    package private(set) var problem = ""
    /// Whether any connection of this link was welcomed.
    private(set) var wasWelcomed = false
    /// Whether a tunnel can begin at the endpoint.
    private(set) var offersTunnels = false
    /// Whether the node of the present connection accepts a ``RequestBatch``.
    private var offersBatches = false
    private var offersTransactionBatches = false
    /// Judges the open connection.
    var watch = SilenceWatch()
    /// The bytes to send. `ClientLoop` takes them at the end of each turn.
    var outbox = Outbox()
    /// Splits the received bytes into frames.
    var decoder = FrameDecoder()
    private var failures = 0
    /// The node's reason to close the connection, from its `goodbye` frame.
    private var goodbye: Goodbye?
    /// The certificate of the node on this connection; nil without TLS, and before the handshake.
    var credential: Credential?
    /// Whether the last connection ended because one end refused the other's certificate.
    var isDenied = false
    /// Whether the last connection ended because the node belongs to another cluster.
    private(set) var isOfOtherCluster = false
    /// Whether a connection was silent or slow to open since the last welcome.
    private var wasSilent = false
    /// Whether the link is being opened because another link does not answer.
    private var isDetour = false
    /// The time that the socket needed to connect, which is at least one round trip.
    private var connectSpan = TimeSpan.zero
    /// The number of times that the present greeting has caused a suspicion.
    private var suspicions = 0

    init(endpoint: HostAndPort, isGiven: Bool = false) {
        (self.endpoint, self.isGiven, isTunnel) = (endpoint, isGiven, false)
    }

    init(tunnelTo target: NodeID, through entry: HostAndPort) {
        (endpoint, isGiven, isTunnel) = (entry, false, true)
        (owner, node) = (target, target)
    }

    /// The node to which the entry must carry the connection; nil for a direct link.
    package var tunnelTarget: NodeID? { isTunnel ? owner : nil }

    /// Whether ``Dispatch/socketHolds(_:on:at:)`` must run before the next wake.
    package var needsSocketReport: Bool { watch.isPinged }

    /// Whether the node owes answers but is silent. The client has moved its calls to other nodes,
    /// and ignores refusals that name this node as leader.
    var isSuspected: Bool { watch.suspectedSince != nil || suspicions > 0 }

    /// Whether the link is open, and its node counts as alive.
    var isAnswering: Bool { if case .ready = state { !isSuspected } else { false } }

    /// Whether a call on this link would probably wait in vain.
    var isDoubtful: Bool { isSuspected || wasSilent || isDetour }

    /// Whether the link answers, or has not failed yet.
    var isPromising: Bool { !isDoubtful && failures == 0 }

    /// Whether the socket may end at another host than the node's.
    var mayHaveProxy: Bool { isTunnel || owner != node }

    /// Whether a tunnel to this link's node would only burden other nodes: the node answers, is
    /// busy with handshakes, or has probably just ended, because its address refuses connections.
    var makesTunnelNeedless: Bool {
        guard !isAnswering, !mayHaveProxy else { return isAnswering }
        if case .greeting = state, failures == 0 { return !isSuspected }
        return wasWelcomed && !wasSilent && (1..<Link.refusalsBeforeTunnel).contains(failures)
    }

    /// Sets the node that the link leads to. Behind a load balancer, each connection has another.
    mutating func assign(to node: NodeID?) {
        if node != self.node { (self.node, isChosen) = (node, false) }
    }

    /// Whether a welcome or a directory has named the node of the link.
    var isOfKnownNode: Bool { node != nil || owner != nil }

    /// Forgets the node, because the client has left its cluster. Unless the program has named the
    /// endpoint, the link stays closed until a directory lists the endpoint again.
    mutating func disown() {
        node = nil
        owner = nil
        isChosen = false
        isNew = false
        if !isGiven, state != .ready, !isOpening { state = .resting(until: .distantFuture) }
    }

    /// Gives the link to a node that lists its endpoint.
    mutating func own(by node: NodeID) {
        owner = node
        if state == .resting(until: .distantFuture) { state = .idle }
    }

    /// Sets the entry of a tunnel. After a failure, the next entry has its turn.
    mutating func enter(atOneOf entries: [HostAndPort], _ random: inout SeededGenerator) {
        guard !entries.isEmpty else { return }
        let last = failures > 0 ? entries.firstIndex(of: endpoint) : nil
        let place = last ?? Int(random.below(UInt64(entries.count)))
        endpoint = entries[(place + 1) % entries.count]
    }

    /// Whether the link accepts calls now, because the link is open or can be opened.
    func isUsable(at now: Instant) -> Bool {
        if case .resting(let until) = state { return now >= until }
        return true
    }

    /// Lets a link that pauses after a failure open again at once. A node that has just welcomed
    /// the client keeps its pause, because it might drop each connection.
    mutating func endPause() {
        if case .resting = state, failures > 1 || !wasWelcomed { state = .resting(until: .zero) }
    }

    /// Starts to open the link for a call. Returns whether `ClientLoop` must open a socket.
    mutating func openIfNeeded(asDetour isDetour: Bool, at now: Instant) -> Bool {
        switch state {
        case .connecting, .greeting, .ready: return false
        case .resting(let until) where now < until: return false
        case .idle, .resting:
            state = .connecting(since: now)
            self.isDetour = isDetour
            incarnation += 1
            return true
        }
    }

    /// Writes the preface and the hello into the outbox, after the socket has opened.
    mutating func connected(_ hello: ClientHello, at now: Instant) {
        guard case .connecting(let since) = state else { return }
        connectSpan = now.since(since)
        watch.asked(at: now)
        state = .greeting(since: now)
        outbox.frames.raw(Preface.client)
        outbox.frames.frame(.clientHello) { writer in hello.encode(to: &writer) }
    }

    /// Marks the link as ready, after the client has accepted the node's welcome.
    mutating func welcomed(_ welcome: ServerWelcome, at now: Instant) {
        state = .ready
        assign(to: welcome.node)
        watch.answered(at: now)
        offersTunnels = welcome.offersTunnels && !isTunnel
        offersBatches = welcome.offersBatches
        offersTransactionBatches = welcome.offersTransactionBatches
        (wasWelcomed, wasSilent, isDetour, suspicions) = (true, false, false, 0)
        failures = 0
        problem = ""
        isOfOtherCluster = false
        isDenied = false
        isNew = false
    }

    /// Stores the reason that a node gives before it closes the connection.
    mutating func said(_ goodbye: Goodbye) { self.goodbye = goodbye }

    /// Whether the node has refused the certificate, and is about to close the connection.
    package var hasDenial: Bool { goodbye?.isDenial ?? false }

    /// Closes the link after a failure, drops the bytes in the outbox, and starts a pause.
    mutating func failed(
        _ problem: String, at now: Instant, pausing policy: PausePolicy,
        _ random: inout SeededGenerator
    ) {
        self.problem = goodbye?.reason ?? problem
        isDenied = hasDenial
        isOfOtherCluster = goodbye?.isOfOtherCluster ?? false
        wasSilent = wasSilent || isSuspected
        close()
        let pauses = isTunnel ? Link.tunnelPauses : policy
        state = .resting(until: now + pauses.pause(after: failures, &random))
        failures += 1
    }

    /// Forgets the present connection.
    mutating func close() {
        state = .idle
        incarnation += 1
        (credential, goodbye, isDetour, suspicions) = (nil, nil, false, 0)
        (outbox, decoder, watch) = (Outbox(), FrameDecoder(), SilenceWatch())
        if let owner { assign(to: owner) }
    }

    /// Returns the reaction to the node's silence. `owesAnswers` states whether a call waits for an
    /// answer on this connection.
    mutating func checkSilence(owesAnswers: Bool, at now: Instant, bound: TimeSpan, usesTLS: Bool)
        -> Silence
    {
        let waited: TimeSpan
        switch state {
        case .idle, .resting: return .none
        case .ready:
            return watch.check(
                owesAnswers: owesAnswers, mayHaveProxy: mayHaveProxy, boundMin: bound, at: now)
        case .connecting(let since): waited = now.since(since)
        case .greeting(let since):
            // A tunnel has two handshakes, and the entry's own connection.
            let paths = isTunnel ? 2 : 1
            waited = now.since(min(now, since + connectSpan * 2))
            if waited >= bound * Link.boundsOfHandshake { return .abandon }
            if waited >= bound * (Link.boundsOfGreeting * paths * (suspicions + 1)) {
                suspicions += 1
                // The handshake may wait behind many others. A new connection would lose its place.
                return usesTLS ? .suspect : .abandon
            }
        }
        guard !wasSilent, waited >= bound * 5 / 4 else { return .none }
        wasSilent = true
        return .bypass
    }
}

extension Link {
    /// Whether the node of the present connection accepts batches of this kind.
    func offers(_ kind: RequestBatch.Kind) -> Bool {
        offersBatches && (kind != .transactions || offersTransactionBatches)
    }
}
