package import TenonCore
import TenonKV
package import TenonPeerWire
import TenonRaft
import TenonStore
package import TenonWaiting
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
        case .backup: KeyspaceID.streams
        case .watch(let watch)
        where watch.after ?? .zero >= reads.watches.recent?.start ?? machine.lastVersion:
            KeyspaceID.streams
        default: request.header.keyspace
        }
    }

    /// Counts requests for the rate in the status.
    package func countRequests(_ count: Int, now: Instant) { tally.countRequests(count, now: now) }

    /// Takes a read that has passed the checks of the node.
    package func submit(
        _ question: PendingRead.Question, _ staleness: Staleness, for waiter: RequestWaiter,
        deadline: Instant, now: Instant
    ) {
        precondition(waiter.tablet == id, "tablet \(id) got a read for \(waiter.tablet)")
        read(PendingRead(waiter, question, staleness, deadline), now: now, into: &requestOutput)
    }

    /// Orders all replicas to compute a digest of their content (Rule S5).
    package func orderContentDigest() -> Answer {
        proposeUpkeep(.contentDigest) == nil ? .refusal(notProposed) : .done
    }

    /// Hands the leadership to `node`, at the request of a client.
    package func transferLeadership(to node: NodeID, isDryRun: Bool = false, now: Instant) -> Answer
    {
        guard servesAsLeader else { return .refusal(notServing) }
        guard let target = raft.membership.incoming.first(where: { $0.node == node }) else {
            return .refusal(Refusal(.invalid, "node \(node) has no voter of tablet \(id)"))
        }
        guard !isDryRun else { return .done }
        do throws(TransferError) {
            try raft.transferLeadership(to: target.replica, now: now)
            return .done
        } catch .alreadyLeader {
            // The client's directory can be old, or an earlier attempt has succeeded.
            return .done
        } catch {
            let text = "node \(node) cannot take over tablet \(id): \(error)"
            return .refusal(Refusal(.unavailable, text, retryAfterMilliseconds: 50))
        }
    }
}

/// The fact that the quotas need (Rule Q3).
extension TabletStatus {
    /// The live data of this tablet; nil unless this replica leads.
    package var sizeForQuota: QuotaUse.Size? {
        guard tablet.servesAsLeader, tablet.problem == nil, !tablet.isWitness else { return nil }
        // After a split, the tables also hold the keys of the other tablet.
        let own = tablet.store.bytesOnDisk(
            from: tablet.machine.bounds.lower, upTo: tablet.machine.bounds.upper)
        let bytes = min(tablet.store.status.garbage.liveBytes, own + tablet.store.memtableBytes)
        return QuotaUse.Size(tablet: tablet.id, generation: tablet.generation, bytes: UInt64(bytes))
    }
}
