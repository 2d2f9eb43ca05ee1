import TenonCore
import TenonRaft
import TenonRequestGate
package import TenonWire

/// Answers to requests, and refusals of requests that this replica cannot serve.
extension Tablet {
    func answer(
        _ waiter: RequestWaiter, _ answer: Answer, into output: inout TabletOutput
    ) {
        if let deferred = output.deferred { return deferred.add(answer, to: waiter) }
        if waiter.connection.answer(waiter, answer) {
            output.touched.append(waiter.connection)
        }
    }

    /// Sends an answer that a worker may have encoded as `frame`.
    func answer(
        _ waiter: RequestWaiter, _ answer: Answer, framed frame: Bytes?,
        into output: inout TabletOutput
    ) {
        guard let frame else { return self.answer(waiter, answer, into: &output) }
        if waiter.connection.send(frame: frame, of: answer, to: waiter) {
            output.touched.append(waiter.connection)
        }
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
    package func refuseAll(_ refusal: Refusal, into output: inout TabletOutput) {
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
