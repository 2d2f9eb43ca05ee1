package import TenonCore
package import TenonDirectory
import TenonKV
import TenonNodeSettings
import TenonRaft
import TenonWaiting
import TenonWire

/// The refusals of a replica, and the proposal of its entries.
extension Tablet {
    static let overloaded = Refusal(
        .overloaded, "the tablet's queue is full", retryAfterMilliseconds: 20)

    static let readExpired = Refusal(
        .deadlinePassed,
        "the deadline passed while the read waited for a quorum, a log entry, a lock or the disk")

    static let diskFull = Refusal(
        .diskFull,
        "the disks of too many replicas are full: delete data and wait for the retention, or free "
            + "space on their disks; deletes and reads go on",
        retryAfterMilliseconds: 1_000)

    private static let flushesBehind = Refusal(
        .overloaded,
        "the logs of too many replicas are full, because their disks write tables too slowly: "
            + "write less, or use faster disks; deletes and reads go on",
        retryAfterMilliseconds: 1_000)

    /// The refusal for a write for which too few logs have space. A slow disk is not a full disk.
    var noLogSpace: Refusal {
        logShare.isBacklog || raft.hasSpaceAfterBacklogs ? Tablet.flushesBehind : Tablet.diskFull
    }

    /// Answers proposed writes that have waited too long for space in the logs (Rule L6). These
    /// writes may still be committed, so their outcome is unknown.
    func giveUpStuckProposals(now: Instant, into output: inout TabletOutput) {
        let stuck = proposals.takeStuck(
            hasSpace: raft.role != .leader || raft.logSpace == .here, last: raft.lastPosition.index,
            now: now, bound: configuration.timers.stallBound)
        var refusal = noLogSpace
        refusal.isOutcomeUnknown = true
        for waiter in stuck.flatMap(\.waiters) {
            answer(waiter, .refusal(refusal), into: &output)
        }
    }

    /// The cluster version of new entries. An applied entry proves that its version is in force,
    /// even if this node's copy of the directory is older (Rule U1).
    var proposalVersion: ClusterVersion { max(settings.clusterVersion, machine.logic) }

    /// Proposes the collected writes as one entry (Rule S6), with versions from the agreed clock.
    /// Keeps the writes if the leader cannot propose yet.
    func closeEntry(at time: WallTime?, into output: inout TabletOutput) {
        times.agreed = time
        // Until a proposed split is applied, the key range of this tablet is uncertain.
        let isBehindSplit = split.proposed != nil && !isPlanted(.writesBehindSplit)
        guard !pending.draft.isEmpty, servesAsLeader, !isBehindSplit, let time else { return }
        // If the generation has changed, the writes were checked against an earlier key range.
        guard pending.draft.rangeGeneration == generation || isPlanted(.staleRangeProposed) else {
            return refuseMisrouted(into: &output)
        }
        guard accepts(rulesVersion: pending.draft.rulesVersion) else {
            for waiter in pending.draft.removeAll() {
                answer(waiter, .refusal(.rulesOutdated), into: &output)
            }
            return
        }
        var content = pending.draft.take(term: raft.term)
        content.commands.clusterVersion = proposalVersion
        transactions.pace.noteEntry(writeCount: content.commands.count, now: times.lastTurn)
        let before = clock
        let base = clock.reserve(content.commands.count, at: time)
        let payload = content.commands.finish(base: base)
        let isProposed = propose(payload, for: content.waiters, content.reads, into: &output)
        // Releases the unused versions. Otherwise, many refused proposals could move the clock so
        // far ahead of the log that voters do not accept the next entry (Rule S2).
        if !isProposed { clock = before }
    }

    private func propose(
        _ payload: [UInt8], for waiters: [RequestWaiter], _ reads: ReadSet?,
        into output: inout TabletOutput
    ) -> Bool {
        do {
            let index = try raft.propose(.commands, payload)
            let term = raft.term
            let isPlain = reads == nil && applying.fetched.notePlain(index, term)
            if !isPlain, applying.fetched.hasRoom {
                applying.fetched.set(.init(term: term, reads: reads ?? ReadSet()), at: index)
            }
            history.noteWrite(clock.last)
            transactions.splitPause.proposed(at: LogPosition(index: index, term: term))
            transactions.proposed.proposed(at: index)
            let times = ProposalTimes(proposedAt: waiters[0].meter.now)
            proposals.append(
                Proposal(index: index, term: term, waiters: waiters, times: times))
            return true
        } catch {
            let refusal =
                switch error {
                case .overloaded: Tablet.overloaded
                case .transferring:
                    Refusal(
                        .unavailable, "the leadership of tablet \(id) is being handed over",
                        retryAfterMilliseconds: 5)
                case .notLeader, .configurationUnderWay: notServing
                }
            for waiter in waiters { answer(waiter, .refusal(refusal), into: &output) }
            return false
        }
    }

    /// Proposes a command that the leader issues by itself, so no client waits for its outcome.
    ///
    /// - Returns: the index of the entry; nil if the command could not be proposed.
    @discardableResult
    func proposeUpkeep(_ operation: Operation) -> LogIndex? {
        proposeUpkeep([operation], above: .zero)
    }

    /// Proposes a change of the directory that the control plane has decided at `time`.
    package func propose(_ change: DirectoryChange, at time: WallTime?) -> LogIndex? {
        precondition(id == .directory, "tablet \(id) got a change of the directory")
        times.agreed = time
        return proposeUpkeep(.transaction(change.transaction))
    }

    /// Proposes several commands of the leader as one entry, with versions above `version`.
    func proposeUpkeep(
        _ operations: [Operation], above version: Timestamp,
        terms: LifeCycleTerms = LifeCycleTerms()
    ) -> LogIndex? {
        let commands = operations.map { operation in
            var command = Command(operation: operation)
            command.terms = terms
            return Bytes(command.encoded())
        }
        return proposeUpkeep(encoded: commands, above: version)
    }

    /// Does the same for commands that are encoded already.
    func proposeUpkeep(encoded commands: [Bytes], above version: Timestamp) -> LogIndex? {
        var batch = CommandBatchBuilder(clusterVersion: proposalVersion)
        for command in commands { batch.append(command) }
        return proposeUpkeep(batch: batch, above: version)
    }

    /// Does the same for a batch with the version ``proposalVersion``.
    func proposeUpkeep(batch: consuming CommandBatchBuilder, above version: Timestamp) -> LogIndex?
    {
        guard servesAsLeader, let agreed = times.agreed else { return nil }
        let before = clock
        clock.observe(version)
        let base = clock.reserve(batch.count, at: agreed)
        do {
            return try raft.propose(.commands, batch.finish(base: base))
        } catch {
            clock = before
            reached(.upkeepRefused)  // Not urgent: a leader will propose the command again.
            return nil
        }
    }
}
