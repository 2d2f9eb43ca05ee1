import TenonCore
import TenonKV
import TenonLog
import TenonRaft
import TenonStore
import TenonWire

/// A request that has passed the access rules, and waits in the ``Admission``.
struct QueuedRequest {
    var request: Request
    var waiter: RequestWaiter
}

/// Connects the ``Admission``, the ``QuotaLedger`` and the ``SnapshotPace`` with the node.
extension Node {
    /// Whether a request may run now. Otherwise, the request waits or has been refused.
    func takeTurn(for request: Request, _ waiter: inout RequestWaiter, now: Instant) -> Bool {
        let keyspace = request.header.keyspace
        guard !waiter.ticket.isHeld, !keyspace.isSystem, let cost = request.body.admissionCost,
            !isPlanted(.admissionOff)
        else { return true }
        let (client, memory) = (waiter.connection, clients.memory)
        let flow = memory.admission.flow(
            of: client.caller.principal.name, on: client.id, in: keyspace,
            isWrite: waiter.kind.isWrite)
        if let ticket = memory.admission.start(cost, in: flow, now: now) {
            waiter.ticket = ticket
            return true
        }
        let excess = memory.admission.enqueue(
            QueuedRequest(request: request, waiter: waiter), cost: cost, in: flow,
            timeout: .milliseconds(Int(request.header.timeoutMilliseconds)), now: now)
        if let excess { refuse(waiter, excess) } else { reached(.requestQueued) }
        client.streak.noteExcess(now: now)
        if let excess, let pause = client.streak.beginPause(wait: excess.wait, now: now) {
            effects.clientsToPause.append((client.id, pause))
        }
        return false
    }

    private func refuse(_ waiter: RequestWaiter, _ excess: Admission<QueuedRequest>.Excess) {
        reached(.excessRefused)
        if excess.isOverRate { reached(.quotaRefused) }
        monitor.requests.countExcess(of: waiter, isOverRate: excess.isOverRate)
        let refusal = Refusal(
            .overloaded,
            excess.isOverRate
                ? "the keyspace is over its --max-rate: send less, or raise the quota"
                : "the node's queue is full: send less, or add nodes",
            retryAfterMilliseconds: UInt32(clamping: excess.wait.wholeMilliseconds + 1))
        answer(waiter, .refusal(refusal))
    }

    /// Passes the waiting requests whose turn has come to their tablets. Each request is routed
    /// again, because its tablet may have changed.
    func startQueuedRequests(now: Instant) {
        guard clients.memory.admission.hasWaiting else { return }
        for (var queued, ticket) in clients.memory.admission.takeStartable(now: now) {
            queued.waiter.ticket = ticket
            let waited = UInt32(clamping: now.since(queued.waiter.arrivedAt).wholeMilliseconds)
            guard waited < queued.request.header.timeoutMilliseconds,
                queued.waiter.connection.isOpen
            else {
                refuse(queued.waiter, .init(wait: .zero, isOverRate: false))
                continue
            }
            queued.request.header.timeoutMilliseconds -= waited
            dispatch(queued.request, &queued.waiter, now: now)
        }
    }

    /// Returns a refusal if a write adds data to a full keyspace; nil otherwise (Rule Q3).
    func quotaRefusal(of command: Bytes, on tablet: Tablet) -> Refusal? {
        guard clients.quotas.limitsBytes, tablet.raft.role == .leader,
            let refusal = clients.quotas.refusal(in: tablet.record.keyspace)
        else { return nil }
        var reader = ByteReader(command)
        guard let operation = (try? Command(from: &reader))?.operation else { return nil }
        return switch QuotaReserve.need(of: operation) {
        case .nothing: nil
        case .reserve: clients.quotas.hasReserve(in: tablet.record.keyspace) ? nil : refusal
        case .quota: refusal
        }
    }

    // MARK: Upkeep

    /// Takes up the quotas of a new copy of the directory.
    func adoptQuotas() {
        clients.quotas.adopt(cluster.directory)
        let keyspaces = cluster.directory.keyspaces.map {
            (id: $0.id, weight: Int($0.quota.weight), interval: clients.quotas.interval(of: $0.id))
        }
        clients.memory.admission.adopt(keyspaces, now: monitor.requests.now)
    }

    /// Refuses late requests, reports this node's use of the quotas, and paces the snapshots.
    func runOverloadRound(now: Instant) {
        let memory = clients.memory
        for (queued, excess) in memory.admission.runUpkeep(now: now) {
            refuse(queued.waiter, excess)
        }
        let use = clients.quotas.report(on: memory.admission, now: now) {
            tablets.peek($0)?.sizeForQuota
        }
        for piece in use.pieces {
            for link in peers.links { tell(.quotaUse(piece), to: link.node) }
        }
        for id in clients.quotas.takeTabletsToFlush(now: now) {
            guard let tablet = tablets.peek(id), tablet.servesAsLeader else { continue }
            tablet.storeWork.wantFlush()
            tablets.touch(tablet)
            wantTurn()
        }
        let running = memory.admission.runningCost
        let isFull = memory.admission.hasWaiting && running >= memory.admission.windowSize / 2
        snapshots.pace.note(
            isFull ? .full : running >= Node.busyCost ? .busy : nil,
            logBytes: UInt64(log.status.bytesWritten), now: now)
    }

    /// The cost of the running requests from which snapshots yield.
    private static let busyCost = 64

    /// Adds the state of the queues and the quotas to a reading.
    func addOverload(to metrics: inout NodeMetrics) {
        metrics.admissionWindow = clients.memory.admission.windowSize
        metrics.admissionRunning = clients.memory.admission.runningCost
        metrics.snapshotChunksPaced = snapshots.pace.pacedChunks
        for place in metrics.keyspaces.indices {
            guard let id = metrics.keyspaces[place].id else { continue }
            metrics.keyspaces[place].queued = clients.memory.admission.waitingCount(in: id)
            metrics.keyspaces[place].quotaBytes = clients.quotas.bytes(of: id)
        }
    }
}

extension Tablet {
    /// The live data of this tablet; nil unless this replica leads.
    fileprivate var sizeForQuota: QuotaUse.Size? {
        guard servesAsLeader, problem == nil, !isWitness else { return nil }
        // After a split, the tables also hold the keys of the other tablet.
        let own = store.bytesOnDisk(from: machine.bounds.lower, upTo: machine.bounds.upper)
        let bytes = min(store.status.garbage.liveBytes, own + store.memtableBytes)
        return QuotaUse.Size(tablet: id, generation: generation, bytes: UInt64(bytes))
    }
}

extension RequestBody {
    /// The estimated work, in units of a small put; nil for a request that never waits for a turn.
    var admissionCost: Int? {
        let extra: Int
        switch self {
        case .get, .lifetime: return 1
        case .write(let command):
            // The size shows the steps without decoding. An addition has 29 bytes and its key.
            let hasSteps = command.count >= 256 && RequestKind(self) == .txn
            extra = command.count / 4_096 + (hasSteps ? min(64, command.count / 24) : 0)
        // Reads cost as much as in the turn of their tablet (``PendingRead/cost``).
        case .getMany(let keys, _, _): extra = max(0, keys.count - 1)
        case .scan(let scan): extra = max(0, scan.limit) / 16
        default: return nil
        }
        return min(AdmissionTicket.costMax, 1 + extra)
    }
}
