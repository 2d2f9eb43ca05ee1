package import TenonCore
import TenonKV
import TenonRaft
package import TenonWire

extension Node {
    /// Adds a client connection. Answers the client's hello with a welcome, or with a goodbye if
    /// this node refuses the client.
    package func clientOpened(
        _ connection: ConnectionID, hello: ClientHello, as credential: Credential, now: Instant
    ) {
        let client = ClientConnection(
            id: connection, as: credential, memory: clients.memory, admission: admission,
            meter: monitor.requests, now: now)
        client.version = hello.versions.agreed(with: configuration.clientProtocols) ?? 0
        client.followsMerges = hello.followsMerges
        clients.insert(client)
        monitor.metrics.connectionsOpened += 1
        counters.clientConnections = UInt64(clients.count)
        if let reason = refusal(of: hello) {
            return dismiss(client, reason)
        }
        recordLogin(of: client.caller)
        welcome(client, now: now)
    }

    private func welcome(_ client: ClientConnection, now: Instant) {
        let time = clock.agreed.timeForClients(at: now).map { Timestamp($0) }
        client.isTimeTold = time != nil
        var welcome = ServerWelcome(
            version: client.version, cluster: formation.cluster ?? .none, node: id,
            epoch: identity.epoch, clusterTime: time ?? .zero)
        welcome.offersTunnels = client.followsMerges
        welcome.offersBatches = client.followsMerges
        touch(client, client.send(.serverWelcome) { welcome.encode(to: &$0) })
    }

    /// Whether `member` is another member of the cluster, and answers this node.
    package func carriesTunnels(to member: NodeID, now: Instant) -> Bool {
        cluster.directory.node(member) != nil && isFresh(member, now: now)
    }

    /// Sends the cluster's time to clients that connected before this node knew the time.
    func tellClientsTime(now: Instant) {
        for client in clients.all(where: { !$0.isTimeTold && !$0.isDismissed }) {
            welcome(client, now: now)
        }
    }

    private func refusal(of hello: ClientHello) -> String? {
        guard hello.versions.agreed(with: configuration.clientProtocols) != nil else {
            return "no common protocol version: this node speaks "
                + "\(configuration.clientProtocols.oldest) to "
                + "\(configuration.clientProtocols.newest)"
        }
        if let cluster = formation.cluster, hello.cluster != .none, hello.cluster != cluster {
            return "this is cluster \(cluster), not \(hello.cluster): check the endpoints"
        }
        if hello.epoch > identity.epoch, !isPlanted(.epochFenceOff) {
            return "this node is in epoch \(identity.epoch), which a recovery ended "
                + "(now \(hello.epoch)): connect to another node"
        }
        return nil
    }

    /// Removes a client connection that was closed.
    package func clientClosed(_ connection: ConnectionID) {
        clients.remove(connection)
        counters.clientConnections = UInt64(clients.count)
    }

    private func touch(_ client: ClientConnection, _ isFirst: Bool) {
        if isFirst { clients.touch([client]) }
    }

    /// Handles a request of a client. An unreadable request ends the connection, because the
    /// client's other requests may be wrong as well.
    package func received(
        _ frame: Frame, from connection: ConnectionID, signature: SignatureVerdict = .unchecked,
        now: Instant
    ) {
        guard let client = clients[connection], !client.isDismissed else { return }
        monitor.requests.now = now
        do {
            switch frame.kind {
            case .request:
                try begin(frame.id, bytes: frame.body.count, of: client, signature, now: now) {
                    try Request(from: frame.body)
                }
            case .requestBatch:
                let batch = try RequestBatch(from: frame.body)
                if BatchIntake(batch: batch, client: client, node: self, now: now).start() {
                    return
                }
                for member in batch.members {
                    begin(member.id, bytes: member.countedBytes, of: client, .unchecked, now: now) {
                        batch.request(of: member)
                    }
                }
            default:
                throw DecodingError.unknownKind(
                    field: "frame of a client", value: UInt64(frame.kind.rawValue))
            }
        } catch {
            dismiss(client, "malformed request: \(error)")
        }
    }

