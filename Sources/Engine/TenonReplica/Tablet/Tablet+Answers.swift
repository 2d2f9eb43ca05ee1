import TenonCore
import TenonRaft
import TenonWaiting
package import TenonWire

/// Answers to requests, and refusals of requests that this replica cannot serve.
extension Tablet {
    /// Returns an answer that takes little memory, or cannot wait for it: an outcome or a refusal.
    func answer(_ waiter: RequestWaiter, _ answer: Answer, into output: inout TabletOutput) {
        // The gate decides whether the client has memory for an outcome with values.
        let hasValues = answer.outcomeValueBytes > 0
        if hasValues { output.replies.hasOutcomeValues = true }
        let isEncodedHere = output.worker != nil && !hasValues
        let frame = isEncodedHere ? output.replies.encode(answer, to: waiter) : nil
        output.replies.add(answer, to: waiter, frame: frame)
    }

    /// The size from which an undelivered answer counts, in bytes. The smaller answers of one visit
    /// are too few to matter.
    private static let countedBytesMin = 1_024

    /// Returns the data that a read has found. Until its delivery, the data counts as memory of the
    /// client, so that the later reads of this visit see it (Rule Q7).
    ///
    /// - Parameter frame: the encoded answer, if a worker has prepared it.
    func answer(
        _ read: inout PendingRead, with data: Answer, frame: Range<Int>? = nil,
        into output: inout TabletOutput
    ) {
        let bytes = frame?.count ?? data.valueBytes
        if bytes >= Tablet.countedBytesMin, read.waiter.client.isOpen,
            !isPlanted(.undeliveredAnswersUncounted)
        {
            let client = read.waiter.client
            client.countLoading(upTo: bytes, for: &read.waiter)
        }
        output.replies.add(data, to: read.waiter, frame: frame)
    }

    /// The refusal of a request that only a serving leader can answer.
    package var notServing: Refusal {
        if let problem {
            return Refusal(.unavailable, "this replica is quarantined: \(problem)")
        }
        if isWitness, raft.role == .leader { return witnessLeads }
        let leader = leaderNode
        return leader == NodeID(0)
            ? Refusal(
                .unavailable, "tablet \(id) has no leader at the moment",
                retryAfterMilliseconds: 50)
            : Refusal(.notLeader, "node \(leader) leads tablet \(id)", leader: leader)
    }

    /// The refusal of a request whose entry could not be proposed.
    var notProposed: Refusal {
        guard servesAsLeader else { return notServing }
        return Refusal(
            .unavailable, "tablet \(id) takes no entry at the moment",
            retryAfterMilliseconds: 50)
    }

    /// Refuses all waiting requests, because this replica no longer leads or no longer serves.
    /// Another leader may still commit the proposed writes, so their outcome is unknown.
    func refuseAll(_ refusal: Refusal, into output: inout TabletOutput) {
        var unknown = refusal
        unknown.isOutcomeUnknown = true
        for proposal in proposals.removeAll() {
            for waiter in proposal.waiters {
                answer(waiter, .refusal(unknown), into: &output)
            }
        }
        refusePending(refusal, into: &output)
    }

    /// Refuses all reads, and all writes that are not proposed, because the key range has changed.
    /// None of them has run, so the clients may send them to the right tablet.
    func refuseMisrouted(into output: inout TabletOutput) {
        refusePending(
            Refusal(.staleDescriptor, "tablet \(id) was split or merged: ask for the directory"),
            into: &output)
    }

    /// Refuses all reads, and the writes that were not proposed. None of these requests has run.
    private func refusePending(_ refusal: Refusal, into output: inout TabletOutput) {
        for waiter in pending.removeAll() { answer(waiter, .refusal(refusal), into: &output) }
        for write in transactions.queue.remove(where: { _ in true }) {
            answer(write.waiter, .refusal(refusal), into: &output)
        }
        for read in reads.removeAll() { answer(read.waiter, .refusal(refusal), into: &output) }
    }
}
