import TenonCore
import TenonKV
import TenonRaft
import TenonStore
import TenonWire

/// Loads blocks before they are needed (Rule S9): on the leader before a write is proposed, and on
/// a follower when the entry arrives.
///
/// So a write that waits for the disk does not delay other writes, and committed entries can be
/// applied at once.
extension Tablet {
    // MARK: Before the proposal

    /// Accepts a write that reads keys. If all blocks of these keys are in memory, the write joins
    /// the next entry. Otherwise, a job loads the missing blocks first.
    func fetch(_ write: FetchingWrites.Write, into output: inout TabletOutput) {
        switch machine.prefetch(write.keys, blocks: write.blocks) {
        case .ready(let valueBytes):
            gather(
                write.command, reading: write.keys, valueBytes: valueBytes, write.blocks,
                write.waiter, into: &output)
        case .needs(let read):
            guard write.blocks.bytes <= Tablet.writePinnedBytesMax else {
                return answer(write.waiter, .refusal(Tablet.readsTooMuch), into: &output)
            }
            var write = write
            write.waiter.beginFetch()
            guard let number = pending.fetching.add(write, for: read) else {
                return answer(write.waiter, .refusal(Tablet.overloaded), into: &output)
            }
            output.jobs.append((.blocksForWrite(number), .read, BackgroundJob.loading(read)))
        }
    }

    /// The largest size of the blocks that a write may have loaded while further blocks are
    /// missing, in bytes. A larger write is refused.
    ///
    /// A transaction can read thousands of values of 4 MiB, and each replica needs all of them in
    /// memory at once.
    private static let writePinnedBytesMax = 128 << 20

    private static let readsTooMuch = Refusal(
        .tooLarge,
        "the transaction reads blocks of more than \(writePinnedBytesMax >> 20) MiB: split it")

    /// Continues a write after a job has loaded its missing blocks.
    func resumeWrite(
        _ number: UInt64, with loaded: LoadedBlocks, into output: inout TabletOutput
    ) {
        guard let write = pending.fetching.take(number) else { return }
        write.waiter.endFetch()
        write.blocks.add(loaded)
        guard problem == nil, raft.role == .leader else {
            return answer(write.waiter, .refusal(notServing), into: &output)
        }
        fetch(write, into: &output)
    }

    // MARK: Before the apply

    /// Requests the missing blocks that new or recovered entries will read.
    func fetchAhead(_ entries: [Entry], into output: inout TabletOutput) {
        guard problem == nil, !applying.isPaused, !isWitness else { return }
        for entry in entries
        where applying.fetched.hasRoom && applying.fetched.element(entry.index, entry.term) == nil {
            let keys = StateMachine.keysRead(by: entry)
            _ = fetchAhead(
                FetchedAhead.Element(term: entry.term, keys: keys), at: entry.index, into: &output)
        }
    }

    /// Requests the missing blocks that `entry` reads. This entry is next to apply.
    ///
    /// - Returns: whether all its blocks are in memory.
    func fetchIfNeeded(_ entry: Entry, into output: inout TabletOutput) -> Bool {
        guard let element = applying.fetched.element(entry.index, entry.term) else {
            let keys = StateMachine.keysRead(by: entry)
            let isThere = fetchAhead(
                FetchedAhead.Element(term: entry.term, keys: keys), at: entry.index, into: &output)
            if !isThere { applying.countDelay() }
            return isThere
        }
        if element.isLoading {
            reached(.applyNeedsBlocks)
            return false
        }
        if element.keys.isEmpty || element.generation == store.contentGeneration { return true }
        // A flush or a compaction has changed the tables since the last look-up of the blocks.
        let isThere = fetchAhead(element, at: entry.index, into: &output)
        if !isThere { applying.countDelay() }
        return isThere
    }

    private func fetchAhead(
        _ element: FetchedAhead.Element, at index: LogIndex, into output: inout TabletOutput
    ) -> Bool {
        var element = element
        var isThere = true
        if !element.keys.isEmpty, element.generation != store.contentGeneration {
            switch machine.prefetch(element.keys, blocks: element.blocks) {
            case .ready: element.generation = store.contentGeneration
            case .needs(let read):
                isThere = false
                element.isLoading = true
                output.jobs.append(
                    (.blocksForEntry(index, element.term), .read, BackgroundJob.loading(read)))
            }
        }
        applying.fetched.set(element, at: index)
        return isThere
    }

    /// Continues after a job has loaded blocks that an entry will read.
    func resumeEntry(
        _ index: LogIndex, _ term: Term, with loaded: LoadedBlocks,
        into output: inout TabletOutput
    ) {
        guard var element = applying.fetched.element(index, term) else { return }
        element.isLoading = false
        element.blocks.add(loaded)
        _ = fetchAhead(element, at: index, into: &output)
    }
}