    /// Starts or refuses a single request. `decode` runs only if the client has memory for it.
    @inline(__always)
    private func begin(
        _ id: RequestID, bytes: Int, of client: ClientConnection, _ signature: SignatureVerdict,
        now: Instant, decode: () throws -> Request
    ) rethrows {
        monitor.counters.requests += 1
        let isAdmitted =
            client.waiting < configuration.requestsPerConnectionMax
            && client.admitsRequest(of: bytes)
        var waiter = client.began(id, bytes: isAdmitted ? bytes : 0, now: now)
        guard isAdmitted else { return answer(waiter, .refusal(Node.tooManyRequests)) }
        var request = try decode()
        monitor.requests.began(request, &waiter)
        do throws(Refusal) {
            try admit(&request, &waiter, signature, now: now)
        } catch {
            return answer(waiter, .refusal(error))
        }
        dispatch(request, &waiter, now: now)
    }

    /// Sends a goodbye, and closes the connection at the end of the turn.
    private func dismiss(_ client: ClientConnection, _ reason: String) {
        touch(client, client.dismiss(reason))
        effects.clientsToClose.append((client.id, reason))
    }

    private static let tooManyRequests = Refusal(
        .overloaded, "too many requests of this connection wait for an answer, or too many bytes",
        retryAfterMilliseconds: 20)

    func answer(_ waiter: RequestWaiter, _ answer: Answer) {
        touch(waiter.connection, waiter.connection.answer(waiter, answer))
    }

    /// Answers a request that has passed the access rules, or passes it to its tablet.
    func dispatch(_ request: Request, _ waiter: inout RequestWaiter, now: Instant) {
        switch request.body {
        case .describe, .status, .accessReport, .keys:
            if let refusal = surveyRefusal(of: request.body, for: waiter.connection, now: now) {
                return answer(waiter, .refusal(refusal))
            }
        default: break
        }
        switch request.body {
        case .describe: return answer(waiter, .directory(describe(for: waiter.connection.caller)))
        case .status:
            return answer(waiter, .status(status(for: waiter.connection.caller, now: now)))
        case .injectFault, .clearFaults: return answer(waiter, .refusal(Node.faultsDenied))
        case .security(.checkMasterKey): return answer(waiter, checkMasterKey())
        case .security: return answer(waiter, .refusal(Node.noCertificates))
        case .monitor:
            return answer(waiter, .refusal(Refusal(.invalid, "only a server keeps observations")))
        case .acceptClock: return answer(waiter, acceptClock(now: now))
        default: break
        }
        if let refusal = refusal(of: request.header) ?? refusal(needing: request.body.logicVersion)
        {
            return answer(waiter, .refusal(refusal))
        }
        if case .compact(let keyspace) = request.body {
            disk.reclaiming.purgeFully(tablets.all.filter { $0.record.keyspace == keyspace })
            return answer(waiter, .done)
        }
        guard let tablet = scheduleTablet(request.header.tablet) else {
            return answer(waiter, .refusal(missing(request.header.tablet)))
        }
        perform(request, on: tablet, &waiter, now: now, into: &tablet.requestOutput)
    }

    /// The answer to an order that injects or clears faults. A server with fault injection carries
    /// out such orders itself, and does not pass them to the node.
    private static let faultsDenied = Refusal(
        .denied,
        "fault injection is disabled on this node; to enable it for tests, start it with "
            + "`tenon serve --enable-fault-injection`")

    private static let noCertificates = Refusal(
        .invalid, "this node runs with --insecure, and has no certificates and no audit log")

    /// Returns a refusal if this node serves no request of the header's epoch; nil otherwise.
    func refusal(of header: RequestHeader) -> Refusal? {
        guard isFormed else {
            return Refusal(
                .unavailable, "the cluster is not formed yet: all its nodes must be up once",
                retryAfterMilliseconds: 100)
        }
        guard header.epoch == identity.epoch || isPlanted(.epochFenceOff) else {
            return Refusal(
                .wrongEpoch, "this node is in epoch \(identity.epoch), not \(header.epoch)")
        }
        return nil
    }

