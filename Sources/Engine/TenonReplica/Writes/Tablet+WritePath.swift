package import TenonCore
package import TenonKV
import TenonNodeSettings
import TenonPeerWire
import TenonRaft
import TenonStore
package import TenonWaiting
package import TenonWire

/// The way of a client's write through its leader. Each stage is named for what the write waits
/// for.
///
///     stage        waits in            until                              continued by
///     awaitLinks   pending.gate        the links to a quorum take it      releaseGatedWrites
///     awaitLocks   transactions.queue  no open transaction has its keys   releaseLockedWrites
///     awaitSpace   pending.held        the store and the log have space   releaseHeldWrites
///     awaitBlocks  pending.fetching    the keys that it reads are loaded  resumeWrite
///     awaitEntry   pending.draft       the turn ends                      closeEntry
///                  proposals           its entry is committed             applyCommitted
///
/// Most writes pass all stages at once. A write that is refused before `closeEntry` has not run,
/// whereas a later refusal leaves its outcome unknown. Blocks are loaded last, so that no write
/// keeps them in memory while it waits for links, locks or space.
///
/// The writes of a batch enter the last stage together, but only if none of them would wait.
extension Tablet {
    /// Takes a write that has passed the checks of the node.
    package func submit(
        _ command: Bytes, reading keys: [KeyRead], for waiter: RequestWaiter, deadline: Instant,
        now: Instant
    ) {
        precondition(waiter.tablet == id, "tablet \(id) got a write for \(waiter.tablet)")
        let write = ArrivingWrite(
            command: command, keys: keys, waiter: waiter, deadline: deadline)
        awaitLinks(write, now: now, into: &requestOutput)
    }

    /// Takes an operator's change of the directory. It skips the first three waits, because it may
    /// be the way out of a full disk.
    package func submit(order command: Bytes, reading keys: [KeyRead], for waiter: RequestWaiter) {
        precondition(id == .directory, "tablet \(id) got a change of the directory")
        awaitBlocks(command, reading: keys, for: waiter, into: &requestOutput)
    }

    /// Passes a write on, or lets it wait or refuses it while the links are full (Rule Q5).
    func awaitLinks(_ write: ArrivingWrite, now: Instant, into output: inout TabletOutput) {
        let connection = write.waiter.client.id
        guard !pending.gate.admits(write.command.count, of: connection, now: now),
            servesAsLeader, !record.keyspace.isSystem,
            !isPlanted(.writesIgnoreLines), !isPlanted(.flowControlOff)
        else { return awaitLocks(write, into: &output) }
        let wait = pending.gate.wait(of: connection, now: now)
        guard wait > configuration.queueWait else { return pending.gate.append(write) }
        answer(write.waiter, .refusal(LineGate.refusal(after: wait)), into: &output)
    }

    /// Passes a write on, or keeps it until its keys are free (Rule S10).
    func awaitLocks(_ write: ArrivingWrite, into output: inout TabletOutput) {
        guard servesAsLeader else {
            // A new leader does not know yet which appends are open.
            guard raft.role == .leader, LockedWrite(write).request.hasAppends else {
                return awaitSpace(write, into: &output)
            }
            return answer(write.waiter, .refusal(notServing), into: &output)
        }
        guard mayMeetLocks || Command.isPrepare(write.command) else {
            return awaitSpace(write, into: &output)
        }
        let locked = noteArrival(of: write)
        if let silent = silentParticipant(of: locked) {
            let text = "tablet \(silent) does not answer, and the transaction needs its vote"
            let refusal = Refusal(.locked, text, retryAfterMilliseconds: 200)
            return answer(write.waiter, .refusal(refusal), into: &output)
        }
        guard mustWait(locked) else { return proceed(locked, into: &output) }
        wait(locked, into: &output)
    }

    /// Passes a write on, or holds it until the store and the log have space. Deletes are not held,
    /// because they free space.
    func awaitSpace(_ write: ArrivingWrite, into output: inout TabletOutput) {
        guard problem == nil, raft.role == .leader, !isWitness else {
            return answer(write.waiter, .refusal(notServing), into: &output)
        }
        if Command.isDelete(write.command) || pending.held.isEmpty && mayWrite {
            return awaitBlocks(write, into: &output)
        }
        // A transaction can be large, so it waits as long as waiting helps.
        if raft.logSpace != .here, Command.isTransactionWithoutValues(write.command) {
            return awaitBlocks(write, into: &output)
        }
        if let wait = pending.held.excessiveWait(now: write.waiter.arrivedAt) {
            reached(.writeRefusedBehindHeldOnes)
            var refusal = Tablet.overloaded
            refusal.retryAfterMilliseconds = UInt32(clamping: wait.wholeMilliseconds)
            return answer(write.waiter, .refusal(refusal), into: &output)
        }
        reached(.writeHeldForStore)
        pending.held.append(write)
    }

