import TenonCore
import TenonKV
import TenonNodeSettings
import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire

/// A client's write that has arrived and was checked.
struct ArrivingWrite {
    var command: Bytes
    /// The keys that the command reads when it is applied.
    var keys: [KeyRead]
    var waiter: RequestWaiter
    var deadline: Instant
}

/// Writes that wait until the store and the node's log have space.
///
/// A client only notices that its writes take longer. If the first waiting write has waited for
/// more than ``waitMax``, the leader refuses further writes.
struct HeldWrites {
    /// The bound for the wait of the first write. Above this bound, no further write is accepted.
    private static let waitMax = TimeSpan.seconds(1)

    private var writes = FIFO<ArrivingWrite>()
    /// Bytes of the commands of all held writes.
    private(set) var bytes = 0

    var isEmpty: Bool { writes.isEmpty }
    var count: Int { writes.count }

    /// Returns the wait of the first write if this wait exceeds the bound; nil otherwise.
    func excessiveWait(now: Instant) -> TimeSpan? {
        guard let first = writes.first else { return nil }
        let wait = now.since(first.waiter.arrivedAt)
        return wait > HeldWrites.waitMax ? wait : nil
    }

    mutating func append(_ write: ArrivingWrite) {
        bytes += write.command.count
        writes.append(write)
    }

    mutating func removeFirst() -> ArrivingWrite {
        let write = writes.removeFirst()
        bytes -= write.command.count
        return write
    }

    mutating func removeAll() -> [ArrivingWrite] {
        bytes = 0
        return writes.removeAll()
    }

    /// Removes and returns the writes whose deadline has passed. - Complexity: O(writes).
    mutating func removeExpired(now: Instant) -> [ArrivingWrite] {
        guard !writes.isEmpty else { return [] }
        let all = removeAll()
        for write in all where write.deadline > now { append(write) }
        return all.filter { $0.deadline <= now }
    }
}

extension Tablet {
    /// Lets writes pass the ``LineGate``, as far as the links to a quorum take their entries.
    ///
    /// - Parameters:
    ///   - bytesMax: the space if no link of a quorum sets a bound.
    ///   - freeBytes: the bytes of entries that the link to a node takes; nil for no bound.
    func releaseGatedWrites(
        bytesMax: @autoclosure () -> Int, now: Instant, into output: inout TabletOutput,
        freeBytes: (NodeID) -> Int?
    ) {
        guard raft.role == .leader, pending.gate.wantsGrant(now: now) else { return }
        let space = raft.spaceForCommit(freeBytes) ?? bytesMax()
        let bytes = max(space, LineGate.floorBytes - raft.proposedBytes) - pending.draft.bytes
        pending.gate.grant(bytes, now: now)
        guard !pending.gate.isEmpty else { return }
        while let write = pending.gate.takeNext() { awaitLocks(write, into: &output) }
        guard !pending.gate.isEmpty else { return }
        reached(.writeAwaitedLine)
        // The writes of this turn may wait for locks or for the store, and leave the links empty.
        if bytes > 0 { output.wantsTurn = true }
    }

    /// Whether the store and the node's log have space for a write now.
    ///
    /// If the store cannot write its files, waiting does not help. Writes then continue while the
    /// log has space (Rule L6).
    var mayWrite: Bool {
        // Only a flush frees memory, so writes wait only for a flush that runs or will get a turn.
        let hasMemory = !logShare.isMemoryFull || store.canFreeze && !needsFlushTurn
        let hasStore = store.mayWrite(after: pending.acceptedBytes + raft.unappliedBytes)
        return (storeWork.isFailing || hasStore && hasMemory) && !logShare.isShort
            || isPlanted(.writesUnpaced)
    }

    /// Bytes of held writes that one turn accepts. The last write may exceed this bound. Between
    /// two turns, the node checks again whether the log has space.
    private static let bytesReleasedPerTurn = 1 << 20

    /// Accepts held writes while the store and the log have space, up to the bound of a turn.
    /// Refuses them if the wait is pointless, because no log has space and the store cannot write
    /// its files (Rule L6).
    func releaseHeldWrites(into output: inout TabletOutput) {
        if storeWork.isFailing, raft.logSpace == .nowhere {
            for write in pending.held.removeAll() {
                answer(write.waiter, .refusal(Tablet.diskFull), into: &output)
            }
        }
        var released = 0
        while !pending.held.isEmpty, mayWrite {
            guard released < Tablet.bytesReleasedPerTurn else { return output.wantsTurn = true }
            let write = pending.held.removeFirst()
            released += write.command.count
            if !waitsForPause(write, into: &output) { awaitBlocks(write, into: &output) }
        }
    }

    /// Refuses held writes whose deadline has passed. None of these writes has run.
    func refuseExpiredWrites(now: Instant, into output: inout TabletOutput) {
        // The other half of the timeout is for the way of the entry.
        let late = pending.gate.remove { now.since($0.waiter.arrivedAt) >= $0.deadline.since(now) }
        for write in late {
            let refusal = LineGate.refusal(after: configuration.queueWait)
            answer(write.waiter, .refusal(refusal), into: &output)
        }
        for write in pending.held.removeExpired(now: now) {
            answer(
                write.waiter,
                .refusal(Refusal(.deadlinePassed, "the store was behind until the deadline")),
                into: &output)
        }
    }
}
