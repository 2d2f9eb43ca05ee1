import Dispatch
import PosixFiles
import Synchronization
import TenonCore
import TenonStore

/// Drives a store as a node does: one thread writes and reads, flushes and compactions have a thread
/// each. There is no log, since the log is not the store's.
final class StoreDriver {
    private enum Outcome: Sendable {
        case progress(StoreJobProgress)
        case failure(StoreError)
    }

    /// What the threads hand back.
    private final class Outbox: Sendable {
        let outcomes = Mutex<[(any StoreJob, Outcome)]>([])
        let arrivals = DispatchSemaphore(value: 0)

        func add(_ job: any StoreJob, _ outcome: Outcome) {
            outcomes.withLock { $0.append((job, outcome)) }
            arrivals.signal()
        }
    }

    private let store: Store
    /// As in a node, a read pins blocks only after its first load.
    private let noBlocks = PinnedBlocks(keeping: false)
    private let outbox = Outbox()
    private let flushes = DispatchQueue(label: "flushes")
    private let compactions = DispatchQueue(label: "compactions")
    private var slicesOut = 0
    private var written: UInt64 = 0

    init(folder: String, cacheBytes: Int) throws {
        store = try Store.open(
            fileSystem: PosixFileSystem(), directory: folder,
            configuration: StoreConfiguration(), cache: BlockCache(bytesMax: cacheBytes))
    }

    // MARK: Writing

    func put(_ key: Bytes, _ value: Bytes) throws {
        try takeOutcomes()
        while !store.mayWrite() { try awaitOutcome() }
        written += 1
        store.put(.user(key), value, at: Timestamp(written))
        store.noteWrite(bytes: key.count + value.count)
        if store.wantsFlush { flush() }
    }

    private func flush() {
        store.raiseHistoryFloor(to: Timestamp(written))
        store.freezeMemtable(
            flush: FlushRecord(index: LogIndex(written), term: Term(1), payload: Bytes()))
        startJobs()
    }

    /// Writes what is in memory to tables, and waits until nothing is left to merge.
    func finishJobs() throws {
        while !store.canFreeze { try awaitOutcome() }
        flush()
        while slicesOut > 0 { try awaitOutcome() }
    }

    private func startJobs() {
        while let job = store.nextJob() { start(job) }
    }

    private func start(_ job: any StoreJob) {
        slicesOut += 1
        let queue = job.kind == .flush ? flushes : compactions
        queue.async { [outbox] in
            do throws(StoreError) {
                outbox.add(job, .progress(try job.runSlice()))
            } catch {
                outbox.add(job, .failure(error))
            }
        }
    }

    /// Waits for the next outcome. May return without any: an earlier call may have taken it.
    private func awaitOutcome() throws {
        outbox.arrivals.wait()
        try takeOutcomes()
    }

    private func takeOutcomes() throws {
        while let (job, outcome) = outbox.outcomes.withLock({ $0.isEmpty ? nil : $0.removeFirst() })
        {
            slicesOut -= 1
            store.noteProgress(of: job)
            switch outcome {
            case .progress(.more): start(job)
            case .progress(.needsManifest):
                store.queueForManifest(job)
                startJobs()
            case .progress(.finished(let result)):
                store.install(result)
                startJobs()
            case .failure(let error): throw error
            }
        }
    }

    // MARK: Reading

    func get(_ key: Bytes) throws -> StoredValue? {
        try finish { store.get(.user(key), at: .newest, blocks: $0) }
    }

    /// How many records one page has.
    func scan(from key: Bytes, itemsMax: Int) throws -> Int {
        let range = StoreRange(from: .user(key), to: nil, itemsMax: itemsMax)
        return try finish { store.scan(range, at: .newest, blocks: $0) }.rows.count
    }

    private func finish<Value>(_ read: (PinnedBlocks) -> StoreRead<Value>) throws -> Value {
        var blocks = noBlocks
        while true {
            switch read(blocks) {
            case .ready(let value): return value
            case .needs(let order):
                if blocks === noBlocks { blocks = PinnedBlocks() }
                blocks.add(try order.run())
            }
        }
    }
}