    private func missing(_ tablet: TabletID) -> Refusal {
        if let reason = replicas.damaged[tablet] {
            return Refusal(.unavailable, "tablet \(tablet) is quarantined here: \(reason)")
        }
        return Refusal(.staleDescriptor, "tablet \(tablet) is not here")
    }

    /// Returns a refusal if the client has routed the request by an outdated descriptor of the
    /// tablet; nil otherwise.
    func routingRefusal(of header: RequestHeader, for tablet: Tablet) -> Refusal? {
        guard header.generation == tablet.generation else {
            return Refusal(
                .staleDescriptor, "tablet \(tablet.id) is of generation \(tablet.generation)")
        }
        guard !tablet.machine.refusesClients else { return Tablet.beingMerged }
        guard header.keyspace == tablet.record.keyspace || tablet.id == .directory else {
            return Refusal(
                .staleDescriptor,
                "tablet \(tablet.id) is of keyspace \(tablet.record.keyspace)")
        }
        return nil
    }

    private func perform(
        _ request: Request, on tablet: Tablet, _ waiter: inout RequestWaiter, now: Instant,
        into output: inout TabletOutput
    ) {
        if let refusal = routingRefusal(of: request.header, for: tablet)
            ?? tablet.settings.gate.refusal(of: request, by: waiter.connection.caller)
            ?? keepBorders(of: tablet, for: request.body, of: waiter.connection, now: now)
        {
            return tablet.answer(waiter, .refusal(refusal), into: &output)
        }
        let isLeader = tablet.raft.role == .leader
        let staleness: Staleness = waiter.kind.isWrite ? .none : request.body.staleness
        let isStale = if case .none = staleness { false } else { true }
        // A request that the tablet will only redirect uses no quota.
        if isLeader || isStale, !takeTurn(for: request, on: tablet, &waiter, now: now) { return }
        tablet.tally.countRequests(1, now: now)
        // Stale reads would not follow the leadership to another node.
        if isLeader, !isStale, configuration.balanceAboveRate > 0 {
            loads.count(request.body, on: tablet, now: now)
        }
        let timeout = TimeSpan.milliseconds(Int(request.header.timeoutMilliseconds))
        switch request.body {
        case .accessReport:
            let refusal = refusalUnlessDirectoryIsLed(tablet)
            tablet.answer(
                waiter, refusal.map(Answer.refusal) ?? .document(accessReport().encoded()),
                into: &output)
        case .keys(let asked):
            let result = answer(asked, of: waiter.connection.caller, on: tablet, now: now)
            tablet.answer(waiter, result, into: &output)
        case .direct(let order): direct(order, on: tablet, waiter, into: &output)
        case .write(let command):
            write(command, on: tablet, waiter, now: now, timeout: timeout, into: &output)
        case .get(let key, let at, let staleness):
            tablet.read(
                PendingRead(waiter, .get(key, at: at), staleness, now + timeout), now: now,
                into: &output)
        case .lifetime(let key, let staleness):
            tablet.read(
                PendingRead(waiter, .lifetime(key), staleness, now + timeout), now: now,
                into: &output)
        case .getMany(let keys, let at, let staleness):
            tablet.read(
                PendingRead(waiter, .getMany(keys, at: at), staleness, now + timeout), now: now,
                into: &output)
        case .scan(let scan):
            tablet.read(
                PendingRead(waiter, .scan(scan), scan.staleness, now + timeout), now: now,
                into: &output)
        case .watch(let watch):
            tablet.read(
                PendingRead(waiter, .watch(watch), watch.staleness, now + timeout), now: now,
                into: &output)
        case .backup(let backup):
            tablet.read(
                PendingRead(waiter, .backup(backup), request.body.staleness, now + timeout),
                now: now, into: &output)
        case .transferLeadership(let node):
            transfer(tablet, to: node, waiter, now: now, into: &output)
        case .contentDigest:
            let isProposed = tablet.proposeUpkeep(.contentDigest) != nil
            tablet.answer(waiter, isProposed ? .done : .refusal(tablet.notProposed), into: &output)
        case .describe, .status, .injectFault, .clearFaults, .acceptClock, .security, .monitor,
            .compact:
            preconditionFailure("answered without a tablet")
        }
    }

