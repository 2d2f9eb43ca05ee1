import TenonCore
import TenonKV
import TenonRaft
import TenonWaiting
import TenonWire

/// A tablet's part in the search for one instant of keys in several tablets (Rule S16).
///
/// `CutSearch` in TenonDispatch has the protocol and its proof. Checks, and probes that accept any
/// age, never wait for a transaction. Other probes wait for the transactions that are open at their
/// arrival, or that their pause has come too late for. So a transaction that stays open stops the
/// search, which would otherwise pause the writes of healthy tablets again and again.
extension Tablet {
    /// Begins to keep the recent changes, if a check itself causes an entry.
    func expect(_ request: CutRequest, now: Instant) {
        guard request.since != nil, request.at ?? .zero > machine.lastVersion else { return }
        reads.watches.requested(at: now, lastVersion: machine.lastVersion)
    }

    /// Answers a probe or a check, or lets a probe wait.
    func serve(_ request: CutRequest, of read: inout PendingRead, into output: inout TabletOutput) {
        let bounds = machine.bounds
        guard request.keys.allSatisfy(bounds.contains),
            request.ranges.allSatisfy({ $0.clipped(to: bounds) == $0 })
        else {
            return answer(read.waiter, .refusal(Refusal(ReadError.outsideTablet)), into: &output)
        }
        guard let age = checkAge(of: read, into: &output) else { return }
        let keys = LockRequest(reads: request.keys, writes: [], scanned: request.ranges)
        if request.since == nil, request.staleness == .none {
            if let pause = request.pause, awaitsPause(pause, of: keys, &read) { return }
            if awaitsTransactions(on: keys, &read, during: request.pause) { return }
        }
        // The client of an open transaction may know of its commit, above the last version.
        if case .within = request.staleness, request.at == nil, !isPlanted(.readPassesLock),
            awaitsTransactions(on: keys, &read, during: nil)
        {
            return
        }
        var result = state(of: keys, at: request.staleness, age: age)
        if let since = request.since {
            result.isSteady = result.isSteady && isUnchanged(keys, since: since, request.pause)
            if let pause = request.pause { endPause(of: pause.owner) }
        }
        if request.staleness != .none, request.at == nil { result.partners = transactions.partners }
        if let held = request.at, request.heldPage != nil {
            holdHistory(
                at: held, until: request.heldPage, insteadOf: request.releasedPage,
                for: read.waiter.client.id, into: &output)
        }
        answer(read.waiter, .document(result.encoded()), into: &output)
    }

    private func state(of keys: LockRequest, at staleness: Staleness, age: ReadAge) -> CutAnswer {
        let lowest = machine.lowestVote(against: keys)
        var point = ReadPoint(tablet: id, version: machine.lastVersion, age: age)
        // The age is that of the last version, so a bound for the age allows no older one.
        if let lowest, staleness == .none || staleness == .any {
            let age = staleness == .any ? .unknown : age
            point = ReadPoint(tablet: id, version: lowest.previous, age: age)
        }
        var state = CutAnswer(point: point, isSteady: lowest == nil, floor: machine.readFloor)
        state.hasLeader = raft.leader != nil
        return state
    }

    private func isUnchanged(
        _ keys: LockRequest, since version: Timestamp, _ pause: CutRequest.Pause?
    ) -> Bool {
        guard version < machine.lastVersion else { return true }
        // The writes of other keys can displace all recent changes, however long the pause is.
        if let pause, hasValidPauses,
            transactions.pauses.isUnchanged(keys, of: pause.owner, since: version)
        {
            return true
        }
        // Without the recent changes, each entry counts as a change. The next check will have them.
        reads.watches.requested(at: times.lastTurn, lastVersion: machine.lastVersion)
        return reads.watches.recent?.mayHaveChanged(keys, after: version) == false
    }

    /// Queues a probe until its pause has begun, and the earlier writes are applied. Returns
    /// whether the probe waits.
    private func awaitsPause(
        _ pause: CutRequest.Pause, of keys: LockRequest, _ read: inout PendingRead
    ) -> Bool {
        if read.logWaitsLeft == nil {
            guard !transactions.pauses.mustWait(pause.owner, now: times.lastTurn) else {
                reads.awaitLocks(read)
                return true
            }
            beginPause(of: pause.owner, for: keys, lasting: .milliseconds(Int(pause.milliseconds)))
            // Accepted writes that are not in the log yet most likely are after the first wait.
            read.logWaitsLeft = pending.acceptedBytes > 0 ? 2 : 1
        }
        guard let left = read.logWaitsLeft, left > 0, transactions.pauses.contains(pause.owner),
            raft.lastPosition.index > machine.appliedIndex
        else {
            read.logWaitsLeft = 0
            return false
        }
        read.logWaitsLeft = left - 1
        read.notBefore = raft.lastPosition.index
        reads.enqueue(read)
        return true
    }

    /// Queues a probe until the earlier transactions have ended. Returns whether the probe waits.
    private func awaitsTransactions(
        on keys: LockRequest, _ read: inout PendingRead, during pause: CutRequest.Pause?
    ) -> Bool {
        guard let lowest = machine.lowestVote(against: keys) else { return false }
        if let pause, transactions.pauses.contains(pause.owner) {
            read.lockWait = nil
            // Their other prepares may wait behind the pauses of the same search.
            for id in machine.locks.holders(against: keys).sorted() {
                transactions.lead?.votes.demandVotes(for: id)
            }
        }
        let closedSince = raft.closedSince(applied: machine.appliedIndex)
        let wait = read.lockWait ?? LockWait(metAt: machine.lastVersion, closedSince: closedSince)
        guard lowest <= wait.metAt else { return false }
        read.lockWait = wait
        reads.awaitLocks(read)
        return true
    }
}

extension CutRequest.Pause {
    fileprivate var owner: WritePauses.Owner { .search(search, number: number) }
}
