package import TenonCore
import TenonKV
package import TenonNodeBase
import TenonRaft
package import TenonRequestGate
import TenonStore
package import TenonWire

/// The checks and the requests of clients. Their output waits until the replica's next visit.
extension Tablet {
    /// Returns a refusal if the client has routed the request by an outdated descriptor of the
    /// tablet; nil otherwise.
    package func routingRefusal(of header: RequestHeader) -> Refusal? {
        guard header.generation == generation else {
            return Refusal(
                .staleDescriptor, "tablet \(id) is of generation \(generation)")
        }
        guard !machine.refusesClients else { return Tablet.beingMerged }
        guard header.keyspace == record.keyspace || id == .directory else {
            return Refusal(
                .staleDescriptor,
                "tablet \(id) is of keyspace \(record.keyspace)")
        }
        return nil
    }

    /// The gate of the keyspace, by the node's copy of the directory (Rule D2).
    package var keyspaceGate: KeyspaceGate { settings.gate }

    /// Whether the sessions of this leader are so many that each principal has a share (Rule Q6).
    package var sharesSessions: Bool { machine.hasCrowdedSessions && raft.role == .leader }

    /// Returns a refusal if a principal has used its share of the sessions; nil otherwise.
    package func sessionRefusal(of session: Session?, by waiter: RequestWaiter, now: Instant)
        -> Refusal?
    {
        guard sharesSessions, let session else { return nil }
        return sessionShares.refusal(of: session, by: waiter.principal, machine, now: now)
    }

    /// Returns the keyspace whose share and rate a read uses. A watch that must search the store
    /// counts as a scan.
    package func tenant(of request: Request) -> KeyspaceID {
        switch request.body {
        case .backup: RequestAdmission.streams
        case .watch(let watch)
        where watch.after ?? .zero >= reads.watches.recent?.start ?? machine.lastVersion:
            RequestAdmission.streams
        default: request.header.keyspace
        }
    }

    /// The live data of this tablet; nil unless this replica leads.
    package var sizeForQuota: QuotaUse.Size? {
        guard servesAsLeader, problem == nil, !isWitness else { return nil }
        // After a split, the tables also hold the keys of the other tablet.
        let own = store.bytesOnDisk(from: machine.bounds.lower, upTo: machine.bounds.upper)
        let bytes = min(store.status.garbage.liveBytes, own + store.memtableBytes)
        return QuotaUse.Size(tablet: id, generation: generation, bytes: UInt64(bytes))
    }

    /// Counts requests for the rate in the status.
    package func countRequests(_ count: Int, now: Instant) { tally.countRequests(count, now: now) }

    /// Answers a request that does not enter the replica.
    package func answer(_ waiter: RequestWaiter, _ answer: Answer) {
        self.answer(waiter, answer, into: &requestOutput)
    }

    /// Takes a read that has passed the checks of the node.
    package func submit(
        _ question: PendingRead.Question, _ staleness: Staleness, for waiter: RequestWaiter,
        deadline: Instant, now: Instant
    ) {
        precondition(waiter.tablet == id, "tablet \(id) got a read for \(waiter.tablet)")
        read(PendingRead(waiter, question, staleness, deadline), now: now, into: &requestOutput)
    }

    /// Orders all replicas to compute a digest of their content (Rule S5).
    package func orderContentDigest(for waiter: RequestWaiter) {
        answer(waiter, proposeUpkeep(.contentDigest) == nil ? .refusal(notProposed) : .done)
    }

    /// Hands the leadership to `node`, at the request of a client.
    package func transferLeadership(to node: NodeID, for waiter: RequestWaiter, now: Instant) {
        guard servesAsLeader else {
            return answer(waiter, .refusal(notServing))
        }
        guard let target = raft.membership.incoming.first(where: { $0.node == node }) else {
            let refusal = Refusal(.invalid, "node \(node) has no voter of tablet \(id)")
            return answer(waiter, .refusal(refusal))
        }
        do {
            try raft.transferLeadership(to: target.replica, now: now)
            answer(waiter, .done)
        } catch {
            answer(
                waiter,
                .refusal(
                    Refusal(
                        .unavailable,
                        "node \(node) cannot take over tablet \(id): \(error)",
                        retryAfterMilliseconds: 50)))
        }
    }
}
