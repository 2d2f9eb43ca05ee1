import TenonCore
import TenonKV
import TenonLog
import TenonNodeLoop
import TenonRaft
import TenonWire

extension Tablet {
    /// The largest number of commands, plus keys that commands read, that one turn applies: 5 to 10
    /// ms of work (Rule S9). The last entry may exceed this bound.
    static let commandsAppliedPerTurn = 4_096

    /// Does the work that Raft returns.
    func takeReadies(now: Instant, into output: inout TabletOutput) {
        while raft.hasReady { take(raft.takeReady(), into: &output) }
        proposals.note(durable: raft.durableIndex, commit: raft.commit, now: now)
        continueRestore(into: &output)
    }

    /// An estimate of the commands and look-ups that a worker could do now.
    var dueWork: Int {
        guard problem == nil, !isWitness, !applying.isPaused else { return 0 }
        let last = raft.role == .leader ? raft.commit : min(raft.commit, raft.durableIndex)
        return applying.commandCount(through: last) + reads.cost(through: last)
    }

    func take(_ ready: Ready, into output: inout TabletOutput) {
        queueRecords(of: ready, into: &output)
        if output.messages.isEmpty {
            output.messages = ready.messages
        } else {
            output.messages += ready.messages
        }
        if let round = ready.sharedRound { output.sharedRound = round }
        // A quarantined replica applies no entries, so the queue does not keep them.
        if problem == nil, !ready.committed.isEmpty { applying.append(ready.committed) }
        if !ready.entries.isEmpty { fetchAhead(ready.entries, into: &output) }
        if !ready.committed.isEmpty { fetchAhead(ready.committed, into: &output) }
        for read in ready.confirmedReads {
            guard let since = reads.confirm(read.token, index: read.index) else { continue }
            raft.noteClosed(read.index, since: since)
        }
        for token in ready.rejectedReads { reject(token, into: &output) }
        for follower in ready.snapshotsWanted { output.snapshotsWanted.append((id, follower)) }
        if let change = ready.roleChange { changeRole(change, into: &output) }
    }

    private func queueRecords(of ready: Ready, into output: inout TabletOutput) {
        guard let ticket = ready.ticket else { return }
        if let reset = ready.logReset {
            output.records.append(
                .reset(tablet: id, replica: replica, at: reset.index, term: reset.term))
        }
        if !ready.repaired.isEmpty {
            output.records.append(
                .repaired(tablet: id, replica: replica, entries: ready.repaired))
        }
        if let hardState = ready.hardState {
            output.records.append(.hardState(tablet: id, replica: replica, hardState))
        }
        if !ready.entries.isEmpty {
            if ready.entries.contains(where: { $0.kind != .commands }) { agenda.hasChores = true }
            output.records.append(
                .entries(tablet: id, replica: replica, entries: ready.entries))
        }
        output.tickets.append((id, .persisted(ticket)))
    }

    private static let readQueueFull = Refusal(
        .overloaded, "too many reads wait for the other replicas: try again later",
        retryAfterMilliseconds: 20)

    private func reject(_ token: ReadToken, into output: inout TabletOutput) {
        let refusal = raft.role == .leader && problem == nil ? Tablet.readQueueFull : notServing
        for read in reads.removeReads(for: token) {
            answer(read.waiter, .refusal(refusal), into: &output)
        }
    }

    private func changeRole(_ change: RoleChange, into output: inout TabletOutput) {
        let leader = change.leader.flatMap { node(of: $0) }.map { "node \($0)" } ?? "nobody"
        let (event, text): (Notice.Event, String) =
            change.role == .leader
            ? (.leaderElected, "this node is the leader in term \(change.term)")
            : (.roleChanged, "\(change.role) in term \(change.term), led by \(leader)")
        output.notices.append(Notice(.info, event, tablet: id, "tablet \(id): \(text)"))
        output.isReportDue = true
        agenda.hasChores = true
        if change.role == .candidate { tally.elections += 1 }
        if change.role != .leader {
            split.proposed = nil
            refuseAll(notServing, into: &output)
        }
    }
}
