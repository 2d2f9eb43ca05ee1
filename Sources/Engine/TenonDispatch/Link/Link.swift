internal import TenonCore
internal import TenonWire

/// The client's connection to one node, as a state machine. `ClientLoop` owns the socket.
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
        /// Ask the node for a sign of life.
        case ping
        /// Move the node's calls to other nodes, but keep the connection open.
        case suspect
        /// Move the calls that went to the suspected node because no other node was usable.
        case reclaim
        /// Close the connection.
        case abandon
    }

    /// The number of silence bounds after which the client closes a silent connection.
    static let silenceBoundsMax = 25

    /// The address of the node.
    package let endpoint: HostAndPort
    /// The number of the node, from the directory or from the node's welcome; nil before both.
    var node: NodeID?
    /// Whether the client's newest directory contains the node; false before the first directory.
    var isMember = false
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
    /// Whether the node owes answers but is silent. The client has moved its calls to other nodes,
    /// and ignores refusals that name this node as leader.
    private(set) var isSuspected = false
    /// The bytes to send. `ClientLoop` takes them at the end of each turn.
    var outbox = ByteWriter()
    /// Splits the received bytes into frames.
    var decoder = FrameDecoder()
    private var failures = 0
    /// The node's reason to close the connection, from its `goodbye` frame.
    private var goodbye: Goodbye?
    /// The certificate of the node on this connection; nil without TLS, and before the handshake.
    var credential: Credential?
    /// Whether the last connection ended because one end refused the other's certificate.
    var isDenied = false
    /// The start of the present wait for an answer to a ping; nil if no ping is unanswered.
    private var pingedSince: Instant?
    /// Whether the node got extra time during this silence, because the client itself was delayed.
    private var isExcused = false
    /// The start of the node's silence; nil if the node owes no answer.
    private var quietSince: Instant?

    init(endpoint: HostAndPort, node: NodeID? = nil) {
        self.endpoint = endpoint
        self.node = node
    }

    /// Whether the link accepts calls now, because the link is open or can be opened.
    func isUsable(at now: Instant) -> Bool {
        if case .resting(let until) = state { return now >= until }
        return true
    }

    /// Starts to open the link for a call. Returns whether `ClientLoop` must open a socket.
    mutating func openIfNeeded(at now: Instant) -> Bool {
        switch state {
        case .connecting, .greeting, .ready: return false
        case .resting(let until) where now < until: return false
        case .idle, .resting:
            state = .connecting(since: now)
            incarnation += 1
            return true
        }
    }

    /// Writes the preface and the hello into the outbox, after the socket has opened.
    mutating func connected(_ hello: ClientHello, at now: Instant) {
        guard case .connecting = state else { return }
        state = .greeting(since: now)
        outbox.raw(Preface.client)
        outbox.frame(.clientHello) { writer in hello.encode(to: &writer) }
    }

    /// Marks the link as ready, after the client has accepted the node's welcome.
    mutating func welcomed(by node: NodeID) {
        state = .ready
        self.node = node
        failures = 0
        problem = ""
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
        credential = nil
        goodbye = nil
        state = .resting(until: now + policy.pause(after: failures, &random))
        failures += 1
        incarnation += 1
        outbox = ByteWriter()
        decoder = FrameDecoder()
        quietSince = nil
        pingedSince = nil
        isExcused = false
        isSuspected = false
    }

    /// Notes that a request is in the outbox, so the node owes an answer.
    mutating func sent(at now: Instant) {
        if quietSince == nil { quietSince = now }
    }

    /// Notes that bytes have arrived, so the node is alive.
    mutating func heard(at now: Instant) {
        if quietSince != nil { quietSince = now }
        pingedSince = nil
        isExcused = false
        isSuspected = false
    }

    /// Gives the node a full silence bound again, because the client was delayed and may have read
    /// nothing. A node gets this extra time only once per silence. Otherwise, a client that is
    /// always delayed would never notice a dead node.
    mutating func excuse(at now: Instant) {
        guard pingedSince != nil, !isExcused else { return }
        isExcused = true
        pingedSince = now
    }

    /// Returns the reaction to the node's silence. `owesAnswers` states whether a call waits for an
    /// answer on this connection.
    mutating func checkSilence(owesAnswers: Bool, at now: Instant, bound: TimeSpan, usesTLS: Bool)
        -> Silence
    {
        switch state {
        case .connecting, .idle, .resting: return .none
        case .greeting(let since):
            guard now >= since + bound * 2 else { return .none }
            // The handshake may wait behind many others. A new connection would lose its place.
            guard usesTLS, now < since + bound * Link.silenceBoundsMax else { return .abandon }
            defer { isSuspected = true }
            return isSuspected ? .none : .suspect
        case .ready: break
        }
        guard owesAnswers || isSuspected || pingedSince != nil else {
            quietSince = nil
            return .none
        }
        guard let quietSince else {
            self.quietSince = now
            return .none
        }
        let quiet = now.since(quietSince)
        if quiet >= bound * Link.silenceBoundsMax, isSuspected { return .abandon }
        guard let pingedSince else {
            guard quiet >= bound else { return .none }
            self.pingedSince = now
            return .ping
        }
        guard now.since(pingedSince) >= bound else { return .none }
        self.pingedSince = now
        guard !isSuspected else { return owesAnswers ? .reclaim : .none }
        isSuspected = true
        return .suspect
    }
}
