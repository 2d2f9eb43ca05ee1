import TenonCore
import TenonKV
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire

extension Tablet {
    /// Applies committed entries in order, up to the bound of a turn. If an entry needs blocks that
    /// are not in memory, this entry and all later entries wait (Rule S9).
    ///
    /// All entries also wait while the memtable is exhausted. The beginning of its flush requests a
    /// turn.
    func applyCommitted(into output: inout TabletOutput) {
        guard !applying.isEmpty else { return }
        let floor = machine.rulesFloor
        defer {
            if machine.rulesFloor != floor { output.isReportDue = true }
            if isFlushDue { agenda.hasChores = true }
        }
        while let entry = applying.first, !applying.isPaused, problem == nil {
            // A worker leaves splits, configurations and large entries to the event loop.
            guard output.worker == nil || entry.kind == .commands && applying.permit == .unneeded
            else { return }
            // No flush begins inside an entry. So such an entry waits for none, and ends the turn.
            let isResumed = machine.isInsideEntry
            guard isResumed || !store.isMemtableExhausted else { return }
            if output.commands >= Tablet.commandsAppliedPerTurn / (storeWork.isStaging ? 4 : 1) {
                output.wantsTurn = true
                return
            }
            guard isResumed || !waitsForOwnLog(entry) else { return }
            let isMerge = entry.mergeStep != nil
            if isMerge || entry.kind != .commands { agenda.hasChores = true }
            if isMerge, output.worker != nil || !prepareMergeStep(in: entry) { return }
            let merge = isMerge ? machine.merge.plan : nil
            let split = effectiveSplit(entry)
            if let split, !ensureNewTabletExists(for: split, into: &output) { return }
            do {
                guard let (outcomes, work) = try step(entry, into: &output) else { return }
                output.commands += isResumed ? Tablet.commandsAppliedPerTurn : work
                finishApply(entry, outcomes, into: &output)
                if let split { splitApplied(split, into: &output) }
                if isMerge { mergeStepApplied(after: merge, into: &output) }
            } catch {
                quarantine("entry \(entry.index): \(error)", into: &output)
            }
        }
    }

    /// The bytes of copied values that count like one command.
    private static let copiedBytesPerCommand = 256
    /// The growth of the memtable that counts like one command. The kernel clears each new page.
    private static let newBytesPerCommand = 512

    /// Continues the apply of an entry.
    ///
    /// - Returns: the outcomes, and the work in commands; nil if the entry is not finished.
    private func step(_ entry: Entry, into output: inout TabletOutput) throws(KVError)
        -> (outcomes: [Outcome], work: Int)?
    {
        if isWitness {
            try skip(entry)
            return ([], 1)
        }
        let element = applying.fetched.elementForApply(of: entry)
        if element.isLoading { reached(.applyNeedsBlocks) }
        guard !element.isLoading, applying.permit.allowsStep else { return nil }
        machine.collectsChanges =
            reads.watches.recent != nil || applying.directoryWrites != nil
            || !transactions.pauses.isEmpty
        let bytesMax = applying.permit.answerBytesMax(in: store.configuration)
        let before = store.memtableBytes
        switch try machine.apply(entry, reads: element.reads, answerBytesMax: bytesMax) {
        case .done(let outcomes):
            let copies = element.reads.copiedBytes / Tablet.copiedBytesPerCommand
            let growth = (store.memtableBytes - before) / Tablet.newBytesPerCommand
            return (outcomes, max(1, outcomes.count) + element.reads.count + copies + growth)
        case .needs(let read):
            applying.countDelay()
            load(read, for: element, at: entry.index, into: &output)
        case .more:
            applying.fetched.set(element, at: entry.index)
            if applying.permit == .granted {
                output.wantsTurn = true
            } else {
                applying.permit = .wanted
            }
        }
        noteStep(into: &output)
        return nil
    }

    /// Takes the changes and events of the commands that were just applied.
    private func noteStep(into output: inout TabletOutput) {
        noteChanges()
        noteChangesInPauses()
        applying.directoryWrites?.add(machine.changes)
        noteDueValues()
        noteFailedConditions(into: &output)
        noteTransactionEvents(into: &output)
    }

    /// Whether a committed entry must wait until this node's own log has the entry on disk.
    ///
    /// Without this wait, a full log could stay full forever:
    ///
    /// 1. The replica applies an entry for which its own log has no space.
    /// 2. A flush never covers entries that the own log lacks (Rule L5). So the replica cannot
    ///    flush.
    /// 3. Only flushed entries can be trimmed. So the log never gets space for the entry.
    ///
    /// A follower always waits, because one turn can bring more entries than its log has space for.
    /// Clients wait for a leader's answers, so a leader waits in two cases only:
    ///
    /// - The log lacks space.
    /// - A flush is due. If the followers' disks are faster, the leader's own log never has all
    ///   applied entries under constant writes. Without the wait, the flush would never begin.
    private func waitsForOwnLog(_ entry: Entry) -> Bool {
        guard entry.index > raft.durableIndex,
            raft.role != .leader || logShare.isShort || isFlushDue
        else { return false }
        reached(.applyHeldForLogSpace)
        return true
    }

