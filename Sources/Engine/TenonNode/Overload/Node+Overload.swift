package import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// Carries out the decisions of ``RequestAdmission``.
extension Node {
    /// Whether a request may run now. Otherwise, the request waits or has been refused.
    func takeTurn(
        for request: Request, on tablet: Tablet, _ waiter: inout RequestWaiter, now: Instant
    ) -> Bool {
        let tenant = waiter.kind == .scan ? tablet.tenant(of: request) : request.header.keyspace
        if admission.start(request, of: tenant, for: &waiter, now: now) { return true }
        let (client, excess) = (
            waiter.connection, admission.enqueue(request, of: tenant, waiter, now: now)
        )
        if let excess { refuse(request, waiter, excess) } else { reached(.requestQueued) }
        client.streak.noteExcess(now: now)
        if let excess, let pause = client.streak.beginPause(wait: excess.wait, now: now) {
            effects.clientsToPause.append((client.id, pause))
        }
        return false
    }

    private func refuse(
        _ request: Request, _ waiter: RequestWaiter, _ excess: RequestAdmission.Excess
    ) {
        if case .write(let command) = request.body, Command.isPrepare(command) {
            tablets.peek(request.header.tablet)?.noteRefusal(of: command)
        }
        reached(.excessRefused)
        if excess.isOverRate { reached(.quotaRefused) }
        monitor.requests.countExcess(of: waiter, isOverRate: excess.isOverRate)
        answer(waiter, .refusal(excess.refusal))
    }

    /// Passes the waiting requests whose turn has come to their tablets. Each request is routed
    /// again, because its tablet may have changed.
    func startQueuedRequests(now: Instant) {
        guard admission.hasWaiting else { return }
        for (var queued, ticket) in admission.takeStartable(now: now) {
            guard queued.begin(with: ticket, now: now) else {
                refuse(queued.request, queued.waiter, .init(wait: .zero, isOverRate: false))
                continue
            }
            dispatch(queued.request, &queued.waiter, now: now)
        }
    }

    /// Returns a refusal if a write adds data to a full keyspace (Rule Q3), or if its principal has
    /// used its share of the sessions (Rule Q6).
    func quotaRefusal(
        of command: Bytes, _ session: Session?, on tablet: Tablet, for waiter: RequestWaiter,
        now: Instant
    ) -> Refusal? {
        if tablet.machine.hasCrowdedSessions, tablet.raft.role == .leader, let session,
            let refusal = tablet.sessionShares.refusal(
                of: session, by: waiter.principal, tablet.machine, now: now)
        {
            return refusal
        }
        guard admission.quotas.limitsBytes, tablet.raft.role == .leader else { return nil }
        return admission.quotaRefusal(
            of: command, in: tablet.record.keyspace, by: waiter.connection.caller)
    }

    /// Returns a refusal for a tablet that has over an equal part of the exceeded replica memory
    /// (Rule Q7). A write per second passes, because only writes end sessions.
    func memoryRefusal(on tablet: Tablet, now: Instant) -> Refusal? {
        let bytes = monitor.census.figures(of: tablet.id)?.replicaMemoryBytes ?? 0
        guard bytes > configuration.replicaMemoryBytes / tablets.count,
            !tablet.record.keyspace.isSystem, !isPlanted(.memoryExcessIgnored)
        else { return nil }
        guard now < tablet.logShare.nextWriteOverBudget else {
            tablet.logShare.nextWriteOverBudget = now + .seconds(1)
            return nil
        }
        return Refusal(
            .overloaded,
            "\(configuration.name) has used its memory budget: delete data, raise --memory-bytes, "
                + "or add nodes", retryAfterMilliseconds: 500)
    }

    /// Returns a refusal if a client may not get a status or a directory now.
    func surveyRefusal(of body: RequestBody, for client: ClientConnection, now: Instant) -> Refusal?
    {
        guard client.takesAnswers else { return Node.answersUnread }
        // The estimated work, in microseconds.
        let work =
            if case .describe = body { 10 + cluster.directory.tablets.count / 4 } else {
                50 + tablets.count * 2
            }
        return admission.surveyRefusal(costing: .microseconds(work), by: client.caller, now: now)
    }

    // MARK: Upkeep