    private func write(
        _ command: Bytes, on tablet: Tablet, _ waiter: RequestWaiter, now: Instant,
        timeout: TimeSpan, into output: inout TabletOutput
    ) {
        do {
            var checked = try StateMachine.validate(command, bounds: tablet.machine.bounds)
            var command = command
            if let terms = access.copy.safeguards(of: tablet.record.keyspace)?.terms,
                !terms.isEmpty,
                terms.isHeld || !isOfGateway(command, in: tablet.record.keyspace)
            {
                command = try checked.impose(terms, on: command)
            }
            let participants = checked.participants
            if let refusal = checked.logicVersion.flatMap({ refusal(needing: $0) })
                ?? tablet.adoptionRefusal(of: checked) ?? spaceRefusal(
                    of: command, on: tablet, now: now)
                ?? (participants.isEmpty ? nil : participantRefusal(of: participants, on: tablet))
            {
                if refusal.reason == .diskFull { tablet.noteRefusal(of: command) }
                return tablet.answer(waiter, .refusal(refusal), into: &output)
            }
            if let refusal = quotaRefusal(
                of: command, checked.session, on: tablet, for: waiter, now: now)
            {
                tablet.noteRefusal(of: command)
                reached(.quotaRefused)
                return tablet.answer(waiter, .refusal(refusal), into: &output)
            }
            allowance.accept(command.count)
            tablet.enter(
                ArrivingWrite(
                    command: command, keys: checked.keysRead, waiter: waiter,
                    deadline: now + timeout),
                now: now, into: &output)
        } catch {
            tablet.answer(waiter, .refusal(Refusal(error)), into: &output)
        }
    }

    /// Returns a refusal if this replica leads and the logs lack space for a write; nil otherwise.
    /// Deletes skip this check, because they free space (Rule L6).
    private func spaceRefusal(
        of command: Bytes, on tablet: Tablet, now: Instant
    ) -> Refusal? {
        guard tablet.raft.role == .leader, !Command.isDelete(command) else { return nil }
        // `noteLogSpace` visits all tablets, which takes too long for each write. So it runs only
        // after a change.
        if allowance.isShort(log) != allowance.shortage.isShort { noteLogSpace(now: now) }
        var space = tablet.raft.logSpace
        if space != .here || allowance.memory.isOverBudget {
            if Command.isTransactionWithoutValues(command) {
                space = .here
            } else if space == .here, let refusal = memoryRefusal(on: tablet, now: now) {
                return refusal
            }
        }
        switch space {
        case .here: return hasShare(for: command.count, of: tablet) ? nil : Tablet.overloaded
        case .elsewhere: return Node.spaceElsewhere
        case .nowhere: return tablet.noLogSpace
        }
    }

    private static let spaceElsewhere = Refusal(
        .unavailable, "the log of this node is full: a node that has room is about to lead",
        retryAfterMilliseconds: 50)

    private func transfer(
        _ tablet: Tablet, to node: NodeID, _ waiter: RequestWaiter, now: Instant,
        into output: inout TabletOutput
    ) {
        guard tablet.servesAsLeader else {
            return tablet.answer(waiter, .refusal(tablet.notServing), into: &output)
        }
        guard let target = tablet.raft.membership.incoming.first(where: { $0.node == node }) else {
            let refusal = Refusal(.invalid, "node \(node) has no voter of tablet \(tablet.id)")
            return tablet.answer(waiter, .refusal(refusal), into: &output)
        }
        do {
            try tablet.raft.transferLeadership(to: target.replica, now: now)
            tablet.answer(waiter, .done, into: &output)
        } catch {
            tablet.answer(
                waiter,
                .refusal(
                    Refusal(
                        .unavailable,
                        "node \(node) cannot take over tablet \(tablet.id): \(error)",
                        retryAfterMilliseconds: 50)),
                into: &output)
        }
    }
}