    /// Counts a write for the pace of the store, and lets it wait for its blocks.
    func awaitBlocks(_ write: ArrivingWrite, into output: inout TabletOutput) {
        store.noteWrite(bytes: write.command.count)
        awaitBlocks(write.command, reading: write.keys, for: write.waiter, into: &output)
    }

    /// Passes a write on, after a job has loaded the blocks that it will read (Rule S9).
    ///
    /// - Parameter keys: the keys that the command reads when it is applied; empty for a plain put.
    func awaitBlocks(
        _ command: Bytes, reading keys: [KeyRead], for waiter: RequestWaiter,
        into output: inout TabletOutput
    ) {
        guard problem == nil, raft.role == .leader, !isWitness else {
            return answer(waiter, .refusal(notServing), into: &output)
        }
        if keys.isEmpty {
            awaitEntry(command, reading: nil, waiter, into: &output)
        } else {
            fetch(command, reading: ReadSet(keys), for: waiter, into: &output)
        }
    }

    /// Adds a write to the next entry.
    ///
    /// A new leader accepts writes before it has applied its no-op, up to one entry. The wait is
    /// short, and a refusal would only make clients repeat their requests.
    ///
    /// - Parameter reads: the reads of the command; nil for a plain put.
    func awaitEntry(
        _ command: Bytes, reading reads: ReadSet?,
        _ waiter: RequestWaiter, into output: inout TabletOutput
    ) {
        if pending.draft.isFull(for: command.count, readsKeys: reads != nil) {
            closeEntry(at: times.agreed, into: &output)
        }
        guard pending.draft.accepts(bytes: command.count) else {
            return answer(waiter, .refusal(Tablet.overloaded), into: &output)
        }
        pending.draft.append(command, for: waiter, checkedFor: generation)
        if Command.isPrepare(command) { transactions.splitPause.draftedPrepare() }
        if let reads { pending.draft.append(reads) }
    }

    // MARK: Batches

    /// Whether a write would wait neither for the links nor for the store.
    package var takesWritesAtOnce: Bool {
        !isWitness && pending.gate.isOpen && pending.held.isEmpty && mayWrite
    }

    /// Adds the writes of a batch to the next entry. ``makeRoom(for:reading:)`` has accepted them.
    ///
    /// If one of them waits for a lock or the disk, they continue one by one, so that the others do
    /// not wait.
    package func submit(
        _ batch: RequestBatch, reading reads: BatchReads, for waiter: RequestWaiter, now: Instant
    ) {
        let bytes = batch.members.payloadBytes
        let hasPassed = pending.gate.admits(bytes, of: waiter.client.id, now: now)
        precondition(hasPassed, "\(bytes) B of writes pass the closed gate of tablet \(id)")
        let freeCount = passLocks(batch, for: waiter)
        let areFree = freeCount == batch.members.count
        let found = reads.isEmpty || !areFree ? nil : reads.findInMemory(of: machine)
        guard areFree, reads.isEmpty || found != nil else {
            return divide(batch, reading: reads, freeCount: freeCount, for: waiter, now: now)
        }
        store.noteWrite(bytes: bytes)
        pending.draft.append(batch, for: waiter, checkedFor: generation)
        if batch.hasPrepares { transactions.splitPause.draftedPrepare() }
        if let found { pending.draft.append(found) }
    }

    /// Passes the writes of a batch on one by one. The first `freeCount` have passed the locks.
    private func divide(
        _ batch: RequestBatch, reading reads: BatchReads, freeCount: Int, for waiter: RequestWaiter,
        now: Instant
    ) {
        for (place, keys) in reads.byCommand.enumerated() {
            let member = batch.members[place]
            let write = ArrivingWrite(
                command: batch.body[member.payload], keys: keys, waiter: waiter.single(member),
                deadline: now + member.timeout)
            if place < freeCount {
                awaitBlocks(write, into: &requestOutput)
            } else {
                awaitLocks(write, into: &requestOutput)
            }
        }
    }

    /// Closes the next entry if a batch does not fit into it. Returns whether the batch fits now.
    package func makeRoom(for batch: RequestBatch, reading reads: BatchReads) -> Bool {
        if pending.draft.accepts(batch, readsKeys: !reads.isEmpty) { return true }
        closeEntry(at: times.agreed, into: &requestOutput)
        return pending.draft.accepts(batch, readsKeys: !reads.isEmpty)
    }
}