    /// Refuses late requests, reports this node's use of the quotas, and paces the snapshots.
    func runOverloadRound(now: Instant) {
        let lag = heartbeats.roundTrips.lag(toMajorityOf: heartbeats.peers.count + 1)
        for (queued, excess) in admission.runUpkeep(now: now, lag: lag) {
            refuse(queued.request, queued.waiter, excess)
        }
        let use = admission.reportUse(now: now) {
            tablets.peek($0)?.sizeForQuota
        }
        for piece in use.pieces {
            for link in peers.links { tell(.quotaUse(piece), to: link.node) }
        }
        for id in admission.takeTabletsToFlush(now: now) {
            guard let tablet = tablets.peek(id), tablet.servesAsLeader else { continue }
            tablet.storeWork.wantFlush()
            tablets.touch(tablet)
            wantTurn()
        }
        let work = SnapshotPace.Work(
            events: Int(monitor.requests.operations) + log.status.syncs,
            logBytes: log.status.bytesWritten)
        snapshots.pace.note(admission.pressure, work, now: now)
    }
}

extension Tablet {
    /// Returns the keyspace whose share and rate a read uses. A watch that must search the store
    /// counts as a scan.
    fileprivate func tenant(of request: Request) -> KeyspaceID {
        switch request.body {
        case .backup: RequestAdmission.streams
        case .watch(let watch)
        where watch.after ?? .zero >= reads.watches.recent?.start ?? machine.lastVersion:
            RequestAdmission.streams
        default: request.header.keyspace
        }
    }

    /// The live data of this tablet; nil unless this replica leads.
    fileprivate var sizeForQuota: QuotaUse.Size? {
        guard servesAsLeader, problem == nil, !isWitness else { return nil }
        // After a split, the tables also hold the keys of the other tablet.
        let own = store.bytesOnDisk(from: machine.bounds.lower, upTo: machine.bounds.upper)
        let bytes = min(store.status.garbage.liveBytes, own + store.memtableBytes)
        return QuotaUse.Size(tablet: id, generation: generation, bytes: UInt64(bytes))
    }
}

/// Flow control of answers to clients.
///
/// The node counts the unread answers of each connection in bytes (``ClientMemory``). Above a
/// bound, reads wait in their connection until the client has read other answers.
extension Node {
    /// Notes that the server still holds `bytes` of answers, because the client's socket takes no
    /// more. The server reports this after the output of a turn, and again when the client has
    /// read.
    package func clientUnread(_ connection: ConnectionID, bytes: Int, now: Instant) {
        clients[connection]?.unread(bytes, now: now)
    }

    static let answersUnread = Refusal(
        .overloaded, "this connection has too many unread answers: read them first",
        retryAfterMilliseconds: 100)

    private static let deadlinePassed = Refusal(
        .deadlinePassed, "the client read its other answers only after the deadline")

    private static let tabletChanged = Refusal(
        .staleDescriptor, "the tablet changed while the client read its other answers")

    /// Returns held reads to their tablets, if their clients have read other answers meanwhile.
    func requeueHeldReads(now: Instant) {
        for held in clients.memory.takeHeldReads() {
            let waiter = held.read.waiter
            guard let tablet = scheduleTablet(held.tablet.id), tablet === held.tablet,
                tablet.generation == held.generation, tablet.problem == nil
            else {
                answer(waiter, .refusal(Node.tabletChanged))
                continue
            }
            guard held.read.deadline >= now else {
                answer(waiter, .refusal(Node.deadlinePassed))
                continue
            }
            tablet.reads.enqueue(held.read)
        }
    }

    /// Time without progress after which a client is disconnected, if other clients need the
    /// memory.
    private static let stalledClientTimeout = TimeSpan.seconds(5)

    /// Time without progress after which a client is disconnected in any case.
    private static let deafClientTimeout = TimeSpan.seconds(30)

    /// Disconnects the clients that make no progress. They have less time if the answers of all
    /// clients have reached their bound.
    func closeStalledClients(now: Instant) {
        guard clients.memory.answerBytes > 0 else { return }
        let isFull = clients.memory.isFull
        let timeout = isFull ? Node.stalledClientTimeout : Node.deafClientTimeout
        let stalled = clients.all { $0.unreadBytes > 0 && now.since($0.lastProgress) >= timeout }
        for client in stalled {
            reached(.stalledClientClosed)
            let reason = "it has read next to nothing for \(timeout.wholeMilliseconds / 1_000) s"
            let shortage = ", and the answers of all clients are at their bound"
            effects.clientsToClose.append((client.id, isFull ? reason + shortage : reason))
        }
    }
}
