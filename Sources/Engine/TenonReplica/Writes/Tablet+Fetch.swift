import TenonCore
import TenonKV
import TenonNodeLoop
import TenonRaft
import TenonStore
import TenonWaiting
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
    ///
    /// - Parameter earlier: the number under which the write has already waited for blocks.
    func fetch(
        _ command: Bytes, reading reads: ReadSet, for waiter: RequestWaiter, earlier: UInt64? = nil,
        into output: inout TabletOutput
    ) {
        guard let read = reads.lookUp(in: machine) else {
            return awaitEntry(command, reading: reads, waiter, into: &output)
        }
        guard reads.tableBytes <= Tablet.writeTableBytesMax else {
            return answer(waiter, .refusal(Tablet.readsTooMuch), into: &output)
        }
        var write = FetchingWrites.Write(command: command, reads: reads, waiter: waiter)
        write.waiter.beginFetch()
        guard let number = pending.fetching.add(write, for: read, as: earlier) else {
            return answer(write.waiter, .refusal(Tablet.overloaded), into: &output)
        }
        output.jobs.append((.blocksForWrite(number), .read, BackgroundJob.loading(read)))
    }

    /// The largest size of the values that a write may have found in tables while further blocks
    /// are missing, in bytes. A larger write is refused.
    ///
    /// A transaction can name thousands of values of 4 MiB. The later entries of each follower
    /// would wait until its disk has delivered them.
    private static let writeTableBytesMax = 128 << 20

    private static let readsTooMuch = Refusal(
        .tooLarge,
        "the transaction reads values of more than \(writeTableBytesMax >> 20) MiB: split it")

    /// Continues a write after a job has loaded its missing blocks.
    func resumeWrite(
        _ number: UInt64, with loaded: LoadedBlocks, into output: inout TabletOutput
    ) {
        guard let write = pending.fetching.take(number) else { return }
        write.waiter.endFetch()
        write.reads.add(loaded)
        guard problem == nil, raft.role == .leader else {
            return answer(write.waiter, .refusal(notServing), into: &output)
        }
        fetch(
            write.command, reading: write.reads, for: write.waiter, earlier: number, into: &output)
    }

    // MARK: Before the apply

    /// Requests the missing blocks that new or recovered entries will read.
    func fetchAhead(_ entries: [Entry], into output: inout TabletOutput) {
        guard problem == nil, !applying.isPaused, !isWitness else { return }
        for entry in entries where applying.fetched.hasRoom && !applying.fetched.knows(entry) {
            let reads = KeyRead.all(of: entry)
            if reads.isEmpty, applying.fetched.notePlain(entry.index, entry.term) { continue }
            let element = FetchedAhead.Element(term: entry.term, reads: ReadSet(reads))
            load(element.reads.lookUp(in: machine), for: element, at: entry.index, into: &output)
        }
    }

    /// Keeps the reads of an entry, and starts a job if blocks are `missing`.
    func load(
        _ missing: BlockRead?, for element: FetchedAhead.Element, at index: LogIndex,
        into output: inout TabletOutput
    ) {
        var element = element
        element.isLoading = missing != nil
        applying.fetched.set(element, at: index)
        guard let missing else { return }
        output.jobs.append(
            (.blocksForEntry(index, element.term), .read, BackgroundJob.loading(missing)))
    }

    /// Continues after a job has loaded blocks that an entry will read.
    func resumeEntry(
        _ index: LogIndex, _ term: Term, with loaded: LoadedBlocks,
        into output: inout TabletOutput
    ) {
        guard let element = applying.fetched.element(index, term) else { return }
        // Many entries may have begun to load while there was room.
        guard applying.fetched.hasRoom || index == machine.appliedIndex.next else {
            return load(nil, for: element, at: index, into: &output)
        }
        element.reads.add(loaded)
        load(element.reads.lookUp(in: machine), for: element, at: index, into: &output)
    }
}
