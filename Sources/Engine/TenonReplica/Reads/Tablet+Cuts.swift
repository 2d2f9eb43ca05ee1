import TenonCore
import TenonKV
import TenonNodeBase
import TenonRaft
import TenonRequestGate
import TenonWire

/// A tablet's part in the search for one instant of keys in several tablets (Rule S16).
///
/// `CutSearch` in TenonDispatch has the protocol and its proof. A tablet answers at once, unless a
/// probe asks for a pause. Such a probe waits for the writes that the pause has come too late for.
extension Tablet {
    /// The longest pause for a search. It must outlast the probes and the checks of all tablets.
    private var searchPauseMax: TimeSpan { .seconds(1) + raft.roundTrips.longestLag * 4 }

    /// Begins to keep the recent changes, if the request itself causes entries before its check.
    func expect(_ request: CutRequest, now: Instant) {
        let addsEntry = request.since != nil && request.at ?? .zero > machine.lastVersion
        guard addsEntry || request.pause != nil else { return }
        reads.watches.requested(at: now, lastVersion: machine.lastVersion)
    }

    /// Answers a probe or a check, or lets a probe with a pause wait.
    func serve(_ request: CutRequest, of read: inout PendingRead, into output: inout TabletOutput) {
        let bounds = machine.bounds
        guard request.keys.allSatisfy(bounds.contains),
            request.ranges.allSatisfy({ $0.clipped(to: bounds) == $0 })
        else { return answer(read.waiter, .refusal(Refusal(ReadError.outsideTablet)), into: &output) }
        guard let age = checkAge(of: read, into: &output) else { return }
        let keys = LockRequest(reads: request.keys, writes: [], scanned: request.ranges)
        if let pause = request.pause {
            if request.since != nil {
                endPause(of: .search(pause.id))
            } else if awaitsEarlierWrites(&read, of: keys, during: pause) {
                return
            }
        }
        let lowest = machine.lowestVote(against: keys)
        let version = lowest?.previous ?? machine.lastVersion
        var result = CutAnswer(
            point: ReadPoint(tablet: id, version: version, age: age),
            isSteady: lowest == nil && request.since.map { isUnchanged(keys, since: $0) } ?? true,
            floor: machine.readFloor)
        if request.staleness != .none, request.at == nil { result.partners = transactions.partners }
        if let held = request.at, request.heldPage != nil {
            holdHistory(
                at: held, until: request.heldPage, insteadOf: request.releasedPage,
                for: read.waiter.connection.id, into: &output)
        }
        answer(read.waiter, .document(result.encoded()), into: &output)
    }

    private func isUnchanged(_ keys: LockRequest, since version: Timestamp) -> Bool {
        guard version < machine.lastVersion else { return true }
        // Without the recent changes, each entry counts as a change. The next check will have them.
        reads.watches.requested(at: times.lastTurn, lastVersion: machine.lastVersion)
        return reads.watches.recent?.mayHaveChanged(keys, after: version) == false
    }

    /// Begins the pause of a probe, and queues the probe until no earlier write can change its keys.
    ///
    /// - Returns: false if the probe is to be answered now, also because it has no pause any more.
    private func awaitsEarlierWrites(
        _ read: inout PendingRead, of keys: LockRequest, during pause: CutRequest.Pause
    ) -> Bool {
        let owner = WritePauses.Owner.search(pause.id)
        if read.logWaitsLeft == nil {
            let span = min(.milliseconds(Int(pause.milliseconds)), searchPauseMax)
            guard beginPause(of: owner, for: keys, lasting: span) else { return false }
            // Accepted writes that are not in the log yet most likely are after the first wait.
            read.logWaitsLeft = pending.acceptedBytes > 0 || !pending.held.isEmpty ? 2 : 1
        }
        guard transactions.pauses.contains(owner) else { return false }
        if let left = read.logWaitsLeft, left > 0, raft.lastPosition.index > machine.appliedIndex {
            read.logWaitsLeft = left - 1
            read.notBefore = raft.lastPosition.index
            reads.enqueue(read)
            return true
        }
        read.logWaitsLeft = 0
        let open = machine.locks.holders(against: keys).sorted()
        guard !open.isEmpty else { return false }
        // Their other prepares may wait behind the pauses of the same search.
        for id in open { transactions.lead?.votes.demandVotes(for: id) }
        reads.awaitLocks(read)
        return true
    }
}
