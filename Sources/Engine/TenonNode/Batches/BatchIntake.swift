import TenonCore
import TenonKV
import TenonRaft
import TenonWire

/// Starts all requests of a batch with one route, one admission and one waiter (Rule Q8).
///
/// The intake never refuses, queues or records a request. If one request may need that, the node
/// handles the batch as single requests.
struct BatchIntake {
    let batch: RequestBatch
    let client: ClientConnection
    let node: Node
    let now: Instant

    /// Starts all requests, or returns false and starts none.
    func start() -> Bool {
        let (header, members) = (batch.header, batch.members)
        let bytes = members.countedBytes
        guard client.waiting + members.count <= node.configuration.requestsPerConnectionMax,
            client.admitsRequest(of: bytes), !header.trace.exists,
            node.admitsUnrecorded(batch, of: client.caller) || isPlanted(.batchSkipsRules),
            let tablet = scheduleLeader(),
            batch.kind == .gets || preparePuts(on: tablet),
            let ticket = node.admission.start(batch, of: client)
        else { return false }
        var waiter = client.began(members[0].id, count: members.count, bytes: bytes, now: now)
        (waiter.members, waiter.ticket) = (members, ticket)
        waiter.rulesVersion = node.access.copy.rules.version
        client.meter.began(batch.request(of: members[0]), &waiter)
        node.monitor.counters.requests += UInt64(members.count)
        tablet.tally.countRequests(members.count, now: now)
        if node.configuration.balanceAboveRate > 0 { node.loads.count(batch, on: tablet, now: now) }
        if batch.kind == .puts {
            node.allowance.accept(members.payloadBytes)
            tablet.gather(batch, for: waiter, now: now)
        } else {
            let timeout = members.reduce(TimeSpan.zero) { max($0, $1.timeout) }
            tablet.read(
                PendingRead(waiter, .batch(batch.body), .none, now + timeout), now: now,
                into: &tablet.requestOutput)
        }
        return true
    }

    /// Returns the tablet if the route is right, and this node serves the tablet as its leader.
    private func scheduleLeader() -> Tablet? {
        guard case .none = node.refusal(of: batch.header),
            let tablet = node.scheduleTablet(batch.header.tablet), tablet.servesAsLeader,
            case .none = node.routingRefusal(of: batch.header, for: tablet),
            case .none = tablet.settings.gate.refusal
        else { return nil }
        return tablet
    }

    /// Returns whether all puts can enter the tablet's next entry at once.
    private func preparePuts(on tablet: Tablet) -> Bool {
        let (bytes, bounds) = (batch.members.payloadBytes, tablet.machine.bounds)
        guard !node.allowance.isShort(node.log), !node.allowance.shortage.isShort,
            !node.allowance.memory.isOverBudget, tablet.raft.logSpace == .here,
            node.hasShare(for: bytes, of: tablet), !tablet.machine.hasCrowdedSessions,
            !node.admission.isFull(batch.header.keyspace), tablet.takesWritesAtOnce
        else { return false }
        for member in batch.members {
            let command = batch.body[member.payload]
            guard let checked = try? StateMachine.validate(command, bounds: bounds),
                checked.keysRead.isEmpty, case .none = checked.logicVersion
            else { return false }
        }
        if tablet.pending.draft.accepts(batch) { return true }
        tablet.closeEntry(at: tablet.times.agreed, into: &tablet.requestOutput)
        return tablet.pending.draft.accepts(batch)
    }
}