    private func finishApply(
        _ entry: Entry, _ outcomes: [Outcome], into output: inout TabletOutput
    ) {
        let upkeep: Timestamp? =
            if outcomes.count == 1, case .upkeep(let version) = outcomes[0] { version } else { nil }
        applying.finishFirst(changedKeys: upkeep == nil && !outcomes.isEmpty)
        raft.applied(through: entry.index)
        clock.observe(machine.lastVersion)
        history.noteApplied(machine.lastVersion)
        let command = upkeep != nil && entry.mergeStep == nil ? onlyCommand(of: entry) : nil
        lastChange.noteApplied(through: machine.lastVersion, upkeep: command?.operation)
        if !isWitness { digests.note(entry.index, machine.logDigest.value) }
        if entry.kind == .configuration { configurationCommitted(at: entry.index, into: &output) }
        if entry.kind == .noop {
            output.isReportDue = true
            // A new leader does not know which entries of earlier leaders were writes of clients.
            history.noteWrite(machine.lastVersion)
        }
        if entry.index == split.proposed { split.proposed = nil }
        answerDigestQuestion(at: entry.index, into: &output)
        if let proposal = proposals.takeFirst(through: entry.index) {
            answer(proposal, outcomes, of: entry, into: &output)
        }
        noteStep(into: &output)
        guard upkeep != nil else { return }
        agenda.hasChores = true
        guard let command, command.operation == .contentDigest else { return }
        // The leader asks all replicas for a digest of their content (Rule S5).
        digests.content.begin(
            over: machine, isSlow: command.taggedFields == ContentDigest.slowMark,
            now: times.lastTurn)
    }

    private func answerDigestQuestion(at index: LogIndex, into output: inout TabletOutput) {
        guard let node = digests.takeQuestion(at: index), !isWitness else { return }
        let report = DigestReport(tablet: id, index: index, digest: machine.logDigest.value)
        output.nodeMessages.append((node, .logDigest(report, isQuestion: false)))
    }

    /// Returns the command of an applied entry that has only one.
    private func onlyCommand(of entry: Entry) -> Command? {
        do {
            var commands = try CommandBatch(payload: entry.payload).commandReaders()
            guard let bytes = try commands.next() else { return nil }
            var reader = ByteReader(bytes)
            return try Command(from: &reader)
        } catch {
            preconditionFailure("an entry that was applied cannot be read: \(error)")
        }
    }

    private func answer(
        _ proposal: Proposal, _ outcomes: [Outcome], of entry: Entry,
        into output: inout TabletOutput
    ) {
        precondition(
            proposal.index == entry.index && proposal.term == entry.term
                && proposal.waiters.requestCount == outcomes.count,
            "entry \(entry.index) of term \(entry.term) with \(outcomes.count) outcomes for "
                + "proposal \(proposal.index) of term \(proposal.term) with "
                + "\(proposal.waiters.requestCount) requests")
        // Command i of the entry has the version base + i. The version of the last command is the
        // state machine's last version.
        let base = machine.lastVersion.rawValue + 1 - UInt64(outcomes.count)
        let meter = proposal.waiters[0].meter
        output.replies.note(applied: proposal.times, first: proposal.waiters[0])
        var commands: [Bytes] = []
        if machine.hasCrowdedSessions {
            commands = entry.commands
            for (command, waiter) in zip(commands, proposal.waiters.flatMap(\.singles)) {
                sessionShares.applied(command, of: waiter.principal, machine, now: times.lastTurn)
            }
        }
        // The meter counts slow requests only when their answers are delivered.
        var detailsLeft = RequestMeter.slowPerRoundMax
        var index = 0
        func answerNext(_ waiter: RequestWaiter) {
            defer { index += 1 }
            if case .notRun(.locked) = outcomes[index] {
                if commands.isEmpty { commands = entry.commands }
                return retry(commands[index], for: waiter, into: &output)
            }
            let point = ReadPoint(tablet: id, version: Timestamp(base + UInt64(index)))
            let result = Answer(outcomes[index], at: point)
            guard detailsLeft > 0, meter.wantsDetails(of: waiter) else {
                return answer(waiter, result, into: &output)
            }
            detailsLeft -= 1
            var waiter = waiter
            waiter.explain(command: index, of: entry, proposal.times)
            answer(waiter, result, into: &output)
        }
        for waiter in proposal.waiters {
            let first = Timestamp(base + UInt64(index))
            if !waiter.isBatch {
                answerNext(waiter)
            } else if let common = commonAnswer(to: waiter, outcomes[index...], first: first) {
                answer(waiter, common, into: &output)
                index += waiter.count
            } else {
                for single in waiter.singles { answerNext(single) }
            }
        }
    }
}
