package import TenonCore
package import TenonNodeLoop
import TenonNodeSettings
package import TenonWaiting
package import TenonWire

/// The clients of a node: their connections, their rights, and their turns.
///
///     request ─▶ memory ─▶ access ─▶ admission ─▶ the node's tablets
///                              │        └─▶ waits for its turn, or is refused
///     answer ◀── audit log ◀───┘
///
/// The gate knows no tablet. Every request that has begun gets one answer through its
/// ``RequestWaiter``, which frees the request's memory and its place in the admission.
package final class RequestGate {
    /// The cluster and the epoch that this node shows to clients.
    package typealias Identity = (cluster: ClusterID?, epoch: Epoch)

    private let loop: NodeLoop
    private let configuration: NodeConfiguration
    let clients: ClientTable
    package let memory: ClientMemory
    package let access: AccessCheck
    package let admission: RequestAdmission
    package let meter: RequestMeter
    package let sampler = LoadSampler()

    /// Creates a gate without connections.
    package init(_ loop: NodeLoop, access: AccessCheck) {
        self.loop = loop
        configuration = loop.configuration
        self.access = access
        clients = ClientTable(configuration)
        memory = clients.memory
        admission = RequestAdmission(
            waitMax: configuration.queueWait, windowMin: configuration.admissionWindowMin)
        meter = RequestMeter(slowBound: configuration.slowBound)
    }

    // MARK: Connections

    /// Returns an open connection; nil if it is closed.
    package subscript(id: ConnectionID) -> ClientConnection? { clients[id] }

    /// The oldest protocol version that a client uses; 0 without clients.
    package var oldestProtocol: UInt16 {
        clients.all(where: { !$0.isDismissed }).map(\.version).min() ?? 0
    }

    /// Adds a connection. Answers its hello with a welcome, or with a goodbye.
    package func open(
        _ id: ConnectionID, hello: ClientHello, as credential: Credential, at identity: Identity,
        now: Instant
    ) {
        let client = ClientConnection(
            ClientAccount(id: id, as: credential, memory: memory, meter: meter), now: now)
        client.version = hello.versions.agreed(with: configuration.clientProtocols) ?? 0
        clients.insert(client)
        loop.counters.clientConnections = UInt64(clients.count)
        if let reason = refusal(of: hello, identity) { return dismiss(client, reason) }
        access.recordLogin(of: client.caller)
        welcome(client, identity, now: now)
    }

    private func refusal(of hello: ClientHello, _ identity: Identity) -> String? {
        guard hello.versions.agreed(with: configuration.clientProtocols) != nil else {
            return "no common protocol version: this node speaks "
                + "\(configuration.clientProtocols.oldest) to "
                + "\(configuration.clientProtocols.newest)"
        }
        guard hello.followsMerges else {
            return "the client is too old for tenon \(Release.version), because its scans would "
                + "repeat keys after a merge of tablets: build it with a newer TenonClient"
        }
        // The client of the partner chooses its side by the welcome.
        if hello.cluster != .none, hello.cluster == access.copy.side?.pairing.partner { return nil }
        if let cluster = identity.cluster, hello.cluster != .none, hello.cluster != cluster {
            return Goodbye.otherCluster(cluster, than: hello.cluster).reason
        }
        if hello.epoch > identity.epoch, !isPlanted(.epochFenceOff) {
            return "this node is in epoch \(identity.epoch), which a recovery ended "
                + "(now \(hello.epoch)): connect to another node"
        }
        return nil
    }

    /// Tells a client the cluster, its time and its term.
    package func welcome(_ client: ClientConnection, _ identity: Identity, now: Instant) {
        let time = loop.clock.agreed.timeForClients(at: now).map { Timestamp($0) }
        client.isTimeTold = time != nil
        var welcome = ServerWelcome(
            version: client.version, cluster: identity.cluster ?? .none, node: loop.id,
            epoch: identity.epoch, clusterTime: time ?? .zero)
        welcome.offersTunnels = true
        welcome.offersBatches = true
        welcome.offersTransactionBatches = true
        welcome.term = access.copy.side?.pairing.term ?? 0
        welcome.partner = access.copy.side?.pairing.partner ?? .none
        client.toldTerm = welcome.term
        touch(client, client.send(.serverWelcome) { welcome.encode(to: &$0) })
    }

    /// Sends the cluster's time to clients that connected before this node knew the time.
    package func tellTime(at identity: Identity, now: Instant) {
        for client in clients.all(where: { !$0.isTimeTold && !$0.isDismissed }) {
            welcome(client, identity, now: now)
        }
    }

    /// Sends a goodbye, and closes the connection at the end of the turn.
    package func dismiss(_ client: ClientConnection, _ reason: String) {
        touch(client, client.dismiss(reason))
        loop.effects.clientsToClose.append((client.id, reason))
    }

    /// Removes a connection that was closed.
    package func close(_ id: ConnectionID) {
        clients.remove(id)
        loop.counters.clientConnections = UInt64(clients.count)
    }

    /// Time without progress after which a client is disconnected, if other clients need the
    /// memory.
    private static let stalledClientTimeout = TimeSpan.seconds(5)

    /// Time without progress after which a client is disconnected in any case.
    private static let deafClientTimeout = TimeSpan.seconds(30)

    /// Disconnects the clients that make no progress. They have less time if the answers of all
    /// clients have reached their bound.
    package func closeStalledClients(now: Instant) {
        guard clients.memory.answerBytes > 0 else { return }
        let isFull = clients.memory.isFull
        let timeout = isFull ? Self.stalledClientTimeout : Self.deafClientTimeout
        let stalled = clients.all { $0.unreadBytes > 0 && now.since($0.lastProgress) >= timeout }
        for client in stalled {
            reached(.stalledClientClosed)
            let reason = "it has read next to nothing for \(timeout.wholeMilliseconds / 1_000) s"
            let shortage = ", and the answers of all clients are at their bound"
            loop.effects.clientsToClose.append((client.id, isFull ? reason + shortage : reason))
        }
    }

    // MARK: Requests

    /// Whether a connection may add `count` requests of `bytes` to those that wait for an answer.
    package func hasMemory(for count: Int, bytes: Int, of client: ClientConnection) -> Bool {
        client.account.waiting + count <= configuration.requestsPerConnectionMax
            && client.account.admitsRequest(of: bytes)
    }

    /// The gate's decision about a request that asks for its turn.
    package enum Turn {
        case now
        case queued
        /// The gate has answered the request.
        case refused
    }

    /// Starts, queues or refuses a request (Rules Q1, Q2).
    ///
    /// - Parameter tenant: the keyspace whose share and rate the request uses.
    package func awaitTurn(
        for request: Request, of tenant: KeyspaceID, _ waiter: inout RequestWaiter, now: Instant
    ) -> Turn {
        if admission.start(request, of: tenant, for: &waiter, now: now) { return .now }
        let client = clients[waiter.client.id]
        let excess = admission.enqueue(request, of: tenant, waiter, now: now)
        if let excess { refuse(waiter, excess) } else { reached(.requestQueued) }
        client?.streak.noteExcess(now: now)
        guard let excess else { return .queued }
        if let client, let pause = client.streak.beginPause(wait: excess.wait, now: now) {
            loop.effects.clientsToPause.append((client.id, pause))
        }
        return .refused
    }

    /// Calls `start` with each waiting request whose turn has come, or `refused` if its client no
    /// longer waits.
    package func startQueued(
        now: Instant, refused: (Request) -> Void, start: (QueuedRequest) -> Void
    ) {
        for (var queued, ticket) in admission.takeStartable(now: now) {
            guard queued.begin(with: ticket, now: now) else {
                refused(queued.request)
                refuse(queued.waiter, .init(wait: .zero, isOverRate: false))
                continue
            }
            start(queued)
        }
    }

    /// Refuses the requests that have waited too long, and calls `refused` with each.
    ///
    /// - Parameter lag: the round trip to a majority, which lengthens each write.
    package func refuseLate(now: Instant, lag: TimeSpan, refused: (Request) -> Void) {
        for (queued, excess) in admission.runUpkeep(now: now, lag: lag) {
            refused(queued.request)
            refuse(queued.waiter, excess)
        }
    }

    private func refuse(_ waiter: RequestWaiter, _ excess: RequestAdmission.Excess) {
        reached(.excessRefused)
        if excess.isOverRate { reached(.quotaRefused) }
        meter.countExcess(of: waiter, isOverRate: excess.isOverRate)
        answer(waiter, .refusal(excess.refusal))
    }

    // MARK: Answers

    /// Delivers the replies of a replica.
    package func deliver(_ replies: borrowing Replies) {
        for entry in replies.applied { meter.count(entry) }
        if !replies.conflicts.isEmpty { sampler.count(replies.conflicts) }
        for ticket in replies.freedTickets { admission.finish(ticket, isServed: false) }

        // Most answers go to the same client as the answer before them.
        var client: ClientConnection?
        let frames = replies.frames.count == 0 ? nil : Bytes(replies.frames.bytes)
        let answers = replies.answers
        let span = answers.span
        for index in span.indices { deliver(span[index], in: frames, lastClient: &client) }
        for read in replies.held { hold(read) }
    }

    private func deliver(
        _ reply: borrowing Replies.Reply, in frames: Bytes?,
        lastClient client: inout ClientConnection?
    ) {
        if client?.account !== reply.waiter.client { client = clients[reply.waiter.client.id] }
        if let frame = reply.frame, let frames {
            end(reply.waiter, with: reply.answer, on: client) { $0.send(frame: frames[frame]) }
        } else {
            answer(reply.waiter, reply.answer, on: client)
        }
    }

    /// Answers a request, unless the answer must wait for the audit log.
    package func answer(_ waiter: RequestWaiter, _ answer: Answer) {
        self.answer(waiter, answer, on: clients[waiter.client.id])
    }

    /// - Parameter client: nil if the connection is closed.
    private func answer(_ waiter: RequestWaiter, _ answer: Answer, on client: ClientConnection?) {
        if waiter.isBatch {
            // A document is the common answer of a batch. A refusal goes to each of its requests.
            guard case .document(let body) = answer else {
                for single in waiter.singles { send(answer, to: single, on: client) }
                return
            }
            end(waiter, with: answer, on: client) { $0.send(.answerBatch) { $0.raw(body) } }
        } else if let followUp = waiter.followUp {
            if let due = followUp.finish(waiter, answer) { send(due, to: waiter, on: client) }
        } else {
            send(answer, to: waiter, on: client)
        }
    }

    private func send(_ answer: Answer, to waiter: RequestWaiter, on client: ClientConnection?) {
        end(waiter, with: answer, on: client) { $0.send(answer, to: waiter) }
    }

    /// Frees the memory and the place of a request, lets `send` append its answer, and counts it.
    @inline(__always)
    private func end(
        _ waiter: RequestWaiter, with answer: Answer, on client: ClientConnection?,
        send: (ClientConnection) -> Bool
    ) {
        waiter.client.ended(waiter)
        if waiter.ticket.isHeld {
            let isServed = if case .refusal = answer { false } else { true }
            admission.finish(waiter.ticket, isServed: isServed)
        }
        guard let client else { return meter.answered(waiter, with: answer, bytes: 0) }
        let before = client.outputBytes
        touch(client, send(client))
        meter.answered(waiter, with: answer, bytes: client.outputBytes - before)
    }

    /// Keeps a read until its client has read other answers. If the client is gone, the read ends.
    private func hold(_ read: HeldRead) {
        guard let client = clients[read.waiter.client.id] else {
            read.waiter.followUp?.abandon()
            return
        }
        reached(.readHeldForClient)
        if !client.holdsReads { clients.add(holding: client) }
        client.hold(read)
    }

    /// Whether a held read can be served now.
    package var canServeHeldReads: Bool { clients.canServeHeldReads }

    /// Removes and returns the next held reads that can be served now.
    package func takeHeldReads() -> [HeldRead] { clients.takeHeldReads() }

    private func touch(_ client: ClientConnection, _ isFirst: Bool) {
        if isFirst { clients.touch(client) }
    }

    /// Sends the answers that waited for the audit log, and passes all output to the server.
    package func endTurn(now: Instant) {
        while let (waiter, held) = access.audit.takeAnswer(now: now) { answer(waiter, held) }
        access.continueAudit(now: now)
        loop.effects.clientOutput = clients.takeOutput()
    }
}
