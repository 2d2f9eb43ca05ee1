import TenonCore
import TenonKV
import TenonStore

/// The committed entries that the state machine has not applied yet.
///
/// The queue pauses while the store installs a snapshot. A write that is applied meanwhile would go
/// into a memtable that is about to be dropped.
struct ApplyQueue {
    private var entries = FIFO<Entry>()
    /// The keys that later entries will read, and the facts about these keys.
    var fetched = FetchedAhead()
    var permit = ApplyPermit.unneeded
    private(set) var isPaused = false
    /// The number of waits for blocks that were requested only when their entry was next to apply.
    private(set) var delayedCount: UInt64 = 0
    /// The last applied entry that may have changed a key.
    private(set) var lastWrite: LogIndex
    /// The applied writes that the node has not read; nil unless it follows this replica's writes.
    var directoryWrites: DirectoryWrites?

    init(applied: LogIndex) { lastWrite = applied }

    /// The next entry to apply.
    var first: Entry? { entries.first }
    var isEmpty: Bool { entries.isEmpty }

    /// The number of entries that ``commandCount(through:)`` looks at.
    private static let countedEntriesMax = 64

    /// Returns the number of commands in the first entries.
    func commandCount(through last: LogIndex) -> Int {
        var count = 0
        for index in 0..<min(entries.count, ApplyQueue.countedEntriesMax) {
            let entry = entries[index]
            guard entry.index <= last, entry.kind == .commands,
                let stamps = CommandBatch.stamps(of: entry.payload)
            else { break }
            count += Int(stamps.last.rawValue - stamps.base.rawValue) + 1
        }
        return count
    }

    mutating func append(_ committed: [Entry]) { entries.append(contentsOf: committed) }

    /// Removes the first entry, which is applied now.
    mutating func finishFirst(changedKeys: Bool) {
        let entry = entries.removeFirst()
        precondition(!isPaused, "entry \(entry.index) applied while a snapshot is installed")
        precondition(
            entry.index > lastWrite, "entry \(entry.index) applied after the write \(lastWrite)")
        fetched.remove(entry.index)
        permit = .unneeded
        if changedKeys { lastWrite = entry.index }
    }

    mutating func countDelay() { delayedCount += 1 }

    // MARK: Snapshots

    mutating func pause() {
        isPaused = true
        permit = .unneeded
    }

    /// Continues with the next entry, because the snapshot could not be installed.
    mutating func resume() { isPaused = false }

    /// Continues after `index`, the last entry in the installed snapshot. Drops the entries that
    /// the snapshot contains.
    ///
    /// - Parameter dropsAll: whether the snapshot contains all entries of the queue.
    mutating func resume(after index: LogIndex, dropsAll: Bool) {
        isPaused = false
        while let entry = entries.first, dropsAll || entry.index <= index {
            _ = entries.removeFirst()
        }
        if let first = entries.first {
            precondition(
                first.index == index.next,
                "entry \(first.index) is next to apply after a snapshot at \(index)")
        }
    }

    /// Notes that the state machine was replaced. The new state machine has applied all entries
    /// through `index`.
    mutating func replaced(applied index: LogIndex) {
        lastWrite = index
        directoryWrites = nil
    }

    /// Drops all entries, because this replica applies no further entries.
    mutating func removeAll() {
        _ = entries.removeAll()
        fetched.removeAll()
        permit = .unneeded
    }
}

/// The rebuild of the state machine from an installed snapshot, one part in each turn.
struct MachineRestore {
    private var steps: StateMachineRestore
    /// Whether a job is loading blocks for the next part.
    private(set) var isWaiting = false

    init(_ steps: StateMachineRestore) { self.steps = steps }

    /// Rebuilds the next part. Must not be called while ``isWaiting`` is true.
    mutating func step() throws(KVError) -> StateMachineRestore.Step {
        precondition(!isWaiting, "the restore continues without the blocks that it needs")
        let step = try steps.step()
        if case .needs = step { isWaiting = true }
        return step
    }

    mutating func add(_ loaded: LoadedBlocks) {
        steps.add(loaded)
        isWaiting = false
    }
}
